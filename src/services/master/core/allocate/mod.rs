//! Offers free resources to frameworks, by dominant resource fairness (DRF). All free resources of
//! an agent go to the framework with the lowest dominant share that does not refuse them. Roles with free
//! reservations on the agent come first, since their tasks may also need unreserved resources there, such as ports.

mod account;
mod filter;
mod withdraw;

use super::agent::Agent;
use super::framework::Framework;
use super::offer::OpenOffer;
use super::{Core, Timer};
use mesoform_mesos::scheduler::{Event, Offers};
use mesoform_mesos::{
    Address, AgentId, AllocationInfo, Extra, FrameworkId, Offer, OfferId, Reservation, Resources,
    Url, capability,
};
use std::collections::{BTreeMap, BTreeSet};

/// Unreserved resources are offered only if they have at least one of these amounts, as in Mesos (MIN_CPUS and
/// MIN_MEM). In thousandths of a core and of a MiB.
const MIN_CPUS: u64 = 10;
const MIN_MEM: u64 = 32_000;

/// Frameworks ordered by their dominant share, in billionths.
type Queue = BTreeSet<(u64, FrameworkId)>;

/// The content of the next offer.
struct Allocation {
    /// The framework's entry in the [`Queue`].
    entry: (u64, FrameworkId),
    role: String,
    resources: Resources,
}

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
        for (agent_id, mut free) in self.free_agents() {
            while let Some(Allocation { entry, role, resources }) =
                self.take_allocation(&queue, &agent_id, &mut free)
            {
                queue.remove(&entry);
                let (_, framework_id) = entry;
                if let Some(offer) = self.make_offer(&framework_id, &agent_id, role, resources) {
                    new_offers.entry(framework_id.clone()).or_default().push(offer);
                }
                queue.insert((self.share(&framework_id), framework_id));
            }
        }
        for (framework_id, offers) in new_offers {
            self.send_event(&framework_id, Event::Offers(Offers { offers }));
        }
    }

    /// The frameworks that want offers.
    fn queue(&self) -> Queue {
        let interested = self.frameworks.iter().filter(|(_, f)| f.offer_roles().next().is_some());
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
                && agent.pending_operations.is_empty()
                && (agent.total.has_reservations() || is_enough(|name| agent.free_milli(name)))
        };
        let agents = self.agents.iter().filter(is_offerable);
        agents.map(|(id, agent)| (id.clone(), agent.free())).collect()
    }

    /// Takes the next offer out of `free`, for the first framework in the queue that does not refuse it. An agent that
    /// cannot start tasks is only offered to frameworks that know this, and tell their users the reason.
    fn take_allocation(
        &self,
        queue: &Queue,
        agent: &AgentId,
        free: &mut Resources,
    ) -> Option<Allocation> {
        let now = self.now.since_start;
        let starts_tasks = self.agents.get(agent)?.info.starts_tasks();
        let mut frameworks = queue
            .iter()
            .filter_map(|entry| Some((entry, self.frameworks.get(&entry.1)?)))
            .filter(|(_, f)| starts_tasks || f.info.has_capability(capability::OBSTACLE_AWARE));
        if free.has_reservations() {
            for (entry, framework) in frameworks.clone() {
                for role in framework.offer_roles() {
                    let resources = free.filter(|stack| may_use(framework, &role, stack));
                    if resources.has_reservations() && !framework.refuses(agent, &resources, now) {
                        free.subtract(&resources);
                        return Some(Allocation { entry: entry.clone(), role, resources });
                    }
                }
            }
            *free = free.unreserved();
        }
        if !is_enough(|name| free.milli(name)) {
            return None;
        }
        let (entry, framework) = frameworks.find(|(_, f)| !f.refuses(agent, free, now))?;
        let role = framework.offer_roles().next()?;
        Some(Allocation { entry: entry.clone(), role, resources: std::mem::take(free) })
    }

    fn make_offer(
        &mut self,
        framework_id: &FrameworkId,
        agent_id: &AgentId,
        role: String,
        resources: Resources,
    ) -> Option<Offer> {
        let framework = self.frameworks.get_mut(framework_id)?;
        let agent = self.agents.get_mut(agent_id)?;
        let id = OfferId::new(format!("{}-O{}", self.term.master_id, self.next_id.offer));
        self.next_id.offer += 1;
        agent.offered.add(&resources);
        agent.offers.insert(id.clone());
        framework.allocated.add(&resources);
        framework.offers.insert(id.clone());
        let mut offer = Offer {
            id: id.clone(),
            framework_id: framework_id.clone(),
            ..anonymous_offer(agent_id, agent, &resources, &role)
        };
        if !framework.info.has_capability(capability::OBSTACLE_AWARE) {
            offer.agent_capabilities.clear();
        }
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
            anonymous_offer(id, agent, &unused, "*")
        });
        serde_json::json!(offers.collect::<Vec<_>>())
    }
}

fn is_enough(milli: impl Fn(&str) -> u64) -> bool {
    milli("cpus") >= MIN_CPUS || milli("mem") >= MIN_MEM
}

/// Whether resources with these reservations can be offered to the framework's `role`.
fn may_use(framework: &Framework, role: &str, stack: &[Reservation]) -> bool {
    stack.last().is_none_or(|reservation| reservation.admits(role))
        && (stack.len() < 2 || framework.info.has_capability(capability::RESERVATION_REFINEMENT))
}

/// An offer without an id and a framework.
fn anonymous_offer(agent_id: &AgentId, agent: &Agent, resources: &Resources, role: &str) -> Offer {
    let info = &agent.info;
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
        agent_capabilities: agent.capabilities.clone(),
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
