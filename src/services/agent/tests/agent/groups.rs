//! Task groups.

use super::start_agent;
use crate::support::cluster::{AgentMessage, framework};
use mesoform_mesos::TaskState;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use serde_json::{from_value, json};

#[tokio::test(flavor = "multi_thread")]
async fn tasks_share_a_folder_and_end_together() {
    let (_cluster, mut master, agent) = start_agent().await;
    let task = |id: &str, command: &str| {
        let path = json!({ "type": "PARENT", "path": "volumes/v" });
        let source = json!({ "type": "SANDBOX_PATH", "sandbox_path": path });
        let volume = json!({ "mode": "RW", "container_path": id, "source": source });
        json!({
            "name": id, "task_id": { "value": id }, "agent_id": { "value": "agent-1" },
            "executor": { "type": "DEFAULT", "executor_id": { "value": "7" } },
            "command": { "value": command }, "container": { "type": "MESOS", "volumes": [volume] },
        })
    };
    let tasks = json!([
        task("writer", "echo $MESOS_EXECUTOR_ID >writer/new; mv writer/new writer/code; sleep 60"),
        task("reader", "until [ -e reader/code ]; do sleep 0.02; done; exit $(cat reader/code)"),
    ]);
    master.send(MasterMessageKind::Launch {
        framework: Box::new(framework()),

        tasks: from_value(tasks).unwrap(),
    });
    let mut ends = Vec::new();
    while ends.len() < 2 {
        let AgentMessage::Report(report) = master.next_message().await else { continue };
        for update in report.updates {
            master.acknowledge(&update);
            let status = update.status;
            assert_eq!(status.executor_id.unwrap().value, "7");
            ends.extend(
                status.state.is_terminal().then(|| (status.state, status.message.unwrap())),
            );
        }
    }
    ends.sort();
    let killed = "stopped since reader has ended: exited with status 7".to_owned();
    assert_eq!(
        ends,
        [(TaskState::Failed, "exited with status 7".into()), (TaskState::Killed, killed)]
    );
    let state = agent.json("/state").await;
    assert_eq!(
        state["completed_frameworks"][0]["completed_executors"].as_array().unwrap().len(),
        2
    );
}
