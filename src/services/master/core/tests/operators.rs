//! Draining, maintenance, and the events for operators.

use super::{Simulation, cpus, task_report};
use crate::core::{Core, DrainConfig, Policy, PolicyChange, Refusal, RegistryWrite};
use mesoform_mesos::TaskState;
use mesoform_mesos::agent_protocol::MasterMessageKind as Message;
use mesoform_mesos::scheduler::{Acknowledge, CallBody, Event};
use serde_json::{from_value, json};
use std::time::Duration;

impl Simulation {
    pub fn change(&mut self, change: PolicyChange) -> Result<(), Refusal> {
        self.core.change_policy(change, self.now).map(|effects| self.apply(effects))
    }
}

#[test]
fn a_drain_begins_when_it_is_stored_and_the_next_leader_completes_it() {
    let mut first = Simulation::new();
    let ((stream, agent_id), (web, id)) = (first.add_agent("h1", 4.0), first.add_framework("web"));
    first.await_offers();
    let offer = first.take_offers(web).remove(0);
    let task = first.accept(web, &offer, &[("t", 1.0)]).remove(0);
    first.take_messages(stream);
    first.holds_writes = true;
    let config =
        DrainConfig { max_grace_period: Some(Duration::from_secs(1).into()), mark_gone: true };
    first.change(PolicyChange::Deactivate(agent_id.clone(), Some(config))).unwrap();
    assert_eq!(first.take_messages(stream), []);
    let RegistryWrite::Policy(policy) = first.finish_write() else { panic!() };

    let mut next = Simulation::new();
    next.core =
        next.core.with_policy(Policy::parse(&serde_json::to_vec(&policy).unwrap()).unwrap());
    let subscriber = next.new_stream_id();
    next.core.add_subscriber(subscriber, next.now).unwrap();
    let web = next.subscribe_framework(first.core.frameworks[&id].info.clone());
    let tasks = vec![task_report(&task, &id, TaskState::Running)];
    let stream = next.subscribe_agent(Some(&agent_id), "h1", cpus(4.0), tasks.clone()).unwrap();
    assert!(matches!(
        next.take_messages(stream)[..],
        [_, Message::Kill { grace_ms: Some(1000), .. }]
    ));
    next.await_offers();
    assert_eq!(next.take_offers(web), []);
    assert!(next.change(PolicyChange::Reactivate(agent_id.clone())).is_err());

    let uuid = next.report("h1", &agent_id, &id, &task.task_id, TaskState::Killed);
    assert_eq!(next.take_statuses(web)[0].state, TaskState::GoneByOperator);
    next.call(
        web,
        &id,
        CallBody::Acknowledge(Acknowledge {
            agent_id: agent_id.clone(),
            task_id: task.task_id,
            uuid,
        }),
    );
    next.await_offers();
    let again = next.subscribe_agent(Some(&agent_id), "h1", cpus(4.0), tasks).unwrap();
    for stream in [stream, again] {
        assert!(matches!(next.take_messages(stream)[..], [_, Message::Shutdown { .. }]));
    }
    let kinds: Vec<_> = next.published.iter().map(|event| event["type"].clone()).collect();
    assert_eq!(
        kinds,
        ["FRAMEWORK_ADDED", "AGENT_ADDED", "TASK_ADDED", "TASK_UPDATED", "AGENT_REMOVED"]
    );
    next.check_invariants();
}

#[test]
fn frameworks_are_told_of_maintenance_and_a_machine_that_is_down_is_refused() {
    let mut simulation = Simulation::new();
    let (_, (web, id)) = (simulation.add_agent("h1", 4.0), simulation.add_framework("web"));
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.accept(web, &offer, &[("t", 1.0)]);
    let (machines, time) = (json!([{"hostname": "H1"}]), json!({"start": {"nanoseconds": 5}}));
    let down = PolicyChange::MachinesDown(from_value(machines.clone()).unwrap());
    assert!(simulation.change(down.clone()).is_err());
    let schedule = json!({"windows": [{"machine_ids": machines, "unavailability": time}]});
    simulation.change(PolicyChange::Schedule(from_value(schedule).unwrap())).unwrap();
    simulation.await_offers();
    let events = simulation.take_events(web);
    let [Event::InverseOffers(inverse), Event::Offers(offers)] = &events[..] else {
        panic!("{events:?}")
    };
    assert_eq!(offers.offers[0].extra["unavailability"], time);
    let answer = json!({"inverse_offer_ids": [inverse["inverse_offers"][0]["id"]]});
    simulation.call(web, &id, CallBody::DeclineInverseOffers(answer));
    let status = Core::view_of_call("GET_MAINTENANCE_STATUS").unwrap()(&simulation.core);
    assert_eq!(status["status"]["draining_machines"][0]["statuses"][0]["status"], "DECLINE");

    simulation.change(down).unwrap();
    assert_eq!(simulation.take_statuses(web)[0].state, TaskState::Gone);
    assert_eq!(
        simulation.subscribe_agent(None, "h1", cpus(4.0), vec![]),
        Err(Refusal::MachineDown)
    );
    simulation.change(PolicyChange::MachinesUp(from_value(machines).unwrap())).unwrap();
    simulation.add_agent("h1", 4.0);
    simulation.check_invariants();
}
