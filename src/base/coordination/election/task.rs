use super::candidate::{Candidate, Input, LossReason, Phase};
use super::effects::Candidacy;
use crate::CoordinationError;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;

/// The published state of a candidacy.
#[derive(Debug, Clone)]
pub(super) enum CandidacyState {
    Waiting,
    /// Elected. Valid until `until`, which each renewal extends.
    Leading {
        lease: i64,
        quorum_id: u64,
        revision: i64,
        until: Instant,
    },
    Ended(EndReason),
}

/// Why a candidacy has ended.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum EndReason {
    #[error("{0}")]
    Lost(LossReason),
    #[error("the candidate has resigned")]
    Resigned,
    #[error("{0}")]
    Refused(Arc<CoordinationError>),
}

/// Runs one candidacy: executes the effects of [`Candidate`].
pub(super) struct CandidacyTask {
    pub(super) candidacy: Arc<Candidacy>,
    pub(super) state: watch::Sender<CandidacyState>,
    /// Cancelled by the owner to withdraw the candidacy.
    pub(super) resign: CancellationToken,
    /// Cancelled by this task when the candidacy has ended.
    pub(super) ended: CancellationToken,
    /// Receives a message when a write failed because the key does not exist any more.
    pub(super) deposed: mpsc::Receiver<()>,
}

type Pending = FuturesUnordered<BoxFuture<'static, crate::Result<Input>>>;

impl CandidacyTask {
    pub(super) async fn run(mut self) {
        let mut candidate = Candidate::new(self.candidacy.ttl);
        let reason = self.execute(&mut candidate).await;
        tracing::info!(election = self.candidacy.election, %reason, "the candidacy has ended");
        // This service must stop leading before the next candidate can be elected.
        self.state.send_replace(CandidacyState::Ended(reason));
        self.ended.cancel();
        if let Some(lease) = candidate.lease() {
            self.candidacy.revoke(lease).await;
        }
    }

    async fn execute(&mut self, candidate: &mut Candidate) -> EndReason {
        let mut pending: Pending = FuturesUnordered::new();
        let mut effects = candidate.start();
        loop {
            for effect in effects {
                pending.push(self.candidacy.clone().perform(effect).boxed());
            }
            let input = tokio::select! {
                () = self.resign.cancelled() => return EndReason::Resigned,
                Some(()) = self.deposed.recv() => Input::OwnKeyGone,
                Some(done) = pending.next() => match done {
                    Ok(input) => input,
                    Err(error) => return EndReason::Refused(Arc::new(error)),
                },
                () = sleep_until_tick(candidate.wake_at()) => Input::Tick,
            };
            effects = candidate.handle(input, Instant::now());
            if let Phase::Ended(end) = candidate.phase() {
                return EndReason::Lost(end);
            }
            self.publish(candidate);
        }
    }

    fn publish(&self, candidate: &Candidate) {
        let Phase::Leading { revision } = candidate.phase() else { return };
        let (Some(lease), Some(until)) = (candidate.lease(), candidate.valid_until()) else {
            return;
        };
        let quorum_id = candidate.quorum_id();
        // Receivers wake up at the election, but not at each renewal.
        self.state.send_if_modified(|old| {
            let elected = !matches!(old, CandidacyState::Leading { .. });
            *old = CandidacyState::Leading { lease, quorum_id, revision, until };
            elected
        });
    }
}

async fn sleep_until_tick(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at.into()).await,
        None => std::future::pending().await,
    }
}
