//! The workload of the short upgrade from the last release: a Compose project with a volume, a
//! secret and a migration, in a cluster with safeguards.

use std::cell::OnceCell;
use std::fs;

use mesoform_tests::{Cluster, Host, Request, Rig, Run, Task, eventually};

use super::{Mesoform, TIMEOUT, Workload, versions};

/// Each start of `VERSION` adds a line to the volume. The answer has these lines and the secret.
const COMPOSE_FILE: &str = r#"
name: notes
services:
  web:
    image: debian:12
    init: true
    command: [sh, -c, "echo VERSION >>/data/starts; echo $$(cat /data/starts) $$PASSWORD | serve 9000"]
    ports: ["9000"]
    volumes: ["rows:/data"]
    stop_grace_period: 1s
    x-mesoform:
      host: [notes.example.com]
      secrets: {PASSWORD: notes/password}
      labels: {MESOFORM_PRE_DEPLOY: echo migrated to VERSION}
volumes:
  rows:
"#;

pub struct SmallProject<'a> {
    rig: &'a Rig,
    host: &'a Host,
    tasks_before: OnceCell<Vec<Task>>,
}

impl Workload for SmallProject<'_> {
    fn variables(&self) -> String {
        "mesoform_safeguards=yes\nmesoform_overlay=yes\nmesoform_domain=example.com\n".into()
    }

    fn routes(&self) -> &[&str] {
        &[
            "/mesoform/apps",
            "/mesoform/commands/notes/web",
            "/mesoform/projects/notes",
            "/mesoform/secrets",
            "/mesoform/volumes",
        ]
    }

    fn create(&self, cluster: &Cluster<'_>, release: Mesoform<'_>) {
        fs::write(self.rig.dir().join("password"), "sesame").unwrap();
        release(&["secret", "set", "notes/password", "--file", "password"]).expect_success();
        self.deploy(release, "v1");
        self.expect_answer("v1 sesame");
        self.tasks_before.get_or_init(|| cluster.app("/notes/web").expect_running(1));
    }

    fn check(&self, cluster: &Cluster<'_>, _: Run) {
        let current = &|args: &[&str]| cluster.run(args);
        let before = versions(cluster);
        let output = self.deploy(current, "v1");
        assert_eq!(versions(cluster), before, "{output}");
        assert_eq!(Some(&cluster.app("/notes/web").expect_running(1)), self.tasks_before.get());
        current(&["app", "logs", "notes/web", "--command"]).expect_output("migrated to v1");

        self.deploy(current, "v2").expect_output("migrated to v2");
        self.expect_answer("v1 v2 sesame");
        current(&["app", "rollback", "notes"]).expect_success();
        self.expect_answer("v1 v2 v1 sesame");
        self.rig.log("the project has a new version, and has returned to that of the release");
    }
}

impl<'a> SmallProject<'a> {
    pub fn new(rig: &'a Rig, host: &'a Host) -> Self {
        Self { rig, host, tasks_before: OnceCell::new() }
    }

    fn deploy(&self, mesoform: Mesoform<'_>, version: &str) -> Run {
        let file = self.rig.dir().join("compose.yaml");
        fs::write(file, COMPOSE_FILE.replace("VERSION", version)).unwrap();
        mesoform(&["app", "deploy", "compose.yaml"]).expect_success()
    }

    #[track_caller]
    fn expect_answer(&self, expected: &str) {
        let request = Request::get(&format!("http://{}/", self.host.address()))
            .header("Host: notes.example.com");
        eventually(&format!("the balancer answers {expected:?}"), TIMEOUT, || {
            self.rig.http(&request).body.trim() == expected
        });
    }
}
