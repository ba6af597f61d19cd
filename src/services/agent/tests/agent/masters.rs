//! The agent finds the leading master, accepts messages only from that master, and reports to new
//! leaders.

use super::{start_agent, wait_for_pid};
use crate::support::cluster::{AgentMessage, Cluster, QUORUM, REVISION, framework};
use crate::support::{eventually, is_alive};
use http::StatusCode;
use mesoform_identity::Role;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::{CommandInfo, TaskState};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn the_leading_master_is_found_through_redirects() {
    let cluster = Cluster::new();
    let mut leader = cluster.master("m1").await;
    let location = format!("//{}/agent/v1/subscribe", leader.address());
    let other = cluster.master_as("m2", Role::Master, Some(location)).await;
    let agent = cluster.agent(&[&other]);
    leader.accept_agent().await;
    leader.run("t1", "exec sleep 1000").await;
    assert_eq!(agent.json("/mesoform/status").await["master"], leader.address());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_without_a_masters_certificate_gets_no_messages() {
    let cluster = Cluster::new();
    let mut other_service = cluster.master_as("s1", Role::Scheduler, None).await;
    let agent = cluster.agent(&[&other_service]);
    eventually("the failure is logged", || {
        let log = std::fs::read_to_string(cluster.log()).unwrap_or_default();
        log.contains("cannot be reached").then_some(())
    });
    other_service.expect_no_message(Duration::from_millis(50)).await;
    while !agent.json("/mesoform/status").await["trouble"].is_string() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deposed_master_stays_refused() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "exec sleep 1000").await;
    master.send_with_revision(9, MasterMessageKind::Ping);
    while !matches!(master.next_message().await, AgentMessage::Pong(_)) {}
    // This message has the earlier revision, so the agent disconnects, and registers again.
    master.kill("t1", Duration::ZERO);
    assert_eq!(master.accept_agent().await.seen_revision, 9);
    // The agent also rejects the master after a restart, since the revision is stored.
    agent.kill();
    let agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!((subscribe.seen_revision, subscribe.tasks[0].state), (9, TaskState::Running));
    assert!(!agent.json("/mesoform/status").await["registered"].as_bool().unwrap());
}

/// The quorum is the key-value store in which the masters elect their leader.
#[tokio::test(flavor = "multi_thread")]
async fn an_agent_stays_fenced_until_the_operator_accepts_the_new_quorum() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "echo $$ > pid; exec sleep 1000").await;
    let task = wait_for_pid(&agent, "pid");
    master.set_quorum(8);
    let status = loop {
        let status = agent.json("/mesoform/status").await;
        if status["fenced"] == true {
            break status;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    assert!(status["trouble"].as_str().unwrap().contains("accept this one"), "{status}");
    assert_eq!(
        (&status["seen_quorum"], &status["seen_leadership"]),
        (&QUORUM.to_string().into(), &REVISION.into())
    );
    assert!(is_alive(task));
    let settings = cluster.settings(&[&master]);
    std::fs::write(settings.work_dir.join("accept-quorum.yml"), "format: 1\nquorum: \"8\"\n")
        .unwrap();
    agent.kill();
    let _agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!(subscribe.fencing_token().unwrap().to_string(), "quorum 8, revision 0");
    assert_eq!(subscribe.tasks[0].state, TaskState::Running);
    assert!(is_alive(task));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_gets_unacknowledged_updates() {
    let cluster = Cluster::new();
    let mut m1 = cluster.master("m1").await;
    let mut m2 = cluster.master("m2").await;
    let _agent = cluster.agent_with(&cluster.settings(&[&m1, &m2]), |_| {});
    // The agent may have found either master first.
    let (message, found_m1) = tokio::select! {
        message = m1.next_message() => (message, true),
        message = m2.next_message() => (message, false),
    };
    assert!(matches!(message, AgentMessage::Subscribe(_)), "{message:?}");
    let (mut first, mut second) = if found_m1 { (m1, m2) } else { (m2, m1) };
    first.send_with_revision(7, MasterMessageKind::Registered { agent_id: "agent-1".into() });
    let task = mesoform_mesos::TaskInfo::command(
        "t1",
        "agent-1".into(),
        CommandInfo::shell("exec sleep 1000"),
        vec![],
    );
    let launch = MasterMessageKind::Launch { framework: Box::new(framework()), tasks: vec![task] };
    first.send_with_revision(7, launch);
    let starting = first.wait_for_update("t1", TaskState::Starting).await;
    first.stop();
    let AgentMessage::Subscribe(subscribe) = second.next_message().await else { panic!() };
    assert_eq!(subscribe.seen_revision, 7);
    assert_eq!(subscribe.tasks[0].pending[0], starting);
    second.send_with_revision(8, MasterMessageKind::Registered { agent_id: "agent-1".into() });
    assert_eq!(second.wait_for_update("t1", TaskState::Starting).await, starting);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_that_the_master_does_not_know_registers_again() {
    let (_cluster, mut master, _agent) = start_agent().await;
    master.set_report_status(StatusCode::FORBIDDEN);
    master.launch("t1", "exec sleep 1000");
    master.wait_for_update("t1", TaskState::Starting).await;
    master.set_report_status(StatusCode::ACCEPTED);
    assert_eq!(master.accept_agent().await.tasks.len(), 1);
    master.expect("t1", TaskState::Starting).await;
    master.expect("t1", TaskState::Running).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_messages_are_ignored() {
    let (_cluster, mut master, agent) = start_agent().await;
    master.run("t1", "exec sleep 1000").await;
    master.send(MasterMessageKind::Unknown);
    master.send(MasterMessageKind::Ping);
    loop {
        match master.next_message().await {
            AgentMessage::Pong(_) => break,
            AgentMessage::Subscribe(_) => panic!("the agent has disconnected"),
            AgentMessage::Report(_) => {}
        }
    }
    assert_eq!(agent.get("/health").await.0, StatusCode::OK);
}
