use super::{Simulation, cpus, task_report};
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::scheduler::{Acknowledge, CallBody, Kill};
use mesoform_mesos::{FrameworkInfo, TaskId, TaskState};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

#[test]
fn a_task_is_removed_when_its_final_update_is_acknowledged() {
    let mut simulation = Simulation::new();
    let (web, framework_id) = simulation.add_framework("web");
    let (h1, agent_id) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    // The agent has too few cores for t2.
    simulation.accept(web, &offer, &[("t1", 1.0), ("t2", 5.0)]);
    let statuses = simulation.take_statuses(web);
    assert_eq!(statuses.len(), 1);
    assert_eq!((statuses[0].task_id.as_str(), statuses[0].state), ("t2", TaskState::Error));
    let messages = simulation.take_messages(h1);
    let [MasterMessageKind::Launch { framework, tasks }] = messages.as_slice() else {
        panic!("{messages:?}")
    };
    assert_eq!(framework.id.as_ref(), Some(&framework_id));
    assert_eq!(tasks.len(), 1);

    let task_id = TaskId::new("t1");
    let uuid = simulation.report("h1", &agent_id, &framework_id, &task_id, TaskState::Running);
    assert_eq!(simulation.take_statuses(web)[0].uuid.as_ref(), Some(&uuid));
    let acknowledge =
        Acknowledge { agent_id: agent_id.clone(), task_id: task_id.clone(), uuid: uuid.clone() };
    simulation.call(web, &framework_id, CallBody::Acknowledge(acknowledge));
    let messages = simulation.take_messages(h1);
    assert!(
        matches!(&messages[..], [MasterMessageKind::Acknowledge { uuid: u, .. }] if *u == uuid)
    );

    let kill = Kill { task_id: task_id.clone(), agent_id: None, kill_policy: None };
    simulation.call(web, &framework_id, CallBody::Kill(kill));
    assert!(matches!(
        &simulation.take_messages(h1)[..],
        [MasterMessageKind::Kill { grace_ms: None, .. }]
    ));
    let uuid = simulation.report("h1", &agent_id, &framework_id, &task_id, TaskState::Killed);
    simulation.await_offers();
    simulation.check_invariants();
    assert_eq!(
        simulation.core.agents[&agent_id].used.to_string(),
        "",
        "the resources are free before the acknowledgement"
    );
    let acknowledge = Acknowledge { agent_id, task_id, uuid };
    simulation.call(web, &framework_id, CallBody::Acknowledge(acknowledge));
    assert!(simulation.core.frameworks[&framework_id].tasks.is_empty());
    assert_eq!(simulation.core.frameworks[&framework_id].completed_tasks.len(), 1);
    simulation.check_invariants();
}

#[test]
fn a_task_has_the_role_of_its_offer_also_after_a_change_of_leader() {
    let mut simulation = Simulation::new();
    let info = FrameworkInfo { role: Some("shop".into()), ..FrameworkInfo::new("web", "root") };
    let web = simulation.subscribe_framework(info);
    let (h1, _) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.accept(web, &offer, &[("t1", 1.0)]);
    assert_eq!(simulation.core.tasks_json(&Default::default()).parse()["tasks"][0]["role"], "shop");
    let messages = simulation.take_messages(h1);
    let [MasterMessageKind::Launch { tasks, .. }] = messages.as_slice() else {
        panic!("{messages:?}")
    };

    let mut next_leader = Simulation::new();
    let report = task_report(&tasks[0], &offer.framework_id, TaskState::Running);
    next_leader.subscribe_agent(None, "h1", cpus(4.0), vec![report]).unwrap();
    assert_eq!(
        next_leader.core.tasks_json(&Default::default()).parse()["tasks"][0]["role"],
        "shop"
    );
}

#[test]
fn invalid_tasks_are_answered_with_errors() {
    let mut simulation = Simulation::new();
    let (web, _) = simulation.add_framework("web");
    simulation.add_agent("h1", 8.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.accept(web, &offer, &[("a", 1.0), ("a", 1.0), ("", 1.0), ("../x", 1.0), ("b", 0.0)]);
    let statuses = simulation.take_statuses(web);
    assert!(statuses.iter().all(|s| s.state == TaskState::Error), "{statuses:?}");
    let messages: Vec<_> = statuses.iter().map(|s| s.message.clone().unwrap()).collect();
    assert_eq!(
        messages,
        [
            "Task has duplicate ID: a",
            "Task ID is invalid: it is empty",
            "Task ID is invalid: it contains invalid characters",
            "Task uses no resources",
        ]
    );
    simulation.check_invariants();
}

#[test]
fn a_framework_that_reconnects_gets_its_unacknowledged_updates() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (_, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let tasks = simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.close_stream(web);
    let uuid = simulation.report("h1", &agent, &id, &tasks[0].task_id, TaskState::Running);
    let mut info = simulation.core.frameworks[&id].info.clone();
    info.name = "web again".into();
    let web = simulation.subscribe_framework(info);
    let statuses = simulation.take_statuses(web);
    assert_eq!(statuses[0].uuid.as_ref(), Some(&uuid));
    simulation.advance_by(Duration::from_secs(120));
    assert!(simulation.core.frameworks.contains_key(&id), "the framework subscribed again in time");
}

#[test]
fn updates_of_tasks_without_a_framework_are_acknowledged_by_the_master() {
    let mut simulation = Simulation::new();
    let (h1, agent) = simulation.add_agent("h1", 4.0);
    simulation.take_messages(h1);
    simulation.report("h1", &agent, &"gone".into(), &"t".into(), TaskState::Failed);
    assert!(matches!(&simulation.take_messages(h1)[..], [MasterMessageKind::Acknowledge { .. }]));
}

/// Prometheus alerts treat the number of failed tasks as a counter, so it must not decrease.
#[test]
fn ended_tasks_are_counted_by_their_final_state() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (h1, agent_id) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.accept(web, &offer, &[("t1", 1.0), ("t2", 1.0)]);
    let task_id = TaskId::new("t1");
    let uuid = simulation.report("h1", &agent_id, &id, &task_id, TaskState::Failed);
    assert_eq!(simulation.core.metrics()["master/tasks_failed"], 1.0);
    let acknowledge = Acknowledge { agent_id, task_id, uuid };
    simulation.call(web, &id, CallBody::Acknowledge(acknowledge));

    // A new agent replaces the one on h1, so t2 is gone.
    simulation.close_stream(h1);
    simulation.subscribe_agent(None, "h1", cpus(4.0), Vec::new()).unwrap();
    let metrics = simulation.core.metrics();
    let counts = ["failed", "gone", "staging", "finished"]
        .map(|state| metrics[&format!("master/tasks_{state}")]);
    assert_eq!(counts, [1.0, 1.0, 0.0, 0.0]);
    let state = simulation.core.state_json().parse();
    let ended = state["frameworks"][0]["completed_tasks"].as_array().unwrap();
    let states: Vec<_> = ended.iter().map(|task| task["state"].as_str().unwrap()).collect();
    assert_eq!(states, ["TASK_FAILED", "TASK_GONE"]);
    simulation.check_invariants();
}

/// UIs such as that of DC/OS show which frameworks use an agent.
#[test]
fn the_summary_lists_the_frameworks_of_each_agent_and_vice_versa() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (_, other) = simulation.add_framework("other");
    let (_, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.add_agent("h2", 4.0);
    let related = |simulation: &Simulation| {
        let summary = simulation.core.state_summary_json().parse();
        let ids = |list: &str, name: &str| -> BTreeMap<String, Value> {
            let items = summary[list].as_array().unwrap().iter();
            items.map(|item| (item["id"].as_str().unwrap().into(), item[name].clone())).collect()
        };
        (ids("slaves", "framework_ids"), ids("frameworks", "slave_ids"))
    };
    let (agents, frameworks) = related(&simulation);
    assert_eq!(agents[agent.as_str()], json!([id.value]));
    assert_eq!(agents.values().filter(|ids| **ids == json!([])).count(), 1);
    assert_eq!(frameworks[id.as_str()], json!([agent.value]));
    assert_eq!(frameworks[other.as_str()], json!([]));

    let task_id = TaskId::new("t1");
    let uuid = simulation.report("h1", &agent, &id, &task_id, TaskState::Finished);
    let acknowledge = Acknowledge { agent_id: agent, task_id, uuid };
    simulation.call(web, &id, CallBody::Acknowledge(acknowledge));
    assert_eq!(related(&simulation), (agents, frameworks), "completed tasks count, too");
}
