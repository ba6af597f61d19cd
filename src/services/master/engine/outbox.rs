//! The stream of RecordIO records to an agent or a framework. Its buffer is limited in size and
//! time: a receiver that reads too slowly is disconnected.

use crate::core::StreamId;
use bytes::Bytes;
use futures::Stream;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// How long the receiver may read nothing while records are buffered.
const MAX_STALL: Duration = Duration::from_secs(60);

/// The sending end.
#[derive(Debug)]
pub struct Outbox {
    records: mpsc::UnboundedSender<Bytes>,
    buffer: Arc<BufferState>,
    /// Maximum total size of the buffered records, in bytes.
    limit: usize,
}

/// The receiving end: the body of an HTTP response.
pub struct OutboxStream {
    stream_id: StreamId,
    records: mpsc::UnboundedReceiver<Bytes>,
    buffer: Arc<BufferState>,
    closed_streams: mpsc::UnboundedSender<StreamId>,
    ended: CancellationToken,
}

#[derive(Debug)]
struct BufferState {
    /// In bytes.
    buffered: AtomicUsize,
    start: Instant,
    /// When the last record was read, or the first one was added to the empty buffer. In milliseconds since `start`.
    last_read: AtomicU64,
}

/// The receiver reads too slowly, or has disconnected.
#[derive(Debug)]
pub struct TooSlow;

pub(super) fn channel(
    stream_id: StreamId,
    limit: usize,
    closed_streams: mpsc::UnboundedSender<StreamId>,
    ended: CancellationToken,
) -> (Outbox, OutboxStream) {
    // `Outbox::push` limits the queue to `limit` bytes.
    let (sender, records) = mpsc::unbounded_channel();
    let buffer = Arc::new(BufferState {
        buffered: AtomicUsize::new(0),
        start: Instant::now(),
        last_read: AtomicU64::new(0),
    });
    let outbox = Outbox { records: sender, buffer: buffer.clone(), limit };
    (outbox, OutboxStream { stream_id, records, buffer, closed_streams, ended })
}

impl Outbox {
    /// Adds a record. An empty buffer accepts a record of any size.
    pub fn push(&self, record: Bytes) -> Result<(), TooSlow> {
        let buffered = self.buffer.buffered.load(Ordering::Acquire);
        if buffered == 0 {
            // A stall begins with the first record that is not read.
            self.buffer.reset_stall();
        } else if buffered + record.len() > self.limit || self.buffer.stall_time() > MAX_STALL {
            return Err(TooSlow);
        }
        self.buffer.buffered.fetch_add(record.len(), Ordering::AcqRel);
        self.records.send(record).map_err(|_| TooSlow)
    }
}

impl BufferState {
    fn reset_stall(&self) {
        self.last_read.store(self.elapsed(), Ordering::Release);
    }

    fn stall_time(&self) -> Duration {
        Duration::from_millis(self.elapsed().saturating_sub(self.last_read.load(Ordering::Acquire)))
    }

    fn elapsed(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

impl Stream for OutboxStream {
    type Item = Result<Bytes, Infallible>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        // After the end of the leadership nothing is sent, not even buffered records. The engine
        // drops its sending ends then, which wakes this task.
        if self.ended.is_cancelled() {
            return Poll::Ready(None);
        }
        let next = self.records.poll_recv(context);
        if let Poll::Ready(Some(record)) = &next {
            self.buffer.buffered.fetch_sub(record.len(), Ordering::AcqRel);
            self.buffer.reset_stall();
        }
        next.map(|record| record.map(Ok))
    }
}

impl Drop for OutboxStream {
    fn drop(&mut self) {
        let _ = self.closed_streams.send(self.stream_id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::StreamExt;

    #[tokio::test]
    async fn a_full_buffer_rejects_records_until_it_is_read() {
        let (closed_streams, mut receiver) = mpsc::unbounded_channel();
        let ended = CancellationToken::new();
        let (outbox, mut stream) = channel(StreamId(7), 10, closed_streams, ended.clone());
        outbox.push(Bytes::from_static(&[0; 20])).unwrap();
        outbox.push(Bytes::from_static(b"x")).unwrap_err();
        assert_eq!(stream.next().await.unwrap().unwrap().len(), 20);
        outbox.push(Bytes::from_static(b"x")).unwrap();
        ended.cancel();
        assert!(stream.next().await.is_none(), "nothing is sent after the end of the leadership");
        drop(stream);
        assert_eq!(receiver.recv().await, Some(StreamId(7)));
        outbox.push(Bytes::from_static(b"y")).unwrap_err();
    }
}
