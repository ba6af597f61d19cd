//! A user tries a version as a canary, reads the access log, and promotes it. A part of `shared_address`.

use mesoform_tests::{Answer, App, Cluster, Rig, Running, eventually};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(90);

pub struct Release<'a> {
    cluster: &'a Cluster<'a>,
    get: &'a dyn Fn() -> Answer,
    deploy: Running,
}

/// Writes a definition of `/www` that answers with `name`, and returns its path.
pub fn version(rig: &Rig, name: &str) -> String {
    let (mut definition, path) =
        (App::web_with_check("/www", 2), rig.dir().join(format!("{name}.json")));
    definition["cmd"] = definition["cmd"].as_str().unwrap().replace("$MESOS_TASK_ID", name).into();
    std::fs::write(&path, definition.to_string()).unwrap();
    path.display().to_string()
}

impl<'a> Release<'a> {
    pub fn start_canary(rig: &Rig, cluster: &'a Cluster<'a>, get: &'a dyn Fn() -> Answer) -> Self {
        let start = |name| {
            rig.start_mesoform(&[
                "app",
                "deploy",
                &version(rig, name),
                "--canary",
                "20%",
                "-i",
                "cluster.ini",
            ])
        };
        start("old").wait(PATIENCE).expect_refused().expect_output("it is new");
        cluster.run(&["app", "deploy", &version(rig, "old")]).expect_success();

        let release = Self { cluster, get, deploy: start("bad") };
        release.expect_share("bad", 2);
        cluster.run(&["app", "rollback", "/www"]).expect_success();
        release.deploy.wait(PATIENCE).expect_problem().expect_output("the canary was rolled back");

        let release = Self { cluster, get, deploy: start("new") };
        release.expect_share("new", 2);
        cluster
            .run(&["app", "deploy", &version(rig, "new")])
            .expect_refused()
            .expect_output("app promote /www");
        eventually("both versions have figures", PATIENCE, || {
            release
                .deploy
                .stdout()
                .lines()
                .any(|line| line.starts_with("canary ") && line.ends_with(" ms"))
        });
        let log = cluster.run(&["app", "logs", "/www", "--requests"]).expect_success();
        log.expect_output("GET www.example.com/ (canary)").expect_no_output("secret");
        release
    }

    /// One balancer has failed meanwhile.
    pub fn promote(self) {
        let run = |args: &[&str]| self.cluster.run(&[&["app"], args].concat());
        eventually("the new leader has the canary", PATIENCE, || {
            run(&["show", "/www"]).has_output("(canary)")
        });
        self.expect_share("new", 2);
        eventually("the new leader has the access log", PATIENCE, || {
            run(&["logs", "/www", "--requests"]).has_output("GET www.example.com/")
        });
        run(&["promote", "/www"]).expect_success();
        self.expect_share("new", 10);
        self.deploy.wait(PATIENCE).expect_success().expect_output("the canary was promoted");
    }

    fn expect_share(&self, name: &str, of_ten: usize) {
        eventually(&format!("{name} gets {of_ten} of 10 requests"), PATIENCE, || {
            (0..10).filter(|_| (self.get)().body.trim() == name).count() == of_ten
        });
    }
}
