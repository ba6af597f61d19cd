use super::Simulation;
use crate::core::Refusal;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::scheduler::{CallBody, Event, Suppress, UpdateFramework};
use mesoform_mesos::{FrameworkInfo, TaskState, capability};
use serde_json::json;
use std::time::Duration;

#[test]
fn a_superseded_scheduler_gets_an_error_and_is_disconnected() {
    let mut simulation = Simulation::new();
    let (old, id) = simulation.add_framework("web");
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    assert_eq!(simulation.take_offers(old).len(), 1);
    let info = simulation.core.frameworks[&id].info.clone();
    let new = simulation.subscribe_framework(info);
    assert_eq!(simulation.take_events(old), [Event::error("Framework failed over")]);
    assert!(simulation.closed.contains(&old));
    simulation.close_stream(old);
    simulation.await_offers();
    let events = simulation.take_events(new);
    assert!(matches!(&events[..], [Event::Subscribed(_), Event::Heartbeat, Event::Offers(_)]));
    let call =
        simulation.core.call(Some(id.clone()), Some(old), CallBody::Teardown, simulation.now);
    assert_eq!(call, Err(Refusal::OtherStream(id)));
    simulation.check_invariants();
}

#[test]
fn a_framework_that_does_not_reconnect_in_time_is_removed_with_its_tasks() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (h1, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let tasks = simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.close_stream(web);
    let call =
        simulation.core.call(Some(id.clone()), Some(web), CallBody::Teardown, simulation.now);
    assert_eq!(call, Err(Refusal::NotSubscribed));
    // The framework's failover time-out is a minute.
    simulation.advance_by(Duration::from_secs(59));
    simulation.report("h1", &agent, &id, &tasks[0].task_id, TaskState::Running);
    assert!(simulation.core.frameworks.contains_key(&id));
    simulation.take_messages(h1);
    simulation.advance_by(Duration::from_secs(2));
    assert!(!simulation.core.frameworks.contains_key(&id));
    let messages = simulation.take_messages(h1);
    assert!(messages.contains(&MasterMessageKind::ShutdownFramework { framework_id: id.clone() }));
    let mut info = FrameworkInfo::new("web", "root");
    info.id = Some(id);
    let stream_id = simulation.subscribe_framework(info);
    assert_eq!(simulation.take_events(stream_id), [Event::error("Framework has been removed")]);
    assert!(simulation.closed.contains(&stream_id));
    simulation.check_invariants();
}

#[test]
fn each_role_has_its_frameworks_and_their_resources() {
    let mut simulation = Simulation::new();
    assert_eq!(simulation.core.roles_json(), json!({ "roles": [] }));
    let (web, id) = simulation.add_framework("web");
    let mut info = FrameworkInfo::new("batch", "root").with_capability(capability::MULTI_ROLE);
    info.roles = vec!["b".to_owned(), "*".to_owned()];
    simulation.subscribe_framework(info);
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.accept(web, &offer, &[("t1", 1.0)]);
    let roles = simulation.core.roles_json();
    let [default_role, b] = &roles["roles"].as_array().unwrap()[..] else { panic!("{roles}") };
    assert_eq!((&default_role["name"], &b["name"]), (&json!("*"), &json!("b")));
    assert_eq!(
        (&default_role["weight"], &default_role["resources"]["cpus"]),
        (&json!(1.0), &json!(1.0))
    );
    assert!(default_role["frameworks"].as_array().unwrap().contains(&json!(id.value)));
    assert_eq!(
        (default_role["frameworks"].as_array().unwrap().len(), &b["resources"]["cpus"]),
        (2, &json!(0.0))
    );
}

#[test]
fn resources_count_for_the_role_to_which_they_are_allocated() {
    let mut simulation = Simulation::new();
    let mut info = FrameworkInfo::new("batch", "root").with_capability(capability::MULTI_ROLE);
    info.roles = vec!["a".to_owned(), "b".to_owned()];
    let batch = simulation.subscribe_framework(info);
    let cpus_of_roles = |simulation: &Simulation| {
        let roles = simulation.core.roles_json();
        [0_usize, 1].map(|index| roles["roles"][index]["resources"]["cpus"].clone())
    };
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(batch).remove(0);
    simulation.accept(batch, &offer, &[("t1", 4.0)]);

    let suppress = Suppress { roles: vec!["a".to_owned()] };
    simulation.call(batch, &offer.framework_id, CallBody::Suppress(suppress));
    simulation.add_agent("h2", 2.0);
    simulation.await_offers();
    assert_eq!(cpus_of_roles(&simulation), [json!(4.0), json!(2.0)]);
    let offer = simulation.take_offers(batch).remove(0);
    simulation.accept(batch, &offer, &[("t2", 1.0)]);
    assert_eq!(cpus_of_roles(&simulation), [json!(4.0), json!(1.0)]);
}

#[test]
fn heartbeats_come_at_once_and_every_15_seconds() {
    let mut simulation = Simulation::new();
    // `add_framework` checks the first heartbeat.
    let (web, _) = simulation.add_framework("web");
    simulation.advance_by(Duration::from_secs(46));
    assert_eq!(simulation.take_events(web), vec![Event::Heartbeat; 3]);
}

#[test]
fn refusals_have_the_texts_of_mesos() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let now = simulation.now;
    let mut refusal = |id, stream| {
        simulation.core.call(id, stream, CallBody::Teardown, now).unwrap_err().to_string()
    };
    assert!(refusal(None, Some(web)).contains("Expecting 'framework_id' to be present"));
    assert_eq!(refusal(Some("x".into()), Some(web)), "Framework cannot be found");
    assert!(refusal(Some(id), None).contains("should include the 'Mesos-Stream-Id' header"));
}

#[test]
fn an_invalid_update_of_a_framework_is_refused_and_its_subscription_continues() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let before = simulation.core.frameworks[&id].info.clone();
    let update = |name: &str, timeout| {
        let framework_info =
            FrameworkInfo { name: name.into(), failover_timeout: Some(timeout), ..before.clone() };
        let update = UpdateFramework { framework_info, suppressed_roles: Vec::new() };
        CallBody::UpdateFramework(Box::new(update))
    };
    let now = simulation.now;
    let refused = simulation.core.call(Some(id.clone()), Some(web), update("new", -1.0), now);
    let message = refused.unwrap_err().to_string();
    assert!(message.starts_with("Supplied FrameworkInfo is not valid: "), "{message}");
    assert_eq!(simulation.core.frameworks[&id].info, before);
    simulation.call(web, &id, update("new", 5.0));
    assert_eq!(simulation.core.frameworks[&id].info.name, "new");
    assert_eq!(simulation.take_events(web), []);
}

#[test]
fn an_invalid_framework_gets_an_error_event() {
    let mut simulation = Simulation::new();
    for (role, timeout) in [("a b", 0.0), ("", 0.0), ("..", 0.0), ("a//b", 0.0), ("*", -1.0)] {
        let mut info = FrameworkInfo::new("web", "root");
        info.role = Some(role.into());
        info.failover_timeout = Some(timeout);
        let stream_id = simulation.subscribe_framework(info);
        let events = simulation.take_events(stream_id);
        assert!(matches!(&events[..], [Event::Error(_)]), "{role} {timeout}: {events:?}");
        assert!(simulation.closed.contains(&stream_id));
    }
}

/// mesos-dns and mesos-consul parse each `pid`, and reject the whole state if one is invalid.
#[test]
fn each_pid_in_the_state_has_an_address() {
    let mut simulation = Simulation::new();
    let (_, removed) = simulation.add_framework("old");
    let effects = simulation.core.tear_down(&removed, simulation.now).unwrap();
    simulation.apply(effects);
    simulation.add_framework("web");
    simulation.add_agent("h1", 4.0);
    let state = simulation.core.state_json().parse();
    assert_eq!(state["frameworks"][0].get("pid"), None);
    assert_eq!(state["slaves"][0]["pid"], "slave(1)@h1:5051");
    assert_eq!(state["leader"], "master@127.0.0.1:5050");
    // Command-line clients list the tasks of removed frameworks, too.
    let completed = &state["completed_frameworks"][0];
    assert_eq!((&completed["tasks"], &completed["completed_tasks"]), (&json!([]), &json!([])));
}
