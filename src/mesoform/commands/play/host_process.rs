//! The operator's side of a connection to `mesoform apply --play` on a host.

use super::host::{HostReply, HostRequest};
use super::journal::JournalPosition;
use futures::FutureExt as _;
use mesoform_cluster::HostConnection;
use mesoform_modules::{Messages, OfferedFiles, OperatorFiles};
use mesoform_transport::{Channel, ChannelEnd};
use std::io::{self, Read, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::runtime::Handle;

/// Time limit for the start of the process. Tasks have none: the keepalives of SSH detect a lost host.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Time limit for unlocking the host. After it, the host releases its lock by itself.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(5);
const ABANDONED_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub struct HostProcess {
    messages: Messages,
    end: ChannelEnd,
    connection: HostConnection,
    waiter: Waiter,
    /// Identifies the last request.
    position: JournalPosition,
    /// See [`HostReply::Abandoned`].
    abandoned: Option<u32>,
}

impl HostProcess {
    pub fn start(connection: HostConnection, runtime: &Handle) -> Result<Self, String> {
        let channel = runtime.block_on(connection.start("apply --play"));
        let Channel { stdin, stdout, end } = channel.map_err(|error| {
            format!("{error}; if it fails again, check that sshd's MaxSessions is at least 2")
        })?;
        let waiter = Waiter { runtime: runtime.clone(), limit: Arc::default() };
        waiter.set_limit(Some(START_TIMEOUT));
        let mut messages =
            Messages::new(Blocking(stdout, waiter.clone()), Blocking(stdin, waiter.clone()));
        let started =
            messages.connect().and_then(|()| messages.receive_reply(&OfferedFiles::default()));
        let (position, abandoned) = match started {
            Ok(HostReply::Started { position, abandoned }) => (position, abandoned),
            Ok(_) => return Err("the host sent an unexpected message".to_owned()),
            Err(error) => return Err(with_error_output(&error, &end)),
        };
        waiter.set_limit(None);
        let wrong_password =
            connection.wrong_password().map(|password| password.expose().to_owned());
        let mut process = Self { messages, end, connection, waiter, position, abandoned };
        if let Some(password) = wrong_password {
            process.send(&HostRequest::WrongPassword(password))?;
        }
        Ok(process)
    }

    /// Waits until no module of an interrupted play runs, so that a migration does not run twice at the same time.
    pub fn wait_for_abandoned_modules(&mut self, host: &str) -> Result<(), String> {
        let Some(id) = self.abandoned else { return Ok(()) };
        let cause = format!(
            "process {id} still runs a module of an interrupted play; if it hangs, end it and its children"
        );
        let (deadline, seconds) = (Instant::now() + ABANDONED_TIMEOUT, ABANDONED_TIMEOUT.as_secs());
        drop(writeln!(io::stderr(), "[WARNING]: {host}: waiting up to {seconds} s, since {cause}"));
        while let HostReply::Abandoned(Some(_)) =
            self.ask(&HostRequest::FindAbandoned, &OfferedFiles::default())?
        {
            if Instant::now() > deadline {
                return Err(cause);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Whether the process or its connection is known to have ended.
    pub fn has_ended(&mut self) -> bool {
        self.end.wait().now_or_never().is_some()
    }

    /// Identifies the last request, even if it could not be sent.
    pub fn position(&self) -> JournalPosition {
        self.position.clone()
    }

    pub fn send(&mut self, request: &HostRequest) -> Result<(), String> {
        self.position.request += 1;
        self.messages.send(request).map_err(|error| with_error_output(&error, &self.end))
    }

    /// Sends a request and waits for its reply. Meanwhile, the host can use `files`.
    pub fn ask(
        &mut self,
        request: &HostRequest,
        files: &dyn OperatorFiles,
    ) -> Result<HostReply, String> {
        self.send(request)?;
        self.receive(files)
    }

    /// Waits for the next reply to the last request.
    pub fn receive(&mut self, files: &dyn OperatorFiles) -> Result<HostReply, String> {
        self.messages.receive_reply(files).map_err(|error| with_error_output(&error, &self.end))
    }

    /// Ends the process and the connection. Waits at most `limit` until the host has flushed its files, and returns the
    /// error of the flush.
    pub fn close(mut self, limit: Duration) -> Option<String> {
        self.waiter.set_limit(Some(limit));
        let reply = self.ask(&HostRequest::Close, &OfferedFiles::default());
        self.abandon();
        match reply {
            Ok(HostReply::Failed(cause)) => Some(cause),
            _ => None,
        }
    }

    /// Ends the connection. The process completes its request, and keeps the replies.
    pub fn abandon(self) {
        let Self { connection, waiter, .. } = self;
        waiter.runtime.block_on(async {
            drop(tokio::time::timeout(UNLOCK_TIMEOUT, connection.close()).await);
        });
    }
}

fn with_error_output(error: &io::Error, end: &ChannelEnd) -> String {
    match end.stderr().trim().lines().last() {
        Some(line) => format!("{error}: {line}"),
        None => error.to_string(),
    }
}

/// Waits for IO in a thread outside of the runtime.
#[derive(Clone)]
struct Waiter {
    runtime: Handle,
    limit: Arc<Mutex<Option<Duration>>>,
}

impl Waiter {
    fn set_limit(&self, limit: Option<Duration>) {
        *self.limit.lock().unwrap_or_else(PoisonError::into_inner) = limit;
    }

    fn wait<T>(&self, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let limit = *self.limit.lock().unwrap_or_else(PoisonError::into_inner);
        self.runtime.block_on(async {
            match limit {
                Some(limit) => tokio::time::timeout(limit, work).await?,
                None => work.await,
            }
        })
    }
}

struct Blocking<T>(T, Waiter);

impl<T: AsyncRead + Unpin> Read for Blocking<T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.1.wait(self.0.read(buffer))
    }
}

impl<T: AsyncWrite + Unpin> Write for Blocking<T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.wait(self.0.write_all(bytes)).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.1.wait(self.0.flush())
    }
}
