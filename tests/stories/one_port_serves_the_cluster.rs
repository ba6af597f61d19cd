//! A client reaches only one master, or only one scheduler. It sees and changes the whole cluster there, also after
//! both leaders have stopped.

use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use mesoform_tests::{Cluster, Host, Request, Rig, eventually};
use serde_json::{Value, json};

use crate::voters::leading_host;

const TIMEOUT: Duration = Duration::from_secs(180);
/// The host h1 has no scheduler, and h3 has no master.
const INVENTORY: &str =
    "[quorum]\nh[1:3]\n[masters]\nh[1:2]\n[schedulers]\nh[2:3]\n[agents]\nh1\nh3\n";

#[test]
fn one_port_serves_the_cluster_long() {
    let Some(rig) = Rig::with_binary("one_port_serves_the_cluster") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let leaders =
        ["leading_master", "leading_scheduler"].map(|role| leading_host(&cluster, &hosts, role));
    let standby = |pair: &[Host], leader: &Host| usize::from(pair[0].name() == leader.name());
    let master =
        Port { cluster: &cluster, host: &hosts[standby(&hosts[..2], leaders[0])], port: 5050 };
    let scheduler =
        Port { cluster: &cluster, host: &hosts[1 + standby(&hosts[1..], leaders[1])], port: 8080 };
    let changes = Changes::open(&rig, &master);
    changes.expect("apps");

    let app = json!({ "id": "/shop/web", "instances": 2, "cpus": 0.1, "mem": 32,
        "cmd": "echo hello; exec sleep 1000", "constraints": [["hostname", "UNIQUE"]] });
    let create = master.request("POST", "/v2/apps").body(&app.to_string());
    cluster.send(&create).expect_status(201);
    for port in [&master, &scheduler] {
        port.expect_cluster();
        port.expect("/mesoform/health", |health| health["healthy"] == true);
        let plain =
            rig.http(&Request::get(&format!("http://{}:{}/", port.host.address(), port.port)));
        assert!(plain.expect_status(400).body.contains("requires HTTPS"));
    }
    let url = format!("https://{}:5050/", leaders[0].address());
    scheduler.expect("/v2/info", |info| info["marathon_config"]["mesos_leader_ui_url"] == url);
    cluster.send(&master.request("GET", "/state")).expect_status(307);
    rig.log("both standbys serve the whole cluster");

    leaders[0].service("master").stop();
    leaders[1].service("scheduler").stop();
    let problems = json!([
        format!("the master on {} fails: connection refused", leaders[0].name()),
        format!("the scheduler on {} fails: connection refused", leaders[1].name()),
    ]);
    for port in [&master, &scheduler] {
        port.expect("/mesoform/health", |health| health["problems"] == problems);
        port.expect_cluster();
    }
    changes.skip_received();
    cluster.send(&master.request("DELETE", "/v2/apps/shop/web")).expect_status(200);
    changes.expect("tasks");
    scheduler.expect("/mesoform/tasks?state=ended", |tasks| tasks["total"] == 2);
}

/// The public port of a master or a scheduler.
struct Port<'a> {
    cluster: &'a Cluster<'a>,
    host: &'a Host,
    port: u16,
}

impl Port<'_> {
    fn request(&self, method: &str, path: &str) -> Request {
        self.cluster.request(method, self.host, self.port, path)
    }

    /// Waits until the JSON at `path` is as expected, and returns it.
    fn expect(&self, path: &str, is_expected: impl Fn(&Value) -> bool) -> Value {
        let mut json = Value::Null;
        eventually(&format!("port {} has the expected {path}", self.port), TIMEOUT, || {
            let answer = self.cluster.send(&self.request("GET", path));
            let earlier = std::mem::replace(
                &mut json,
                serde_json::from_str(&answer.body).unwrap_or_default(),
            );
            let is_expected = answer.ok() && is_expected(&json);
            if !is_expected && earlier != json {
                println!("{path}: {answer:?}");
            }
            is_expected
        });
        json
    }

    /// Checks the page, the app, its two tasks with their files, and their agents.
    fn expect_cluster(&self) {
        self.cluster.send(&self.request("GET", "/ui/")).expect_status(200);
        self.expect("/v2/apps/shop/web", |app| app["app"]["tasksRunning"] == 2);
        let tasks = self.expect("/mesoform/tasks?app=/shop/web&state=TASK_RUNNING", |tasks| {
            tasks["total"] == 2
        });
        for task in tasks["items"].as_array().unwrap() {
            let [id, agent, sandbox] =
                ["id", "agent_id", "sandbox"].map(|name| task[name].as_str().unwrap());
            self.expect(&format!("/mesoform/tasks/{id}"), |found| found["host"] == task["host"]);
            let read = format!("/mesoform/agents/{agent}/files/read?path={sandbox}/stdout");
            self.expect(&read, |file| {
                file["data"].as_str().is_some_and(|data| data.contains("hello"))
            });
        }
        self.expect("/mesoform/usage?app=/shop/web", |usage| {
            (0..2).all(|index| usage["items"][index]["mem_limit_bytes"] == 32 << 20)
        });
        self.expect("/mesoform/agents", |agents| {
            agents["totals"]["used"]["mem"] == 64.0 && agents["items"][1]["drained"] == false
        });
        self.expect("/mesoform/frameworks", |list| list["items"][0]["state"] == "connected");
    }
}

/// A client of `/mesoform/changes`.
struct Changes {
    curl: Child,
    lines: Receiver<String>,
}

impl Changes {
    fn open(rig: &Rig, port: &Port<'_>) -> Self {
        let mut curl = rig.program("curl");
        curl.args([
            "-sN",
            "--noproxy",
            "*",
            "--max-time",
            "600",
            "-u",
            &port.cluster.credentials(),
        ]);
        curl.arg("--cacert").arg(port.cluster.operator_dir().join("ca.crt"));
        curl.arg(format!("https://{}:{}/mesoform/changes", port.host.address(), port.port));
        let mut curl = curl.stdout(Stdio::piped()).spawn().unwrap();
        let (output, (sender, lines)) = (BufReader::new(curl.stdout.take().unwrap()), channel());
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Self { curl, lines }
    }

    fn skip_received(&self) {
        self.lines.try_iter().for_each(drop);
    }

    /// Reads until a line contains `word`.
    fn expect(&self, word: &str) {
        assert!(self.lines.iter().any(|line| line.contains(word)), "no event with {word}");
    }
}

impl Drop for Changes {
    fn drop(&mut self) {
        let _ = self.curl.kill();
        let _ = self.curl.wait();
    }
}
