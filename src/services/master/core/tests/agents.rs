//! In the simulation, the master pings agents every second, and they are unreachable after 3 s without an answer.
//! After an election, they have 10 s to register again.

use super::{FENCE, Simulation, cpus, task_report};
use crate::core::{AgentRecord, Refusal, RegistryWrite};
use mesoform_mesos::agent_protocol::{
    FencingToken, MasterMessageKind, Pong, QuorumId, StatusUpdate,
};
use mesoform_mesos::scheduler::Event;
use mesoform_mesos::{FrameworkId, TaskState, TaskStatus, reason};
use std::time::Duration;

#[test]
fn an_agent_is_recorded_before_its_registration_is_confirmed() {
    let mut simulation = Simulation::new();
    simulation.holds_writes = true;
    let stream_id = simulation.subscribe_agent(None, "h1", cpus(1.0), Vec::new()).unwrap();
    assert!(simulation.take_messages(stream_id).is_empty());
    simulation.finish_write();
    assert!(matches!(
        &simulation.take_messages(stream_id)[..],
        [MasterMessageKind::Registered { .. }]
    ));
}

#[test]
fn an_agent_that_left_during_its_registration_leaves_no_record() {
    let mut simulation = Simulation::new();
    simulation.holds_writes = true;
    let stream_id = simulation.subscribe_agent(None, "h1", cpus(1.0), Vec::new()).unwrap();
    simulation.close_stream(stream_id);
    let write = simulation.finish_write();
    assert_eq!(simulation.held_writes, [RegistryWrite::Delete(write.agent_id().unwrap().clone())]);
}

#[test]
fn an_unresponsive_agent_is_removed_and_its_tasks_are_restored_when_it_reconnects() {
    let mut simulation = Simulation::new();
    simulation.answers_pings = false;
    let (web, id) = simulation.add_framework("web");
    let (h1, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let tasks = simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.report("h1", &agent, &id, &tasks[0].task_id, TaskState::Running);
    simulation.take_events(web);
    simulation.advance_by(Duration::from_millis(2900));
    let statuses = simulation.take_statuses(web);
    let [disconnected] = statuses.as_slice() else { panic!("{statuses:?}") };
    assert_eq!(disconnected.reason.as_deref(), Some(reason::AGENT_DISCONNECTED));
    assert_eq!(disconnected.state, TaskState::Running, "the agent is not lost yet");
    assert_eq!(
        simulation.take_messages(h1).iter().filter(|m| **m == MasterMessageKind::Ping).count(),
        2
    );
    simulation.advance_by(Duration::from_millis(200));
    assert!(simulation.closed.contains(&h1));
    let events = simulation.take_events(web);
    let task_state = events.iter().find_map(|e| match e {
        Event::Update(update) => Some(update.status.state),
        _ => None,
    });
    assert_eq!(task_state, Some(TaskState::Unreachable));
    assert!(events.iter().any(|e| matches!(e, Event::Failure(_))), "{events:?}");
    simulation.check_invariants();

    let reports = vec![task_report(&tasks[0], &id, TaskState::Running)];
    simulation.subscribe_agent(Some(&agent), "h1", cpus(4.0), reports).unwrap();
    let statuses = simulation.take_statuses(web);
    assert_eq!(statuses[0].state, TaskState::Running);
    assert_eq!(simulation.core.agents[&agent].used.scalar("cpus"), 1.0);
    simulation.check_invariants();
}

#[test]
fn the_status_after_a_reconnect_is_not_newer_than_an_unacknowledged_update() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (h1, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let tasks = simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.close_stream(h1);
    simulation.advance_by(Duration::from_secs(11));
    let statuses = simulation.take_statuses(web);
    assert_eq!(statuses.last().unwrap().state, TaskState::Unreachable);

    let status = TaskStatus::new(tasks[0].task_id.clone(), TaskState::Starting);
    let starting = StatusUpdate { framework_id: id.clone(), agent_id: agent.clone(), status };
    let mut report = task_report(&tasks[0], &id, TaskState::Running);
    report.pending = vec![starting];
    simulation.subscribe_agent(Some(&agent), "h1", cpus(4.0), vec![report]).unwrap();
    assert_eq!(simulation.take_statuses(web)[0].state, TaskState::Starting);
    simulation.check_invariants();
}

#[test]
fn an_agent_is_unresponsive_until_its_late_pong_arrives() {
    let mut simulation = Simulation::new();
    simulation.answers_pings = false;
    let (web, id) = simulation.add_framework("web");
    let (_, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let tasks = simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.report("h1", &agent, &id, &tasks[0].task_id, TaskState::Running);
    simulation.take_events(web);
    let reasons = |simulation: &mut Simulation| -> Vec<String> {
        simulation.take_statuses(web).into_iter().filter_map(|status| status.reason).collect()
    };
    // The agent is pinged after a second, and must answer within half a second.
    simulation.advance_by(Duration::from_millis(1400));
    assert_eq!(reasons(&mut simulation), [""; 0]);
    simulation.advance_by(Duration::from_millis(200));
    assert_eq!(reasons(&mut simulation), [reason::AGENT_DISCONNECTED]);
    let pong = Pong::new(agent, FENCE.revision);
    let effects = simulation.core.pong("h1", &pong, simulation.now).unwrap();
    simulation.apply(effects);
    assert_eq!(reasons(&mut simulation), [reason::AGENT_REREGISTERED]);
    simulation.check_invariants();
}

#[test]
fn an_agent_that_answers_pings_stays_registered() {
    let mut simulation = Simulation::new();
    simulation.answers_pings = false;
    let (_, agent) = simulation.add_agent("h1", 4.0);
    for _ in 0..20 {
        simulation.advance_by(Duration::from_millis(2500));
        let pong = Pong::new(agent.clone(), FENCE.revision);
        simulation.core.pong("h1", &pong, simulation.now).unwrap();
    }
    let stale = Pong::new(agent.clone(), FENCE.revision - 1);
    assert_eq!(simulation.core.pong("h1", &stale, simulation.now), Err(Refusal::UnknownAgent));
    let pong = Pong::new(agent, FENCE.revision);
    assert!(matches!(
        simulation.core.pong("h2", &pong, simulation.now),
        Err(Refusal::OtherHost { .. })
    ));
}

#[test]
fn an_agent_that_reconnects_in_time_keeps_its_tasks() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (h1, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let tasks = simulation.accept(web, &offer, &[("t1", 1.0), ("never-arrived", 1.0)]);
    simulation.close_stream(h1);
    simulation.advance_by(Duration::from_secs(1));
    let reports = vec![task_report(&tasks[0], &id, TaskState::Running)];
    simulation.subscribe_agent(Some(&agent), "h1", cpus(4.0), reports).unwrap();
    let statuses = simulation.take_statuses(web);
    let [status] = statuses.as_slice() else { panic!("{statuses:?}") };
    assert_eq!((status.task_id.as_str(), status.state), ("never-arrived", TaskState::Dropped));
    simulation.advance_by(Duration::from_secs(2));
    assert!(simulation.core.agents.contains_key(&agent));
    simulation.check_invariants();
}

#[test]
fn after_a_change_of_leader_missing_agents_are_lost() {
    let record = |id: &str, host: &str| AgentRecord::new(id.into(), host);
    let mut simulation = Simulation::with_records(vec![record("A-S0", "h1"), record("A-S1", "h2")]);
    let (web, _) = simulation.add_framework("web");
    simulation.subscribe_agent(Some(&"A-S0".into()), "h1", cpus(1.0), Vec::new()).unwrap();
    simulation.holds_writes = true;
    // As many agents are registered as are missing, so `Limits::unreachable_after` applies.
    simulation.advance_by(Duration::from_millis(2900));
    assert!(!simulation.take_events(web).iter().any(|e| matches!(e, Event::Failure(_))));
    simulation.advance_by(Duration::from_millis(200));
    let lost =
        simulation.held_writes.iter().find(|w| w.agent_id().unwrap().as_str() == "A-S1").unwrap();
    let RegistryWrite::Put(record) = lost.clone() else { panic!("{lost:?}") };
    assert!(record.unreachable_since.is_some());
    let effects = simulation.core.handle_write_done(&RegistryWrite::Put(record), simulation.now);
    simulation.apply(effects);
    let events = simulation.take_events(web);
    assert!(
        events.iter().any(|e| matches!(e, Event::Failure(f) if f.agent_id == Some("A-S1".into())))
    );
}

#[test]
fn while_most_agents_are_missing_none_is_removed_early() {
    let record = |id: &str| AgentRecord::new(id.into(), id);
    let mut simulation = Simulation::with_records(["a", "b", "c", "d"].map(record).to_vec());
    let (web, _) = simulation.add_framework("web");
    let lost = |simulation: &mut Simulation| {
        simulation.take_events(web).iter().filter(|e| matches!(e, Event::Failure(_))).count()
    };
    simulation.subscribe_agent(Some(&"a".into()), "a", cpus(1.0), Vec::new()).unwrap();
    simulation.advance_by(Duration::from_secs(6));
    assert_eq!(lost(&mut simulation), 0);
    simulation.subscribe_agent(Some(&"b".into()), "b", cpus(1.0), Vec::new()).unwrap();
    simulation.advance_by(Duration::from_secs(2));
    simulation.subscribe_agent(Some(&"c".into()), "c", cpus(1.0), Vec::new()).unwrap();
    // `Limits::unreachable_after` never extends the time limit of 10 s after the election.
    simulation.advance_by(Duration::from_millis(1900));
    assert_eq!(lost(&mut simulation), 0);
    simulation.advance_by(Duration::from_millis(200));
    assert_eq!(lost(&mut simulation), 1);
    simulation.check_invariants();
}

#[test]
fn the_agent_on_the_failed_host_of_the_former_leader_is_lost_at_once() {
    let record = |id: &str| AgentRecord::new(id.into(), id);
    let mut simulation = Simulation::with_records(["a", "b", "c", "d"].map(record).to_vec());
    let (web, _) = simulation.add_framework("web");
    let lost = |simulation: &mut Simulation| -> Vec<String> {
        let events = simulation.take_events(web).into_iter();
        let failures = events.filter_map(|event| match event {
            Event::Failure(failure) => Some(failure.agent_id?.value),
            _ => None,
        });
        failures.collect()
    };
    let effects = simulation.core.handle_silent_host("d", simulation.now);
    simulation.apply(effects);
    simulation.subscribe_agent(Some(&"a".into()), "a", cpus(1.0), Vec::new()).unwrap();
    // Only one of four hosts answers: this master may itself be cut off from the network.
    assert_eq!(lost(&mut simulation), [""; 0]);
    simulation.subscribe_agent(Some(&"b".into()), "b", cpus(1.0), Vec::new()).unwrap();
    assert_eq!(lost(&mut simulation), ["d"]);
    // The agent on c reconnects late, but within its time limit.
    simulation.advance_by(Duration::from_millis(2900));
    simulation.subscribe_agent(Some(&"c".into()), "c", cpus(1.0), Vec::new()).unwrap();
    simulation.advance_by(Duration::from_secs(20));
    assert_eq!(lost(&mut simulation), [""; 0]);
    simulation.check_invariants();
}

#[test]
fn after_a_change_of_leader_tasks_restore_their_framework() {
    let mut simulation = Simulation::with_records(vec![AgentRecord::new("A-S0".into(), "h1")]);
    let mut former_leader = Simulation::new();
    let (_, id) = former_leader.add_framework("web");
    let task = mesoform_mesos::TaskInfo::command(
        "t1",
        "A-S0".into(),
        mesoform_mesos::CommandInfo::shell("x"),
        cpus(1.0),
    );
    let reports = vec![task_report(&task, &id, TaskState::Running)];
    simulation.subscribe_agent(Some(&"A-S0".into()), "h1", cpus(4.0), reports).unwrap();
    assert!(simulation.core.frameworks[&id].recovered);
    simulation.check_invariants();
    let info = former_leader.core.frameworks[&id].info.clone();
    let web = simulation.subscribe_framework(info);
    simulation.await_offers();
    assert_eq!(simulation.take_offers(web).len(), 1);
    assert!(!simulation.core.frameworks[&id].recovered);
    simulation.check_invariants();
}

#[test]
fn tasks_of_a_removed_framework_are_killed() {
    let mut simulation = Simulation::new();
    let id = FrameworkId::new("gone-0000");
    let command = mesoform_mesos::CommandInfo::shell("x");
    let task = mesoform_mesos::TaskInfo::command("t1", "A".into(), command, cpus(1.0));
    let reports = vec![task_report(&task, &id, TaskState::Running)];
    let h1 = simulation.subscribe_agent(Some(&"A".into()), "h1", cpus(4.0), reports).unwrap();
    let summary = simulation.core.framework_summaries().remove(0);
    assert!(summary.recovered && !summary.connected && summary.tasks == 1);
    simulation.take_messages(h1);
    let unknown = simulation.core.tear_down(&"unknown".into(), simulation.now);
    assert_eq!(unknown, Err(Refusal::UnknownFramework));
    let effects = simulation.core.tear_down(&id, simulation.now).unwrap();
    simulation.apply(effects);
    assert_eq!(
        simulation.take_messages(h1),
        [MasterMessageKind::ShutdownFramework { framework_id: id }]
    );
    assert!(simulation.core.framework_summaries().is_empty());
    assert_eq!(simulation.core.agents[&"A".into()].used.scalar("cpus"), 0.0);
    simulation.check_invariants();
}

#[test]
fn a_host_has_at_most_one_agent() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (h1, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.accept(web, &offer, &[("t1", 1.0)]);
    let second = simulation.subscribe_agent(None, "h1", cpus(4.0), Vec::new());
    assert!(matches!(second, Err(Refusal::HostTaken { .. })));
    simulation.close_stream(h1);
    simulation.take_events(web);
    simulation.subscribe_agent(None, "h1", cpus(4.0), Vec::new()).unwrap();
    assert_eq!(simulation.take_statuses(web)[0].state, TaskState::Gone);
    assert!(!simulation.core.agents.contains_key(&agent));
    assert!(simulation.core.frameworks[&id].tasks.is_empty());
    // `M-S1` is the id of the new agent on h1.
    let other_agent = simulation.subscribe_agent(Some(&"M-S1".into()), "h9", cpus(4.0), Vec::new());
    assert!(matches!(other_agent, Err(Refusal::OtherHost { .. })), "{other_agent:?}");
    let invalid = simulation.subscribe_agent(Some(&"../x".into()), "h9", cpus(4.0), Vec::new());
    assert_eq!(invalid, Err(Refusal::BadAgentId));
    simulation.check_invariants();
}

#[test]
fn an_agent_with_messages_from_another_quorum_or_a_later_leader_is_refused_and_shown() {
    for (accepted, message) in [
        (FencingToken::new(QuorumId(6), 3), "masters of quorum 6, revision 3"),
        (FencingToken::new(QuorumId(7), 6), "the quorum was restored"),
    ] {
        let mut simulation = Simulation::new();
        simulation.accepted_fence = Some(accepted);
        let refused = simulation.subscribe_agent(Some(&"A".into()), "h1", cpus(1.0), Vec::new());
        assert_eq!(refused, Err(Refusal::Fenced { accepted, master: FENCE }));
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains(message) && refused.contains("--accept-quorum"), "{refused}");
        let summaries = simulation.core.fenced_summaries();
        assert_eq!((summaries.len(), summaries[0].hostname.as_str()), (1, "h1"));
        assert!(simulation.core.agent_summaries().is_empty());
        simulation.advance_by(Duration::from_secs(61));
        assert!(
            simulation.core.fenced_summaries().is_empty(),
            "the record of the fenced agent has expired"
        );

        simulation.subscribe_agent(Some(&"A".into()), "h1", cpus(1.0), Vec::new()).unwrap_err();
        simulation.accepted_fence = Some(FencingToken { revision: 0, ..FENCE });
        simulation.subscribe_agent(Some(&"A".into()), "h1", cpus(1.0), Vec::new()).unwrap();
        assert!(simulation.core.fenced_summaries().is_empty());
        simulation.check_invariants();
    }
}
