//! What release 0.3.0 is the first to store: volumes, pods, jobs, tokens and the overlay network.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use mesoform_tests::{App, Cluster, Host, Request, Rig, Run, eventually};
use serde_json::{Value, json};

use super::{Mesoform, TIMEOUT, Workload, get};

const AGENT: &str = "/var/lib/mesoform/agent";
const SECRET: &str = "correct-horse";
/// Adds a line to the volume at each start.
const COUNT_START: &str = "echo start >>$MESOS_SANDBOX/data/starts; exec sleep 10000";

pub struct AllKinds<'a> {
    rig: &'a Rig,
    hosts: &'a [Host; 3],
}

impl Workload for AllKinds<'_> {
    fn variables(&self) -> String {
        format!("mesoform_overlay=yes\nmesoform_secrets={}\n", self.path("secrets"))
    }

    fn create(&self, cluster: &Cluster<'_>, release: Mesoform<'_>) {
        for definition in [database("/db"), database("/suspended"), database("/removed"), pod("1")]
        {
            self.deploy(release, "app", &definition);
        }
        self.expect_starts(&[("db", 1), ("suspended", 1), ("removed", 1), ("pod", 1)]);
        cluster.app("/suspended").scale(0).expect_status(200);
        cluster.app("/removed").remove();
        eventually("the release has started a timer", TIMEOUT, || {
            volume_of(cluster, "/removed")["deleteAt"].is_string()
        });
        let mut hidden = App::web("/hidden", 1);
        hidden["labels"] = json!({ "MESOFORM_EXPOSE": "false" });
        self.deploy(release, "app", &hidden);
        self.deploy(release, "job", &jobs("old"));
        release(&["job", "run", "backup", "--wait"]).expect_success();
        let token = release(&["token", "create", "grafana", "--access", "read"]).expect_success();
        fs::write(self.path("token"), token.stdout.trim()).unwrap();
    }

    fn check(&self, cluster: &Cluster<'_>, _: Run) {
        cluster.expect_healthy().expect_output("their host ports answer everyone: /hidden");
        cluster.app("/hidden").expect_responding(1);
        self.expect_starts(&[("db", 1), ("suspended", 1), ("removed", 1), ("pod", 1)]);
        let kept = volume_of(cluster, "/removed");
        assert!(kept["state"] == "retained" && kept["deleteAt"].is_null(), "{kept}");
        assert_eq!(self.files_with_secret(), 2, "only the running tasks of /db and /pod need it");

        let token = fs::read_to_string(self.path("token")).unwrap();
        for (method, status) in [("GET", 200), ("DELETE", 403)] {
            let url = format!("https://{}:8080/v2/apps/db", self.hosts[0].address());
            let request = Request::new(method, &url).ca(&cluster.operator_dir().join("ca.crt"));
            let request = request.header(&format!("Authorization: Bearer {token}"));
            self.rig.http(&request).expect_status(status);
        }
        self.expect_overlay(cluster);
        cluster.run(&["job", "logs", "backup", "--run", "1"]).expect_output("old backup");
        cluster
            .run(&["job", "run", "backup", "--wait"])
            .expect_success()
            .expect_output("old backup");
    }

    fn check_after_changes(&self, cluster: &Cluster<'_>) {
        let current = |args: &[&str]| cluster.run(args);
        current(&["app", "restart", "pod"]).expect_success();
        for definition in [database("/suspended"), database("/removed"), pod("2")] {
            self.deploy(&current, "app", &definition);
        }
        self.expect_starts(&[("db", 3), ("suspended", 2), ("removed", 2), ("pod", 3)]);
        eventually("only the running tasks have the secret", TIMEOUT, || {
            self.files_with_secret() == 4
        });
        self.expect_overlay(cluster);

        self.deploy(&current, "job", &jobs("new"));
        current(&["job", "run", "backup", "--wait"]).expect_success().expect_output("new backup");
        eventually("the dependent job has run", TIMEOUT, || {
            current(&["job", "logs", "report"]).has_output("new report")
        });

        let tasks = cluster.app("/hidden").expect_responding(1);
        current(&["doctor"]).expect_output("of /hidden should be private");
        let up = current(&["up", "-e", "mesoform_expose=all"]).expect_success();
        up.expect_output("the app /hidden will be private");
        eventually("the port is closed", TIMEOUT, || current(&["doctor"]).has_output("1 closed"));
        assert_eq!(cluster.app("/hidden").expect_running(1), tasks);
    }
}

impl<'a> AllKinds<'a> {
    pub fn new(rig: &'a Rig, hosts: &'a [Host; 3]) -> Self {
        let file = rig.dir().join("secrets/password");
        fs::create_dir(file.parent().unwrap()).unwrap();
        fs::write(&file, SECRET).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        Self { rig, hosts }
    }

    fn path(&self, name: &str) -> String {
        self.rig.dir().join(name).display().to_string()
    }

    fn deploy(&self, mesoform: Mesoform<'_>, command: &str, definition: &Value) {
        let file = self.path("definition.json");
        fs::write(&file, definition.to_string()).unwrap();
        mesoform(&[command, "deploy", &file]).expect_success();
    }

    fn on_all_hosts(&self, command: &str) -> String {
        self.hosts.iter().map(|host| host.run(command).stdout).collect()
    }

    /// Each app has one volume, with this number of starts.
    fn expect_starts(&self, expected: &[(&str, usize)]) {
        for (app, count) in expected {
            let command = format!("grep -c start {AGENT}/volumes/{app}_*/starts");
            eventually(&format!("the volume of {app} shows {count} starts"), TIMEOUT, || {
                self.on_all_hosts(&command) == format!("{count}\n")
            });
        }
    }

    fn files_with_secret(&self) -> usize {
        self.on_all_hosts(&format!("grep -rl {SECRET} {AGENT}")).lines().count()
    }

    /// All hosts reach a container at its own address.
    fn expect_overlay(&self, cluster: &Cluster<'_>) {
        let task = cluster.app("/shop/web").state()["tasks"][0].take();
        let address = task["ipAddresses"][0]["ipAddress"].as_str().unwrap();
        eventually(&format!("all hosts reach {address}"), TIMEOUT, || {
            let answers = self.on_all_hosts(&format!("curl -sm 5 http://{address}/"));
            answers.matches(task["id"].as_str().unwrap()).count() == self.hosts.len()
        });
    }
}

fn volume_of(cluster: &Cluster<'_>, app: &str) -> Value {
    get(cluster, &format!("/mesoform/volumes?app={app}"))["volumes"][0].clone()
}

fn database(id: &str) -> Value {
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 8 } });
    json!({
        "id": id, "cmd": COUNT_START, "cpus": 0.1, "mem": 32, "instances": 1,
        "env": { "PASSWORD": { "secret": "db" } }, "secrets": { "db": { "source": "password" } },
        "container": { "type": "DOCKER", "docker": { "image": "debian:12" }, "volumes": [volume] },
    })
}

fn pod(version: &str) -> Value {
    let container = |name: &str, command: &str| {
        json!({
            "name": name, "resources": { "cpus": 0.1, "mem": 32 },
            "exec": { "command": { "shell": command } },
            "volumeMounts": [{ "name": "data", "mountPath": "data" }],
        })
    };
    json!({
        "id": "/pod", "networks": [{ "mode": "container/bridge" }],
        "environment": { "VERSION": version, "PASSWORD": { "secret": "db" } },
        "secrets": { "db": { "source": "password" } },
        "volumes": [{ "name": "data", "persistent": { "size": 8 } }],
        "containers": [container("main", COUNT_START), container("init", "true")],
    })
}

/// The schedule is due in leap years only.
fn jobs(word: &str) -> Value {
    json!([
        { "name": "backup", "schedule": "30 2 29 2 *", "command": format!("echo {word} backup") },
        { "name": "report", "parents": ["backup"], "command": format!("echo {word} report") },
    ])
}
