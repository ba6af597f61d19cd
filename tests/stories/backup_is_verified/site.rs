//! One host with Docker and a folder for backups, for the stories about what databases get back.

use super::{FILES, TIMEOUT};
use mesoform_tests::{Cluster, Host, Rig, Run, eventually};
use serde_json::{Value, json};
use std::fs;

pub const IMPORT: &str = "--backup-key key --yes";

pub struct Site<'a> {
    pub rig: &'a Rig,
    pub cluster: Cluster<'a>,
}

impl<'a> Site<'a> {
    /// Each of `databases` becomes the image `NAME:test`.
    pub fn start(rig: &'a Rig, host: &'a Host, databases: &[&str]) -> Self {
        let _registry = rig.start_registry();
        let variables = "mesoform_safeguards=yes\nmesoform_disk=30000\nmesoform_mem=16000";
        let cluster =
            rig.cluster(&format!("[masters]\nh1\n[agents]\nh1\n[all:vars]\n{variables}\n"));
        cluster.up().expect_success();
        host.run("docker pull debian:12 && docker pull rig/with-volume:1").expect_success();
        fs::copy(format!("{FILES}/build-image"), host.root().join("build-image")).unwrap();
        for name in databases {
            host.install_database(name);
            let start = if name.starts_with("postgres") { "postgres" } else { "mariadb" };
            fs::copy(format!("{FILES}/{start}"), host.root().join("start")).unwrap();
            host.run(&format!("/build-image {name}")).expect_success();
        }
        host.run("install -d -o mesoform-scheduler /mnt/nas").expect_success();
        let site = Self { rig, cluster };
        site.run("backup schedule /mnt/nas --backup-key key --cron @yearly").expect_success();
        site
    }

    /// An app with the volume `/data`, the variables of both servers, and no label.
    pub fn definition(id: &str, image: &str) -> Value {
        json!({
            "id": id, "cpus": 0.1, "mem": 400, "networks": [{ "mode": "container/bridge" }],
            "container": {
                "docker": { "image": image },
                "volumes": [{ "containerPath": "/data", "persistent": { "size": 100 } }],
            },
            "env": {
                "PGDATA": "/data/main", "POSTGRES_USER": "owner", "POSTGRES_DB": "shop",
                "MARIADB_DATABASE": "shop",
            },
        })
    }

    pub fn postgres(id: &str, image: &str) -> Value {
        let mut definition = Self::definition(id, image);
        definition["env"]["POSTGRES_PASSWORD"] = format!("password-of-{id}").into();
        definition
    }

    pub fn mariadb(id: &str) -> Value {
        let mut definition = Self::definition(id, "mariadb:test");
        definition["env"]["MARIADB_ROOT_PASSWORD"] = format!("password-of-{id}").into();
        definition
    }

    pub fn deploy(&self, definition: &Value) -> Run {
        fs::write(self.rig.dir().join("apps.json"), definition.to_string()).unwrap();
        self.run("app deploy apps.json")
    }

    pub fn run(&self, command: &str) -> Run {
        let words = Vec::from_iter(command.split(' ').chain(["-i", "cluster.ini"]));
        self.rig.mesoform_with_timeout(5 * TIMEOUT, &words)
    }

    pub fn exec(&self, app: &str, script: &str) -> Run {
        self.rig.mesoform_with_timeout(TIMEOUT, &Self::exec_words(app, script))
    }

    pub fn exec_words<'w>(app: &'w str, script: &'w str) -> [&'w str; 9] {
        ["app", "exec", app, "-i", "cluster.ini", "--", "sh", "-c", script]
    }

    /// Repeats the script until it succeeds, since a server may still start. Returns its output.
    #[track_caller]
    pub fn ask(&self, app: &str, script: &str) -> String {
        let mut output = String::new();
        eventually(&format!("{app} runs {script}"), TIMEOUT, || {
            let run = self.exec(app, script);
            output = run.stdout.trim().to_owned();
            run.success()
        });
        output
    }
}
