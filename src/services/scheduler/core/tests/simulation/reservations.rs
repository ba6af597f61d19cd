//! The reservations and volumes of the agents, with the master's rules for operations.

use super::Simulation;
use crate::core::{Effect, Input, Offer, ReservationList};
use crate::model::port_resources;
use mesoform_mesos::{Conversion, Operation, Resources};
use std::collections::{BTreeMap, BTreeSet};

/// The records of the scheduler.
pub type Backup = BTreeMap<String, String>;

impl Simulation {
    /// The resources of an agent that no task uses.
    pub fn free_resources(&self, number: usize) -> Resources {
        let agent = &self.agents[number];
        let amounts = [("cpus", agent.cpus as u64), ("mem", 1_000_000_000), ("disk", agent.disk)];
        let ports = port_resources(agent.ports.0..=agent.ports.1);
        let mut free =
            amounts.into_iter().fold(ports, |sum, (name, milli)| sum.with_milli(name, milli));
        free.subtract(&agent.reserved.flatten());
        free.add(&agent.reserved);
        self.tasks.values().filter(|t| t.agent == number).for_each(|t| free.subtract(&t.resources));
        free
    }

    pub(super) fn apply_operation(&mut self, agent: usize, operation: &Operation) {
        let conversion = Conversion::of(operation).unwrap();
        assert!(self.free_resources(agent).apply(&conversion), "not offered: {conversion:?}");
        let reserved = &mut self.agents[agent].reserved;
        reserved.subtract(&conversion.consumed);
        reserved.add(&conversion.converted.reserved());
    }

    pub(super) fn list_reservations(&self) -> Input {
        let agents = || self.agents.iter().filter(|agent| agent.reachable);
        let offers = agents().map(|agent| Offer {
            agent_id: agent.id.clone(),
            host: agent.host.clone(),
            reserved: agent.reserved.clone(),
            ..Offer::default()
        });
        let hosts = agents().map(|agent| agent.host.clone()).collect();
        Input::Reservations(ReservationList { agents: offers.collect(), hosts, is_complete: true })
    }

    /// The leader commits the records for new offers, and fails. Only the first `count` operations
    /// on each offer take place, and no launch.
    pub fn crash_between_operations(&mut self, count: usize) -> &mut Self {
        let offers = self.make_offers();
        let output = self.core.handle(Input::Offers(offers), self.now);
        self.commit(&output.ops);
        for effect in output.effects {
            if let Effect::Accept { offer_id, operations, .. } = effect {
                let agent = self.offered[&offer_id];
                operations.iter().take(count).for_each(|it| self.apply_operation(agent, it));
            }
        }
        self.failover()
    }

    pub fn restore(&mut self, backup: &Backup) -> &mut Self {
        self.records.clone_from(backup);
        self.quorum_id += 1;
        self.failover()
    }

    /// The agent registers with a new id and without tasks, and keeps its disk.
    pub fn agent_back_with_new_id(&mut self, agent: usize) -> &mut Self {
        self.tasks.retain(|_, task| task.agent != agent);
        self.agents[agent].id.push('+');
        self.agent_back(agent)
    }

    /// The ids of the volumes on all agents.
    pub fn volumes(&self) -> BTreeSet<String> {
        let volumes = self.agents.iter().flat_map(|agent| agent.reserved.volumes());
        volumes.map(|volume| volume.id.clone()).collect()
    }

    /// The ids of the volumes that tasks use.
    pub fn mounted_volumes(&self) -> BTreeSet<String> {
        let volumes = self.tasks.values().flat_map(|task| task.resources.volumes());
        volumes.map(|volume| volume.id.clone()).collect()
    }

    /// The sum of all reservations.
    pub fn reserved(&self) -> Resources {
        let mut sum = Resources::new();
        self.agents.iter().for_each(|agent| sum.add(&agent.reserved.flatten()));
        sum
    }

    /// Gives the scheduler the time and the offers to create volumes, and to launch on them.
    pub fn settle(&mut self) -> &mut Self {
        for _ in 0..12 {
            self.end_killed_tasks().wait(2.0).send_offers().run_all_tasks();
        }
        self
    }
}
