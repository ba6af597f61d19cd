use super::{LeaseExpiry, Renewal};
use crate::commands::Command;
use crate::commands::command::Kind;
use crate::leadership::Leader;
use crate::mvcc;
use crate::peer::Peers;
use crate::propose::{ProposeError, Proposer};
use crate::read_index::ReadIndex;
use crate::state_machine::{DecodedEntries, State};
use crate::wire::{RenewRequest, RenewResponse};
use mesoform_etcd::pb::LeaseRevokeRequest;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use thiserror::Error;
use tokio::sync::Notify;
use tokio::time::Instant;

/// Timeout for one renewal, including retries.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(3);
/// Longest pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(30);
/// Largest number of leases that are revoked with one log entry.
const MAX_REVOCATIONS_PER_ENTRY: usize = 256;
const MAX_INSPECTED_ENTRIES: u64 = 16;

/// The value of [`RenewRequest::peek`] that returns the remaining time without renewing the lease.
pub const PEEK: bool = true;

/// A shared [`LeaseExpiry`], which the state machine updates. `changed` wakes the task that revokes
/// expired leases.
#[derive(Clone, Default)]
pub struct SharedLeaseExpiry {
    expiry: Arc<Mutex<LeaseExpiry>>,
    changed: Arc<Notify>,
}

impl SharedLeaseExpiry {
    pub fn granted(&self, id: i64, ttl: i64) {
        self.expiry().add_lease(id, ttl, Instant::now().into_std());
        self.changed.notify_one();
    }

    pub fn revoked(&self, id: i64) {
        self.expiry().remove_lease(id);
    }

    fn expiry(&self) -> MutexGuard<'_, LeaseExpiry> {
        self.expiry.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Why a lease was not renewed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum RenewError {
    #[error("no leader")]
    NoLeader,
    #[error("timed out")]
    TimedOut,
}

/// Renews leases at the leader, and revokes expired leases while this voter leads.
#[derive(Clone)]
pub struct Leases {
    pub lease_expiry: SharedLeaseExpiry,
    pub state: Arc<State>,
    pub proposer: Proposer,
    pub read_index: ReadIndex,
    pub peers: Peers,
}

impl Leases {
    /// Renews a lease at the leader.
    ///
    /// # Errors
    /// There is no leader, or it does not answer.
    pub async fn renew(&self, lease: i64) -> Result<RenewResponse, RenewError> {
        self.ask_leader(lease, !PEEK).await
    }

    /// Asks the leader for the remaining time of a lease.
    ///
    /// # Errors
    /// See [`Self::renew`].
    pub async fn remaining_time(&self, lease: i64) -> Result<RenewResponse, RenewError> {
        self.ask_leader(lease, PEEK).await
    }

    async fn ask_leader(&self, lease: i64, peek: bool) -> Result<RenewResponse, RenewError> {
        let deadline = Instant::now() + self.peers.patience(RENEWAL_TIMEOUT);
        let mut leadership = self.peers.leadership.clone();
        loop {
            let leader = leadership.wait_for(deadline, |leader| *leader != Leader::None).await;
            let response = match leader {
                Leader::None => return Err(RenewError::NoLeader),
                Leader::ThisVoter => self.renew_as_leader(lease, peek).await,
                Leader::Other { id, member } => {
                    let mut client =
                        self.peers.client(&member).map_err(|_| RenewError::NoLeader)?;
                    let envelope = self.peers.envelope(id);
                    let call = client.renew(RenewRequest { envelope, lease, peek });
                    match tokio::time::timeout_at(deadline, call).await {
                        Ok(Ok(response)) => response.into_inner(),
                        // Treat any error as `not_leader` and try again, since renewing twice is
                        // harmless.
                        Ok(Err(_)) => RenewResponse { not_leader: true, ..Default::default() },
                        Err(_) => return Err(RenewError::TimedOut),
                    }
                }
            };
            if !response.not_leader {
                return Ok(response);
            }
            if Instant::now() >= deadline {
                return Err(RenewError::TimedOut);
            }
            let next_attempt = Instant::now() + RETRY_INTERVAL;
            leadership.wait_for_change(next_attempt.min(deadline)).await;
        }
    }

    /// Renews a lease, or only returns its remaining time ([`PEEK`]), if this voter leads. A
    /// majority must confirm the leadership after the request has arrived; otherwise a new leader
    /// could have revoked the lease already.
    pub async fn renew_as_leader(&self, lease: i64, peek: bool) -> RenewResponse {
        let term = self.term_as_leader();
        let Some(index) = self.read_index.index_as_leader().await else {
            return RenewResponse { not_leader: true, ..Default::default() };
        };
        if self.lacks_lease_changes(index) {
            // A lease that was granted under an earlier leader may not be applied yet.
            if self.read_index.wait().await.is_err() {
                return RenewResponse { not_leader: true, ..Default::default() };
            }
        }
        let mut expiry = self.lease_expiry.expiry();
        // After an election, `index` is outdated: the new term may commit a revocation beyond it.
        if self.term_as_leader() != term {
            return RenewResponse { not_leader: true, ..Default::default() };
        }
        // `revoke_expired_leases` may not have noticed yet that this voter leads again.
        if !self.update_for_term(&mut expiry, term) {
            return RenewResponse { not_leader: true, ..Default::default() };
        }
        let now = Instant::now().into_std();
        if !peek && expiry.renew(lease, now) == Renewal::Expired {
            // `not_leader` makes the caller try again. By then the lease is revoked, or a new
            // leader has restarted its TTL.
            return RenewResponse { not_leader: true, ..Default::default() };
        }
        // For an unknown lease, the response has zero for both times.
        let (remaining, granted) = expiry.remaining(lease, now).unwrap_or_default();
        RenewResponse {
            not_leader: false,
            remaining_ms: u64::try_from(remaining.as_millis()).unwrap_or(u64::MAX),
            granted: granted.as_secs().cast_signed(),
        }
    }

    /// Whether entries up to `index` may grant or revoke leases, and are not applied yet. A renewal waits for no
    /// other entries, since the state machine may be flushing.
    fn lacks_lease_changes(&self, index: u64) -> bool {
        let first = self.state.current().applied.map_or(0, |id| id.index + 1);
        let count = (index + 1).saturating_sub(first);
        if count == 0 || count > MAX_INSPECTED_ENTRIES {
            return count > 0;
        }
        let entries = self.peers.log.read(first..index + 1).unwrap_or_default();
        let levels = self.peers.directory.cluster_level().own_levels();
        entries.len() as u64 != count
            || DecodedEntries::decode(entries, levels).map_or(true, |it| it.changes_leases())
    }

    /// Revokes expired leases while this voter leads. Never returns.
    pub async fn revoke_expired_leases(self) {
        let mut leadership = self.peers.leadership.clone();
        loop {
            self.revoke_expired();
            let next = self.lease_expiry.expiry().next();
            let in_one_hour = Instant::now() + Duration::from_secs(3600);
            let next = next.map_or(in_one_hour, Instant::from_std);
            tokio::select! {
                _ = leadership.wait_for_change(next) => {}
                () = self.lease_expiry.changed.notified() => {}
            }
        }
    }

    /// The term in which this voter leads.
    fn term_as_leader(&self) -> Option<u64> {
        let metrics = self.peers.leadership.metrics();
        metrics.state.is_leader().then_some(metrics.current_term)
    }

    /// Restarts the TTLs of all leases if this voter has just started to lead in `term`; `None`
    /// means that this voter does not lead. Returns whether `expiry` is valid in the term. The
    /// caller holds the lock of `expiry`, so a lease that the state machine grants meanwhile is
    /// added afterwards.
    fn update_for_term(&self, expiry: &mut LeaseExpiry, term: Option<u64>) -> bool {
        let Some(term) = term else {
            expiry.clear();
            return false;
        };
        if expiry.is_valid_in(term) {
            return true;
        }
        match self.state.read().and_then(|tables| mvcc::leases(&tables)) {
            Ok(leases) => {
                expiry.start_term(term, leases, Instant::now().into_std());
                self.lease_expiry.changed.notify_one();
            }
            Err(error) => {
                expiry.clear();
                tracing::error!(%error, "the leases cannot be read from the state");
            }
        }
        expiry.is_valid_in(term)
    }

    /// Proposes the revocations only in the term in which the leases have expired. A later term
    /// restarts their TTLs, so that clients can renew them again.
    fn revoke_expired(&self) {
        let mut expiry = self.lease_expiry.expiry();
        let term = self.term_as_leader();
        self.update_for_term(&mut expiry, term);
        let Some(term) = term else { return };
        let expired = expiry.take_expired(Instant::now().into_std());
        drop(expiry);
        for chunk in expired.chunks(MAX_REVOCATIONS_PER_ENTRY) {
            let commands: Vec<Command> = chunk
                .iter()
                .map(|id| Kind::LeaseRevoke(LeaseRevokeRequest { id: *id }).into())
                .collect();
            let proposer = self.proposer.clone();
            // Propose in the background, since other leases may expire meanwhile. If the proposal
            // fails, `take_expired` returns the leases again.
            tokio::spawn(async move {
                match proposer.propose_in_term(commands, term).await {
                    Ok(_) | Err(ProposeError::NoLeader | ProposeError::Stopped) => {}
                    Err(error) => {
                        tracing::warn!(%error, "expired leases could not be revoked; trying again")
                    }
                }
            });
        }
    }
}
