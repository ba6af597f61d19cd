//! When offers are made, and of which agents. A round visits a bounded number of agents: those that have changed, and the
//! next ones of each framework that must see all agents.

use crate::core::framework::Framework;
use crate::core::{Core, Timer};
use mesoform_mesos::{AgentId, FrameworkId};
use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::ops::Bound;
use std::time::Duration;

const AGENTS_PER_ROUND: usize = 500;
/// No further round serves a framework with this many open offers. They must fit into the buffer of its stream.
const MAX_OPEN_OFFERS: usize = 30_000;
/// The built-in scheduler answers at once, and often needs only the first offers.
const MAX_OPEN_OFFERS_BUILT_IN: usize = 1000;
/// The pause between two sweeps for resources that quota has held back, for each round that a sweep takes.
const QUOTA_PAUSE: Duration = Duration::from_millis(200);

/// A pass over all agents. It begins where the last one has stopped, so that tasks spread over the cluster.
#[derive(Debug, Clone, Default)]
pub struct Sweep {
    last: Option<SweepPosition>,
    remaining: usize,
}

/// Orders agents by a hash, so that each round is a sample of the whole cluster. The ids follow the order of
/// registration, in which a round could have only one zone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SweepPosition(u64, AgentId);

impl SweepPosition {
    pub fn of(id: &AgentId) -> Self {
        Self(BuildHasherDefault::<DefaultHasher>::new().hash_one(id), id.clone())
    }
}

impl Sweep {
    pub fn add_agent(&mut self) {
        self.remaining += usize::from(self.remaining > 0);
    }
}

impl Framework {
    pub(super) fn takes_offers(&self) -> bool {
        let max = if self.is_built_in() { MAX_OPEN_OFFERS_BUILT_IN } else { MAX_OPEN_OFFERS };
        self.offers.len() < max && self.offer_roles().next().is_some()
    }
}

impl Core {
    /// Call this when more of the agent's resources may be free.
    pub(in crate::core) fn offer_agent(&mut self, id: &AgentId) {
        self.changed_agents.insert(id.clone());
        self.allocate_soon();
        if std::mem::take(&mut self.is_limited_by_quota) {
            let rounds = self.agents.len().div_ceil(AGENTS_PER_ROUND) as u32;
            self.timers.set_at_latest(Timer::Quota, self.now + QUOTA_PAUSE * rounds);
        }
    }

    pub(in crate::core) fn offer_all_agents(&mut self, id: &FrameworkId) {
        if let Some(framework) = self.frameworks.get_mut(id) {
            framework.sweep.remaining = self.agents.len();
        }
        self.allocate_soon();
    }

    pub(in crate::core) fn offer_all_agents_to_all(&mut self) {
        self.frameworks.values_mut().for_each(|it| it.sweep.remaining = self.agents.len());
        self.allocate_soon();
    }

    /// Schedules offers in a few milliseconds, so that resources which are freed until then are included.
    fn allocate_soon(&mut self) {
        self.timers.set_at_latest(Timer::Allocate, self.now + self.limits.offer_delay);
    }

    /// Schedules a round of offers as early as possible, for a framework that has called REVIVE.
    /// Two rounds are at least `offer_delay` apart.
    pub(in crate::core) fn allocate_at_once(&mut self) {
        let earliest = self.last_offer_time.saturating_add(self.limits.offer_delay);
        self.timers.set_at_latest(Timer::Allocate, earliest.max(self.now.since_start));
    }

    /// Takes the agents for this round, and schedules another one if any are left.
    pub(super) fn agents_of_round(&mut self) -> BTreeSet<AgentId> {
        let mut round: BTreeSet<_> =
            std::iter::from_fn(|| self.changed_agents.pop_first()).take(AGENTS_PER_ROUND).collect();
        let mut sweeps = Vec::new();
        for framework in self.frameworks.values_mut() {
            if !framework.takes_offers() {
                // It misses this round.
                framework.sweep.remaining = self.agents.len();
            } else if framework.sweep.remaining > 0 {
                sweeps.push(&mut framework.sweep);
            }
        }
        let (share, mut has_more) =
            (AGENTS_PER_ROUND.div_ceil(sweeps.len().max(1)), !self.changed_agents.is_empty());
        for sweep in sweeps {
            let start = sweep.last.take().map_or(Bound::Unbounded, Bound::Excluded);
            let later = self.sweep_order.range((start, Bound::Unbounded));
            let next: Vec<_> = later
                .chain(self.sweep_order.iter())
                .take(share.min(sweep.remaining))
                .cloned()
                .collect();
            *sweep = Sweep {
                last: next.last().cloned(),
                remaining: sweep.remaining.saturating_sub(share),
            };
            has_more |= sweep.remaining > 0;
            round.extend(next.into_iter().map(|position| position.1));
        }
        if has_more {
            self.allocate_soon();
        }
        round
    }
}
