//! Decides when the parents of a job start it. A success of a common ancestor of parents begins a
//! round, and the child needs their successes of the same round.

use super::{Job, Jobs};
use crate::model::Timestamp;
use crate::model::job::JobName;
use std::collections::{BTreeMap, VecDeque};

/// The number of a job's nearest ancestors among which common ones are searched.
const MAX_ANCESTORS: usize = 200;

impl Job {
    /// The parents that have not succeeded since the latest run was started.
    pub fn awaited_parents<'a>(&'a self, jobs: &'a Jobs) -> impl Iterator<Item = &'a JobName> {
        self.definition.parents.iter().filter(move |parent| {
            let before = self.state.parent_completions.get(*parent).copied().unwrap_or(0);
            jobs.completions_of(parent) <= before
        })
    }

    pub(super) fn completions_of_parents(&self, jobs: &Jobs) -> BTreeMap<JobName, u64> {
        let parents = self.definition.parents.iter();
        parents.map(|parent| (parent.clone(), jobs.completions_of(parent))).collect()
    }

    pub(super) fn await_all_parents(&mut self, jobs: &Jobs) {
        self.state.parent_completions = self.completions_of_parents(jobs);
        self.state.has_discarded_round = false;
    }

    /// Whether the job is due. If so, it awaits further successes from here on.
    pub(super) fn take_successes_of_parents(&mut self, jobs: &Jobs) -> bool {
        if self.definition.parents.is_empty() || self.awaited_parents(jobs).next().is_some() {
            return false;
        }
        // Only once for each run: if rounds overlap, the parents may never succeed in the same one.
        let outdated = self.parents_of_earlier_round(jobs).unwrap_or_default();
        if outdated.is_empty() || self.state.has_discarded_round {
            self.await_all_parents(jobs);
            return true;
        }
        let counts = outdated.iter().map(|it| (it.name().clone(), it.state.completions));
        self.state.parent_completions.extend(counts);
        self.state.has_discarded_round = true;
        false
    }

    /// When a run last ended in a way that counts for the children.
    pub(super) fn completed_at(&self) -> Option<Timestamp> {
        let counters = &self.state.counters;
        counters.last_success.max(counters.last_error.filter(|_| self.definition.soft_error))
    }

    pub(super) fn parents<'a>(&self, jobs: &'a Jobs) -> impl Iterator<Item = &'a Self> {
        self.definition.parents.iter().filter_map(|name| jobs.get(name.as_str())).map(|job| &**job)
    }

    /// The parents that succeeded before the round of the latest success began.
    fn parents_of_earlier_round<'a>(&self, jobs: &'a Jobs) -> Option<Vec<&'a Self>> {
        let latest = self.parents(jobs).max_by_key(|parent| parent.completed_at())?;
        let due = latest.history.values().next_back()?.due;
        let completed = self.parents(jobs).filter_map(|it| Some((it, it.completed_at()?)));
        let mut earlier = completed.filter(|(_, at)| *at < due).peekable();
        earlier.peek()?;
        let common = latest.ancestors(jobs);
        let outdated = earlier.filter(|(parent, at)| {
            let ancestors = parent.ancestors(jobs);
            let mut rounds = ancestors.keys().filter_map(|name| common.get(name)?.completed_at());
            rounds.any(|start| *at < start && start <= due)
        });
        Some(outdated.map(|(parent, _)| parent).collect())
    }

    fn ancestors<'a>(&self, jobs: &'a Jobs) -> BTreeMap<&'a JobName, &'a Self> {
        let (mut found, mut queue) = (BTreeMap::new(), VecDeque::from_iter(self.parents(jobs)));
        while let Some(job) = queue.pop_front().filter(|_| found.len() < MAX_ANCESTORS) {
            if found.insert(job.name(), job).is_none() {
                queue.extend(job.parents(jobs));
            }
        }
        found
    }
}
