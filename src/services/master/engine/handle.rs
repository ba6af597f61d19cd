use super::outbox::{self, Outbox, OutboxStream};
use super::{COMMAND_CAPACITY, Command, CoreChange};
use crate::core::{Core, Effect, Now, Refusal, StreamId};
use axum::response::Response;
use mesoform_http::{DataSource, SharedResponses};
use mesoform_mesos::agent_protocol::FencingToken;
use thiserror::Error;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

/// Why a command had no effect.
#[derive(Debug, Error)]
pub enum EngineError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("this master has just lost its leadership")]
    NotLeading,
}

/// Sends commands to the running engine. Cheap to clone.
#[derive(Clone)]
pub struct EngineHandle {
    fence: FencingToken,
    commands: mpsc::Sender<Command>,
    closed_streams: mpsc::UnboundedSender<StreamId>,
    /// Cancelled when this master's term as leader ends.
    ended: CancellationToken,
    responses: SharedResponses,
    changes: watch::Receiver<()>,
    write_error: watch::Receiver<Option<String>>,
}

/// The receivers of an [`EngineHandle`]'s channels.
pub(super) struct Inbox {
    pub commands: mpsc::Receiver<Command>,
    pub closed_streams: mpsc::UnboundedReceiver<StreamId>,
}

impl EngineHandle {
    pub(super) fn new(
        fence: FencingToken,
        changes: watch::Receiver<()>,
        ended: CancellationToken,
        write_error: watch::Receiver<Option<String>>,
    ) -> (Self, Inbox) {
        let (commands, command_queue) = mpsc::channel(COMMAND_CAPACITY);
        // The queue cannot grow without limit: each stream sends one message, and the HTTP server
        // limits the number of streams.
        let (closed_streams, receiver) = mpsc::unbounded_channel();
        let responses = SharedResponses::default();
        let handle =
            Self { fence, commands, closed_streams, ended, responses, changes, write_error };
        (handle, Inbox { commands: command_queue, closed_streams: receiver })
    }

    /// The fencing token of the leadership under which the engine runs.
    pub fn fence(&self) -> FencingToken {
        self.fence
    }

    /// The reason why the last write to the registry failed; `None` if it succeeded.
    pub fn write_error(&self) -> Option<String> {
        self.write_error.borrow().clone()
    }

    /// Applies `change` to the master's state machine (`Core`), and returns when the engine has
    /// carried out the effects.
    /// # Errors
    /// The core has rejected the change, or the leadership has ended.
    pub async fn apply<F>(&self, change: F) -> Result<(), EngineError>
    where
        F: FnOnce(&mut Core, Now) -> Result<Vec<Effect>, Refusal> + Send + 'static,
    {
        self.send(None, Box::new(change)).await
    }

    /// Like [`Self::apply`], with a new stream that buffers at most `limit` bytes and ends with the
    /// leadership.
    /// # Errors
    /// As [`Self::apply`]. Then the stream is not opened.
    pub async fn open<F>(
        &self,
        stream_id: StreamId,
        limit: usize,
        change: F,
    ) -> Result<OutboxStream, EngineError>
    where
        F: FnOnce(&mut Core, Now) -> Result<Vec<Effect>, Refusal> + Send + 'static,
    {
        let (outbox, stream) =
            outbox::channel(stream_id, limit, self.closed_streams.clone(), self.ended.clone());
        self.send(Some((stream_id, outbox)), Box::new(change)).await?;
        Ok(stream)
    }

    /// Cancelled when the leadership ends.
    pub fn ended(&self) -> &CancellationToken {
        &self.ended
    }

    /// The number of commands that wait for the engine.
    pub fn backlog(&self) -> usize {
        COMMAND_CAPACITY - self.commands.capacity()
    }

    /// Builds a large response that is not shared, on another thread.
    pub async fn build(&self, build: impl FnOnce() -> Response + Send + 'static) -> Response {
        self.responses.build(build).await
    }

    /// Notifies of each change of the core.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.clone()
    }

    /// Builds a response from a snapshot of the core, so that the engine is not blocked. Requests
    /// with the same `key` share one response until `source` changes. Pass [`Self::changes`] as
    /// `source`, or `()` to disable caching if the response also depends on the time.
    pub async fn respond<F>(&self, key: &str, source: impl DataSource, build: F) -> Response
    where
        F: FnOnce(Result<Box<Core>, EngineError>) -> Response + Send + 'static,
    {
        let engine = self.clone();
        let snapshot = async move { engine.read(|core| Box::new(core.clone())).await };
        self.responses.get(key.to_owned(), source, snapshot, build).await
    }

    /// Calls `read` in the engine's event loop, so it must be quick. [`Self::respond`] is for large responses.
    /// # Errors
    /// The leadership has ended.
    pub async fn read<T, F>(&self, read: F) -> Result<T, EngineError>
    where
        T: Send + 'static,
        F: FnOnce(&Core) -> T + Send + 'static,
    {
        let (reply, response) = oneshot::channel();
        // The receiver is dropped if the request was cancelled.
        let command = Command::Read(Box::new(move |core| drop(reply.send(read(core)))));
        self.commands.send(command).await.map_err(|_| EngineError::NotLeading)?;
        response.await.map_err(|_| EngineError::NotLeading)
    }

    async fn send(
        &self,
        new_stream: Option<(StreamId, Outbox)>,
        change: CoreChange,
    ) -> Result<(), EngineError> {
        let (reply, response) = oneshot::channel();
        let command = Command::Apply { new_stream, change, reply };
        self.commands.send(command).await.map_err(|_| EngineError::NotLeading)?;
        Ok(response.await.map_err(|_| EngineError::NotLeading)??)
    }
}
