use super::pacing::{Pace, Pacer};
use super::pending_responses::{BufferedBody, PendingResponses};
use crate::monitor::OpenRequest;
use axum::body::{Body, Bytes};
use hyper::body::{Body as _, Frame, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

/// Size of the chunks of a response that hyper gets, in bytes. Small chunks limit the memory for
/// slow clients, and let the server detect whether a client still reads.
const CHUNK_SIZE: usize = 16 << 10;

/// A response body that hyper reads in chunks.
#[derive(Debug)]
pub(super) struct ResponseBody {
    body: Body,
    buffered: Option<BufferedBody>,
    pace: Pace,
    request: OpenRequest,
    pending_responses: Arc<PendingResponses>,
}

#[derive(Debug, thiserror::Error)]
#[error("the response was aborted: too many clients read too slowly")]
struct Aborted;

/// `None` at the end of the body.
type NextFrame = Option<Result<Frame<Bytes>, axum::Error>>;

impl ResponseBody {
    pub(super) fn new(
        body: Body,
        request: OpenRequest,
        pending_responses: Arc<PendingResponses>,
        pacer: &Pacer,
    ) -> Self {
        let pace = pacer.pace(body.size_hint().lower());
        let mut response = Self { body, buffered: None, pace, request, pending_responses };
        // A body of known length is already in memory: add it to the pending responses now, not
        // only when the client first reads.
        if response.body.size_hint().exact().is_some_and(|bytes| bytes > CHUNK_SIZE as u64)
            && let Poll::Ready(Some(Ok(frame))) =
                Pin::new(&mut response.body).poll_frame(&mut Context::from_waker(Waker::noop()))
            && let Ok(data) = frame.into_data()
        {
            response.buffered = Some(response.pending_responses.add(data));
        }
        response
    }

    /// The next chunk of the buffered data, or an error if [`PendingResponses`] has dropped it.
    /// `None` if there is no buffered data.
    fn take_chunk(&mut self) -> NextFrame {
        let buffered = self.buffered.as_mut()?;
        let chunk = buffered.take(CHUNK_SIZE);
        if chunk.is_none() || buffered.remaining() == 0 {
            self.buffered = None;
        }
        Some(chunk.map(Frame::data).ok_or_else(|| axum::Error::new(Aborted)))
    }

    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<NextFrame> {
        if let Some(chunk) = self.take_chunk() {
            return Poll::Ready(Some(chunk));
        }
        let frame = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
            Some(Ok(frame)) => frame,
            end => return Poll::Ready(end),
        };
        Poll::Ready(match frame.into_data() {
            Ok(data) if data.len() > CHUNK_SIZE => {
                self.buffered = Some(self.pending_responses.add(data));
                self.take_chunk()
            }
            Ok(data) => Some(Ok(Frame::data(data))),
            Err(trailers) => Some(Ok(trailers)),
        })
    }
}

impl hyper::body::Body for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        // hyper polls again only after it has sent the previous chunk.
        self.request.chunk_taken();
        ready!(self.pace.poll_ready(context));
        let next = ready!(self.poll_next(context));
        if let Some(Ok(frame)) = &next
            && let Some(chunk) = frame.data_ref()
        {
            self.pace.count_sent(chunk.len());
            self.request.chunk_offered();
        }
        Poll::Ready(next)
    }

    fn is_end_stream(&self) -> bool {
        self.buffered.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let mut hint = self.body.size_hint();
        let buffered = self.buffered.as_ref().map_or(0, |buffered| buffered.remaining() as u64);
        if let Some(upper) = hint.upper() {
            hint.set_upper(upper + buffered);
        }
        hint.set_lower(hint.lower() + buffered);
        hint
    }
}
