use crate::core::{Core, Timer};
use mesoform_mesos::{AgentId, Filters, FrameworkId, Resources};
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// How long refused resources are not offered again if the framework sets no duration.
const DEFAULT_FILTER_TIME: Duration = Duration::from_secs(5);
/// The allocation interval of Mesos. Without a minimum, a framework that refuses for 0 s would get
/// the same offer again in a loop.
const MIN_FILTER_TIME: Duration = Duration::from_secs(1);
/// The longest duration of a filter, as in Mesos.
const MAX_FILTER_TIME: Duration = Duration::from_secs(365 * 24 * 3600);
/// Minimum time between two checks for expired filters, so that several are removed together.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum number of filters of one role for one agent. If there are more, the oldest is removed.
const MAX_FILTERS: usize = 16;

#[derive(Debug)]
struct OfferFilter {
    role: String,
    resources: Resources,
    /// On the master's monotonic clock.
    until: Duration,
}

/// The resources that a framework refuses for some time.
#[derive(Debug, Default)]
pub struct OfferFilters {
    by_agent: HashMap<AgentId, Vec<OfferFilter>>,
    /// When the first filter of each agent expires.
    expiries: BTreeSet<(Duration, AgentId)>,
}

impl OfferFilters {
    pub fn refuses(
        &self,
        agent: &AgentId,
        role: &str,
        resources: &Resources,
        now: Duration,
    ) -> bool {
        let mut filters = self.by_agent.get(agent).into_iter().flatten();
        filters.any(|it| it.until > now && it.role == role && it.resources.contains(resources))
    }

    /// An empty list stands for all roles.
    pub fn remove_roles(&mut self, roles: &[String]) {
        if roles.is_empty() {
            *self = Self::default();
        }
        for (_, agent) in self.expiries.clone() {
            self.change(&agent, |filters| filters.retain(|it| !roles.contains(&it.role)));
        }
    }

    pub fn remove_agent(&mut self, agent: &AgentId) {
        self.change(agent, Vec::clear);
    }

    fn change(&mut self, agent: &AgentId, change: impl FnOnce(&mut Vec<OfferFilter>)) {
        let expiry =
            |all: &[OfferFilter]| Some((all.iter().map(|it| it.until).min()?, agent.clone()));
        let mut filters = self.by_agent.remove(agent).unwrap_or_default();
        if let Some(before) = expiry(&filters) {
            self.expiries.remove(&before);
        }
        change(&mut filters);
        if let Some(after) = expiry(&filters) {
            self.expiries.insert(after);
            self.by_agent.insert(agent.clone(), filters);
        }
    }
}

impl Core {
    /// Records that the framework refuses these resources, so that it gets no offer of them for some time.
    pub(in crate::core) fn add_offer_filter(
        &mut self,
        framework_id: &FrameworkId,
        agent_id: &AgentId,
        role: String,
        resources: Resources,
        filters: Option<Filters>,
    ) {
        if resources.is_empty() {
            return;
        }
        let until = self.now + filter_time(filters);
        let Some(framework) = self.frameworks.get_mut(framework_id) else { return };
        framework.offer_filters.change(agent_id, |filters| {
            let of_role = filters.iter().enumerate().filter(|(_, it)| it.role == role);
            if let Some((oldest, _)) = of_role.rev().nth(MAX_FILTERS - 1) {
                filters.remove(oldest);
            }
            filters.push(OfferFilter { role, resources, until });
        });
        self.timers.set_at_latest(Timer::OfferFilters, until);
    }

    /// Removes the expired filters, and offers the resources again.
    pub(in crate::core) fn remove_expired_offer_filters(&mut self) {
        let now = self.now.since_start;
        for framework in self.frameworks.values_mut() {
            let filters = &mut framework.offer_filters;
            while let Some((_, agent)) =
                filters.expiries.first().filter(|(at, _)| *at <= now).cloned()
            {
                filters.change(&agent, |filters| filters.retain(|it| it.until > now));
                self.changed_agents.insert(agent);
            }
        }
        let first = self.frameworks.values().filter_map(|it| it.offer_filters.expiries.first());
        if let Some(next) = first.map(|(at, _)| *at).min() {
            self.timers.set(Timer::OfferFilters, next.max(self.now + MIN_CHECK_INTERVAL));
        }
        self.allocate();
    }
}

fn filter_time(filters: Option<Filters>) -> Duration {
    let Some(seconds) = filters.and_then(|f| f.refuse_seconds) else { return DEFAULT_FILTER_TIME };
    if seconds.is_nan() {
        return DEFAULT_FILTER_TIME;
    }
    Duration::from_secs_f64(
        seconds.clamp(MIN_FILTER_TIME.as_secs_f64(), MAX_FILTER_TIME.as_secs_f64()),
    )
}
