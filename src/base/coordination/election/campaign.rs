use super::effects::Candidacy;
use super::leadership::Leadership;
use super::task::{CandidacyState, CandidacyTask, EndReason};
use super::write_fence::WriteFence;
use crate::external_etcd::check_external_etcd;
use crate::pool::Pool;
use crate::{CoordinationError, Result};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

const TTL_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// See [`crate::Coordination::campaign`].
pub(crate) async fn campaign(
    pool: &Arc<Pool>,
    election: &str,
    candidate: Vec<u8>,
    ttl: Duration,
) -> Result<Leadership> {
    let candidacy = Arc::new(Candidacy {
        pool: pool.clone(),
        election: election.to_owned(),
        candidate,
        ttl: whole_seconds(ttl.max(TTL_MIN)),
    });
    await_external_etcd(pool).await?;
    loop {
        match campaign_once(&candidacy).await {
            Ok(leadership) => return Ok(leadership),
            Err(EndReason::Refused(error)) => return Err(copy_refusal(&error)),
            Err(EndReason::Lost(_) | EndReason::Resigned) => sleep(RETRY_DELAY).await,
        }
    }
}

/// Waits until the check of an external etcd has succeeded.
async fn await_external_etcd(pool: &Arc<Pool>) -> Result<()> {
    loop {
        match check_external_etcd(pool).await {
            Err(CoordinationError::Unavailable { .. }) => sleep(RETRY_DELAY).await,
            done => return done,
        }
    }
}

/// Rounds up, since the TTL of a lease is in whole seconds.
fn whole_seconds(ttl: Duration) -> Duration {
    Duration::from_secs(ttl.as_secs() + u64::from(ttl.subsec_nanos() > 0))
}

async fn campaign_once(candidacy: &Arc<Candidacy>) -> std::result::Result<Leadership, EndReason> {
    let (state_sender, mut state) = watch::channel(CandidacyState::Waiting);
    let (resign, ended) = (CancellationToken::new(), CancellationToken::new());
    let (deposed, deposed_receiver) = mpsc::channel(1);
    // Dropping this future, or later the leadership, withdraws the candidacy.
    let guard = resign.clone().drop_guard();
    let candidacy = candidacy.clone();
    let task = CandidacyTask {
        candidacy: candidacy.clone(),
        state: state_sender,
        resign,
        ended: ended.clone(),
        deposed: deposed_receiver,
    };
    let task = candidacy.pool.candidacies.spawn(task.run());
    let first_change = state.wait_for(|state| !matches!(state, CandidacyState::Waiting)).await;
    match first_change.map(|state| state.clone()) {
        Ok(CandidacyState::Leading { lease, quorum_id, revision, .. }) => {
            let key = candidacy.key(lease).into_bytes();
            let fence = WriteFence::new(revision);
            Ok(Leadership {
                candidacy,
                key,
                lease,
                quorum_id,
                revision,
                fence,
                state,
                ended,
                deposed,
                guard,
                task,
            })
        }
        Ok(CandidacyState::Ended(reason)) => Err(reason),
        // The runtime is shutting down.
        Ok(CandidacyState::Waiting) | Err(_) => Err(EndReason::Resigned),
    }
}

/// Copies the error for the caller. The task that withdraws the candidacy still uses the original.
fn copy_refusal(error: &CoordinationError) -> CoordinationError {
    match error {
        CoordinationError::Refused { what, cause } => {
            CoordinationError::Refused { what, cause: cause.clone() }
        }
        CoordinationError::InvalidResponse { what, cause } => {
            CoordinationError::InvalidResponse { what, cause }
        }
        other => CoordinationError::Refused { what: "election", cause: other.to_string() },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The message of `Unavailable` would wrongly tell the operator that the key-value store has
    /// lost its majority.
    #[test]
    fn a_refused_candidacy_is_not_reported_as_an_unavailable_quorum() {
        let refused =
            CoordinationError::Refused { what: "join", cause: "no permission".to_owned() };
        let message = "the quorum refuses the request (join: no permission)";
        assert_eq!(copy_refusal(&refused).to_string(), message);
    }
}
