//! The time-outs of a connection, as a state machine without IO.

use crate::Limits;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The time-out that ends a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimeoutCause {
    /// The client has sent no request, or only part of its head.
    Silent,
    /// The client has sent no further request.
    Idle,
    /// The client does not read the response.
    Stalled,
}

/// The activity of a connection, and the time-outs that follow from it.
/// The methods that return a `bool` report an event, and return true if the next time-out is now
/// earlier than the last result of [`Self::next_check`].
#[derive(Debug)]
pub(crate) struct ConnectionTimeouts {
    /// `head`, `idle` and `stall` are the header, idle and stall timeouts of [`Limits`].
    head: Duration,
    idle: Duration,
    stall: Duration,
    /// The idle time-out for authenticated clients.
    idle_authenticated: Duration,
    phase: Phase,
    /// Requests without a complete response.
    open_requests: usize,
    /// When writes to the socket began to block.
    blocked_since: Option<Instant>,
    /// When each unsent response chunk was passed to hyper, by request id.
    offered_chunks: HashMap<u64, Instant>,
    /// The id of the latest request.
    last_request: u64,
    /// The last result of [`Self::next_check`], or an earlier time that was reported since.
    next_check_at: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
enum Phase {
    /// Before the first request.
    First { since: Instant },
    /// HTTP/1, after the first request. `head_since` is when the first byte of the next request's
    /// head was received.
    Http1 { idle_since: Instant, head_since: Option<Instant> },
    /// HTTP/2, after the first request. Received data need not start a request: it may be a ping.
    Http2 { idle_since: Instant },
}

impl ConnectionTimeouts {
    pub(crate) fn new(limits: &Limits, authenticated: bool, now: Instant) -> Self {
        Self {
            head: limits.header_timeout,
            idle: if authenticated { limits.idle_timeout } else { limits.anonymous_idle_timeout },
            stall: limits.stall_timeout,
            idle_authenticated: limits.idle_timeout,
            phase: Phase::First { since: now },
            open_requests: 0,
            blocked_since: None,
            offered_chunks: HashMap::new(),
            last_request: 0,
            next_check_at: None,
        }
    }

    pub(crate) fn set_authenticated(&mut self) {
        self.idle = self.idle_authenticated;
    }

    /// The socket delivered data.
    pub(crate) fn data_received(&mut self, now: Instant) -> bool {
        if self.open_requests == 0
            && let Phase::Http1 { head_since: head_since @ None, .. } = &mut self.phase
        {
            *head_since = Some(now);
            return self.schedule_check(now + self.head);
        }
        false
    }

    /// The socket accepted data.
    pub(crate) fn data_sent(&mut self, now: Instant) -> bool {
        let was_blocked = self.blocked_since.take().is_some();
        // Only for HTTP/1 does a write count as activity, since HTTP/2 also writes responses to
        // pings.
        if let Phase::Http1 { idle_since, .. } = &mut self.phase {
            *idle_since = now;
        }
        was_blocked && self.open_requests == 0 && self.schedule_check(now + self.idle)
    }

    /// All buffered data was written.
    pub(crate) fn data_flushed(&mut self, now: Instant) -> bool {
        self.blocked_since.is_some() && self.data_sent(now)
    }

    /// The socket accepts no data at the moment.
    pub(crate) fn write_blocked(&mut self, now: Instant) -> bool {
        let since = *self.blocked_since.get_or_insert(now);
        self.schedule_check(since + self.stall)
    }

    /// A request was received. Returns its id.
    pub(crate) fn request_started(&mut self, multiplexed: bool, now: Instant) -> u64 {
        self.open_requests += 1;
        self.phase = match multiplexed {
            true => Phase::Http2 { idle_since: now },
            false => Phase::Http1 { idle_since: now, head_since: None },
        };
        self.last_request += 1;
        self.last_request
    }

    /// A chunk of the response was passed to hyper.
    pub(crate) fn chunk_offered(&mut self, request: u64, now: Instant) -> bool {
        self.offered_chunks.insert(request, now);
        self.schedule_check(now + self.stall)
    }

    /// hyper has sent the chunk.
    pub(crate) fn chunk_taken(&mut self, request: u64) {
        self.offered_chunks.remove(&request);
    }

    /// The response is complete, or was aborted.
    pub(crate) fn request_finished(&mut self, request: u64, now: Instant) -> bool {
        self.offered_chunks.remove(&request);
        self.open_requests = self.open_requests.saturating_sub(1);
        if let Phase::Http1 { idle_since, .. } | Phase::Http2 { idle_since } = &mut self.phase {
            *idle_since = now;
        }
        self.open_requests == 0 && self.schedule_check(now + self.idle)
    }

    /// The earliest time-out if nothing else happens.
    fn next_timeout(&self) -> Option<(Instant, TimeoutCause)> {
        let stalled = self.offered_chunks.values().chain(&self.blocked_since).min();
        let stalled = stalled.map(|since| (*since + self.stall, TimeoutCause::Stalled));
        let idle = (self.open_requests == 0).then(|| match self.phase {
            Phase::First { since } => (since + self.head, TimeoutCause::Silent),
            Phase::Http1 { head_since: Some(since), .. } => {
                (since + self.head, TimeoutCause::Silent)
            }
            Phase::Http1 { idle_since, .. } | Phase::Http2 { idle_since } => {
                (idle_since + self.idle, TimeoutCause::Idle)
            }
        });
        match (stalled, idle) {
            // The client may still be receiving the end of the last response.
            (Some(stalled), Some((_, TimeoutCause::Idle))) => Some(stalled),
            (stalled, idle) => stalled.into_iter().chain(idle).min_by_key(|(at, _)| *at),
        }
    }

    /// When to call [`Self::expired`] next; `None`: not before another event.
    pub(crate) fn next_check(&mut self) -> Option<Instant> {
        self.next_check_at = self.next_timeout().map(|(at, _)| at);
        self.next_check_at
    }

    /// Moves the next check to `at` if that is earlier. Returns whether the check was moved.
    fn schedule_check(&mut self, at: Instant) -> bool {
        let earlier = self.next_check_at.is_none_or(|next_check_at| at < next_check_at);
        if earlier {
            self.next_check_at = Some(at);
        }
        earlier
    }

    /// The time-out that has expired, if any.
    pub(crate) fn expired(&self, now: Instant) -> Option<TimeoutCause> {
        self.next_timeout().filter(|(at, _)| now >= *at).map(|(_, expired)| expired)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const AUTHENTICATED: bool = true;
    const ANONYMOUS: bool = false;
    /// HTTP/2 connections are multiplexed.
    const HTTP1: bool = false;
    const HTTP2: bool = true;

    fn limits() -> Limits {
        Limits {
            header_timeout: 10 * SECOND,
            idle_timeout: 120 * SECOND,
            anonymous_idle_timeout: 15 * SECOND,
            stall_timeout: 20 * SECOND,
            ..Limits::default()
        }
    }

    fn new(authenticated: bool) -> (ConnectionTimeouts, Instant) {
        let now = Instant::now();
        (ConnectionTimeouts::new(&limits(), authenticated, now), now)
    }

    #[test]
    fn the_first_request_has_a_deadline_however_slowly_it_arrives() {
        let (mut timeouts, start) = new(AUTHENTICATED);
        timeouts.data_received(start + 9 * SECOND);
        assert_eq!(timeouts.expired(start + 9 * SECOND), None);
        assert_eq!(timeouts.expired(start + 10 * SECOND), Some(TimeoutCause::Silent));
    }

    #[test]
    fn anonymous_clients_have_a_shorter_idle_timeout() {
        let (mut timeouts, now) = new(ANONYMOUS);
        let request = timeouts.request_started(HTTP1, now);
        assert_eq!(timeouts.expired(now + 1000 * SECOND), None, "the response has no time limit");
        timeouts.request_finished(request, now);
        assert_eq!(timeouts.expired(now + 14 * SECOND), None);
        assert_eq!(timeouts.expired(now + 15 * SECOND), Some(TimeoutCause::Idle));
        timeouts.set_authenticated();
        assert_eq!(timeouts.expired(now + 119 * SECOND), None);
        assert_eq!(timeouts.expired(now + 120 * SECOND), Some(TimeoutCause::Idle));
    }

    #[test]
    fn later_request_headers_have_a_deadline_too() {
        let (mut timeouts, now) = new(AUTHENTICATED);
        let request = timeouts.request_started(HTTP1, now);
        timeouts.request_finished(request, now);
        for second in 50..60 {
            timeouts.data_received(now + second * SECOND);
        }
        assert_eq!(timeouts.expired(now + 59 * SECOND), None);
        assert_eq!(timeouts.expired(now + 60 * SECOND), Some(TimeoutCause::Silent));
    }

    #[test]
    fn http2_pings_do_not_count_as_requests() {
        let (mut timeouts, now) = new(AUTHENTICATED);
        let request = timeouts.request_started(HTTP2, now);
        timeouts.request_finished(request, now);
        timeouts.data_received(now + 20 * SECOND);
        timeouts.data_sent(now + 20 * SECOND);
        assert_eq!(timeouts.expired(now + 119 * SECOND), None);
        assert_eq!(timeouts.expired(now + 120 * SECOND), Some(TimeoutCause::Idle));
    }

    #[test]
    fn an_idle_stream_stays_open_and_a_stalled_reader_is_disconnected() {
        let (mut timeouts, now) = new(ANONYMOUS);
        let stream = timeouts.request_started(HTTP1, now);
        timeouts.chunk_offered(stream, now);
        timeouts.chunk_taken(stream);
        assert_eq!(timeouts.expired(now + 1000 * SECOND), None);
        let later = now + 1000 * SECOND;
        timeouts.chunk_offered(stream, later);
        assert_eq!(timeouts.expired(later + 19 * SECOND), None);
        assert_eq!(timeouts.expired(later + 20 * SECOND), Some(TimeoutCause::Stalled));
        timeouts.request_finished(stream, later);
        timeouts.write_blocked(later);
        timeouts.write_blocked(later + 5 * SECOND);
        assert_eq!(timeouts.expired(later + 20 * SECOND), Some(TimeoutCause::Stalled));
        timeouts.data_sent(later + 19 * SECOND);
        assert_eq!(timeouts.expired(later + 33 * SECOND), None);
        assert_eq!(timeouts.expired(later + 34 * SECOND), Some(TimeoutCause::Idle));
    }

    #[test]
    fn the_monitor_wakes_only_for_an_earlier_deadline() {
        let (mut timeouts, now) = new(AUTHENTICATED);
        assert_eq!(timeouts.next_check(), Some(now + 10 * SECOND));
        let request = timeouts.request_started(HTTP1, now);
        assert_eq!(timeouts.next_check(), None);
        assert!(timeouts.chunk_offered(request, now));
        timeouts.chunk_taken(request);
        let later = now + SECOND;
        assert!(
            !timeouts.chunk_offered(request, later),
            "the deadline at 20 s is extended to 21 s"
        );
        assert!(!timeouts.request_finished(request, later));
        assert_eq!(timeouts.next_check(), Some(now + 121 * SECOND));
        assert!(timeouts.data_received(later), "the time limit for a request head is shorter");
        assert!(!timeouts.data_received(later));
        assert_eq!(timeouts.next_check(), Some(now + 11 * SECOND));
    }
}
