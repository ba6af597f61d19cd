//! Restarts of the agent and of its host, while tasks run.

use super::{kill_executor_of, start_agent, wait_for_pid};
use crate::support::cluster::{AgentMessage, REVISION};
use crate::support::{eventually, is_alive};
use mesoform_mesos::TaskState;
use mesoform_mesos::agent_protocol::MasterMessageKind;

#[tokio::test(flavor = "multi_thread")]
async fn a_task_survives_a_killed_agent_and_is_recovered() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "echo $$ > pid; while [ ! -e go ]; do sleep 0.01; done; exit 7").await;
    let task = wait_for_pid(&agent, "pid");
    let sandbox = agent.sandboxes().remove(0);
    agent.kill();
    assert!(is_alive(task));
    let _agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!(subscribe.agent_id.unwrap().value, "agent-1");
    assert_eq!(subscribe.seen_revision, REVISION);
    assert_eq!(subscribe.tasks.len(), 1);
    assert_eq!(subscribe.tasks[0].state, TaskState::Running);
    assert!(is_alive(task));
    std::fs::write(sandbox.join("go"), "").unwrap();
    let failed = master.expect("t1", TaskState::Failed).await;
    assert_eq!(failed.message.as_deref(), Some("exited with status 7"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_without_its_state_takes_its_id_from_a_running_task() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "exec sleep 1000").await;
    agent.kill();
    std::fs::remove_file(cluster.dir.path().join("work/agent.json")).unwrap();
    let _agent = cluster.agent(&[&master]);
    assert_eq!(master.accept_agent().await.agent_id.unwrap().value, "agent-1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_that_ended_while_the_agent_was_down_is_reported_after_the_restart() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "echo $$ > pid; while [ ! -e go ]; do sleep 0.01; done; exit 7").await;
    let task = wait_for_pid(&agent, "pid");
    let dir = agent.sandboxes().remove(0);
    agent.kill();
    std::fs::write(dir.join("go"), "").unwrap();
    eventually("the exit is recorded", || {
        dir.parent().unwrap().join("exit.json").exists().then_some(())
    });
    assert!(!is_alive(task));
    let _agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!(subscribe.tasks[0].state, TaskState::Failed);
    let last = subscribe.tasks[0].pending.last().unwrap();
    assert_eq!(last.status.state, TaskState::Failed);
    let failed = master.expect("t1", TaskState::Failed).await;
    assert_eq!(failed.message.as_deref(), Some("exited with status 7"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_executor_that_died_while_the_agent_was_down_is_detected_after_the_restart() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "echo $$ > pid; exec sleep 1000").await;
    let task = wait_for_pid(&agent, "pid");
    agent.kill();
    kill_executor_of(task);
    let _agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!(subscribe.tasks[0].state, TaskState::Failed);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_reboot_tasks_are_lost_and_the_agent_keeps_its_id() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "echo $$ > pid; exec sleep 1000").await;
    let task = wait_for_pid(&agent, "pid");
    let launch = agent.sandboxes().remove(0).parent().unwrap().join("launch.json");
    agent.kill();
    kill_executor_of(task);
    // Simulate a reboot: change the boot id that was stored at the task's launch.
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    let text = std::fs::read_to_string(&launch).unwrap();
    std::fs::write(&launch, text.replace(boot.trim(), "an earlier boot")).unwrap();
    let _agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!(subscribe.agent_id.unwrap().value, "agent-1");
    let lost = master.expect("t1", TaskState::Lost).await;
    assert_eq!(lost.message.as_deref(), Some("the host restarted while the task ran"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_host_registers_as_a_new_agent_with_its_tasks() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("t1", "exec sleep 1000").await;
    agent.kill();
    let settings = cluster.settings_of("h1.example.org", &[&master]);
    let agent = cluster.agent_with(&settings, |_| {});
    let subscribe = master.accept_agent().await;
    assert_eq!(subscribe.info.hostname, "h1.example.org");
    assert_eq!(subscribe.agent_id, None, "the masters know the old id as another host's");
    assert_eq!(subscribe.tasks[0].state, TaskState::Running);
    // The agent answers after it has stored the id that it got under the new name.
    master.send(MasterMessageKind::Ping);
    while !matches!(master.next_message().await, AgentMessage::Pong(_)) {}
    agent.kill();
    let _agent = cluster.agent_with(&settings, |_| {});
    assert_eq!(master.accept_agent().await.agent_id, Some("agent-1".into()));
}

#[test]
fn two_agents_cannot_share_a_work_directory() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let (cluster, master, _agent) = start_agent().await;
        let mut second = cluster.agent(&[&master]);
        let status = eventually("the second agent exits", || second.child.try_wait().unwrap());
        assert!(!status.success());
    });
}
