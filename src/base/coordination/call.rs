//! Calls to the quorum (the key-value store), whose servers are called voters. Idempotent requests
//! are retried after a failure.

use crate::pool::{Pool, VoterConnection};
use crate::{CoordinationError, Result};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use mesoform_backoff::Backoff;
use std::error::Error;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Response, Status};

/// Time limit of a call with all its attempts.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit of one attempt at one voter.
pub(crate) const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);

/// How much longer a call waits while its voter works. A slow disk delays a write by several flushes.
pub(crate) const EXTRA_TIME: Duration = Duration::from_secs(10);
const BACKOFF: Backoff = Backoff::from_millis(20, 500);

/// Repeats `attempt`, usually at another voter, until one answers, for about [`CALL_TIMEOUT`].
///
/// Only for idempotent requests. `what` names the request in errors. After `attempt_timeout`, the next
/// attempt begins, but a late answer still counts.
pub(crate) async fn retry<T, F>(
    pool: &Pool,
    what: &'static str,
    attempt_timeout: Duration,
    attempt: impl Fn(VoterConnection) -> F,
) -> Result<T>
where
    F: Future<Output = std::result::Result<Response<T>, Status>>,
{
    retry_until(
        Instant::now() + pool.patience.adapt(CALL_TIMEOUT),
        pool,
        what,
        attempt_timeout,
        attempt,
    )
    .await
}

pub(crate) async fn retry_until<T, F>(
    mut deadline: Instant,
    pool: &Pool,
    what: &'static str,
    attempt_timeout: Duration,
    attempt: impl Fn(VoterConnection) -> F,
) -> Result<T>
where
    F: Future<Output = std::result::Result<Response<T>, Status>>,
{
    let mut backoff = BACKOFF;
    let mut earlier_cause = None;
    let (latest, mut attempt_timeout) =
        (deadline + pool.patience.adapt(EXTRA_TIME), pool.patience.adapt(attempt_timeout));
    let mut attempts = FuturesUnordered::new();
    loop {
        let connection = pool.connection();
        let limit = attempt_timeout.min(deadline.saturating_duration_since(Instant::now()));
        let (asked, answer) = (connection.clone(), attempt(connection.clone()));
        attempts.push(async move { (asked, answer.await) });
        let (connection, result) = match timeout(limit, attempts.next()).await {
            Ok(Some((asked, answer))) => (asked, Ok(answer)),
            _ => (connection, Err(())),
        };
        let (cause, keep_voter) = match result {
            Err(()) if pool.is_working(&connection) => {
                attempt_timeout *= 2;
                deadline = deadline.max(latest.min(Instant::now() + attempt_timeout));
                (no_answer_within(limit), true)
            }
            Ok(Ok(response)) => return Ok(response.into_inner()),
            Ok(Err(status)) if is_permanent(&status) => {
                return Err(CoordinationError::Refused { what, cause: describe_status(&status) });
            }
            Ok(Err(status)) => (describe_status(&status), is_overloaded(&status)),
            // The deadline left this attempt less than half of its time, so the voter may well be healthy.
            Err(_) if limit < attempt_timeout / 2 => {
                let cause = earlier_cause.unwrap_or_else(|| no_answer_within(limit));
                return Err(CoordinationError::Unavailable { what, cause });
            }
            Err(_) => (no_answer_within(limit), false),
        };
        if !keep_voter {
            pool.switch_voter(&connection, &cause);
        }
        let pause = backoff.next_pause();
        if Instant::now() + pause >= deadline {
            return Err(CoordinationError::Unavailable { what, cause });
        }
        earlier_cause = Some(cause);
        sleep(pause).await;
    }
}

fn no_answer_within(limit: Duration) -> String {
    format!("no answer within {} ms", limit.as_millis())
}

/// Whether the quorum rejected the request because its disks are nearly full or it has too many
/// requests. Another voter would reject it too, but a later attempt may succeed.
pub(crate) fn is_overloaded(status: &Status) -> bool {
    let overload_messages = ["database space exceeded", "too many requests"];
    status.code() == Code::ResourceExhausted
        && overload_messages.iter().any(|text| status.message().contains(text))
}

/// Whether an external etcd rejected the request because the contacted member is a learner, or
/// because etcd's users or roles changed during the request. Another attempt can succeed, although
/// the gRPC codes of these errors usually mean a permanent failure.
pub(crate) fn is_retryable_refusal(status: &Status) -> bool {
    let causes = ["rpc not supported for learner", "revision of auth store is old"];
    causes.iter().any(|text| status.message().contains(text))
}

/// Whether neither another voter nor a later attempt would accept the request.
pub(crate) fn is_permanent(status: &Status) -> bool {
    let permanent = matches!(
        status.code(),
        Code::InvalidArgument
            | Code::NotFound
            | Code::AlreadyExists
            | Code::PermissionDenied
            | Code::ResourceExhausted
            | Code::FailedPrecondition
            | Code::OutOfRange
            | Code::Unimplemented
            | Code::Unauthenticated
    );
    permanent && !is_overloaded(status) && !is_retryable_refusal(status)
}

/// Returns the server's error message, or the transport error if there was no response.
pub fn describe_status(status: &Status) -> String {
    match status.source() {
        Some(error) => mesoform_errors::cause(error),
        None if status.message().is_empty() => status.code().description().to_owned(),
        None => status.message().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_identity::{Authority, Identity, Role};
    use mesoform_settings::QuorumClientSettings;
    use std::cell::Cell;
    use std::sync::Arc;

    /// A pool of two voters. The attempts of these tests do not use its connections.
    fn pool() -> Arc<Pool> {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("demo").unwrap();
        let paths = mesoform_checks::issue(&authority, dir.path(), Role::Master, "h1");
        let identity = Identity::load(&paths).unwrap();
        let endpoints = ["127.0.0.1:1", "127.0.0.1:2"].map(str::to_owned);
        Pool::new(&QuorumClientSettings::for_cluster_quorum(endpoints.to_vec()), &identity).unwrap()
    }

    /// Runs a call with this time limit, and returns the cause of its failure. The time limit of a
    /// single attempt is longer than that of the call.
    async fn cause_of_failure<F>(
        pool: &Pool,
        call_timeout: Duration,
        attempt: impl Fn(VoterConnection) -> F,
    ) -> String
    where
        F: Future<Output = std::result::Result<Response<()>, Status>>,
    {
        let deadline = Instant::now() + call_timeout;
        let call = retry_until(deadline, pool, "test", Duration::from_secs(600), attempt);
        match timeout(Duration::from_secs(60), call).await.unwrap() {
            Err(CoordinationError::Unavailable { cause, .. }) => cause,
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test]
    async fn an_attempt_ends_at_the_deadline_of_its_call() {
        let hang = |_| std::future::pending();
        let cause = cause_of_failure(&pool(), Duration::from_millis(50), hang).await;
        assert!(cause.starts_with("no answer within"), "{cause}");
    }

    /// The first voter has no leader, and the call reaches its deadline before the second voter
    /// answers.
    #[tokio::test]
    async fn the_voter_is_kept_if_the_deadline_cuts_the_last_attempt_short() {
        let (pool, attempts) = (pool(), Cell::new(0));
        let first_voter = pool.endpoint_name().to_owned();
        let attempt = |_| {
            let is_first = attempts.replace(attempts.get() + 1) == 0;
            async move {
                if !is_first {
                    std::future::pending::<()>().await;
                }
                Err(Status::unavailable("no leader"))
            }
        };
        let cause = cause_of_failure(&pool, Duration::from_millis(500), attempt).await;
        assert_eq!(cause, "no leader");
        assert_ne!(pool.endpoint_name(), first_voter, "the client stays at the second voter");
    }

    /// `Coordination::list` gives each attempt half of the call's time limit. Because of the
    /// backoff, the second attempt gets slightly less than its full limit. A timeout must still
    /// count as a failure of the voter.
    #[tokio::test]
    async fn a_voter_that_hangs_for_most_of_an_attempt_is_replaced() {
        let (pool, attempt_timeout) = (pool(), Duration::from_millis(200));
        let first_voter = pool.endpoint_name().to_owned();
        let hang = |_| std::future::pending::<std::result::Result<Response<()>, Status>>();
        let deadline = Instant::now() + attempt_timeout.mul_f64(0.9);
        retry_until(deadline, &pool, "test", attempt_timeout, hang).await.unwrap_err();
        assert_ne!(pool.endpoint_name(), first_voter);
    }

    #[tokio::test]
    async fn a_request_is_retried_after_an_old_auth_revision_or_a_refusal_by_a_learner() {
        for refusal in [
            Status::invalid_argument("etcdserver: revision of auth store is old"),
            Status::failed_precondition("etcdserver: rpc not supported for learner"),
        ] {
            let (pool, attempts) = (pool(), Cell::new(0));
            let attempt = |_| {
                let is_first = attempts.replace(attempts.get() + 1) == 0;
                let answer = if is_first { Err(refusal.clone()) } else { Ok(Response::new(())) };
                async move { answer }
            };
            retry(&pool, "test", ATTEMPT_TIMEOUT, attempt).await.unwrap();
            assert_eq!(attempts.get(), 2);
        }
    }
}
