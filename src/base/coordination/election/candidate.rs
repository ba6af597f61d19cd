//! The state machine of one election candidate, without IO and without a clock.

use crate::Position;
use std::time::{Duration, Instant};

/// An event that the candidate must handle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Input {
    /// The quorum (the key-value store) has granted the lease that was requested at `sent`.
    Granted { lease: i64, sent: Instant },
    /// The candidate's key exists. Contains its create revision, and the quorum's id.
    Joined { quorum_id: u64, revision: i64 },
    /// The key of the previous candidate, as read at the position `at`; `None` if this candidate is
    /// the first.
    PredecessorFound { key: Option<Vec<u8>>, at: Position },
    /// The key of the previous candidate was deleted.
    PredecessorGone,
    /// The candidate's own key was deleted.
    OwnKeyGone,
    /// The renewal that was sent at `sent` has succeeded.
    Renewed { sent: Instant },
    /// A renewal has failed. The quorum may have renewed the lease nevertheless.
    NotRenewed,
    /// The lease does not exist any more.
    LeaseGone,
    /// The time of [`Candidate::wake_at`] has come.
    Tick,
}

/// An action that `CandidacyTask` executes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Request a lease.
    Grant,
    /// Create the candidate's key with `lease`, unless it exists.
    Join { lease: i64 },
    /// Wait until the candidate's own key is deleted.
    WatchOwnKey { lease: i64, created: Position },
    /// Find the last candidate whose key was created before `revision`.
    FindPredecessor { revision: i64 },
    /// Watch `key` from the position `from` on, until it is deleted.
    WatchPredecessor { key: Vec<u8>, from: Position },
    /// Renew `lease`, with a further attempt after `timeout`.
    Renew { lease: i64, timeout: Duration },
}

/// Why a candidacy ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LossReason {
    #[error("the lease could not be renewed in time")]
    NotRenewed,
    #[error("the lease has expired or was revoked")]
    LeaseGone,
    #[error("the candidate's key was deleted")]
    KeyGone,
}

/// The phase of a candidacy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Waiting for the lease.
    Granting,
    /// Waiting for the creation of the key.
    Joining,
    /// Waiting for earlier candidates.
    Waiting,
    /// Elected. Contains the key's create revision.
    Leading {
        revision: i64,
    },
    Ended(LossReason),
}

/// The state of one candidacy.
#[derive(Debug)]
pub(crate) struct Candidate {
    ttl: Duration,
    phase: Phase,
    lease: Option<Lease>,
    /// The id of the quorum that contains the key; 0 before the key is created.
    quorum_id: u64,
    /// The create revision of the key.
    revision: i64,
}

#[derive(Debug)]
struct Lease {
    id: i64,
    /// The time at which the last successful renewal was sent. The lease is valid for at least `ttl` from then
    /// on, since the quorum has received the renewal later.
    last_renewal_sent: Instant,
    /// The time for the next renewal; none while one is in progress.
    renew_at: Option<Instant>,
}

impl Candidate {
    pub(crate) fn new(ttl: Duration) -> Self {
        Self { ttl, phase: Phase::Granting, lease: None, quorum_id: 0, revision: 0 }
    }

    pub(crate) fn start(&self) -> Vec<Effect> {
        vec![Effect::Grant]
    }

    pub(crate) fn phase(&self) -> Phase {
        self.phase
    }

    pub(crate) fn lease(&self) -> Option<i64> {
        self.lease.as_ref().map(|lease| lease.id)
    }

    /// The quorum in which the revision of [`Phase::Leading`] is valid.
    pub(crate) fn quorum_id(&self) -> u64 {
        self.quorum_id
    }

    /// The time until which the leader may act. A third of the TTL remains as a margin for clocks of different
    /// speed, and for actions that have just started.
    pub(crate) fn valid_until(&self) -> Option<Instant> {
        self.lease.as_ref().map(|lease| lease.last_renewal_sent + self.ttl * 2 / 3)
    }

    /// The time for the next [`Input::Tick`].
    pub(crate) fn wake_at(&self) -> Option<Instant> {
        if let Phase::Ended(_) = self.phase {
            return None;
        }
        let renew_at = self.lease.as_ref().and_then(|lease| lease.renew_at);
        [self.valid_until(), renew_at].into_iter().flatten().min()
    }

    /// Handles an input. Returns the next actions.
    pub(crate) fn handle(&mut self, input: Input, now: Instant) -> Vec<Effect> {
        if let Phase::Ended(_) = self.phase {
            return Vec::new();
        }
        // Record a renewal before checking the expiry: its response may have arrived in time,
        // although it is handled late.
        if let Input::Renewed { sent } = input {
            self.renewed(sent);
        }
        if self.valid_until().is_some_and(|until| now >= until) {
            return self.end_candidacy(LossReason::NotRenewed);
        }
        let mut effects = match input {
            Input::Granted { lease, sent } => self.granted(lease, sent, now),
            Input::Joined { quorum_id, revision } => self.joined(quorum_id, revision),
            Input::PredecessorFound { key, at } => self.predecessor_found(key, at),
            Input::PredecessorGone => self.find_predecessor(),
            Input::NotRenewed => self.not_renewed(now),
            Input::OwnKeyGone => return self.end_candidacy(LossReason::KeyGone),
            Input::LeaseGone => return self.end_candidacy(LossReason::LeaseGone),
            Input::Renewed { .. } | Input::Tick => Vec::new(),
        };
        if !matches!(self.phase, Phase::Ended(_)) {
            effects.extend(self.renew_if_due(now));
        }
        effects
    }

    fn granted(&mut self, lease: i64, sent: Instant, now: Instant) -> Vec<Effect> {
        if self.phase != Phase::Granting {
            return Vec::new();
        }
        let renew_at = Some(sent + self.renewal_interval());
        self.lease = Some(Lease { id: lease, last_renewal_sent: sent, renew_at });
        // `handle` could not check the expiry, since the lease was not known yet.
        if now >= sent + self.ttl * 2 / 3 {
            return self.end_candidacy(LossReason::NotRenewed);
        }
        self.phase = Phase::Joining;
        vec![Effect::Join { lease }]
    }

    fn joined(&mut self, quorum_id: u64, revision: i64) -> Vec<Effect> {
        let (Phase::Joining, Some(lease)) = (self.phase, self.lease()) else { return Vec::new() };
        self.phase = Phase::Waiting;
        (self.quorum_id, self.revision) = (quorum_id, revision);
        let created = Position { quorum_id, revision };
        vec![Effect::WatchOwnKey { lease, created }, Effect::FindPredecessor { revision }]
    }

    fn predecessor_found(&mut self, key: Option<Vec<u8>>, at: Position) -> Vec<Effect> {
        if self.phase != Phase::Waiting {
            return Vec::new();
        }
        let Some(key) = key else {
            // Later candidates have higher revisions, so this one leads as long as its key exists.
            self.phase = Phase::Leading { revision: self.revision };
            return Vec::new();
        };
        vec![Effect::WatchPredecessor { key, from: at.next() }]
    }

    fn find_predecessor(&self) -> Vec<Effect> {
        if self.phase != Phase::Waiting {
            return Vec::new();
        }
        // The deleted predecessor may not have been the leader, so earlier candidates may remain.
        vec![Effect::FindPredecessor { revision: self.revision }]
    }

    fn renewed(&mut self, sent: Instant) {
        let interval = self.renewal_interval();
        if let Some(lease) = &mut self.lease {
            lease.last_renewal_sent = lease.last_renewal_sent.max(sent);
            lease.renew_at = Some(sent + interval);
        }
    }

    fn not_renewed(&mut self, now: Instant) -> Vec<Effect> {
        let retry_delay = self.renewal_interval() / 4;
        if let Some(lease) = &mut self.lease {
            lease.renew_at = Some(now + retry_delay);
        }
        Vec::new()
    }

    fn renew_if_due(&mut self, now: Instant) -> Option<Effect> {
        let timeout = self.renewal_interval();
        let lease = self.lease.as_mut()?;
        if now < lease.renew_at? {
            return None;
        }
        lease.renew_at = None;
        Some(Effect::Renew { lease: lease.id, timeout })
    }

    /// Allows two failed renewals and a successful one before the lease counts as lost.
    fn renewal_interval(&self) -> Duration {
        self.ttl / 6
    }

    fn end_candidacy(&mut self, reason: LossReason) -> Vec<Effect> {
        self.phase = Phase::Ended(reason);
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TTL: Duration = Duration::from_secs(6);
    const SECOND: Duration = Duration::from_secs(1);

    fn position(revision: i64) -> Position {
        Position { quorum_id: 3, revision }
    }

    /// A leading candidate, and the time at which its lease was requested.
    fn leading_candidate() -> (Candidate, Instant) {
        let start = Instant::now();
        let mut candidate = Candidate::new(TTL);
        assert_eq!(candidate.start(), [Effect::Grant]);
        let effects = candidate.handle(Input::Granted { lease: 7, sent: start }, start);
        assert_eq!(effects, [Effect::Join { lease: 7 }]);
        candidate.handle(Input::Joined { quorum_id: 3, revision: 40 }, start);
        candidate.handle(Input::PredecessorFound { key: None, at: position(41) }, start);
        assert_eq!(candidate.phase(), Phase::Leading { revision: 40 });
        assert_eq!(candidate.quorum_id(), 3);
        (candidate, start)
    }

    #[test]
    fn candidate_waits_for_all_earlier_ones() {
        let start = Instant::now();
        let mut candidate = Candidate::new(TTL);
        candidate.handle(Input::Granted { lease: 7, sent: start }, start);
        candidate.handle(Input::Joined { quorum_id: 3, revision: 40 }, start);
        for predecessor in [b"b", b"a"] {
            let effects = candidate.handle(
                Input::PredecessorFound { key: Some(predecessor.to_vec()), at: position(50) },
                start,
            );
            assert_eq!(
                effects,
                [Effect::WatchPredecessor { key: predecessor.to_vec(), from: position(51) }]
            );
            assert_eq!(candidate.phase(), Phase::Waiting);
            let effects = candidate.handle(Input::PredecessorGone, start);
            assert_eq!(effects, [Effect::FindPredecessor { revision: 40 }]);
        }
        candidate.handle(Input::PredecessorFound { key: None, at: position(60) }, start);
        assert_eq!(candidate.phase(), Phase::Leading { revision: 40 });
    }

    #[test]
    fn lease_is_renewed_in_time_and_a_failed_renewal_is_repeated_soon() {
        let (mut candidate, start) = leading_candidate();
        assert_eq!(candidate.wake_at(), Some(start + SECOND));
        let effects = candidate.handle(Input::Tick, start + SECOND);
        assert_eq!(effects, [Effect::Renew { lease: 7, timeout: SECOND }]);
        assert_eq!(
            candidate.handle(Input::Tick, start + SECOND * 2),
            [],
            "only one attempt at a time"
        );
        candidate.handle(Input::NotRenewed, start + SECOND * 2);
        assert_eq!(candidate.wake_at(), Some(start + SECOND * 2 + SECOND / 4));
        candidate.handle(Input::Tick, start + SECOND * 5 / 2);
        candidate.handle(Input::Renewed { sent: start + SECOND * 5 / 2 }, start + SECOND * 3);
        assert_eq!(candidate.valid_until(), Some(start + SECOND * 13 / 2));
    }

    #[test]
    fn candidate_gives_up_before_its_lease_expires() {
        let (mut candidate, start) = leading_candidate();
        candidate.handle(Input::Tick, start + TTL * 2 / 3 - Duration::from_millis(1));
        assert!(matches!(candidate.phase(), Phase::Leading { .. }));
        candidate.handle(Input::Tick, start + TTL * 2 / 3);
        assert_eq!(candidate.phase(), Phase::Ended(LossReason::NotRenewed));
        candidate.handle(Input::Renewed { sent: start + TTL }, start + TTL);
        assert_eq!(
            candidate.phase(),
            Phase::Ended(LossReason::NotRenewed),
            "the state does not change any more"
        );
        assert_eq!(candidate.wake_at(), None);
    }

    #[test]
    fn candidate_is_not_elected_after_a_long_pause() {
        let start = Instant::now();
        let mut candidate = Candidate::new(TTL);
        candidate.handle(Input::Granted { lease: 7, sent: start }, start);
        candidate.handle(Input::Joined { quorum_id: 3, revision: 40 }, start);
        candidate.handle(Input::PredecessorFound { key: None, at: position(41) }, start + TTL);
        assert_eq!(candidate.phase(), Phase::Ended(LossReason::NotRenewed));
        let mut with_expired_lease = Candidate::new(TTL);
        let granted = Input::Granted { lease: 7, sent: start };
        assert_eq!(with_expired_lease.handle(granted, start + TTL), []);
        assert_eq!(with_expired_lease.phase(), Phase::Ended(LossReason::NotRenewed));
    }

    #[test]
    fn lost_key_or_lease_ends_the_candidacy() {
        for (input, end) in
            [(Input::OwnKeyGone, LossReason::KeyGone), (Input::LeaseGone, LossReason::LeaseGone)]
        {
            let (mut candidate, start) = leading_candidate();
            assert_eq!(candidate.handle(input, start), []);
            assert_eq!(candidate.phase(), Phase::Ended(end));
        }
    }
}
