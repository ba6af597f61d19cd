use super::heartbeat::{HeartbeatReader, OperatorHeartbeat};
use mesoform_plan::Request;
use std::io::{BufRead, BufReader, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

/// A session without requests for this long ends.
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);
/// Interval at which the operator's heartbeat is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A line of this many bytes or more cannot be a heartbeat, so `is_heartbeat` does not parse it.
const MAX_HEARTBEAT: usize = 64;
/// Maximum line length in bytes. A plan with a hundred files is a few hundred KiB.
const MAX_LINE: u64 = 16 * 1024 * 1024;

/// Reads requests in a separate thread, so that the session notices a closed connection while it is
/// busy.
pub struct Input {
    lines: Receiver<Incoming>,
    closed: Arc<AtomicBool>,
    heartbeat: Arc<OperatorHeartbeat>,
}

pub enum Incoming {
    Line(Vec<u8>),
    /// The line exceeds the limit for requests.
    TooLong,
    End,
}

impl Input {
    pub fn new(stdin: impl Read + Send + 'static, heartbeat: Arc<OperatorHeartbeat>) -> Self {
        let (sender, lines) = sync_channel(4);
        let closed = Arc::new(AtomicBool::new(false));
        let flag = closed.clone();
        let stdin = BufReader::new(HeartbeatReader { inner: stdin, heartbeat: heartbeat.clone() });
        std::thread::spawn(move || {
            read_lines(stdin, &sender);
            flag.store(true, Ordering::Release);
        });
        Self { lines, closed, heartbeat }
    }

    pub fn heartbeat(&self) -> &Arc<OperatorHeartbeat> {
        &self.heartbeat
    }

    /// Waits for the next request or the end of the session.
    pub fn next(&self) -> Incoming {
        let since = Instant::now();
        loop {
            match self.lines.recv_timeout(POLL_INTERVAL) {
                Ok(incoming) => return incoming,
                Err(RecvTimeoutError::Disconnected) => return Incoming::End,
                Err(_) if self.heartbeat.is_lost() || self.is_idle(since) => return Incoming::End,
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }

    /// Whether the connection has ended. Does not block.
    pub fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire) || self.heartbeat.is_lost()
    }

    /// Whether neither a request nor a heartbeat has arrived for [`IDLE_TIMEOUT`]. This detects a
    /// lost connection if the operator's `mesoform` uses a protocol version without heartbeats.
    fn is_idle(&self, since: Instant) -> bool {
        since.elapsed() > IDLE_TIMEOUT && self.heartbeat.idle_time() > IDLE_TIMEOUT
    }
}

fn read_lines(mut stdin: impl BufRead, sender: &SyncSender<Incoming>) {
    loop {
        let mut line = Vec::new();
        let read = stdin.by_ref().take(MAX_LINE).read_until(b'\n', &mut line);
        let incoming = match read {
            Ok(0) | Err(_) => return,
            Ok(_) if is_heartbeat(&line) => continue,
            Ok(_) if line.last() == Some(&b'\n') => Incoming::Line(line),
            // The line is incomplete because the connection ended, or it is too long.
            Ok(read) if u64::try_from(read).is_ok_and(|read| read < MAX_LINE) => return,
            Ok(_) => Incoming::TooLong,
        };
        let is_last = matches!(incoming, Incoming::TooLong);
        if sender.send(incoming).is_err() || is_last {
            return;
        }
    }
}

fn is_heartbeat(line: &[u8]) -> bool {
    line.len() < MAX_HEARTBEAT && matches!(serde_json::from_slice(line), Ok(Request::Heartbeat))
}
