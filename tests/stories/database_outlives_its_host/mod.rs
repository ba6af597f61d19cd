//! Follows `docs/apps/postgres-ha.md`. A client writes rows through a web app behind a shared
//! address, while hosts and servers fail. No confirmed row may be lost, or be readable on the wire.

mod client;
mod page;

use client::Client;
use mesoform_tests::{Cluster, Host, Rig, Run, eventually, with_background};
use page::Page;
use serde_json::Value;
use std::net::Ipv4Addr;
use std::time::Duration;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const PATIENCE: Duration = Duration::from_secs(300);
/// A deployment sends a large image, and then starts four apps in turn.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(900);
const MARKER: &str = "a-confidential-order";
const SHARED_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 250);
const VARIABLES: &str = "mesoform_domain=example.com\nmesoform_overlay=encrypted\n\
    mesoform_expose=labelled\nmesoform_safeguards=yes";

#[test]
fn database_outlives_its_host_long() {
    let Some(rig) = &Rig::with_binary("database_outlives_its_host") else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let prepare = format!("{REPOSITORY}/tests/stories/database_outlives_its_host/prepare");
    rig.run(&prepare, &[]).expect_success();
    let all = rig.docker_hosts(["h1", "h2", "h3", "spare"]);
    for host in &all {
        host.install_keepalived();
        host.install_wireguard();
    }
    let [hosts @ .., spare] = &all;
    prepare_engine(rig, spare);
    let _s3 = rig.start_s3(&weed);
    let cluster = write_inventory(rig, &all, spare);
    cluster.up().expect_success();
    share_address(&cluster);
    let wire = rig.watch_wire(MARKER);

    let mut page = Page::read(rig);
    page.replace("s3://acme", "s3://safe");
    page.replace("build --pull", "build");
    page.replace("volume wipe", "volume wipe --yes");
    let story = Story { rig, cluster, client: Client::new(rig, SHARED_ADDRESS) };
    let client = &story.client;
    page.follow("1. Start it");
    page.follow("2. Connect your app");
    rig.mesoform(&["app", "deploy", "shop.yml"]).expect_success();

    let events = || {
        client.outlast("the start", || story.await_recovery());
        let before_backup = client.confirmed();
        story.sql("CREATE ROLE former LOGIN; ALTER DATABASE app SET work_mem = '5MB'");
        story.sql("CREATE DATABASE second");
        page.follow("3. Back it up");
        story.sql("DROP ROLE former");
        let later_row = client.confirmed().last().unwrap() + 2;
        assert!(page.follow("See which server").contains("Sync Standby"));
        story.cut_power_of_each(hosts);
        story.cut_off_primary();
        story.freeze_patroni();
        story.update(&mut page);
        story.change_only_servers();
        page.replace("node1", story.host_of("Leader").name());
        client.outlast("the primary's host is drained", || {
            page.follow("Drain a host");
            story.await_recovery();
        });
        story.expect_hidden_passwords();
        story.replace_host(&mut page, &all);
        (before_backup, later_row)
    };
    let ((before_backup, later_row), ()) = with_background(|stop| client.write_until(stop), events);

    assert!(page.follow("Restore a backup").contains("app_until_"));
    story.sql("SELECT rolcanlogin, current_setting('work_mem') FROM pg_roles, pg_database WHERE rolname = 'former' AND datname = 'second_restored'").expect_output("f|5MB");
    let restored = client.stored();
    assert!(restored.is_superset(&before_backup), "{restored:?}");
    assert!(client.confirmed().range(later_row..).all(|row| !restored.contains(row)));
    eventually("the restored database takes a row", PATIENCE, || client.write(0));
    story.await_recovery();
    story.cluster.expect_healthy();
    assert_eq!(wire.take_count(), 0);
    assert!(page.sections.is_empty(), "the story leaves out {:?}", page.sections);
}

struct Story<'a> {
    rig: &'a Rig,
    cluster: Cluster<'a>,
    client: Client<'a>,
}

impl Story<'_> {
    /// The first host has the synchronous standby. Each further one has the primary, if possible.
    fn cut_power_of_each(&self, hosts: &[Host]) {
        let mut left = Vec::from_iter(hosts.iter().map(Host::name));
        for wanted in ["Sync Standby", "Leader", "Leader"] {
            let (role, host) = [wanted, "Sync Standby", "Replica"]
                .into_iter()
                .map(|role| (role, self.host_of(role)))
                .find(|(_, host)| left.contains(&host.name()))
                .unwrap();
            left.retain(|name| *name != host.name());
            self.client.outlast(&format!("{} ({role}) loses power", host.name()), || host.kill());
            self.client.outlast("it boots", || {
                host.boot();
                self.await_recovery();
            });
        }
    }

    /// `Rig::isolate` lets ARP pass, with which the host would take the shared address.
    fn cut_off_primary(&self) {
        let host = self.host_of("Leader");
        let index = host.run("cat /sys/class/net/host0/iflink").expect_success();
        let port = format!("$(ip -o link | sed -n 's/^{}: \\([^@]*\\)@.*/\\1/p')", index.text());
        self.client.outlast("the primary is cut off", || {
            shell(self.rig, &format!("ip link set {port} nomaster")).expect_success();
            // The commit is not confirmed, and the server must rewind it before it can be a standby.
            let write = in_server(&host, "timeout 3 psql app -c 'INSERT INTO orders VALUES (0)'");
            write.expect_code(124);
        });
        self.client.outlast("it is connected again", || {
            shell(self.rig, &format!("ip link set {port} master br0")).expect_success();
            self.await_recovery();
        });
        in_server(&host, "psql app -c 'SELECT FROM orders WHERE number = 0'")
            .expect_output("(0 rows)");
    }

    /// Its PostgreSQL runs on as a primary, until the health check restarts the instance.
    fn freeze_patroni(&self) {
        let host = self.host_of("Leader");
        self.client.outlast("the primary's Patroni is frozen", || {
            host.run("kill -STOP $(pgrep -ox patroni)").expect_success();
            eventually("the frozen Patroni is ended", PATIENCE, || {
                !host.run("pgrep --runstates T -x patroni").success()
            });
            self.await_recovery();
        });
        assert_ne!(self.host_of("Leader").name(), host.name());
    }

    fn update(&self, page: &mut Page<'_>) {
        let old = self.tasks("server");
        self.client.outlast("the database is updated", || {
            page.follow("Update");
            self.await_recovery();
        });
        assert!(self.tasks("server").iter().all(|new| old.iter().all(|it| it["id"] != new["id"])));
    }

    fn change_only_servers(&self) {
        let deploy_after =
            |step| shell(self.rig, &format!("{step} && mesoform app deploy postgres-ha/pg.yml"));
        self.client.outlast("a secret is replaced by mistake", || {
            deploy_after("echo wrong | mesoform secret set pg/patroni-password")
                .expect_problem()
                .expect_output("is not the password of the role replicator");
        });
        self.client.outlast("only the servers are updated", || {
deploy_after("mesoform secret rollback pg/patroni-password && sed -i 's/mem: 768/mem: 800/' postgres-ha/pg.yml").expect_success();
self.await_recovery();
});
    }

    fn sql(&self, statement: &str) -> Run {
        self.rig
            .mesoform(&["app", "exec", "pg/admin", "--", "psql", "-Atc", statement])
            .expect_success()
    }

    /// Takes the host of `pg/admin`, which has an instance of each app with volumes.
    fn replace_host(&self, page: &mut Page<'_>, all: &[Host]) {
        let lost = self.host_of_task(&self.tasks("admin")[0]);
        page.replace("node3", lost.name());
        for app in ["etcd", "server", "admin"] {
            let tasks = self.tasks(app);
            let task = tasks.iter().find(|task| task["host"] == lost.name()).unwrap();
            let (_, uuid) = task["id"].as_str().unwrap().split_once(".instance-").unwrap();
            page.replace(&format!("{}_INSTANCE", app.to_uppercase()), &uuid[..8]);
        }
        self.client.outlast("a host is lost for good", || lost.kill());
        self.client.outlast("it is replaced", || {
            write_inventory(self.rig, all, &lost);
            page.follow("Replace a host");
            share_address(&self.cluster);
            self.await_recovery();
        });
    }

    fn expect_hidden_passwords(&self) {
        let host = self.host_of("Leader");
        let names = "PATRONI_SUPERUSER_PASSWORD PATRONI_RESTAPI_PASSWORD APP_PASSWORD";
        let passwords = in_server(&host, &format!("printenv {names}")).expect_success();
        let mut visible = host.run("ps -eww -o args; journalctl").expect_success().stdout;
        for app in ["pg/server", "pg/admin"] {
            visible += &self.rig.mesoform(&["app", "logs", app]).expect_success().stdout;
        }
        assert!(passwords.text().lines().all(|password| !visible.contains(password)));
    }

    /// Waits until the database can outlast the next failure.
    fn await_recovery(&self) {
        for (app, instances) in
            [("/pg/etcd", 3), ("/pg/server", 3), ("/pg/primary", 2), ("/shop", 2)]
        {
            eventually(&format!("{app} is healthy"), PATIENCE, || {
                self.cluster.app(app).state()["tasksHealthy"] == instances
            });
        }
        eventually("both standbys follow the primary", PATIENCE, || {
            let members = self.members();
            members.iter().filter(|member| member["State"] == "streaming").count() == 2
                && members.iter().any(|member| member["Role"] == "Sync Standby")
        });
    }

    fn members(&self) -> Vec<Value> {
        let list = shell(self.rig, "mesoform app exec pg/server -- patronictl list --format json");
        serde_json::from_str(&list.stdout).unwrap_or_default()
    }

    fn host_of(&self, role: &str) -> Host {
        self.cluster.app("/pg/server").expect(&format!("a server is the {role}"), |_| {
            let member = self.members().into_iter().find(|member| member["Role"] == role)?;
            let tasks = self.tasks("server");
            let task =
                tasks.iter().find(|it| it["ipAddresses"][0]["ipAddress"] == member["Host"])?;
            Some(self.host_of_task(task))
        })
    }

    fn host_of_task(&self, task: &Value) -> Host {
        self.rig.find(task["host"].as_str().unwrap()).unwrap()
    }

    fn tasks(&self, name: &str) -> Vec<Value> {
        self.cluster.app(&format!("/pg/{name}")).expect("the app has tasks", |app| {
            app.state()["tasks"].as_array().filter(|tasks| !tasks.is_empty()).cloned()
        })
    }
}

impl Drop for Story<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let logs = "mesoform status; for app in etcd server primary; do \
                mesoform app logs pg/$app --timestamps --tail 60 --ended 2; done";
            println!("{}", shell(self.rig, logs).stdout);
        }
    }
}

#[track_caller]
fn shell(rig: &Rig, script: &str) -> Run {
    rig.start("sh", &["-c", script]).wait(COMMAND_TIMEOUT)
}

/// Runs a command in the host's instance of `pg/server`, without the network.
fn in_server(host: &Host, command: &str) -> Run {
    host.run(&format!(
        "docker exec $(docker ps --no-trunc | awk '/start-patroni/ {{ print $1 }}') {command}"
    ))
}

/// Gives the operator the Docker of this host, with the example and its base image.
fn prepare_engine(rig: &Rig, host: &Host) {
    host.install_database("postgres-ha");
    host.run("docker import /opt/postgres-ha/debian.tar debian:13-slim").expect_success();
    shell(rig, &format!("cp -r postgres-ha '{}'", host.root().display())).expect_success();
    host.lend_engine(rig.dir(), "docker");
}

fn write_inventory<'a>(rig: &'a Rig, all: &[Host], without: &Host) -> Cluster<'a> {
    let names = Vec::from_iter(all.iter().map(Host::name)).join("\n");
    let text = format!("[masters]\n{names}\n[agents]\n{names}\n[all:vars]\n{VARIABLES}");
    let cluster = rig.cluster_named("hosts.ini", &text);
    shell(rig, &format!("sed -i '/^{}/d' hosts.ini", without.name())).expect_success();
    cluster
}

fn share_address(cluster: &Cluster<'_>) {
    let playbook = format!("{REPOSITORY}/playbooks/keepalived.yml");
    cluster
        .run(&["play", &playbook, "-e", &format!("shared_address={SHARED_ADDRESS}")])
        .expect_success();
}
