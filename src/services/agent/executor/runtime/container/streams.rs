//! Passes the container's output to the executor's main loop, which writes it into the sandbox.
//!
//! The output comes over a connection to the container. If the task writes faster than the executor
//! reads, the task's writes block. Output that the task wrote while the executor was disconnected
//! is read from the engine's log.

use super::unread_log::{BufferedLog, LogSearch, OutputTail};
use crate::engine::{Engine, EngineError, REQUEST_TIMEOUT};
use bollard::container::LogOutput;
use bollard::errors::Error;
use bollard::query_parameters::{AttachContainerOptionsBuilder, LogsOptionsBuilder};
use futures::future::ready;
use futures::{Stream, StreamExt as _};
use jiff::Timestamp;
use std::os::fd::OwnedFd;
use std::pin::Pin;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::net::unix::pipe::Sender;
use tokio::time::{Instant, timeout_at};

/// The executor reads the engine's log starting this many seconds before it received the last
/// output, since on a busy host that output may have arrived late.
const OVERLAP_SECONDS: i64 = 10;
/// How long a new connection may take to deliver output that the log already has.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// The output of a container, as the engine sends it.
pub type OutputStream = Pin<Box<dyn Stream<Item = Result<LogOutput, Error>> + Send>>;

/// The write ends of the pipes from which the main loop reads the output.
pub struct Sinks {
    stdout: Sink,
    stderr: Sink,
}

struct Sink {
    pipe: Sender,
    /// The tail of the output that was written to `pipe`.
    output_tail: OutputTail,
    /// Entries of the engine's log that the new connection may deliver, too.
    buffered: Option<BufferedLog>,
}

/// An entry of the engine's log.
struct Entry {
    is_stderr: bool,
    time: Timestamp,
    text: Vec<u8>,
}

impl Sinks {
    pub fn new(stdout: OwnedFd, stderr: OwnedFd) -> Result<Self, String> {
        let sink = |fd| match Sender::from_owned_fd(fd) {
            Ok(pipe) => Ok(Sink { pipe, output_tail: OutputTail::default(), buffered: None }),
            Err(error) => Err(format!("cannot read the task's output: {error}")),
        };
        Ok(Self { stdout: sink(stdout)?, stderr: sink(stderr)? })
    }

    /// Forwards the output until its stream ends. Log entries that [`Self::catch_up`] has buffered come first, without
    /// those that the stream repeats.
    pub async fn forward(mut self, mut output: OutputStream) -> Self {
        let buffer_until = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            let chunk = if self.has_buffered_log() {
                match timeout_at(buffer_until, output.next()).await {
                    Ok(chunk) => chunk,
                    Err(_) => {
                        self.write_buffered().await;
                        continue;
                    }
                }
            } else {
                output.next().await
            };
            let Some(Ok(chunk)) = chunk else { break };
            let sink = self.sink(matches!(chunk, LogOutput::StdErr { .. }));
            let bytes = chunk.into_bytes();
            if let Some(buffered) = sink.buffered.take_if(|_| !bytes.is_empty()) {
                sink.write(buffered.before(&bytes), Timestamp::now()).await;
            }
            sink.write(&bytes, Timestamp::now()).await;
        }
        self.write_buffered().await;
        self
    }

    /// Reconnects after the connection has ended, and first forwards what the engine logged in between.
    pub async fn resume(mut self, engine: Engine, name: String) -> Self {
        let reconnected_at = Timestamp::now();
        // Connect before reading the log. The executor does not read from this connection yet, so a
        // task with much output blocks, and the engine does not rotate away unread log entries.
        let output: OutputStream = match attach(&engine, &name).await {
            Ok(output) => output,
            // The container has ended.
            Err(error) if error.is_response() => Box::pin(futures::stream::empty()),
            Err(_) => return self,
        };
        if let Err(error) = self.catch_up(&engine, &name, reconnected_at).await {
            tracing::warn!(%error, "output may be missing: the container's log cannot be read");
        }
        self.forward(output).await
    }

    /// Forwards log entries that were not received as output. Entries from `reconnected_at` on are buffered: the new
    /// connection may deliver them, too.
    async fn catch_up(
        &mut self,
        engine: &Engine,
        name: &str,
        reconnected_at: Timestamp,
    ) -> Result<(), EngineError> {
        let since = self.last_output_time();
        // Read the log twice: first to find the end of the received output, and then to forward the entries after it.
        let [mut stdout, mut stderr] =
            [&self.stdout, &self.stderr].map(|sink| sink.output_tail.search());
        let mut log = read_log(engine, name, since);
        while let Some(entry) = log.next().await {
            let Entry { is_stderr, time, text } = entry.map_err(|error| engine.error(&error))?;
            let search = if is_stderr { &mut stderr } else { &mut stdout };
            if let Some(search) = search {
                search.add(time, &text);
            }
        }
        let [mut stdout, mut stderr] =
            [stdout, stderr].map(|search| search.map(LogSearch::finish).unwrap_or_default());
        let mut log = read_log(engine, name, since);
        while let Some(entry) = log.next().await {
            let Entry { is_stderr, time, text } = entry.map_err(|error| engine.error(&error))?;
            let received_entries = if is_stderr { &mut stderr } else { &mut stdout };
            if !received_entries.next_is_new(time) {
                continue;
            }
            let sink = self.sink(is_stderr);
            // Podman's timestamps are whole seconds.
            let is_whole_second = time.subsec_nanosecond() == 0;
            if time >= reconnected_at
                || (is_whole_second && time.as_second() == reconnected_at.as_second())
            {
                sink.buffered.get_or_insert_default().add(&text);
            } else {
                sink.write(&text, time).await;
            }
        }
        Ok(())
    }

    /// The time of the last output on stdout or stderr, whichever is earlier.
    fn last_output_time(&self) -> Option<Timestamp> {
        let times = [&self.stdout, &self.stderr].map(|sink| sink.output_tail.time());
        times.into_iter().flatten().min()
    }

    fn has_buffered_log(&self) -> bool {
        self.stdout.buffered.is_some() || self.stderr.buffered.is_some()
    }

    async fn write_buffered(&mut self) {
        for sink in [&mut self.stdout, &mut self.stderr] {
            if let Some(buffered) = sink.buffered.take() {
                sink.write(buffered.all(), Timestamp::now()).await;
            }
        }
    }

    fn sink(&mut self, is_stderr: bool) -> &mut Sink {
        if is_stderr { &mut self.stderr } else { &mut self.stdout }
    }
}

impl Sink {
    /// Ignores errors: the pipe only breaks when the executor ends.
    async fn write(&mut self, bytes: &[u8], time: Timestamp) {
        if !bytes.is_empty() && self.pipe.write_all(bytes).await.is_ok() {
            self.output_tail.add(bytes, time);
        }
    }
}

/// The container's log from shortly before `since`, or from its start if `since` is `None`.
fn read_log(
    engine: &Engine,
    name: &str,
    since: Option<Timestamp>,
) -> Pin<Box<dyn Stream<Item = Result<Entry, Error>> + Send>> {
    let since = since.map_or(0, |time| time.as_second() - OVERLAP_SECONDS);
    let options = LogsOptionsBuilder::default()
        .stdout(true)
        .stderr(true)
        .timestamps(true)
        .since(i32::try_from(since).unwrap_or_default())
        .build();
    let log = engine.docker().logs(name, Some(options));
    Box::pin(log.filter_map(|entry| ready(entry.map(Entry::read).transpose())))
}

impl Entry {
    /// Parses `2026-01-02T03:04:05.678901234Z TEXT`. None: a message of the engine itself, without a timestamp.
    fn read(output: LogOutput) -> Option<Self> {
        let is_stderr = matches!(output, LogOutput::StdErr { .. });
        let bytes = output.into_bytes();
        let space = bytes.iter().position(|byte| *byte == b' ')?;
        let time = std::str::from_utf8(bytes.get(..space)?).ok()?.parse().ok()?;
        Some(Self { is_stderr, time, text: bytes.get(space + 1..)?.to_vec() })
    }
}

/// Connects to the output of a container, running or not.
pub async fn attach(engine: &Engine, name: &str) -> Result<OutputStream, EngineError> {
    let options =
        AttachContainerOptionsBuilder::default().stream(true).stdout(true).stderr(true).build();
    let attached = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        docker.attach_container(name, Some(options)).await
    });
    Ok(attached.await?.output)
}
