//! Decides whether and when to repeat a request. No IO.

use jiff::Timestamp;
use mesoform_backoff::Backoff;
use reqwest::header::HeaderMap;
use std::time::Duration;

/// The number of attempts, their time limit, and the pauses between them.
#[derive(Debug, Clone, Copy)]
pub struct Retries {
    /// Maximum number of attempts, including the first one.
    pub attempts: u32,
    /// Time limit for one request with its complete response.
    pub timeout: Duration,
    /// The pause before the first retry. The pause doubles with each further retry.
    pub first: Duration,
    /// The longest pause, unless the provider's headers ask for a longer one.
    pub longest: Duration,
}

impl Default for Retries {
    fn default() -> Self {
        Self {
            attempts: 7,
            timeout: Duration::from_secs(60),
            first: Duration::from_millis(500),
            longest: Duration::from_secs(30),
        }
    }
}

/// Why an attempt failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AttemptFailure {
    /// There was no connection.
    NotSent,
    /// The connection failed before the complete response arrived.
    Lost,
    /// The provider refused the request because of a rate limit.
    RateLimited { wait: Option<Duration> },
    /// The provider refused the request because of another change of the same machine.
    Locked,
    /// HTTP 5xx: the provider may have carried out the request.
    ServerError,
}

impl AttemptFailure {
    /// Returns `None` for an error that a repeated request would get again.
    pub fn of_response(
        status: u16,
        headers: &HeaderMap,
        cause: &str,
        now: Timestamp,
    ) -> Option<Self> {
        match status {
            429 => Some(Self::RateLimited { wait: wait(headers, now) }),
            // Error codes of Hetzner for locks that do not end by themselves.
            423 if cause.ends_with("(protected)") || cause.ends_with("(resource_locked)") => None,
            423 => Some(Self::Locked),
            // An error code of Hetzner. Other errors with this status, such as names that are in use, are permanent.
            409 if cause.ends_with("(conflict)") => Some(Self::Locked),
            500..=599 => Some(Self::ServerError),
            _ => None,
        }
    }
}

impl Retries {
    /// The pause before attempt number `next` (2 for the first retry), or `None` if the request
    /// must not be repeated.
    pub(super) fn pause(
        &self,
        failure: AttemptFailure,
        idempotent: bool,
        next: u32,
    ) -> Option<Duration> {
        let is_safe = match failure {
            AttemptFailure::NotSent
            | AttemptFailure::RateLimited { .. }
            | AttemptFailure::Locked => true,
            AttemptFailure::Lost | AttemptFailure::ServerError => idempotent,
        };
        if !is_safe || next > self.attempts {
            return None;
        }
        let backoff = Backoff::new(self.first, self.longest).pause_after(next.saturating_sub(2));
        let requested = match failure {
            AttemptFailure::RateLimited { wait } => wait.unwrap_or_default(),
            _ => Duration::ZERO,
        };
        Some(backoff.max(requested))
    }
}

/// A header value up to this number is a delay in seconds. A larger value is a Unix timestamp.
const MAX_RELATIVE_SECONDS: i64 = 1_000_000_000;

/// The headers that ask for a pause, each with the longest pause that is honoured. A rate limit may
/// reset up to an hour later, but providers usually accept requests again much earlier.
const HEADERS: [(&str, Duration); 3] = [
    ("retry-after", Duration::from_secs(120)),
    ("x-ratelimit-reset", Duration::from_secs(30)),
    ("ratelimit-reset", Duration::from_secs(30)),
];

/// The pause that the headers ask for: `Retry-After` in seconds (a date is ignored), or the time
/// until the rate limit resets.
fn wait(headers: &HeaderMap, now: Timestamp) -> Option<Duration> {
    let number = |name: &str| headers.get(name)?.to_str().ok()?.trim().parse::<i64>().ok();
    let (found, limit) =
        HEADERS.into_iter().find_map(|(name, limit)| Some((number(name)?, limit)))?;
    let seconds = match found {
        time if time > MAX_RELATIVE_SECONDS => time.saturating_sub(now.as_second()),
        seconds => seconds,
    };
    u64::try_from(seconds).ok().map(|seconds| Duration::from_secs(seconds).min(limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDEMPOTENT: bool = true;
    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn only_idempotent_requests_are_repeated_after_lost_responses() {
        let retries = Retries { attempts: 3, first: SECOND, ..Retries::default() };
        let busy = AttemptFailure::RateLimited { wait: None };
        for (failure, idempotent, expected) in [
            (AttemptFailure::NotSent, false, Some(SECOND)),
            (busy, false, Some(SECOND)),
            (AttemptFailure::Locked, false, Some(SECOND)),
            (AttemptFailure::Lost, true, Some(SECOND)),
            (AttemptFailure::ServerError, true, Some(SECOND)),
            (AttemptFailure::Lost, false, None),
            (AttemptFailure::ServerError, false, None),
        ] {
            assert_eq!(retries.pause(failure, idempotent, 2), expected, "{failure:?}");
        }
        assert_eq!(retries.pause(busy, IDEMPOTENT, 3), Some(2 * SECOND));
        assert_eq!(retries.pause(busy, IDEMPOTENT, 4), None);
    }

    #[test]
    fn pause_requested_by_the_provider_is_capped() {
        let now = Timestamp::from_second(1_800_000_000).unwrap();
        let pause = |name: &'static str, value: &str| {
            let headers = HeaderMap::from_iter([(
                reqwest::header::HeaderName::from_static(name),
                value.parse().unwrap(),
            )]);
            let failure = AttemptFailure::of_response(429, &headers, "", now).unwrap();
            Retries::default().pause(failure, !IDEMPOTENT, 2).unwrap().as_millis()
        };
        assert_eq!(pause("retry-after", "7"), 7_000);
        assert_eq!(pause("retry-after", "60"), 60_000);
        assert_eq!(pause("retry-after", "7200"), 120_000);
        assert_eq!(pause("x-ratelimit-reset", "1800000004"), 4_000);
        assert_eq!(pause("x-ratelimit-reset", "5"), 5_000);
        assert_eq!(pause("ratelimit-reset", "1800003600"), 30_000, "the end of an hour's period");
        assert_eq!(pause("ratelimit-reset", "1799999900"), 500, "a time that has passed");
        assert_eq!(pause("retry-after", "Wed, 21 Oct 2026 07:28:00 GMT"), 500);
    }
}
