use super::client::OpenRequest;
use super::upstream::Upstream;
use crate::metrics::InFlight;
use crate::routing::Lease;
use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

#[derive(Debug)]
pub(super) enum ResponseBody {
    /// An answer of the balancer itself; `None` once it is sent.
    Text(Option<Bytes>),
    Forwarded(ForwardedBody),
}

/// The body of an instance's response. The request is in flight until this is dropped.
#[derive(Debug)]
pub(super) struct ForwardedBody {
    body: Incoming,
    upstream: Option<Upstream>,
    lease: Lease,
    request: OpenRequest,
    _in_flight: InFlight,
}

impl ForwardedBody {
    pub fn new(
        body: Incoming,
        upstream: Upstream,
        lease: Lease,
        in_flight: InFlight,
        request: OpenRequest,
    ) -> Self {
        Self { body, upstream: Some(upstream), lease, request, _in_flight: in_flight }
    }
}

impl Drop for ForwardedBody {
    fn drop(&mut self) {
        if let Some(upstream) = self.upstream.take() {
            upstream.release(self.lease.member());
        }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        match &mut *self {
            Self::Text(text) => Poll::Ready(text.take().map(|text| Ok(Frame::data(text)))),
            Self::Forwarded(forwarded) => {
                let frame = ready!(Pin::new(&mut forwarded.body).poll_frame(cx));
                forwarded.request.0.note_progress();
                Poll::Ready(frame)
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Text(text) => text.is_none(),
            Self::Forwarded(forwarded) => forwarded.body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Text(text) => SizeHint::with_exact(text.as_ref().map_or(0, Bytes::len) as u64),
            Self::Forwarded(forwarded) => forwarded.body.size_hint(),
        }
    }
}
