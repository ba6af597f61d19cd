use crate::core::framework::OfferFilter;
use crate::core::{Core, Timer};
use mesoform_mesos::{AgentId, Filters, FrameworkId, Resources};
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
/// Maximum number of filters of one framework for one agent. If there are more, the oldest is removed.
const MAX_FILTERS: usize = 16;

impl Core {
    /// Records that the framework refuses these resources, so that it gets no offer of them for some time.
    pub(in crate::core) fn add_offer_filter(
        &mut self,
        framework_id: &FrameworkId,
        agent_id: &AgentId,
        resources: Resources,
        filters: Option<Filters>,
    ) {
        if resources.is_empty() {
            return;
        }
        let until = self.now + filter_time(filters);
        let Some(framework) = self.frameworks.get_mut(framework_id) else { return };
        let offer_filters = framework.offer_filters.entry(agent_id.clone()).or_default();
        if offer_filters.len() >= MAX_FILTERS {
            offer_filters.remove(0);
        }
        offer_filters.push(OfferFilter { resources, until });
        self.timers.set_at_latest(Timer::OfferFilters, until);
    }

    /// Removes the expired filters, and offers the resources again.
    pub(in crate::core) fn remove_expired_offer_filters(&mut self) {
        let now = self.now.since_start;
        for framework in self.frameworks.values_mut() {
            framework.offer_filters.retain(|_, filters| {
                filters.retain(|filter| filter.until > now);
                !filters.is_empty()
            });
        }
        let all = self.frameworks.values().flat_map(|f| f.offer_filters.values().flatten());
        if let Some(next) = all.map(|filter| filter.until).min() {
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
