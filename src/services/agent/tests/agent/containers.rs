//! Tests tasks in containers, with an agent process, real executors and a simulated engine.

use crate::support::cluster::{AgentProcess, Cluster, Master, framework};
use crate::support::engine::{FakeEngine, STDERR, STDOUT};
use crate::support::eventually;
use mesoform_mesos::agent_protocol::{MasterMessageKind, Subscribe};
use mesoform_mesos::{AgentId, CommandInfo, TaskInfo, TaskState, TaskStatus};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// An agent that is registered with a simulated master and uses a simulated engine.
struct Harness {
    cluster: Cluster,
    master: Master,
    agent: AgentProcess,
    engine: FakeEngine,
    /// The request with which the agent has registered.
    subscribe: Subscribe,
}

async fn harness() -> Harness {
    let cluster = Cluster::new();
    let engine = FakeEngine::start(cluster.dir.path());
    let mut master = cluster.master("m1").await;
    let agent = start(&cluster, &master, &engine);
    let subscribe = master.accept_agent().await;
    Harness { cluster, master, agent, engine, subscribe }
}

fn start(cluster: &Cluster, master: &Master, engine: &FakeEngine) -> AgentProcess {
    let mut settings = cluster.settings(&[master]);
    settings.containers.sockets = Some(vec![engine.socket.clone()]);
    cluster.agent_with(&settings, |_| {})
}

impl Harness {
    fn launch(&self, id: &str, container: Value) {
        let command = CommandInfo { shell: Some(false), ..Default::default() };
        self.launch_command(id, command, container);
    }

    fn launch_command(&self, id: &str, command: CommandInfo, container: Value) {
        let mut task = TaskInfo::command(id, AgentId::new("agent-1"), command, vec![]);
        task.container = Some(serde_json::from_value(container).unwrap());
        let framework = Box::new(framework());
        self.master.send(MasterMessageKind::Launch { framework, tasks: vec![task] });
    }

    /// Launches a task and waits until it runs.
    async fn run(&mut self, id: &str) -> TaskStatus {
        self.engine.add_image("app:latest");
        self.launch(id, with_image("app"));
        self.master.expect(id, TaskState::Running).await
    }

    /// Launches a task, and waits until both its executor and the agent have sent a request to
    /// create the container.
    fn launch_with_blocked_creation(&self, id: &str) {
        self.engine.add_image("app:latest");
        self.engine.block_creation(true);
        let before = self.engine.create_requests();
        self.launch(id, with_image("app"));
        eventually("the executor waits for the container", || {
            (self.engine.create_requests() > before + 1).then_some(())
        });
    }

    /// Waits until the task has ended in this state, and returns the message and the reason of its status.
    async fn expect_end(&mut self, id: &str, state: TaskState) -> (String, Option<String>) {
        let status = self.master.expect(id, state).await;
        (status.message.unwrap(), status.reason)
    }

    /// Restarts the agent with a list of images that mesoform has pulled, by their ids.
    async fn restart_with_images(mut self, images: Value) -> Self {
        let file = self.images_file();
        self.agent.kill();
        let list = json!({"format": 1, "images": images}).to_string();
        std::fs::write(file, list).unwrap();
        self.agent = start(&self.cluster, &self.master, &self.engine);
        self.master.accept_agent().await;
        self
    }

    /// Waits until the agent registers with these containerizers, and checks that its tasks run.
    async fn expect_registration(&mut self, expected: &str) {
        let subscribe = self.master.accept_agent().await;
        assert_eq!(containerizers(&subscribe), expected);
        assert!(subscribe.tasks.iter().all(|task| task.state == TaskState::Running));
    }

    fn images_file(&self) -> PathBuf {
        self.cluster.dir.path().join("work/images.json")
    }

    fn expect_no_containers(&self) {
        eventually("the container is removed", || {
            self.engine.containers().is_empty().then_some(())
        });
    }
}

/// A container with a bridge network, in Mesos' format.
fn with_image(name: &str) -> Value {
    json!({"type": "DOCKER", "docker": {"image": name, "network": "BRIDGE"}})
}

fn containerizers(subscribe: &Subscribe) -> String {
    let attributes = &subscribe.info.attributes;
    attributes.iter().find(|a| a.name == "containerizers").unwrap().value_text().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_image_is_pulled_and_its_container_runs_and_is_removed() {
    let mut harness = harness().await;
    assert_eq!(containerizers(&harness.subscribe), "docker,mesos");
    let status = harness.agent.json("/mesoform/status").await;
    assert_eq!(status["engine"]["version"], "20.10");
    let part = json!({"current": 1 << 20, "total": 3 << 20});
    let line = json!({"id": "a", "status": "Downloading", "progressDetail": part});
    harness.engine.set_pull_response(vec![line]);
    harness.engine.set_output(vec![(STDOUT, "out\n"), (STDERR, "err\n")]);
    harness.launch("t1", with_image("app:1"));
    let running = harness.master.expect("t1", TaskState::Running).await;
    let network = running.container_status.unwrap().network_infos.remove(0);
    assert_eq!(network.ip_addresses[0].ip_address.as_deref(), Some("172.17.0.9"));
    let request = harness.engine.containers().remove(0).request;
    let sandbox = harness.agent.sandboxes().remove(0);
    assert_eq!((&request["Image"], &request["WorkingDir"]), (&json!("app:1"), &Value::Null));
    assert_eq!(request["HostConfig"]["Init"], true);
    // Without these fields, the engine uses its default capabilities and its system call filter.
    for field in ["CapAdd", "CapDrop", "SecurityOpt"] {
        assert!(
            request["HostConfig"][field].as_array().is_none_or(Vec::is_empty),
            "{field}: {request}"
        );
    }
    assert_ne!(request["HostConfig"]["Privileged"], true);
    assert_eq!(
        request["HostConfig"]["Binds"][0],
        format!("{}:/mnt/mesos/sandbox:rw", sandbox.display())
    );
    harness.engine.exit(3);
    assert_eq!(harness.expect_end("t1", TaskState::Failed).await.0, "exited with status 3");
    assert_eq!(std::fs::read_to_string(sandbox.join("stdout")).unwrap(), "out\n");
    assert_eq!(std::fs::read_to_string(sandbox.join("stderr")).unwrap(), "err\n");
    harness.expect_no_containers();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_sends_the_images_stop_signal_and_then_sigkill() {
    let mut harness = harness().await;
    harness.run("t1").await;
    harness.master.kill("t1", Duration::from_millis(60_000));
    assert_eq!(harness.expect_end("t1", TaskState::Killed).await.0, "exited with status 131");
    harness.engine.ignore_signals();
    harness.run("t2").await;
    let container = || harness.engine.containers().remove(0);
    harness.master.kill("t2", Duration::from_millis(300));
    eventually("the stop signal is sent first", || {
        (container().signals == ["SIGQUIT"]).then_some(())
    });
    assert_eq!(harness.expect_end("t2", TaskState::Killed).await.0, "exited with status 137");
    harness.expect_no_containers();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_agent_creates_the_container_while_the_executor_starts() {
    let mut harness = harness().await;
    harness.launch_with_blocked_creation("t1");
    harness.engine.block_creation(false);
    harness.master.expect("t1", TaskState::Running).await;
    let containers = harness.engine.containers();
    assert_eq!(containers[0].steps, ["create", "attach", "start"]);
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
    harness.expect_no_containers();
    // A kill while the container is created leaves no container.
    harness.launch_with_blocked_creation("t2");
    harness.master.kill("t2", Duration::from_millis(100));
    harness.engine.block_creation(false);
    harness.expect_end("t2", TaskState::Killed).await;
    harness.expect_no_containers();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_that_dies_while_it_creates_a_container_ends_no_task() {
    let mut harness = harness().await;
    harness.launch_with_blocked_creation("t1");
    harness.agent.kill();
    harness.engine.block_creation(false);
    harness.agent = start(&harness.cluster, &harness.master, &harness.engine);
    harness.master.accept_agent().await;
    harness.master.expect("t1", TaskState::Running).await;
    let containers = harness.engine.containers();
    assert_eq!(
        (containers.len(), &containers[0].steps[..]),
        (1, &["create", "attach", "start"][..])
    );
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
    harness.expect_no_containers();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cause_of_a_failed_pull_is_reported() {
    let mut harness = harness().await;
    let line = json!({"errorDetail": {"message": "manifest unknown"}, "error": "x"});
    harness.engine.set_pull_response(vec![line]);
    harness.launch("t1", with_image("reg.example:5000/app:9"));
    let (message, _) = harness.expect_end("t1", TaskState::Failed).await;
    let expected = "the image reg.example:5000/app:9 cannot be pulled: not found in its registry";
    assert!(message.starts_with(expected), "{message}");
    assert!(harness.engine.containers().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_containers_do_not_start() {
    let mut harness = harness().await;
    let privileged = json!({"type": "DOCKER", "docker": {"image": "x", "privileged": true}});
    harness.launch("t1", privileged);
    let (message, _) = harness.expect_end("t1", TaskState::Failed).await;
    assert!(message.contains("set mesoform_container_allow=privileged"), "{message}");
    let key = harness.cluster.dir.path().join("pki-h1/agent.key").display().to_string();
    harness.engine.add_image("app:latest");
    let mut mounts = with_image("app");
    mounts["volumes"] = json!([{"container_path": "/key", "host_path": key, "mode": "RO"}]);
    harness.launch("t2", mounts);
    let (message, _) = harness.expect_end("t2", TaskState::Failed).await;
    assert!(message.contains("set mesoform_container_allow=host-paths"), "{message}");
    let missing = json!({
        "type": "DOCKER", "docker": {"image": "app", "network": "USER"}, "network_infos": [{"name": "front"}],
    });
    harness.launch("t3", missing);
    let (message, _) = harness.expect_end("t3", TaskState::Failed).await;
    assert_eq!(message, "there is no network 'front' on this host; there are: backend, bridge");
    assert!(harness.engine.containers().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn folders_in_the_sandbox_are_not_mounted_by_their_path() {
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip("only root can mount folders for the engine");
    }
    let mut harness = harness().await;
    harness.engine.add_image("app:latest");
    let mut container = with_image("app");
    container["volumes"] = json!([{"container_path": "/data", "host_path": "data", "mode": "RW"}]);
    harness.launch("t1", container);
    harness.master.expect("t1", TaskState::Running).await;
    let request = harness.engine.containers().remove(0).request;
    let sandbox = harness.agent.sandboxes().remove(0);
    assert!(sandbox.join("data").is_dir());
    let host = &request["HostConfig"];
    let ca = format!("{}:/mnt/mesos/ca.crt:ro", sandbox.with_file_name("ca.crt").display());
    assert_eq!(host["Binds"], json!([format!("{}:/mnt/mesos/sandbox:rw", sandbox.display()), ca]));
    assert_eq!(host["Mounts"][0]["Target"], "/data");
    let source = host["Mounts"][0]["Source"].as_str().unwrap();
    assert!(!Path::new(source).starts_with(&sandbox), "{source}");
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_engine_that_restarts_ends_no_task() {
    let mut harness = harness().await;
    harness.run("t1").await;
    let sandbox = harness.agent.sandboxes().remove(0);
    let expect_output = |sandbox: &Path, lines: &str| {
        let read = || std::fs::read_to_string(sandbox.join("stdout")).unwrap();
        eventually(lines, || (read() == lines).then_some(()));
    };
    harness.engine.write_line("before");
    expect_output(&sandbox, "before\n");
    for (line_in_outage, lines) in
        [("away", "before\naway\nback\n"), ("again", "before\naway\nback\nagain\nback\n")]
    {
        harness.engine.stop_listening();
        harness.engine.write_line(line_in_outage);
        harness.expect_registration("mesos").await;
        harness.engine.listen();
        harness.engine.write_line("back");
        expect_output(&sandbox, lines);
        harness.expect_registration("docker,mesos").await;
    }
    harness.master.expect_no_message(Duration::from_secs(2)).await;
    harness.engine.exit(0);
    assert_eq!(harness.expect_end("t1", TaskState::Finished).await.0, "exited with status 0");
    // The container ends while the engine is not available.
    harness.run("t2").await;
    harness.engine.stop_listening();
    harness.engine.write_line("last");
    harness.engine.exit(4);
    harness.engine.listen();
    let (message, _) = harness.expect_end("t2", TaskState::Failed).await;
    assert!(message.starts_with("exited with status 4"), "{message}");
    let other = harness.agent.sandboxes().into_iter().find(|other| *other != sandbox).unwrap();
    expect_output(&other, "last\n");
    harness.expect_no_containers();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_a_killed_task_is_reported_only_when_a_hanging_engine_answers_again() {
    let mut harness = harness().await;
    harness.run("t1").await;
    harness.engine.set_hanging(true);
    harness.master.kill("t1", Duration::from_millis(100));
    harness.master.expect_no_message(Duration::from_secs(2)).await;
    harness.engine.set_hanging(false);
    harness.expect_end("t1", TaskState::Killed).await;
    harness.expect_no_containers();
}

#[tokio::test(flavor = "multi_thread")]
async fn running_out_of_memory_is_reported() {
    let mut harness = harness().await;
    harness.run("t1").await;
    harness.engine.run_out_of_memory();
    let (message, reason) = harness.expect_end("t1", TaskState::Failed).await;
    assert!(message.starts_with("out of memory"), "{message}");
    assert_eq!(reason.as_deref(), Some("REASON_CONTAINER_LIMITATION_MEMORY"));
}

#[tokio::test(flavor = "multi_thread")]
async fn containers_survive_the_agent_but_not_their_executor() {
    let mut harness = harness().await;
    harness.run("t1").await;
    harness.agent.kill();
    let labels = json!({
        "mesoform.cluster": "test", "mesoform.task": "0000",
        "mesoform.agent": harness.cluster.dir.path().join("work"),
    });
    harness.engine.add_stale_container("left", labels);
    harness.agent = start(&harness.cluster, &harness.master, &harness.engine);
    let subscribe = harness.master.accept_agent().await;
    assert_eq!(subscribe.tasks[0].state, TaskState::Running);
    eventually("containers without a task are removed", || {
        (harness.engine.containers().len() == 1).then_some(())
    });
    let dir = harness.agent.sandboxes().remove(0).parent().unwrap().display().to_string();
    let executor = eventually("the executor", || executor_of(&dir));
    nix::sys::signal::kill(executor, nix::sys::signal::Signal::SIGKILL).unwrap();
    assert_eq!(harness.expect_end("t1", TaskState::Failed).await.0, "the task's executor died");
    assert!(
        harness.engine.containers().is_empty(),
        "the container is removed before its end is reported"
    );
}

fn executor_of(dir: &str) -> Option<nix::unistd::Pid> {
    let pids = std::fs::read_dir("/proc").unwrap().flatten();
    let mut pids = pids.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    let found = pids.find(|pid| {
        let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.split(|b| *b == 0).any(|argument| argument == dir.as_bytes())
    });
    found.map(nix::unistd::Pid::from_raw)
}

#[tokio::test(flavor = "multi_thread")]
async fn old_images_that_mesoform_pulled_are_removed() {
    let mut harness = harness().await;
    harness.engine.add_image("theirs:latest");
    harness.launch("t1", with_image("app:1"));
    harness.master.expect("t1", TaskState::Running).await;
    harness.engine.add_image("old:1");
    let mut harness = harness
        .restart_with_images(json!({
            "id-of-app:1": {"name": "app:1", "used_ms": 0},
            "id-of-old:1": {"name": "old:1", "used_ms": 0},
        }))
        .await;
    eventually("the old image is removed", || {
        (!harness.engine.images().contains_key("id-of-old:1")).then_some(())
    });
    let remaining: Vec<String> = harness.engine.images().into_keys().collect();
    assert_eq!(remaining, ["id-of-app:1", "id-of-theirs:latest"]);
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn images_with_tags_from_users_are_kept() {
    let harness = harness().await;
    // The tag `app:1` moves from the image `named` to `replaced`, and then to `newest`.
    for (id, name) in [
        ("named", "app:1"),
        ("named", "app:mine"),
        ("replaced", "app:1"),
        ("newest", "app:1"),
        ("newest", "app:latest"),
        ("newest", "app:newest"),
    ] {
        harness.engine.tag_image(id, name);
    }
    let harness = harness
        .restart_with_images(json!({
            "named": {"name": "app:1", "used_ms": 0},
            "replaced": {"name": "app:1", "used_ms": 0},
            "newest": {"name": "app:1", "other_names": ["app:latest"], "used_ms": 0},
        }))
        .await;
    eventually("images.json lists no images", || {
        let list: Value =
            serde_json::from_slice(&std::fs::read(harness.images_file()).ok()?).ok()?;
        (list["images"] == json!({})).then_some(())
    });
    let remaining = [("named", "app:mine"), ("newest", "app:newest")]
        .map(|(id, name)| (id.to_owned(), BTreeSet::from([name.to_owned()])));
    assert_eq!(harness.engine.images(), BTreeMap::from(remaining));
}

/// If the agent kept `pulled.json` for a user's image, it could remove that image after mesoform
/// has pulled another image with the same name.
#[tokio::test(flavor = "multi_thread")]
async fn the_record_of_a_pull_is_removed_if_the_engine_already_had_the_image() {
    let mut harness = harness().await;
    harness.run("t1").await;
    let file = harness.agent.sandboxes().remove(0).with_file_name("pulled.json");
    let name = "theirs:latest";
    let pulled = json!({"format": 1, "name": name, "id": "theirs", "is_new": false}).to_string();
    std::fs::write(&file, pulled).unwrap();
    let mut harness = harness.restart_with_images(json!({})).await;
    eventually("pulled.json is removed", || (!file.exists()).then_some(()));
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn registries_get_the_agents_credentials() {
    let cluster = Cluster::new();
    let engine = FakeEngine::start(cluster.dir.path());
    let mut master = cluster.master("m1").await;
    let config = cluster.dir.path().join("registries.json");
    // `auth` is `user:secret` in base64.
    let auths = json!({"auths": {"reg.example:5000": {"auth": "dXNlcjpzZWNyZXQ="}}, "credHelpers": {"aws.example": "ecr-login"}});
    std::fs::write(&config, auths.to_string()).unwrap();
    let mut settings = cluster.settings(&[&master]);
    settings.containers.sockets = Some(vec![engine.socket.clone()]);
    settings.containers.registry_config = Some(config);
    let agent = cluster.agent_with(&settings, |_| {});
    let subscribe = master.accept_agent().await;
    let mut harness = Harness { cluster, master, agent, engine, subscribe };
    harness.launch("t1", with_image("reg.example:5000/app"));
    harness.master.expect("t1", TaskState::Running).await;
    let credentials = harness.engine.credentials().unwrap();
    assert_eq!(
        (&credentials["username"], &credentials["password"]),
        (&json!("user"), &json!("secret"))
    );
    let log = std::fs::read_to_string(harness.cluster.log()).unwrap();
    assert!(!log.contains("secret"), "{log}");
    harness.launch("t2", with_image("aws.example/app"));
    let (message, _) = harness.expect_end("t2", TaskState::Failed).await;
    assert!(message.contains("docker-credential-ecr-login"), "{message}");
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_agent_registers_again_when_an_engine_appears() {
    let cluster = Cluster::new();
    let mut engine = FakeEngine::start(cluster.dir.path());
    engine.stop_listening();
    let mut master = cluster.master("m1").await;
    let _agent = start(&cluster, &master, &engine);
    assert_eq!(containerizers(&master.accept_agent().await), "mesos");
    engine.listen();
    assert_eq!(containerizers(&master.accept_agent().await), "docker,mesos");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_commands_start_while_the_engine_is_stopped() {
    let mut harness = harness().await;
    harness.engine.stop_listening();
    harness.expect_registration("mesos").await;
    let socket = harness.engine.socket.display();
    let reason = format!("docker has stopped: no process listens on {socket}");
    assert_eq!(
        harness.agent.json("/state").await["mesoform_obstacles"],
        json!([{"tasks": "containers", "kind": "engine", "reason": reason}])
    );
    harness.launch("t1", with_image("app"));
    let (message, _) = harness.expect_end("t1", TaskState::Failed).await;
    assert_eq!(message, format!("this host cannot start the task: {reason}"));
    harness.master.launch("t2", "true");
    harness.expect_end("t2", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_kill_of_a_container_that_was_never_started_does_not_wait_for_the_engine() {
    let mut harness = harness().await;
    harness.launch_with_blocked_creation("t1");
    harness.master.kill("t1", Duration::ZERO);
    harness.expect_end("t1", TaskState::Killed).await;
    harness.engine.block_creation(false);
    assert!(harness.engine.containers().iter().all(|container| !container.running));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_starts_without_an_init_if_the_engine_has_none() {
    let mut harness = harness().await;
    harness.engine.remove_init();
    harness.run("t1").await;
    assert_eq!(harness.engine.containers()[0].request["HostConfig"]["Init"], false);
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_start_replaces_a_container_that_the_agent_has_created_late() {
    let mut harness = harness().await;
    harness.engine.remove_init();
    harness.engine.repeat_creation_after_next_removal();
    harness.run("t1").await;
    assert_eq!(harness.engine.containers()[0].request["HostConfig"]["Init"], false);
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_of_type_mesos_starts_in_the_sandbox() {
    let mut harness = harness().await;
    harness.engine.add_image("app:latest");
    let image = json!({"type": "DOCKER", "docker": {"name": "app"}});
    let container = json!({"type": "MESOS", "mesos": {"image": image}});
    harness.launch_command("t1", CommandInfo::shell("./app"), container);
    harness.master.expect("t1", TaskState::Running).await;
    let request = harness.engine.containers().remove(0).request;
    assert_eq!(request["WorkingDir"], "/mnt/mesos/sandbox");
    harness.engine.exit(0);
    harness.expect_end("t1", TaskState::Finished).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_engine_with_malformed_responses_is_not_used() {
    let cluster = Cluster::new();
    let engine = FakeEngine::start(cluster.dir.path());
    engine.set_response("<html>");
    let mut master = cluster.master("m1").await;
    let agent = start(&cluster, &master, &engine);
    let subscribe = master.accept_agent().await;
    assert_eq!(containerizers(&subscribe), "mesos");
    let mut harness = Harness { cluster, master, agent, engine, subscribe };
    harness.launch("t1", with_image("x"));
    let (message, _) = harness.expect_end("t1", TaskState::Failed).await;
    assert!(message.contains("the container engine does not answer at"), "{message}");
}
