//! Tests an agent process with real executors and simulated masters.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

mod api;
mod containers;
mod exec;
mod executor;
mod fetching_and_health;
mod full_disk;
mod groups;
mod logs;
mod masters;
mod recovery;
mod secrets;
mod support;
mod tasks;
mod volumes;

use support::cluster::{AgentProcess, Cluster, Master, content};
use support::{eventually, is_alive, parent_of};

/// Starts an agent, and registers it with a simulated master.
async fn start_agent() -> (Cluster, Master, AgentProcess) {
    let cluster = Cluster::new();
    let mut master = cluster.master("m1").await;
    let agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!((subscribe.agent_id, subscribe.seen_revision), (None, 0));
    (cluster, master, agent)
}

/// Waits until a task has written its pid to the file `name` in its sandbox.
fn wait_for_pid(agent: &AgentProcess, name: &str) -> i32 {
    let path = agent.sandboxes().remove(0).join(name);
    eventually(name, || content(&path)).trim().parse().unwrap()
}

/// Kills the executor of the task with the process `task`, and waits until the executor has ended.
fn kill_executor_of(task: i32) {
    let executor = parent_of(task).unwrap();
    let pid = nix::unistd::Pid::from_raw(executor);
    nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGKILL).unwrap();
    eventually("the executor is dead", || (!is_alive(executor)).then_some(()));
}
