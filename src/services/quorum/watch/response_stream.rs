use mesoform_etcd::pb::WatchResponse;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::vec;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tonic::Status;

/// Responses that are sent together.
pub type Batch = Vec<Result<WatchResponse, Status>>;

/// The responses of all batches, one by one. tonic encodes the responses of a batch into one buffer, since
/// they are available at the same time.
pub struct ResponseStream {
    incoming: mpsc::Receiver<Batch>,
    current: vec::IntoIter<Result<WatchResponse, Status>>,
}

impl ResponseStream {
    pub fn new(incoming: mpsc::Receiver<Batch>) -> Self {
        Self { incoming, current: Vec::new().into_iter() }
    }
}

impl Stream for ResponseStream {
    type Item = Result<WatchResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(response) = self.current.next() {
                return Poll::Ready(Some(response));
            }
            match ready!(self.incoming.poll_recv(cx)) {
                Some(batch) => self.current = batch.into_iter(),
                None => return Poll::Ready(None),
            }
        }
    }
}
