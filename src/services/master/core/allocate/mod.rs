//! Offers free resources to frameworks, by dominant resource fairness (DRF). All free resources of
//! an agent go to the framework with the lowest dominant share that does not refuse them.

mod account;
mod filter;
mod withdraw;

use super::agent::Agent;
use super::offer::OpenOffer;
use super::{Core, Timer};
use mesoform_mesos::scheduler::{Event, Offers};
use mesoform_mesos::{
    Address, AgentId, AllocationInfo, Extra, FrameworkId, Offer, OfferId, Resources, Url,
    capability,
};
use std::collections::{BTreeMap, BTreeSet};

/// An agent is offered only if it has at least one of these amounts free, as in Mesos (MIN_CPUS and
/// MIN_MEM). In thousandths of a core and of a MiB.
const MIN_CPUS: u64 = 10;
const MIN_MEM: u64 = 32_000;

/// Frameworks ordered by their dominant share, in billionths.
type Queue = BTreeSet<(u64, FrameworkId)>;

impl Core {
    /// Schedules offers in a few milliseconds, so that resources which are freed until then are
    /// included.
    pub(super) fn allocate_soon(&mut self) {
        self.timers.set_at_latest(Timer::Allocate, self.now + self.limits.offer_delay);
    }

    /// Schedules a round of offers as early as possible, for a framework that has called REVIVE.
    /// Two rounds are at least `offer_delay` apart.
    pub(super) fn allocate_at_once(&mut self) {
        let earliest = self.last_offer_time.saturating_add(self.limits.offer_delay);
        self.timers.set_at_latest(Timer::Allocate, earliest.max(self.now.since_start));
    }

    /// Offers all free resources to frameworks that do not refuse them.
    pub(super) fn allocate(&mut self) {
        self.last_offer_time = self.now.since_start;
        let mut queue = self.queue();
        if queue.is_empty() {
            return;
        }
        let mut new_offers: BTreeMap<FrameworkId, Vec<Offer>> = BTreeMap::new();
        for (agent_id, free) in self.free_agents() {
            let Some(next) = self.next_in_queue(&queue, &agent_id, &free) else { continue };
            queue.remove(&next);
            let (_, framework_id) = next;
            if let Some(offer) = self.make_offer(&framework_id, &agent_id, free) {
                new_offers.entry(framework_id.clone()).or_default().push(offer);
            }
            queue.insert((self.share(&framework_id), framework_id));
        }
        for (framework_id, offers) in new_offers {
            self.send_event(&framework_id, Event::Offers(Offers { offers }));
        }
    }

    /// The frameworks that want offers.
    fn queue(&self) -> Queue {
        let interested = self.frameworks.iter().filter(|(_, f)| f.offer_role().is_some());
        interested.map(|(id, _)| (self.share(id), id.clone())).collect()
    }

    /// The framework's dominant share of the cluster's resources, in billionths.
    fn share(&self, id: &FrameworkId) -> u64 {
        self.frameworks.get(id).map_or(0, |f| f.allocated.dominant_share(&self.total))
    }

    /// The agents with enough free resources for an offer, and these resources.
    fn free_agents(&self) -> Vec<(AgentId, Resources)> {
        let is_offerable = |(_, agent): &(&AgentId, &Agent)| {
            agent.is_active()
                && !agent.is_unresponsive
                && (agent.free_milli("cpus") >= MIN_CPUS || agent.free_milli("mem") >= MIN_MEM)
        };
        let agents = self.agents.iter().filter(is_offerable);
        agents.map(|(id, agent)| (id.clone(), agent.free())).collect()
    }

    /// The first framework in the queue that does not refuse the offer. An agent that cannot start
    /// tasks is only offered to frameworks that know this, and tell their users the reason.
    fn next_in_queue(
        &self,
        queue: &Queue,
        agent: &AgentId,
        free: &Resources,
    ) -> Option<(u64, FrameworkId)> {
        let now = self.now.since_start;
        let starts_tasks = self.agents.get(agent)?.info.starts_tasks();
        let accepts = |id: &FrameworkId| {
            self.frameworks.get(id).is_some_and(|f| {
                (starts_tasks || f.info.has_capability(capability::OBSTACLE_AWARE))
                    && !f.refuses(agent, free, now)
            })
        };
        queue.iter().find(|(_, id)| accepts(id)).cloned()
    }

    fn make_offer(
        &mut self,
        framework_id: &FrameworkId,
        agent_id: &AgentId,
        resources: Resources,
    ) -> Option<Offer> {
        let framework = self.frameworks.get_mut(framework_id)?;
        let agent = self.agents.get_mut(agent_id)?;
        let role = framework.offer_role()?;
        let id = OfferId::new(format!("{}-O{}", self.term.master_id, self.next_id.offer));
        self.next_id.offer += 1;
        agent.offered.add(&resources);
        agent.offers.insert(id.clone());
        framework.allocated.add(&resources);
        framework.offers.insert(id.clone());
        let offer = Offer {
            id: id.clone(),
            framework_id: framework_id.clone(),
            ..anonymous_offer(agent_id, &agent.info, &resources, &role)
        };
        let (framework_id, agent_id) = (framework_id.clone(), agent_id.clone());
        let open = OpenOffer { framework_id, agent_id, role, resources };
        self.offers.insert(id, open);
        Some(offer)
    }

    /// The resources that no task uses, as one offer for each active agent. These offers cannot be
    /// accepted: the scheduler only estimates with them whether an app fits.
    pub fn unused_resources_json(&self) -> serde_json::Value {
        let active = self.agents.iter().filter(|(_, agent)| agent.is_active());
        let offers = active.map(|(id, agent)| {
            let mut unused = agent.total.clone();
            unused.subtract(&agent.used);
            anonymous_offer(id, &agent.info, &unused, "*")
        });
        serde_json::json!(offers.collect::<Vec<_>>())
    }
}

/// An offer without an id and a framework.
fn anonymous_offer(
    agent_id: &AgentId,
    info: &mesoform_mesos::AgentInfo,
    resources: &Resources,
    role: &str,
) -> Offer {
    Offer {
        id: OfferId::new(""),
        framework_id: FrameworkId::new(""),
        agent_id: agent_id.clone(),
        hostname: info.hostname.clone(),
        url: Some(agent_url(info)),
        resources: resources.to_offer(role),
        attributes: info.attributes.clone(),
        executor_ids: Vec::new(),
        allocation_info: Some(AllocationInfo { role: Some(role.to_owned()) }),
        extra: Extra::new(),
    }
}

fn agent_url(info: &mesoform_mesos::AgentInfo) -> Url {
    let address = info.address.clone().unwrap_or_else(|| info.hostname.clone());
    let ip = address.parse::<std::net::IpAddr>().ok().map(|ip| ip.to_string());
    Url {
        scheme: info.scheme.clone().unwrap_or_else(|| "http".to_owned()),
        address: Address { hostname: Some(address), ip, port: u32::from(info.api_port()) },
        path: Some("/slave(1)".to_owned()),
        extra: Extra::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::agent_url;
    use mesoform_mesos::AgentInfo;

    #[test]
    fn offers_name_the_scheme_of_the_agents_api() {
        for (scheme, expected) in [(Some("https"), "https"), (None, "http")] {
            let scheme = scheme.map(str::to_owned);
            let url = agent_url(&AgentInfo { scheme, ..AgentInfo::default() });
            assert_eq!(url.scheme, expected);
        }
    }
}
