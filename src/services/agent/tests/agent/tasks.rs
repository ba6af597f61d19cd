//! Starts and ends tasks.

use super::{kill_executor_of, start_agent, wait_for_pid};
use crate::support::cluster::{AgentMessage, Cluster, content};
use crate::support::{eventually, is_alive};
use mesoform_agent::executor::SUPERVISOR_FD;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::{CommandInfo, CommandUri, Environment, FrameworkId, TaskState};
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn every_state_of_a_task_is_reported() {
    let (_cluster, mut master, agent) = start_agent().await;
    let mut command = CommandInfo::shell("echo port $PORT0 of $MESOS_TASK_ID; env >&2; exit 3");
    command.environment = Some(Environment::from_iter([("PORT0", "31000")]));
    master.launch_command("t1", command);
    let starting = master.expect("t1", TaskState::Starting).await;
    assert_eq!(starting.agent_id.unwrap().value, "agent-1");
    let running = master.expect("t1", TaskState::Running).await;
    let network = running.container_status.unwrap().network_infos.remove(0);
    assert_eq!(network.ip_addresses[0].ip_address.as_deref(), Some("127.0.0.1"));
    let failed = master.expect("t1", TaskState::Failed).await;
    assert_eq!(failed.message.as_deref(), Some("exited with status 3"));
    let sandbox = agent.sandboxes().remove(0);
    assert_eq!(content(&sandbox.join("stdout")).unwrap(), "port 31000 of t1\n");
    let env = content(&sandbox.join("stderr")).unwrap();
    assert!(!env.contains("LEAKED") && !env.contains("RUST"), "{env}");
    master.launch("t2", "true");
    master.expect("t2", TaskState::Starting).await;
    master.expect("t2", TaskState::Running).await;
    master.expect("t2", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_tasks_fail_with_a_clear_message() {
    let (_cluster, mut master, _agent) = start_agent().await;
    let argv = |name: &str| CommandInfo {
        shell: Some(false),
        arguments: vec![name.into()],
        ..CommandInfo::default()
    };
    master.launch_command("t1", argv("no-such-command"));
    master.expect("t1", TaskState::Starting).await;
    let failed = master.expect("t1", TaskState::Failed).await;
    assert_eq!(failed.message.as_deref(), Some("command not found: no-such-command"));
    let mut fetched = CommandInfo::shell("true");
    fetched.uris = vec![CommandUri { value: "hdfs://x/a.tgz".into(), ..Default::default() }];
    master.launch_command("t2", fetched);
    master.expect("t2", TaskState::Starting).await;
    let failed = master.expect("t2", TaskState::Failed).await;
    let message = failed.message.unwrap();
    assert!(message.starts_with("cannot fetch hdfs://x/a.tgz: hdfs is not supported"), "{message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn all_of_many_concurrent_tasks_finish() {
    const TASKS: usize = 40;
    let (_cluster, mut master, agent) = start_agent().await;
    for n in 0..TASKS {
        master.launch(&format!("t{n}"), "true");
    }
    let mut finished = 0;
    while finished < TASKS {
        let AgentMessage::Report(report) = master.next_message().await else { continue };
        for update in report.updates {
            master.acknowledge(&update);
            finished += usize::from(update.status.state == TaskState::Finished);
        }
    }
    eventually("all updates are acknowledged", || {
        let status = futures::executor::block_on(agent.json("/mesoform/status"));
        (status["pending_updates"] == 0).then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_ends_a_task_and_unknown_tasks_are_reported_as_lost() {
    let (_cluster, mut master, agent) = start_agent().await;
    master.run("t1", "trap '' TERM; echo $$ > pid; while :; do sleep 1000; done").await;
    let task = wait_for_pid(&agent, "pid");
    master.kill("t1", Duration::from_millis(50));
    let killed = master.expect("t1", TaskState::Killed).await;
    assert_eq!(killed.message.as_deref(), Some("killed by signal 9"));
    assert!(!is_alive(task));
    master.kill("t9", Duration::from_millis(50));
    let lost = master.expect("t9", TaskState::Lost).await;
    assert_eq!(lost.message.as_deref(), Some("unknown task"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_ends_when_its_executor_is_killed() {
    let (_cluster, mut master, agent) = start_agent().await;
    master.run("t1", "setsid sleep 1000 & echo $! > child; echo $$ > pid; wait").await;
    let (task, child) = (wait_for_pid(&agent, "pid"), wait_for_pid(&agent, "child"));
    kill_executor_of(task);
    let failed = master.expect("t1", TaskState::Failed).await;
    assert_eq!(failed.reason.as_deref(), Some("REASON_EXECUTOR_TERMINATED"));
    assert_eq!(failed.message.as_deref(), Some("the task's executor died"));
    eventually("no process is left", || (!is_alive(task) && !is_alive(child)).then_some(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn framework_and_agent_shutdown_end_the_tasks() {
    let (cluster, mut master, mut agent) = start_agent().await;
    master.run("t1", "echo $$ > pid; exec sleep 1000").await;
    let task = wait_for_pid(&agent, "pid");
    master.send(MasterMessageKind::ShutdownFramework { framework_id: FrameworkId::new("f") });
    eventually("the task has ended", || (!is_alive(task)).then_some(()));
    master.send(MasterMessageKind::Shutdown { reason: "marked gone".into() });
    let status = eventually("the agent exits", || agent.child.try_wait().unwrap());
    assert!(!status.success());
    let _agent = cluster.agent(&[&master]);
    assert_eq!(master.accept_agent().await.agent_id, None, "it registers as a new agent");
}

#[tokio::test(flavor = "multi_thread")]
async fn tasks_end_with_the_supervisor() {
    let cluster = Cluster::new();
    let mut master = cluster.master("m1").await;
    let (read_end, write_end) = nix::unistd::pipe().unwrap();
    let (read_fd, write_fd) = (read_end.as_raw_fd(), write_end.as_raw_fd());
    let agent = cluster.agent_with(&cluster.settings(&[&master]), |command| {
        command.env(SUPERVISOR_FD, read_fd.to_string());
        // SAFETY: a system call with a descriptor that stays open until after the start.
        unsafe {
            command.pre_exec(move || {
                // Otherwise, the agent would keep the pipe open after this test has closed its end.
                nix::unistd::close(write_fd)?;
                Ok(())
            });
        }
    });
    master.accept_agent().await;
    master.run("t1", "echo $$ > pid; exec sleep 1000").await;
    let task = wait_for_pid(&agent, "pid");
    drop(write_end);
    eventually("the task has ended", || (!is_alive(task)).then_some(()));
    let failed = master.expect("t1", TaskState::Failed).await;
    let message = "mesoform's supervisor ended: killed by signal 15";
    assert_eq!(failed.message.as_deref(), Some(message));
}
