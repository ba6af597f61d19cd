mod budget;

pub(crate) use budget::{BodyBudget, BodyOwner, BodyReservation};

use crate::Limits;
use axum::body::{Body, Bytes};
use hyper::body::{Frame, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};

/// If a body exceeds the size limit, the server reads and discards it, up to this many times the
/// limit. Otherwise a client that is still sending would not see the response.
const DISCARD_FACTOR: usize = 4;

/// How the transfer of a request body ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyOutcome {
    /// The transfer ended without an error, or has not ended yet.
    Complete,
    TooLarge,
    TimedOut,
    /// The bodies of all concurrent requests together are too large.
    OverBudget,
}

/// A [`BodyOutcome`] as a number, shared between the body and the middleware that answers the
/// request.
#[derive(Debug, Clone, Default)]
pub(crate) struct SharedOutcome(Arc<AtomicU8>);

impl SharedOutcome {
    pub(crate) fn outcome(&self) -> BodyOutcome {
        match self.0.load(Ordering::Acquire) {
            0 => BodyOutcome::Complete,
            1 => BodyOutcome::TooLarge,
            2 => BodyOutcome::TimedOut,
            _ => BodyOutcome::OverBudget,
        }
    }

    fn set(&self, outcome: BodyOutcome) {
        self.0.store(outcome as u8, Ordering::Release);
    }
}

/// A request body with limits on its size and duration.
pub(crate) struct RequestBody {
    body: Body,
    limit: usize,
    deadline: BodyDeadline,
    timer: Pin<Box<Sleep>>,
    /// `None`: the route does not keep the body in memory.
    reservation: Option<Arc<BodyReservation>>,
    shared_outcome: SharedOutcome,
}

impl RequestBody {
    pub(crate) fn new(
        body: Body,
        limits: &Limits,
        reservation: Option<Arc<BodyReservation>>,
        shared_outcome: SharedOutcome,
    ) -> Self {
        let deadline = BodyDeadline {
            stall: limits.stall_timeout,
            rate: limits.min_body_rate.max(1),
            received_bytes: 0,
            first_and_last: None,
        };
        // `poll_frame` resets the timer before it waits.
        let timer = Box::pin(sleep_until(Instant::now()));
        Self { body, limit: limits.max_body_bytes, deadline, timer, reservation, shared_outcome }
    }
}

impl hyper::body::Body for RequestBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        loop {
            let now = Instant::now();
            let Poll::Ready(next) = Pin::new(&mut self.body).poll_frame(context) else {
                let at = self.deadline.expires_at(now);
                self.timer.as_mut().reset(at);
                ready!(self.timer.as_mut().poll(context));
                self.shared_outcome.set(BodyOutcome::TimedOut);
                return Poll::Ready(Some(Err(axum::Error::new(BodyError::TimedOut))));
            };
            let frame = next.as_ref().and_then(|next| next.as_ref().ok());
            let bytes = frame.and_then(Frame::data_ref).map_or(0, Bytes::len);
            let has_ended = frame.is_none();
            self.deadline.received(bytes, now);
            let Some(reservation) = &self.reservation else { return Poll::Ready(next) };
            if self.deadline.received_bytes <= self.limit {
                if reservation.take(bytes) {
                    return Poll::Ready(next);
                }
                self.shared_outcome.set(BodyOutcome::OverBudget);
                return Poll::Ready(Some(Err(axum::Error::new(BodyError::OverBudget))));
            }
            // A body that is too large is discarded up to its end, or up to a limit.
            let discard_limit = self.limit.saturating_mul(DISCARD_FACTOR);
            if has_ended || self.deadline.received_bytes > discard_limit {
                self.shared_outcome.set(BodyOutcome::TooLarge);
                return Poll::Ready(Some(Err(axum::Error::new(BodyError::TooLarge))));
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// The error that the route gets. The client gets a response that depends on the [`BodyOutcome`].
#[derive(Debug, thiserror::Error)]
enum BodyError {
    #[error("the request body timed out")]
    TimedOut,
    #[error("the request body is too large")]
    TooLarge,
    #[error("the server's memory limit for request bodies is reached")]
    OverBudget,
}

/// Computes when a body times out, from the minimum rate and the maximum pause.
#[derive(Debug)]
struct BodyDeadline {
    /// The maximum pause.
    stall: Duration,
    /// The minimum rate, in bytes per second.
    rate: usize,
    received_bytes: usize,
    /// When the transfer of the body began, and when the last bytes were received.
    first_and_last: Option<(Instant, Instant)>,
}

impl BodyDeadline {
    fn received(&mut self, bytes: usize, now: Instant) {
        if bytes > 0 {
            let start = self.first_and_last.map_or(now, |(start, _)| start);
            self.first_and_last = Some((start, now));
            self.received_bytes = self.received_bytes.saturating_add(bytes);
        }
    }

    /// When the body times out if no more bytes are received. The transfer counts as started at
    /// the first call of this method or at the first received bytes, whichever is earlier.
    fn expires_at(&mut self, now: Instant) -> Instant {
        let (start, last) = *self.first_and_last.get_or_insert((now, now));
        let time_at_min_rate = Duration::from_secs((self.received_bytes / self.rate) as u64);
        (last + self.stall).min(start + self.stall + time_at_min_rate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn silent_and_slow_bodies_have_a_deadline() {
        let deadline = || BodyDeadline {
            stall: 20 * SECOND,
            rate: 1000,
            received_bytes: 0,
            first_and_last: None,
        };
        let now = Instant::now();
        let (mut silent, mut too_slow, mut slow) = (deadline(), deadline(), deadline());
        assert_eq!(silent.expires_at(now), now + 20 * SECOND);
        for second in 1..20 {
            too_slow.received(10, now + second * SECOND);
        }
        // The transfer began after one second.
        assert_eq!(too_slow.expires_at(now + 19 * SECOND), now + 21 * SECOND);
        slow.expires_at(now);
        for second in 1..100 {
            let at = now + second * SECOND;
            slow.received(1000, at);
            assert_eq!(slow.expires_at(at), at + 20 * SECOND, "exactly the minimum rate");
        }
    }
}
