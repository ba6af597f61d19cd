//! The body of a request on its way to an instance, with limits for its size and speed.

use super::Client;
use super::refusal::Refusal;
use crate::state::lock;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::header::EXPECT;
use http::request::Parts;
use http::{HeaderValue, Request, StatusCode, Version};
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Notify;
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
    /// Set when the body has ended.
    outcome: OnceLock<Result<(), Refusal>>,
}

impl Upload {
    pub fn last_progress(&self) -> Instant {
        *lock(&self.last_progress)
    }

    pub fn failure(&self) -> Option<Refusal> {
        self.outcome.get()?.err()
    }

    pub fn is_complete(&self) -> bool {
        self.outcome.get() == Some(&Ok(()))
    }
}

/// Empty by default. If it is dropped before its end, the rest is read for a while: many clients
/// read the response only after they have sent the body, and would see nothing but a closed connection.
#[derive(Default)]
pub(super) struct RequestBody(Option<Box<Stream>>);

struct Stream {
    body: Incoming,
    client: Arc<Client>,
    upload: Arc<Upload>,
    /// The client waits for `100 Continue`, which hyper sends when the body is first polled.
    awaits_continue: bool,
    /// Ends when the instance wants the body.
    permission: Option<BoxFuture<'static, ()>>,
    limits: Option<BodyLimits>,
    received: u64,
    /// How long the client may keep the balancer waiting. Waiting for the instance does not count.
    credit: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

impl RequestBody {
    pub fn new(body: Incoming, head: &Parts, client: &Arc<Client>) -> Self {
        if body.is_end_stream() {
            return Self(None);
        }
        client.open_bodies.fetch_add(1, Relaxed);
        let upload = Upload { last_progress: Mutex::new(Instant::now()), outcome: OnceLock::new() };
        let expectation = head.headers.get(EXPECT).filter(|_| head.version == Version::HTTP_11);
        Self(Some(Box::new(Stream {
            body,
            client: client.clone(),
            upload: Arc::new(upload),
            awaits_continue: expectation
                .is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"100-continue")),
            permission: None,
            limits: None,
            received: 0,
            credit: Duration::ZERO,
            waiting: None,
        })))
    }

    /// `None` for an empty body.
    pub fn upload(&self) -> Option<Arc<Upload>> {
        self.0.as_ref().map(|stream| stream.upload.clone())
    }

    /// Fails if the announced size is too large.
    pub fn limit(&mut self, limits: BodyLimits) -> Result<(), Refusal> {
        let Some(stream) = &mut self.0 else { return Ok(()) };
        (stream.limits, stream.credit) = (Some(limits), limits.pause);
        match stream.body.size_hint().lower() > limits.size {
            true => Err(Refusal::LargeBody(limits.size)),
            false => Ok(()),
        }
    }
}

/// Lets the instance decide whether a client that waits for `100 Continue` may send its body. Some
/// servers ignore the question, so silence counts as yes.
pub(super) fn pass_expectation_on(request: &mut Request<RequestBody>) {
    let Some(stream) = request.body_mut().0.as_mut().filter(|it| it.awaits_continue) else {
        return;
    };
    let (wanted, patience) = (Arc::new(Notify::new()), stream.client.state.limits.continuation);
    let signal = wanted.clone();
    stream.permission =
        Some(Box::pin(async move { drop(timeout(patience, wanted.notified()).await) }));
    request.headers_mut().insert(EXPECT, HeaderValue::from_static("100-continue"));
    hyper::ext::on_informational(request, move |response| {
        if response.status() == StatusCode::CONTINUE {
            signal.notify_one();
        }
    });
}

impl Stream {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Refusal>>> {
        if let Some(permission) = &mut self.permission {
            ready!(permission.as_mut().poll(cx));
        }
        (self.permission, self.awaits_continue) = (None, false);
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

    fn end(&self, outcome: Result<(), Refusal>) {
        if self.upload.outcome.set(outcome).is_ok() && outcome.is_ok() {
            self.client.open_bodies.fetch_sub(1, Relaxed);
        }
    }

    async fn discard(mut self: Box<Self>) {
        while let Some(frame) = self.body.frame().await {
            if frame.is_err() {
                return;
            }
        }
        self.end(Ok(()));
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
        match &frame {
            Some(Ok(frame)) if frame.is_data() && !stream.body.is_end_stream() => {}
            Some(Err(refusal)) => stream.end(Err(*refusal)),
            Some(Ok(_)) | None => stream.end(Ok(())),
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

impl Drop for RequestBody {
    fn drop(&mut self) {
        let Some(stream) = self.0.take() else { return };
        let is_coming =
            matches!(stream.upload.outcome.get(), None | Some(Err(Refusal::LargeBody(_))));
        if stream.body.is_end_stream() {
            stream.end(Ok(()));
        } else if let (true, Ok(runtime)) =
            (is_coming && !stream.awaits_continue, Handle::try_current())
        {
            runtime.spawn(timeout(DISCARD_TIME, stream.discard()));
        }
    }
}
