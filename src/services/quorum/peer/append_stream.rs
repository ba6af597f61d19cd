use super::connections::Transport;
use crate::wire::{AppendRequest, AppendResponse, PeerClient};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

/// Maximum number of queued appends. A few are enough, since Raft sends the next append only after
/// the previous one was answered or has timed out.
const QUEUE_CAPACITY: usize = 4;

/// One gRPC stream that carries all appends to a voter. This avoids the overhead of a separate call
/// for each append. If the stream ends, the caller must open a new stream.
pub struct AppendStream {
    requests: mpsc::Sender<AppendRequest>,
    pending: PendingAppends,
}

impl AppendStream {
    /// Opens the stream. It ends when this value is dropped.
    pub fn open(client: PeerClient<Transport>) -> Self {
        let (requests, queue) = mpsc::channel(QUEUE_CAPACITY);
        let pending = PendingAppends::default();
        tokio::spawn(run(client, queue, pending.clone()));
        Self { requests, pending }
    }

    /// Whether the stream has ended, so that another one must be opened.
    pub fn has_ended(&self) -> bool {
        self.pending.inner().end.is_some()
    }

    /// Sends an append and waits for the response.
    ///
    /// # Errors
    /// The stream has ended.
    pub async fn append(&self, request: AppendRequest) -> Result<AppendResponse, Status> {
        let mut append = self.pending.add()?;
        let request = AppendRequest { call: append.number, ..request };
        if self.requests.send(request).await.is_err() {
            return Err(self.pending.end_reason());
        }
        (&mut append.response).await.map_err(|_| self.pending.end_reason())
    }
}

async fn run(
    mut client: PeerClient<Transport>,
    queue: mpsc::Receiver<AppendRequest>,
    pending: PendingAppends,
) {
    let end = match client.appends(ReceiverStream::new(queue)).await {
        Ok(responses) => receive(responses.into_inner(), &pending).await,
        Err(status) => status,
    };
    pending.fail_all(end);
}

async fn receive(mut responses: Streaming<AppendResponse>, pending: &PendingAppends) -> Status {
    loop {
        match responses.message().await {
            Ok(Some(response)) => pending.deliver(response),
            Ok(None) => return Status::unavailable("the voter is shutting down"),
            Err(status) => return status,
        }
    }
}

/// The appends that wait for a response, by their sequence number (`AppendRequest::call`).
#[derive(Clone, Default)]
struct PendingAppends(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    last_number: u64,
    waiting: HashMap<u64, oneshot::Sender<AppendResponse>>,
    end: Option<Status>,
}

/// An append that waits for a response. On drop, it is removed from [`PendingAppends`].
struct PendingAppend {
    number: u64,
    response: oneshot::Receiver<AppendResponse>,
    pending: PendingAppends,
}

impl PendingAppends {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self) -> Result<PendingAppend, Status> {
        let mut inner = self.inner();
        if let Some(end) = &inner.end {
            return Err(end.clone());
        }
        let (sender, response) = oneshot::channel();
        inner.last_number += 1;
        let number = inner.last_number;
        inner.waiting.insert(number, sender);
        Ok(PendingAppend { number, response, pending: self.clone() })
    }

    /// Passes a response to the append that waits for it.
    fn deliver(&self, response: AppendResponse) {
        let waiting = self.inner().waiting.remove(&response.call);
        if let Some(waiting) = waiting {
            // The receiver may have timed out.
            let _ = waiting.send(response);
        }
    }

    /// Ends all waiting appends, and refuses new ones with `status`.
    fn fail_all(&self, status: Status) {
        let mut inner = self.inner();
        inner.end = Some(status);
        inner.waiting.clear();
    }

    fn end_reason(&self) -> Status {
        let end = self.inner().end.clone();
        end.unwrap_or_else(|| Status::unavailable("the connection is lost"))
    }
}

impl Drop for PendingAppend {
    fn drop(&mut self) {
        self.pending.inner().waiting.remove(&self.number);
    }
}
