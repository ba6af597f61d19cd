//! The body of a request on its way to an instance, with limits for its size and speed.

use super::Client;
use super::refusal::Refusal;
use crate::state::lock;
use bytes::Bytes;
use http::header::EXPECT;
use http::request::Parts;
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep, timeout};

/// Each byte gives the client this much more time: a body needs 500 bytes a second.
const TIME_PER_BYTE: Duration = Duration::from_millis(2);
/// How long the body of a refused request is read.
const DISCARD_TIME: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy)]
pub(super) struct BodyLimits {
    pub size: u64,
    pub pause: Duration,
}

/// Tells the request what has become of its body, which the connection to the instance owns.
#[derive(Debug)]
pub(super) struct Upload {
    last_progress: Mutex<Instant>,
    failure: OnceLock<Refusal>,
}

impl Upload {
    pub fn last_progress(&self) -> Instant {
        *lock(&self.last_progress)
    }

    pub fn failure(&self) -> Option<Refusal> {
        self.failure.get().copied()
    }
}

/// Empty by default.
#[derive(Debug, Default)]
pub(super) struct RequestBody(Option<Box<Stream>>);

#[derive(Debug)]
struct Stream {
    body: Incoming,
    client: Arc<Client>,
    upload: Arc<Upload>,
    limits: Option<BodyLimits>,
    received: u64,
    /// How long the client may keep the balancer waiting. Waiting for the instance does not count.
    credit: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

impl RequestBody {
    /// An empty body has no [`Upload`].
    pub fn new(
        body: Incoming,
        client: &Arc<Client>,
        limits: Option<BodyLimits>,
    ) -> (Self, Option<Arc<Upload>>) {
        if body.is_end_stream() {
            return (Self(None), None);
        }
        let upload = Arc::new(Upload {
            last_progress: Mutex::new(Instant::now()),
            failure: OnceLock::new(),
        });
        let stream = Stream {
            body,
            client: client.clone(),
            upload: upload.clone(),
            limits,
            received: 0,
            credit: limits.map(|limits| limits.pause).unwrap_or_default(),
            waiting: None,
        };
        (Self(Some(Box::new(stream))), Some(upload))
    }
}

impl Stream {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Refusal>>> {
        let frame = match Pin::new(&mut self.body).poll_frame(cx) {
            Poll::Ready(Some(Ok(frame))) => frame,
            Poll::Ready(Some(Err(_))) => return Poll::Ready(Some(Err(Refusal::BadBody))),
            Poll::Ready(None) => return Poll::Ready(None),
            Poll::Pending if self.limits.is_none() => return Poll::Pending,
            Poll::Pending => {
                let credit = self.credit;
                ready!(
                    self.waiting.get_or_insert_with(|| Box::pin(sleep(credit))).as_mut().poll(cx)
                );
                return Poll::Ready(Some(Err(Refusal::SlowBody)));
            }
        };
        let now = Instant::now();
        *lock(&self.upload.last_progress) = now;
        self.client.note_progress();
        if let Some(limits) = self.limits {
            let size = frame.data_ref().map_or(0, Bytes::len);
            self.received += size as u64;
            if self.received > limits.size {
                return Poll::Ready(Some(Err(Refusal::LargeBody(limits.size))));
            }
            let left = self.waiting.take().map_or(self.credit, |timer| timer.deadline() - now);
            let earned = TIME_PER_BYTE.saturating_mul(u32::try_from(size).unwrap_or(u32::MAX));
            self.credit = (left + earned).min(limits.pause);
        }
        Poll::Ready(Some(Ok(frame)))
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Refusal;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Refusal>>> {
        let Some(stream) = &mut self.0 else { return Poll::Ready(None) };
        let frame = ready!(stream.poll(cx));
        if let Some(Err(refusal)) = &frame {
            let _ = stream.upload.failure.set(*refusal);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.0.as_ref().is_none_or(|stream| stream.body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.0.as_ref().map_or(SizeHint::with_exact(0), |stream| stream.body.size_hint())
    }
}

/// Reads the body of a refused request for a while. Many clients read the response only after they
/// have sent the body, and would see nothing but a closed connection.
pub(super) fn discard(mut body: Incoming, head: &Parts) {
    if !body.is_end_stream() && !head.headers.contains_key(EXPECT) {
        tokio::spawn(timeout(DISCARD_TIME, async move {
            while let Some(Ok(_)) = body.frame().await {}
        }));
    }
}
