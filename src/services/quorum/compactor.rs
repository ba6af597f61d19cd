use crate::commands::command::Kind;
use crate::leadership::Leadership;
use crate::mvcc::Tables;
use crate::propose::Proposer;
use crate::state_machine::State;
use mesoform_etcd::pb::CompactionRequest;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Revisions stay readable for this time, unless there are more than [`MAX_REVISIONS`].
const MIN_AGE: Duration = Duration::from_secs(3600);
const MAX_REVISIONS: i64 = 100_000;
/// Largest number of revisions per compaction, since a compaction blocks writes.
const MAX_REVISIONS_PER_COMPACTION: i64 = 2_000;
/// Smallest number of revisions that is worth a compaction.
const MIN_REVISIONS_PER_COMPACTION: i64 = 500;
const INTERVAL: Duration = Duration::from_secs(10);

/// Decides which old revisions to compact.
#[derive(Debug, Default)]
pub struct Compactor {
    /// Samples of the newest revision, oldest first.
    newest_revisions: VecDeque<(Instant, i64)>,
}

impl Compactor {
    pub fn record(&mut self, now: Instant, revision: i64) {
        self.newest_revisions.push_back((now, revision));
        self.prune_samples(now);
    }

    /// The next revision to compact at, if any. `newest` is the newest revision. `compacted` is the
    /// revision of the last compaction, or -1.
    pub fn next(&mut self, now: Instant, newest: i64, compacted: i64) -> Option<i64> {
        self.prune_samples(now);
        let old_sample = self.newest_revisions.front().filter(|sample| is_old(sample, now));
        let newest_unneeded =
            old_sample.map_or(0, |(_, revision)| *revision).max(newest - MAX_REVISIONS);
        let next = newest_unneeded.min(compacted.max(0) + MAX_REVISIONS_PER_COMPACTION);
        (next >= compacted + MIN_REVISIONS_PER_COMPACTION).then_some(next)
    }

    /// Of the samples that are older than [`MIN_AGE`], keeps only the newest one.
    fn prune_samples(&mut self, now: Instant) {
        while self.newest_revisions.get(1).is_some_and(|sample| is_old(sample, now)) {
            self.newest_revisions.pop_front();
        }
    }
}

fn is_old(sample: &(Instant, i64), now: Instant) -> bool {
    now.duration_since(sample.0) >= MIN_AGE
}

/// Compacts while this voter leads. Never returns.
pub async fn run(state: Arc<State>, leadership: Leadership, proposer: Proposer) {
    let mut compactor = Compactor::default();
    let mut interval = tokio::time::interval(INTERVAL);
    loop {
        interval.tick().await;
        let now = Instant::now();
        compactor.record(now, state.current().revision);
        while leadership.metrics().state.is_leader() {
            let Ok(compacted) = state.read().map(|tables| tables.compacted()) else { break };
            let Some(revision) = compactor.next(now, state.current().revision, compacted) else {
                break;
            };
            let command = Kind::Compact(CompactionRequest { revision, physical: false });
            if proposer.propose_as_leader(vec![command.into()]).await.is_err() {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER_COMPACTED: i64 = -1;

    #[test]
    fn revisions_of_the_last_hour_are_kept_up_to_a_maximum() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut compactor = Compactor::default();
        compactor.record(at(0), 1_000);
        assert_eq!(compactor.next(at(0), 1_000, NEVER_COMPACTED), None);
        compactor.record(at(3000), 5_000);
        assert_eq!(compactor.next(at(3599), 5_000, NEVER_COMPACTED), None);
        assert_eq!(compactor.next(at(3600), 5_000, NEVER_COMPACTED), Some(1_000));
        assert_eq!(compactor.next(at(3600), 5_000, 1_000), None);
        assert_eq!(compactor.next(at(6600), 5_000, 1_000), Some(3_000));
        assert_eq!(compactor.next(at(6600), 5_000, 3_000), Some(5_000));
        assert_eq!(compactor.next(at(6601), 105_000 + MAX_REVISIONS, 5_000), Some(7_000));
    }

    #[test]
    fn a_voter_that_never_leads_remembers_only_the_last_hour() {
        let start = Instant::now();
        let mut compactor = Compactor::default();
        for revision in 0..1_000 {
            compactor.record(start + INTERVAL * revision, i64::from(revision));
        }
        let records_per_hour = (MIN_AGE.as_secs() / INTERVAL.as_secs()) as usize;
        assert_eq!(compactor.newest_revisions.len(), records_per_hour + 1);
    }
}
