//! Debian's PostgreSQL runs in a persistent volume while a client writes to it. Whatever happens to
//! the instance, no acknowledged row is lost.

mod backups;
mod moves;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use mesoform_tests::{
    Cluster, Host, Rig, Run, eventually, pause_after, released_binary, with_background,
};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(240);
const PORT: u16 = 31432;
const ENVIRONMENT: &str =
    "export PATH=/opt/postgres/bin:$PATH LD_LIBRARY_PATH=/opt/postgres/libraries";
/// An empty volume gets a new database, which lacks the earlier rows.
const SERVER: &str = "if [ ! -d pgdata/main ]; then \
                          initdb --no-locale --no-sync -U postgres -A trust pgdata/main && \
                          echo 'host all all all trust' >>pgdata/main/pg_hba.conf; \
                      fi && exec postgres -D pgdata/main -h '*' -p $PORT0 -k '' -B 8MB";

#[test]
fn database_keeps_its_data() {
    with_database("database_keeps_its_data", |database| {
        database.survives("a crash", || database.crash());
        database.survives("an update of its resources", || database.update_resources());
        database.survives("a suspension", || database.suspend());
        database.survives("the removal of its app", || database.remove_and_recover());
        database.survives("the retirement of its host", || database.retire_host());
    });
}

#[test]
fn database_survives_faults_of_the_cluster_long() {
    with_database("database_survives_faults_of_the_cluster", |database| {
        let cluster = database.cluster;
        cluster.run(&["backup", "-o", "first-launch.backup"]).expect_success();
        database.survives("a reboot", || database.reboot());
        database.survives("an upgrade of mesoform", || drop(cluster.upgrade().expect_success()));
        database.survives("a partition", || database.partition());
        database.survives("a backup with an older task", || database.restore_older_task());
        database.survives("a backup without the app", || database.restore_without_app());
        database.survives("a downgrade by mistake", || database.downgrade());
        database.survives("a drained host", || database.drain());
    });
}

struct Database<'a> {
    rig: &'a Rig,
    cluster: &'a Cluster<'a>,
    /// The master, on which the client runs, and the agents.
    hosts: &'a [Host; 3],
    acknowledged: Mutex<BTreeSet<u32>>,
    /// Held during a query, and while the client's host has no power.
    client: Mutex<()>,
}

/// Runs `events` while a client writes. Then wipes the instance.
fn with_database(story: &str, events: impl FnOnce(&Database<'_>)) {
    let Some(rig) = Rig::with_binary(story) else { return };
    let hosts = rig.hosts(["m1", "a1", "a2"]);
    hosts.iter().for_each(Host::install_postgres);
    let cluster = rig.cluster("[masters]\nm1\n\n[agents]\na[1:2]\n");
    cluster.up().expect_success();
    cluster.run(&["backup", "-o", "empty.backup"]).expect_success();
    let database = Database {
        rig: &rig,
        cluster: &cluster,
        hosts: &hosts,
        acknowledged: Mutex::default(),
        client: Mutex::default(),
    };
    let work = || {
        database.survives("its creation", || database.create());
        events(&database);
    };
    with_background(|stopped| database.write_until(stopped), work);
    database.wipe();
}

impl Database<'_> {
    /// Connects to whichever agent runs the database.
    fn query(&self, sql: &str) -> Run {
        let [client, a1, a2] = self.hosts;
        let target = format!(
            "host={},{} port={PORT} user=postgres connect_timeout=2",
            a1.address(),
            a2.address()
        );
        let _client = self.client.lock().unwrap();
        client.run(&format!("{ENVIRONMENT}; timeout 20 psql -XqAt '{target}' -c '{sql}'"))
    }

    fn write_until(&self, stopped: &AtomicBool) {
        for row in (0..).take_while(|_| !stopped.load(Ordering::Relaxed)) {
            let began = Instant::now();
            let sql =
                format!("create table if not exists log (n int); insert into log values ({row})");
            if self.query(&sql).success() {
                self.acknowledged.lock().unwrap().insert(row);
            }
            pause_after(began);
        }
    }

    /// After `event`, the database accepts writes again, and has all acknowledged rows.
    fn survives(&self, name: &str, event: impl FnOnce()) {
        let acknowledged = || self.acknowledged.lock().unwrap().clone();
        event();
        let (app, count) = (self.cluster.app("/db"), acknowledged().len());
        app.expect_running(1);
        app.expect_unlocked();
        app.expect("the database accepts writes", |_| {
            (acknowledged().len() > count + 1).then_some(())
        });
        let expected = acknowledged();
        let rows = app.expect("the database answers", |_| {
            Some(self.query("select n from log")).filter(Run::success)
        });
        let stored: BTreeSet<u32> = rows.text().lines().map(|row| row.parse().unwrap()).collect();
        assert!(stored.is_superset(&expected), "{name} has lost rows: {stored:?} of {expected:?}");
        assert_eq!(self.volumes().len(), 1, "{name}");
        self.rig.log(&format!("all {} rows are there after {name}", expected.len()));
    }

    fn definition(cpus: f64, size: u32) -> Value {
        let volume =
            json!({ "containerPath": "pgdata", "mode": "RW", "persistent": { "size": size } });
        json!({
            "cmd": format!("{ENVIRONMENT}; {SERVER}"), "cpus": cpus, "mem": 200,
            "portDefinitions": [{ "port": PORT }], "requirePorts": true,
            "container": { "type": "MESOS", "volumes": [volume] },
        })
    }

    fn create(&self) {
        self.cluster.app("/db").expect_unlocked();
        self.cluster.create_app("/db", &Self::definition(0.5, 100));
    }

    /// Without the copies that a move leaves.
    fn volumes(&self) -> Vec<Value> {
        let mut all = self.all_volumes();
        all.retain(|volume| volume["state"] != "replaced");
        all
    }

    fn all_volumes(&self) -> Vec<Value> {
        self.cluster.app("/db").expect("the scheduler lists the volumes", |_| {
            let answer = self.cluster.call_api("GET", "/mesoform/volumes", None);
            answer.ok().then(|| answer.json()["volumes"].as_array().unwrap().clone())
        })
    }

    fn expect_volume(&self, state: &str) {
        self.cluster.app("/db").expect(&format!("the volume is {state}"), |_| {
            matches!(&self.volumes()[..], [volume] if volume["state"] == state).then_some(())
        });
    }

    fn host(&self) -> &Host {
        let volumes = self.volumes();
        self.hosts.iter().find(|host| volumes[0]["host"] == host.name()).unwrap()
    }

    /// Runs `event`, and waits until another task runs.
    fn replace_task(&self, event: impl FnOnce()) {
        let app = self.cluster.app("/db");
        let before = app.expect_running(1).remove(0);
        event();
        app.expect("another task runs", |app| app.tasks().pop().filter(|task| *task != before));
    }

    fn crash(&self) {
        self.replace_task(|| drop(self.host().run("pkill -KILL -x postgres").expect_success()));
    }

    fn update_resources(&self) {
        self.replace_task(|| {
            self.cluster.app("/db").update(&Self::definition(0.7, 150)).expect_status(200);
        });
        let request = self.cluster.request("GET", &self.hosts[0], 5050, "/slaves");
        let agents = self.cluster.send(&request).json()["slaves"].take();
        let agent =
            agents.as_array().unwrap().iter().find(|it| it["hostname"] == self.host().name());
        let reserved = &agent.unwrap()["reserved_resources"]["marathon"];
        assert_eq!(
            [&reserved["cpus"], &reserved["disk"]].map(Value::as_f64),
            [Some(0.7), Some(150.0)]
        );
    }

    fn suspend(&self) {
        let app = self.cluster.app("/db");
        app.scale(0).expect_status(200);
        self.expect_volume("stopped");
        app.scale(1).expect_status(200);
    }

    fn remove_and_recover(&self) {
        self.cluster.app("/db").remove();
        self.expect_volume("retained");
        self.create();
    }

    /// The other agent stays idle, even after the master has given the host up.
    fn wait_until_unreachable(&self) {
        self.cluster.app("/db").expect("the master has removed the agent", |_| {
            let request = self.cluster.request("GET", &self.hosts[0], 5050, "/slaves");
            (self.cluster.send(&request).json()["slaves"].as_array()?.len() == 1).then_some(())
        });
        assert_eq!(self.cluster.app("/db").state()["tasks"][0]["state"], "TASK_UNREACHABLE");
    }

    fn reboot(&self) {
        let host = self.host();
        self.replace_task(|| {
            host.kill();
            self.wait_until_unreachable();
            host.boot();
        });
    }

    /// A kill during the partition takes effect before the next task starts.
    fn partition(&self) {
        let host = self.host();
        self.replace_task(|| {
            self.rig.isolate(host);
            self.wait_until_unreachable();
            self.cluster.call_api("DELETE", "/v2/apps/db/tasks", None).expect_status(200);
            self.expect_volume("stopped");
            self.rig.reconnect(host);
        });
    }

    fn restore(&self, file: &str) {
        self.cluster.run(&["restore", file, "--overwrite", "--yes"]).expect_success();
    }

    fn restore_older_task(&self) {
        self.replace_task(|| self.restore("first-launch.backup"));
    }

    fn restore_without_app(&self) {
        self.restore("empty.backup");
        self.expect_volume("unknown");
        self.create();
    }

    /// The release's scheduler does not lead, and this version repairs the cluster.
    fn downgrade(&self) {
        let inventory = self.cluster.inventory().display().to_string();
        let up = ["up", "-i", &inventory, "--timeout", "20"];
        println!("{}", self.rig.run(&released_binary("6e12f08e"), &up));
        eventually("the scheduler names the record", TIMEOUT, || {
            self.hosts[0].run("journalctl -u mesoform-scheduler").text().contains("is in format 3")
        });
        self.cluster.up().expect_success();
    }

    fn drain(&self) {
        let path = format!("/mesoform/drained/{}", self.host().name());
        self.cluster.call_api("PUT", &path, None).expect_status(200);
        self.expect_volume("stopped");
        self.cluster.call_api("DELETE", &path, None).expect_status(204);
    }

    /// Deletes the data, and releases the reservation.
    fn wipe(&self) {
        let old = self.volumes().remove(0);
        let (host, uuid) = (self.host(), old["id"].as_str().unwrap().rsplit('#').next().unwrap());
        let has_folder = || host.run("ls -A /var/lib/mesoform/agent/volumes").has_output(uuid);
        assert!(has_folder());
        self.cluster.call_api("DELETE", "/v2/apps/db/tasks?wipe=true", None).expect_status(200);
        eventually(
            "a new volume has replaced the old one",
            TIMEOUT,
            || matches!(&self.volumes()[..], [new] if new["id"] != old["id"] && new["state"] == "in-use"),
        );
        eventually("the folder is deleted", TIMEOUT, || !has_folder());
    }
}
