use crate::core::{ExecutorEvent, Running};
use crate::executor::protocol::{ExecutorMessage, ExecutorRequest, MAX_LINE};
use crate::executor::short_path;
use futures::{SinkExt as _, StreamExt as _};
use std::path::Path;
use std::time::Duration;
use tokio::net::UnixStream;
use tokio_util::codec::{Framed, LinesCodec};

/// Time limit for connecting to an executor, and for sending a request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A connection to an executor.
pub struct ExecutorConnection {
    lines: Framed<UnixStream, LinesCodec>,
}

impl ExecutorConnection {
    /// `None` if nothing listens on the socket.
    pub async fn connect(socket: &Path) -> Option<Self> {
        // The path may be too long for the address of a Unix socket.
        let short_socket = short_path(socket).ok()?;
        let connecting = UnixStream::connect(&short_socket.path);
        let connected = tokio::time::timeout(TIMEOUT, connecting).await;
        let stream = connected.ok()?.ok()?;
        let lines = Framed::new(stream, LinesCodec::new_with_max_length(MAX_LINE));
        Some(Self { lines })
    }

    /// The next event; `None` at the end of the connection, or after an invalid message. Safe to cancel.
    pub async fn next_event(&mut self) -> Option<ExecutorEvent> {
        loop {
            let line = self.lines.next().await?.ok()?;
            match serde_json::from_str(&line).ok()? {
                ExecutorMessage::Preparing { message } => {
                    return Some(ExecutorEvent::Preparing(message));
                }
                ExecutorMessage::Running {
                    pid,
                    addresses,
                    healthy,
                    health_message,
                    check_status,
                    troubles,
                    ..
                } => {
                    let running =
                        Running { pid, addresses, healthy, health_message, check_status, troubles };
                    return Some(ExecutorEvent::Running(running));
                }
                ExecutorMessage::Exited(exit) => return Some(ExecutorEvent::Ended(exit)),
                ExecutorMessage::Unknown => {}
            }
        }
    }

    pub async fn send(&mut self, request: ExecutorRequest) -> Result<(), ()> {
        let line = serde_json::to_string(&request).map_err(drop)?;
        let sent = tokio::time::timeout(TIMEOUT, self.lines.send(line)).await;
        sent.map_err(drop)?.map_err(drop)
    }
}
