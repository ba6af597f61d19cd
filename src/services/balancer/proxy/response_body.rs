use super::client::OpenRequest;
use super::headers;
use super::tunnel::Upgrade;
use super::upstream::Loan;
use crate::metrics::InFlight;
use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

const BROKEN: &str = "The instance closed the connection before the end of its response.";
const ABANDONED: &str =
    "The client closed the connection before the end of the response, or that paused for too long.";

pub(super) enum ResponseBody {
    /// An answer of the balancer itself; `None` once it is sent.
    Text(Option<Bytes>),
    /// The request is in flight until this is dropped.
    Forwarded { body: Incoming, connection: Loan, _in_flight: InFlight },
    /// Empty; the handler starts the tunnel.
    Upgrade(Option<Box<Upgrade>>),
}

/// A body that notes in its request how it ends.
pub(super) struct LoggedBody {
    body: ResponseBody,
    request: Option<Box<OpenRequest>>,
    has_ended: bool,
}

impl LoggedBody {
    pub fn new(body: ResponseBody, request: Option<Box<OpenRequest>>) -> Self {
        Self { body, request, has_ended: false }
    }
}

impl Body for LoggedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let this = self.get_mut();
        let frame = match &mut this.body {
            ResponseBody::Text(text) => text.take().map(|text| Ok(Frame::data(text))),
            ResponseBody::Forwarded { body, .. } => ready!(Pin::new(body).poll_frame(cx)),
            ResponseBody::Upgrade(_) => None,
        };
        if let Some(OpenRequest { client, entry, .. }) = this.request.as_deref_mut() {
            client.note_progress();
            match &frame {
                Some(Ok(frame)) => {
                    this.has_ended = frame.is_trailers();
                    frame
                        .trailers_ref()
                        .iter()
                        .for_each(|trailers| headers::note_grpc_failure(trailers, entry));
                }
                Some(Err(_)) => (entry.cause, entry.has_failed) = (Some(BROKEN.into()), true),
                None => this.has_ended = true,
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        match &self.body {
            ResponseBody::Text(text) => text.is_none(),
            ResponseBody::Forwarded { body, .. } => body.is_end_stream(),
            ResponseBody::Upgrade(_) => true,
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.body {
            ResponseBody::Text(text) => {
                SizeHint::with_exact(text.as_ref().map_or(0, Bytes::len) as u64)
            }
            ResponseBody::Forwarded { body, .. } => body.size_hint(),
            ResponseBody::Upgrade(_) => SizeHint::with_exact(0),
        }
    }
}

impl Drop for LoggedBody {
    fn drop(&mut self) {
        let is_complete = self.has_ended || self.is_end_stream();
        let (ResponseBody::Forwarded { connection, .. }, Some(request)) =
            (&mut self.body, &mut self.request)
        else {
            return;
        };
        if is_complete {
            connection.give_back(request);
        } else {
            request.entry.cause.get_or_insert(ABANDONED.into());
        }
    }
}
