//! The cluster of the events, and its workloads.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddrV4;
use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, Run, eventually};
use serde_json::{Value, json};

use super::clients;

pub const TIMEOUT: Duration = Duration::from_secs(120);
/// Until `status` names a fault.
const NAMING_TIME: Duration = Duration::from_secs(60);
pub const INSTANCES: usize = 4;
/// The balancer has its own host, so that it reaches the agents when the master does not.
pub const INVENTORY: &str = "[masters]\nm1\n[balancers]\nb1\n[agents]\na1\na2\n\
    [all:vars]\nmesoform_domain=example.com\n";
/// On each agent: the due time of each run of the job that has started there.
const RUNS: &str = "srv/drill-runs";

pub struct Site<'a> {
    pub rig: &'a Rig,
    pub cluster: Cluster<'a>,
    /// The master, the balancer, an agent, and the agent with the database.
    pub hosts: [Host; 4],
    /// The records that the database must have.
    pub acknowledged: BTreeSet<String>,
    /// For the row of the current event.
    pub remark: Cell<Option<String>>,
    more_masters: Vec<Host>,
}

impl<'a> Site<'a> {
    pub fn start(rig: &'a Rig, has_three_masters: bool) -> Self {
        let ([m1, b1], [a1, a2]) = (rig.hosts(["m1", "b1"]), rig.docker_hosts(["a1", "a2"]));
        // A disk that an event can fill, until the host's next boot.
        a2.run(
            "systemctl stop docker.socket docker && mount -t tmpfs -o size=256m none /var/lib/docker && \
             systemctl start docker",
        ).expect_success();
        for agent in [&a1, &a2] {
            agent.run(&format!("install -m 666 /dev/null /{RUNS}")).expect_success();
        }
        let (mut inventory, mut more_masters, mut database) =
            (INVENTORY.to_owned(), Vec::new(), database());
        if has_three_masters {
            (inventory, more_masters) =
                (inventory.replace("m1", "m1\nm2\nm3"), rig.hosts(["m2", "m3"]).into());
            // As in a Docker that `up` installs, and with a check that needs the daemon.
            a2.run(r#"sed -i 's/^{/{"live-restore": true, /' /etc/docker/daemon.json && systemctl restart docker"#).expect_success();
            database["healthChecks"] = json!([{ "protocol": "COMMAND", "command": { "value": "true" }, "intervalSeconds": 10, "timeoutSeconds": 4 }]);
        }
        let (cluster, hosts) = (rig.cluster(&inventory), [m1, b1, a1, a2]);
        cluster.up().expect_success();
        let site = Self {
            rig,
            cluster,
            hosts,
            acknowledged: BTreeSet::new(),
            remark: Cell::new(None),
            more_masters,
        };
        let command = format!("echo $CHRONOS_JOB_RUN_TIME >>/{RUNS}");
        site.deploy("app", &json!([web("1"), database]));
        site.deploy("job", &job("tick", &command, 0.1));
        site.wait_until_well();
        site
    }

    pub fn masters(&self) -> impl Iterator<Item = &Host> + Clone {
        self.hosts[..1].iter().chain(&self.more_masters)
    }

    pub fn agents(&self) -> &[Host] {
        &self.hosts[2..]
    }

    pub fn balancer(&self) -> SocketAddrV4 {
        SocketAddrV4::new(self.hosts[1].address(), 80)
    }

    #[track_caller]
    pub fn mesoform(&self, line: &str) -> Run {
        self.cluster.run(&line.split(' ').collect::<Vec<_>>()).expect_success()
    }

    /// `kind` is `app` or `job`.
    #[track_caller]
    pub fn deploy(&self, kind: &str, definitions: &Value) {
        fs::write(self.rig.dir().join("definitions.json"), definitions.to_string()).unwrap();
        self.mesoform(&format!("{kind} deploy definitions.json"));
    }

    pub fn ask(&self, app: &'static str, path: &'static str) -> Result<String, String> {
        let balancer = self.balancer();
        self.rig.inside(move || clients::ask(balancer, app, path))
    }

    /// Waits until `status` has a problem with all these texts.
    #[track_caller]
    pub fn expect_problem(&self, texts: &'static [&'static str]) {
        let matches = |problem: &Value| {
            problem["cure"] != "" && texts.iter().all(|text| problem.to_string().contains(text))
        };
        eventually(&format!("`status` names {texts:?}"), NAMING_TIME, || {
            self.cluster.health()["ailments"].as_array().into_iter().flatten().any(matches)
        });
    }

    /// Waits until the job runs, exactly the wanted containers run and are healthy, and `status` agrees.
    pub fn wait_until_well(&self) {
        self.wait_for_runs(1);
        let is_complete = |app, instances: usize| {
            let state = self.cluster.app(app).state();
            state["tasksHealthy"] == instances && state["deployments"] == json!([])
        };
        let containers = |agent: &Host| agent.run("docker ps -q").text().lines().count();
        eventually("exactly the wanted instances run, and answer", TIMEOUT, || {
            is_complete("/web", INSTANCES)
                && is_complete("/db", 1)
                && self.agents().iter().map(containers).sum::<usize>() == INSTANCES + 1
                && self.ask("web", "/").and(self.ask("db", "/cgi-bin/list")).is_ok()
        });
        self.cluster.expect_healthy();
    }

    /// Waits until the job has run for this many further times of its schedule.
    pub fn wait_for_runs(&self, count: usize) {
        let times = || BTreeSet::from_iter(self.runs()).len();
        let before = times();
        eventually("the job runs", TIMEOUT, || times() >= before + count);
    }

    pub fn repeated_runs(&self) -> usize {
        let runs = self.runs();
        runs.len() - BTreeSet::from_iter(&runs).len()
    }

    fn runs(&self) -> Vec<String> {
        let files =
            self.agents().iter().map(|agent| fs::read_to_string(agent.root().join(RUNS)).unwrap());
        files.collect::<String>().lines().map(str::to_owned).collect()
    }

    /// Counts each lost record once. `None`: the database does not answer.
    pub fn take_lost_records(&mut self) -> Option<usize> {
        let stored = self.ask("db", "/cgi-bin/list").ok()?;
        let (stored, before) = (BTreeSet::from_iter(stored.lines()), self.acknowledged.len());
        self.acknowledged.retain(|record| stored.contains(record.as_str()));
        Some(before - self.acknowledged.len())
    }
}

pub fn web(version: &str) -> Value {
    let mut app = App::web_in_container("/web", INSTANCES);
    app["cmd"] = json!(format!("sleep 5; echo {version} | exec serve 80"));
    app["constraints"] = json!([["hostname", "GROUP_BY"]]);
    app["healthChecks"] = json!([{ "path": "/", "intervalSeconds": 5, "timeoutSeconds": 4 }]);
    app
}

fn database() -> Value {
    let mut app = App::web_in_container("/db", 1);
    app["cmd"] = json!(include_str!("database.sh"));
    app["constraints"] = json!([["hostname", "IS", "a2"]]);
    app["healthChecks"] =
        json!([{ "path": "/cgi-bin/health", "intervalSeconds": 10, "timeoutSeconds": 4 }]);
    app["container"]["volumes"] = json!([
        { "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } },
        { "containerPath": "/data", "hostPath": "data", "mode": "RW" },
    ]);
    app
}

/// Without retries, no time of the schedule may run twice.
pub fn job(name: &str, command: &str, cpus: f64) -> Value {
    json!({
        "name": name, "command": command, "schedule": "*/5 * * * * *", "cpus": cpus, "mem": 32,
        "retries": 0, "unreachableTimeout": 10,
    })
}
