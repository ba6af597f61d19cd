//! However a task ends, no file of the agent keeps the values of its variables.

use super::{kill_executor_of, start_agent, wait_for_pid};
use crate::support::cluster::{Cluster, Master};
use crate::support::eventually;
use mesoform_mesos::TaskState;
use serde_json::{Value, from_value, json};
use std::process::Command;
use std::time::Duration;

const SECRET: &str = "correct-horse";

fn launch(master: &Master, id: &str, mut command: Value) {
    command["environment"] = json!({ "variables": [{ "name": "PASSWORD", "value": SECRET }] });
    master.launch_command(id, from_value(command).unwrap());
}

fn files_with_secret(cluster: &Cluster) -> String {
    let found = Command::new("grep").args(["-rl", SECRET]).arg(cluster.dir.path()).output();
    String::from_utf8(found.unwrap().stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_erased_before_the_end_is_reported() {
    let (cluster, mut master, agent) = start_agent().await;
    launch(&master, "lost", json!({ "value": "echo $$ > pid; exec sleep 1000" }));
    master.expect("lost", TaskState::Running).await;
    assert!(files_with_secret(&cluster).contains("task.json"));
    kill_executor_of(wait_for_pid(&agent, "pid"));
    master.expect("lost", TaskState::Failed).await;
    launch(&master, "killed", json!({ "value": "exec sleep 1000" }));
    master.expect("killed", TaskState::Running).await;
    master.kill("killed", Duration::ZERO);
    master.expect("killed", TaskState::Killed).await;
    for (id, command, state) in [
        ("finished", json!({ "value": "true" }), TaskState::Finished),
        ("unstarted", json!({ "value": "/missing", "shell": false }), TaskState::Failed),
    ] {
        launch(&master, id, command);
        master.expect(id, state).await;
    }
    assert_eq!(files_with_secret(&cluster), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_erased_while_the_agent_is_stopped() {
    let (cluster, mut master, agent) = start_agent().await;
    launch(&master, "t1", json!({ "value": "until [ -e go ]; do sleep 0.01; done" }));
    master.expect("t1", TaskState::Running).await;
    let sandbox = agent.sandboxes().remove(0);
    agent.kill();
    std::fs::write(sandbox.join("go"), "").unwrap();
    eventually("the secret is gone", || files_with_secret(&cluster).is_empty().then_some(()));
}
