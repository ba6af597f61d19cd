use std::future::Future as _;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

/// Bytes that a response may send without a pause.
const BURST: usize = 64 << 10;

/// Keeps large responses from delaying short requests.
///
/// Tokio runs ready tasks in order. If all large responses were ready at once, a short request
/// would wait for one burst of each large response. So large responses pause after each burst, and
/// only a few of them resume before the runtime has polled for new requests.
#[derive(Debug, Clone)]
pub(crate) struct Pacer {
    /// Limits how many paused responses resume at a time.
    resuming: Arc<Semaphore>,
}

/// The pacing state of one response: the bytes sent in the current burst, and a running pause.
#[derive(Debug)]
pub(super) struct Pace {
    pacer: Pacer,
    sent: usize,
    /// The pause runs as a separate task, so that a client that stops reading cannot hold a permit.
    pause: Option<AbortOnDropHandle<()>>,
}

impl Pacer {
    /// `threads`: the number of threads that send responses.
    pub(crate) fn new(threads: usize) -> Self {
        Self { resuming: Arc::new(Semaphore::new(threads)) }
    }

    /// Starts to pace a response of at least `min_length` bytes. A response that is known to be
    /// longer than a burst begins with a pause, since all clients that wait for a shared response
    /// get it at the same moment.
    pub(super) fn pace(&self, min_length: u64) -> Pace {
        let sent = if min_length > BURST as u64 { BURST } else { 0 };
        Pace { pacer: self.clone(), sent, pause: None }
    }

    fn start_pause(&self) -> AbortOnDropHandle<()> {
        let resuming = Arc::clone(&self.resuming);
        AbortOnDropHandle::new(tokio::spawn(async move {
            let _permit = resuming.acquire().await;
            // Tokio polls its sockets before it continues a task that has yielded.
            tokio::task::yield_now().await;
        }))
    }
}

impl Pace {
    /// Ready when the response may send its next chunk.
    pub(super) fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if self.sent >= BURST {
            let pause = self.pause.get_or_insert_with(|| self.pacer.start_pause());
            // Fails only if the runtime is shutting down.
            let _ = ready!(Pin::new(pause).poll(context));
            (self.sent, self.pause) = (0, None);
        }
        Poll::Ready(())
    }

    pub(super) fn count_sent(&mut self, bytes: usize) {
        self.sent += bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::task::{JoinSet, yield_now};

    const RESPONSES: usize = 500;
    const BURSTS: usize = 3;

    async fn send(mut pace: Pace, bursts_sent: Arc<AtomicUsize>) {
        for _ in 0..BURSTS {
            poll_fn(|context| pace.poll_ready(context)).await;
            pace.count_sent(BURST);
            bursts_sent.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[tokio::test]
    async fn short_requests_wait_for_few_of_many_large_responses() {
        let (pacer, bursts_sent) = (Pacer::new(1), Arc::new(AtomicUsize::new(0)));
        let mut responses = JoinSet::new();
        for _ in 0..RESPONSES {
            responses.spawn(send(pacer.pace(u64::MAX), Arc::clone(&bursts_sent)));
        }
        while bursts_sent.load(Ordering::Relaxed) < RESPONSES * BURSTS {
            let (counter, before) = (Arc::clone(&bursts_sent), bursts_sent.load(Ordering::Relaxed));
            let short_request = tokio::spawn(async move { counter.load(Ordering::Relaxed) });
            let waited_for = short_request.await.unwrap() - before;
            assert!(waited_for <= 2, "the request waited for {waited_for} bursts");
            yield_now().await;
        }
        responses.join_all().await;
    }

    #[tokio::test]
    async fn client_that_stops_reading_does_not_block_others() {
        let pacer = Pacer::new(1);
        let mut stalled = pacer.pace(u64::MAX);
        assert!(poll_fn(|context| Poll::Ready(stalled.poll_ready(context))).await.is_pending());
        let bursts_sent = Arc::new(AtomicUsize::new(0));
        send(pacer.pace(u64::MAX), Arc::clone(&bursts_sent)).await;
        assert_eq!(bursts_sent.load(Ordering::Relaxed), BURSTS);
    }

    #[tokio::test]
    async fn short_responses_do_not_pause() {
        let mut pace = Pacer::new(0).pace(BURST as u64);
        pace.count_sent(BURST - 1);
        assert!(poll_fn(|context| Poll::Ready(pace.poll_ready(context))).await.is_ready());
    }
}
