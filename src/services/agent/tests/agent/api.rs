//! The offered resources, the agent's API, and messages to the service manager.

use super::start_agent;
use crate::support::cluster::{AgentMessage, AgentProcess, Cluster, REVISION, content, framework};
use crate::support::{TEST_TIMEOUT, eventually};
use http::StatusCode;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::{AgentId, CommandInfo, Resource, TaskInfo, TaskState};
use serde_json::Value;

#[tokio::test(flavor = "multi_thread")]
async fn the_hosts_resources_are_offered() {
    let cluster = Cluster::new();
    let mut master = cluster.master("m1").await;
    let _agent = cluster.agent(&[&master]);
    let info = master.accept_agent().await.info;
    assert_eq!((info.hostname.as_str(), info.address.as_deref()), ("h1", Some("127.0.0.1")));
    assert_eq!(info.scheme.as_deref(), Some("http"));
    let names: Vec<&str> = info.resources.iter().map(|r| r.name.as_str()).collect();
    assert_eq!(names, ["cpus", "mem", "disk", "ports"]);
    assert_eq!(info.resources[0].scalar.unwrap().value, 2.0);
    let attributes: Vec<String> =
        info.attributes.iter().map(|a| format!("{}:{}", a.name, a.value_text())).collect();
    let arch = std::env::consts::ARCH;
    assert_eq!(attributes.join(" "), format!("rack:r1 arch:{arch} os:linux containerizers:mesos"));
    master.send(MasterMessageKind::Ping);
    let AgentMessage::Pong(pong) = master.next_message().await else { panic!() };
    assert_eq!((pong.agent_id.value.as_str(), pong.revision), ("agent-1", REVISION));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_shows_tasks_and_their_files_and_nothing_else() {
    let (cluster, mut master, agent) = start_agent().await;
    master
        .run("web.1", "echo hello; ln -s /etc/passwd passwd; echo up > up; exec sleep 1000")
        .await;
    wait_for_file(&agent, "up");
    let state = agent.json("/slave(1)/state").await;
    assert_eq!((&state["id"], &state["hostname"]), (&"agent-1".into(), &"h1".into()));
    assert_eq!(state["resources"]["ports"], "[31000-32000]");
    let executor = &state["frameworks"][0]["executors"][0];
    assert_eq!(executor["tasks"][0]["state"], "TASK_RUNNING");
    let directory = executor["directory"].as_str().unwrap();
    let read = agent.json(&format!("/files/read?path={directory}/stdout&offset=1&length=3")).await;
    assert_eq!(read, serde_json::json!({"data": "ell", "offset": 1}));
    for end in ["-1", "6", "7", "9000000000"] {
        let path = format!("/files/read.json?path={directory}/stdout&offset={end}&length=10");
        assert_eq!(agent.json(&path).await, serde_json::json!({"data": "", "offset": 6}), "{end}");
    }
    let listed = agent.json(&format!("/files/browse?path={directory}")).await;
    let names: Vec<&str> =
        listed.as_array().unwrap().iter().map(|e| e["path"].as_str().unwrap()).collect();
    assert!(names.contains(&format!("{directory}/stdout").as_str()), "{names:?}");
    let whole = agent.get(&format!("/files/download?path={directory}/stdout")).await;
    assert_eq!(whole, (StatusCode::OK, "hello\n".into()));
    let length = agent.content_length(&format!("/files/download?path={directory}/stdout")).await;
    assert_eq!(length, Some(6), "a truncated download must be detectable");
    for outside in [
        "/etc/passwd".to_owned(),
        format!("{directory}/../launch.json"),
        format!("{directory}/passwd"),
    ] {
        for action in ["read", "download", "browse"] {
            let (status, text) = agent.get(&format!("/files/{action}?path={outside}")).await;
            assert_eq!(status, StatusCode::FORBIDDEN, "{action} {outside}: {text}");
        }
    }
    let missing = agent.get(&format!("/files/read?path={directory}/no")).await;
    assert_eq!(missing.0, StatusCode::NOT_FOUND);
    let status = agent.json("/mesoform/status").await;
    assert_eq!(status["tasks"]["TASK_RUNNING"], 1);
    assert_eq!(status["registered"], true);
    master.launch("web.2", "exit 3");
    master.wait_for_update("web.2", TaskState::Failed).await;
    let state = agent.json("/state").await;
    let ids = |list: &str| {
        let executors = state["frameworks"][0][list].as_array().unwrap().iter();
        executors.map(|executor| executor["id"].as_str().unwrap()).collect::<Vec<_>>()
    };
    assert_eq!((ids("executors"), ids("completed_executors")), (vec!["web.1"], vec!["web.2"]));
    assert_eq!(state["completed_frameworks"], serde_json::json!([]), "a framework is listed once");
    drop(cluster);
}

/// The path of the first sandbox, as mesos-term builds it from the ids in `/state`.
fn sandbox_path(state: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let framework = &state["frameworks"][0];
    let executor = &framework["executors"][0];
    format!(
        "{}/slaves/{}/frameworks/{}/executors/{}/runs/{}",
        text(&state["flags"]["work_dir"]),
        text(&state["id"]),
        text(&framework["id"]),
        text(&executor["id"]),
        text(&executor["container"]),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_can_build_the_path_of_a_sandbox_from_ids() {
    let (cluster, mut master, agent) = start_agent().await;
    master.launch("web.1", "echo hello; exec sleep 1000");
    master.expect("web.1", TaskState::Starting).await;
    let running = master.expect("web.1", TaskState::Running).await;
    wait_for_file(&agent, "stdout");
    let state = agent.json("/state").await;
    let path = sandbox_path(&state);
    let container = running.container_status.unwrap().container_id.unwrap().value;
    assert!(path.ends_with(&format!("/runs/{container}")), "{path} {container}");
    let listed = agent.json(&format!("/files/browse?path={path}/")).await;
    let paths: Vec<&str> =
        listed.as_array().unwrap().iter().map(|e| e["path"].as_str().unwrap()).collect();
    assert!(paths.contains(&format!("{path}/stdout").as_str()), "{paths:?}");
    let latest = path.replace(&container, "latest");
    for path in [&path, &latest] {
        let whole = agent.get(&format!("/files/download?path={path}/stdout")).await;
        assert_eq!(whole, (StatusCode::OK, "hello\n".into()));
        let outside = agent.get(&format!("/files/read?path={path}/../launch.json")).await;
        assert_eq!(outside.0, StatusCode::FORBIDDEN, "{}", outside.1);
    }
    // mesos-term takes the index of a task's last status at the master, and reads the status with
    // that index from the agent.
    let states = |state: &Value| -> Vec<String> {
        let task = &state["frameworks"][0]["executors"][0]["tasks"][0];
        let statuses = task["statuses"].as_array().unwrap().iter();
        statuses.map(|status| status["state"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(states(&state), ["TASK_STARTING", "TASK_RUNNING"]);
    assert_eq!(state["master_hostname"], "127.0.0.1");
    agent.kill();
    let agent = cluster.agent(&[&master]);
    let subscribe = master.accept_agent().await;
    assert_eq!(subscribe.tasks[0].statuses.len(), 2, "the next leading master gets both statuses");
    assert_eq!(states(&agent.json("/state").await), ["TASK_STARTING", "TASK_RUNNING"]);
}

/// mesos_exporter, collectd and Datadog read these names.
#[tokio::test(flavor = "multi_thread")]
async fn metrics_and_statistics_have_the_names_of_mesos() {
    let (_cluster, mut master, agent) = start_agent().await;
    let resources = vec![Resource::scalar("cpus", 0.5), Resource::scalar("mem", 64.0)];
    let command = CommandInfo::shell("exec sleep 1000");
    let task = TaskInfo::command("web.1", AgentId::new("agent-1"), command, resources);
    master.send(MasterMessageKind::Launch { framework: Box::new(framework()), tasks: vec![task] });
    master.expect("web.1", TaskState::Running).await;
    master.launch("web.2", "exit 3");
    master.expect("web.2", TaskState::Failed).await;
    for path in ["/metrics/snapshot", "/stats.json"] {
        let metrics = agent.json(path).await;
        for (name, value) in [
            ("registered", 1.0),
            ("frameworks_active", 1.0),
            ("tasks_running", 1.0),
            ("tasks_failed", 1.0),
            ("tasks_finished", 0.0),
            ("executors_running", 1.0),
            ("executors_terminated", 1.0),
            ("cpus_total", 2.0),
            ("cpus_used", 0.5),
            ("cpus_percent", 0.25),
            ("mem_used", 64.0),
            ("gpus_total", 0.0),
        ] {
            assert_eq!(metrics[format!("slave/{name}")], value, "{name}");
        }
        for name in ["slave/uptime_secs", "system/mem_total_bytes", "system/cpus_total"] {
            assert!(metrics[name].as_f64() > Some(0.0), "{name}: {metrics}");
        }
        assert!(metrics["system/load_1min"].is_number(), "{metrics}");
    }
    for path in ["/monitor/statistics", "/monitor/statistics.json", "/slave(1)/monitor/statistics"]
    {
        let statistics = agent.json(path).await;
        let [executor] = &statistics.as_array().unwrap()[..] else { panic!("{statistics}") };
        let ids = ["framework_id", "executor_id", "source"].map(|name| &executor[name]);
        assert_eq!(ids, ["f", "web.1", "web.1"]);
        let usage = &executor["statistics"];
        assert!(usage["timestamp"].as_f64() > Some(1e9), "{usage}");
        assert_eq!(usage["cpus_limit"], 0.5);
        assert_eq!(usage["mem_limit_bytes"], 64 << 20);
        assert!(
            usage["mem_rss_bytes"].is_null(),
            "the tasks of this agent share one cgroup: {usage}"
        );
    }
}

fn wait_for_file(agent: &AgentProcess, name: &str) {
    let path = agent.sandboxes().remove(0).join(name);
    eventually(name, || content(&path));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_manager_gets_readiness_and_status() {
    let cluster = Cluster::new();
    let mut master = cluster.master("m1").await;
    let path = cluster.dir.path().join("notify");
    let notify = std::os::unix::net::UnixDatagram::bind(&path).unwrap();
    notify.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let _agent = cluster.agent_with(&cluster.settings(&[&master]), |command| {
        command.env("NOTIFY_SOCKET", &path);
    });
    master.accept_agent().await;
    let mut messages = String::new();
    while !(messages.contains("READY=1") && messages.contains("STATUS=registered with")) {
        let mut buffer = [0; 1024];
        let length = notify.recv(&mut buffer).unwrap();
        messages += std::str::from_utf8(&buffer[..length]).unwrap();
        messages += "\n";
    }
}
