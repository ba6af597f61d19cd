//! The maintenance schedule. Frameworks learn of it from offers, and from inverse offers for the agents of their tasks.

use super::invalid;
use crate::core::policy::{Machine, Policy, Schedule, Unavailability};
use crate::core::{Core, Refusal};
use mesoform_mesos::scheduler::Event;
use mesoform_mesos::{AgentId, AgentInfo, FrameworkId};
use mesoform_mesosapi::views::time;
use mesoform_sharedmap::SharedMap;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

pub type InverseOffers = SharedMap<AgentId, BTreeMap<FrameworkId, InverseOffer>>;

#[derive(Debug, Clone)]
pub struct InverseOffer {
    /// A number, `@`, and the id of the agent.
    id: String,
    /// `ACCEPT` or `DECLINE`.
    answer: Option<&'static str>,
    /// Seconds since the Unix epoch.
    changed_at: f64,
}

impl Policy {
    pub(super) fn set_schedule(&mut self, schedule: Schedule) -> Result<(), Refusal> {
        for window in &schedule.windows {
            check_machines(&window.machine_ids)?;
            if window.unavailability.duration.is_some_and(|it| it.nanoseconds < 0) {
                return invalid("Unavailability 'duration' is negative");
            }
        }
        let scheduled = schedule.by_key();
        if scheduled.len() < schedule.machines().count() {
            return invalid("A machine appears more than once in the schedule");
        }
        if let Some(key) = self.down.keys().find(|key| !scheduled.contains_key(*key)) {
            return invalid(format!(
                "Machine '{key}' is down; bring it up before it leaves the schedule"
            ));
        }
        self.schedule = schedule;
        Ok(())
    }

    pub(super) fn take_down(&mut self, machines: Vec<Machine>) -> Result<(), Refusal> {
        check_machines(&machines)?;
        let scheduled = self.schedule.by_key();
        for machine in machines {
            let key = machine.key();
            if !scheduled.contains_key(&key) {
                return invalid(format!("Machine '{key}' is not part of a maintenance schedule"));
            }
            if self.down.insert(key.clone(), machine).is_some() {
                return invalid(format!("Machine '{key}' is down already"));
            }
        }
        Ok(())
    }

    pub(super) fn bring_up(&mut self, machines: &[Machine]) -> Result<(), Refusal> {
        check_machines(machines)?;
        let keys: BTreeSet<_> = machines.iter().map(Machine::key).collect();
        if let Some(key) = keys.iter().find(|key| !self.down.contains_key(*key)) {
            return invalid(format!("Machine '{key}' is not down"));
        }
        self.down.retain(|key, _| !keys.contains(key));
        self.schedule.windows.retain_mut(|window| {
            window.machine_ids.retain(|machine| !keys.contains(&machine.key()));
            !window.machine_ids.is_empty()
        });
        Ok(())
    }
}

fn check_machines(machines: &[Machine]) -> Result<(), Refusal> {
    let is_valid = |it: &Machine| {
        it.ip.parse::<IpAddr>().is_ok() || it.ip.is_empty() && !it.hostname.is_empty()
    };
    match machines {
        [] => invalid("List of machines is empty"),
        _ if machines.iter().all(is_valid) => Ok(()),
        _ => invalid("A machine has an invalid 'ip', or neither 'hostname' nor 'ip'"),
    }
}

fn find(schedule: &BTreeMap<String, Unavailability>, agent: &AgentInfo) -> Option<Unavailability> {
    Machine::keys_of(agent).find_map(|key| schedule.get(&key).copied())
}

impl Core {
    pub(in crate::core) fn unavailability(&self, agent: &AgentId) -> Option<Unavailability> {
        if self.unavailable.is_empty() {
            return None;
        }
        find(&self.unavailable, &self.agents.get(agent)?.info)
    }

    pub(super) fn enforce_schedule(&mut self) {
        let before =
            std::mem::replace(&mut self.unavailable, Arc::new(self.policy.schedule.by_key()));
        for (id, agent) in self.agents.clone().iter() {
            if self.policy.is_down(&agent.info) {
                self.shut_down_agent(id);
            } else if find(&before, &agent.info) != self.unavailability(id) {
                self.withdraw_offers_of_agent(id);
                self.frameworks.values_mut().for_each(|it| it.offer_filters.remove_agent(id));
                self.rescind_inverse_offers(id);
                self.send_inverse_offers(id);
            }
        }
    }

    /// Informs each framework with tasks on the agent, once in each subscription.
    pub(in crate::core) fn send_inverse_offers(&mut self, agent_id: &AgentId) {
        let Some(unavailability) = self.unavailability(agent_id) else { return };
        let mut sent = self.inverse_offers.remove(agent_id).unwrap_or_default();
        let tasks = self.agents.get(agent_id).into_iter().flat_map(|agent| &agent.tasks);
        let frameworks = tasks.map(|(framework, _)| framework).filter(|it| !sent.contains_key(it));
        for framework_id in frameworks.cloned().collect::<BTreeSet<_>>() {
            let id = format!("{}@{agent_id}", self.new_offer_id());
            let offer = json!({ "id": { "value": id }, "framework_id": framework_id, "agent_id": agent_id, "unavailability": unavailability });
            self.send_event(
                &framework_id,
                Event::InverseOffers(json!({ "inverse_offers": [offer] })),
            );
            sent.insert(framework_id, InverseOffer { id, answer: None, changed_at: self.now.unix });
        }
        self.inverse_offers.insert(agent_id.clone(), sent);
    }

    /// Forgets the inverse offers of a framework, and sends new ones if it still has tasks.
    pub(in crate::core) fn renew_inverse_offers(&mut self, framework_id: &FrameworkId) {
        for agent_id in self.inverse_offers.clone().keys() {
            if self
                .inverse_offers
                .get_mut(agent_id)
                .and_then(|it| it.remove(framework_id))
                .is_some()
            {
                self.send_inverse_offers(agent_id);
            }
        }
    }

    pub(in crate::core) fn rescind_inverse_offers(&mut self, agent_id: &AgentId) {
        let sent = self.inverse_offers.remove(agent_id).into_iter().flatten();
        for (framework_id, offer) in sent.filter(|(_, offer)| offer.answer.is_none()) {
            let rescind = json!({ "inverse_offer_id": { "value": offer.id } });
            self.send_event(&framework_id, Event::RescindInverseOffer(rescind));
        }
    }

    pub(in crate::core) fn answer_inverse_offers(
        &mut self,
        framework_id: &FrameworkId,
        call: &Value,
        answer: &'static str,
    ) {
        let ids = call["inverse_offer_ids"].as_array().into_iter().flatten();
        for id in ids.filter_map(|id| id["value"].as_str()) {
            let sent = id
                .split_once('@')
                .and_then(|(_, agent)| self.inverse_offers.get_mut(&AgentId::new(agent)));
            if let Some(offer) =
                sent.and_then(|it| it.get_mut(framework_id)).filter(|it| it.id == id)
            {
                (offer.answer, offer.changed_at) = (Some(answer), self.now.unix);
            }
        }
    }

    /// `maintenance.ClusterStatus`.
    pub(in crate::core) fn maintenance_status(&self) -> Value {
        let mut statuses: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for (agent_id, sent) in self.inverse_offers.iter() {
            let render = |(id, offer): (&FrameworkId, &InverseOffer)| {
                let status = offer.answer.unwrap_or("UNKNOWN");
                json!({ "status": status, "framework_id": id, "timestamp": time(offer.changed_at) })
            };
            let keys =
                self.agents.get(agent_id).into_iter().flat_map(|it| Machine::keys_of(&it.info));
            statuses.extend(keys.map(|key| (key, sent.iter().map(render).collect())));
        }
        let down = &self.policy.down;
        let draining =
            self.policy.schedule.machines().filter(|(it, _)| !down.contains_key(&it.key()));
        let draining =
            draining.map(|(it, _)| json!({ "id": it, "statuses": statuses.get(&it.key()) }));
        json!({ "draining_machines": Value::from_iter(draining), "down_machines": Vec::from_iter(down.values()) })
    }
}
