//! The events, and what each may cost. An event repairs its fault before it returns.

use super::slow_hosts;
use std::fs;
use std::thread::sleep;
use std::time::Duration;

use mesoform_tests::{Host, MachineLoad, Running, eventually};
use serde_json::json;

use super::clients::WEB_CLIENTS;
use super::site::{INSTANCES, INVENTORY, Site, TIMEOUT, job, web};

/// The longest time until the instances of a failed host are replaced.
const MAX_REPLACEMENT: Duration = Duration::from_secs(15);
/// Extra time for a busy test machine, multiplied by the fraction of time in which processes wait.
const MAX_LOAD_DELAY: Duration = Duration::from_secs(45);

pub struct Scenario {
    pub name: &'static str,
    pub run: fn(&Site<'_>),
    pub limits: Limits,
    pub has_three_masters: bool,
}

/// No event may lose a record.
pub struct Limits {
    pub failed_requests: usize,
    /// The database has one instance, so writes fail while it restarts.
    pub stops_database: bool,
    pub repeated_runs: usize,
    /// If the database keeps running.
    pub failed_writes: usize,
}

const NOTHING: Limits =
    Limits { failed_requests: 0, stops_database: false, failed_writes: 0, repeated_runs: 0 };
const DATABASE_STOPS: Limits = Limits { stops_database: true, ..NOTHING };
/// An instance that dies may break off one answer to each client.
const OPEN_REQUESTS: Limits = Limits { failed_requests: WEB_CLIENTS, ..NOTHING };
const LATEST_RUN: Limits = Limits { repeated_runs: 1, ..NOTHING };

pub static SCENARIOS: [Scenario; 20] = [
    event("update", update, NOTHING),
    event("failed-check", failed_check, NOTHING),
    event("silent-agents", silent_agents, NOTHING),
    event("master-cut-off", master_cut_off, NOTHING),
    event("failing-jobs", failing_jobs, NOTHING),
    event("restore-web", restore_web, LATEST_RUN),
    event("restore-database", restore_database, Limits { stops_database: true, ..LATEST_RUN }),
    event("restore-job", restore_job, LATEST_RUN),
    event("full-disk", full_disk, DATABASE_STOPS),
    event("new-address", new_address, NOTHING),
    event("firewall-reload", firewall_reload, NOTHING),
    event("reboot", reboot, DATABASE_STOPS),
    event("dead-volume-host", dead_volume_host, Limits { stops_database: true, ..OPEN_REQUESTS }),
    event("dead-host", dead_host, OPEN_REQUESTS),
    event("interrupted-upgrade", interrupted_upgrade, NOTHING),
    with_three_masters("no-majority", slow_hosts::crash_without_majority, OPEN_REQUESTS),
    with_three_masters("slow-sync", slow_hosts::slow_sync, NOTHING),
    with_three_masters("cpu-quota", slow_hosts::cpu_quota, NOTHING),
    // A starting Docker removes its rules for host ports, and writes them again within a second or two.
    with_three_masters(
        "stopped-docker",
        slow_hosts::stopped_docker,
        Limits { failed_writes: 8, ..NOTHING },
    ),
    with_three_masters("hung-docker", slow_hosts::hung_docker, NOTHING),
];

const fn event(name: &'static str, run: fn(&Site<'_>), limits: Limits) -> Scenario {
    Scenario { name, run, limits, has_three_masters: false }
}

const fn with_three_masters(name: &'static str, run: fn(&Site<'_>), limits: Limits) -> Scenario {
    Scenario { name, run, limits, has_three_masters: true }
}

fn update(site: &Site<'_>) {
    site.deploy("app", &web("2"));
    assert_eq!(site.ask("web", "/").unwrap(), "2");
}

fn failed_check(site: &Site<'_>) {
    let last_failure = || {
        site.cluster.app("/db").state()["tasks"][0]["healthCheckResults"][0]["lastFailure"].clone()
    };
    let before = last_failure();
    site.ask("db", "/cgi-bin/fail-once").unwrap();
    eventually("a check has failed", TIMEOUT, || last_failure() != before);
}

fn silent_agents(site: &Site<'_>) {
    site.agents().iter().for_each(|agent| agent.service("agent").stop());
    sleep(Duration::from_secs(22));
    for agent in site.agents() {
        agent.run("systemctl start mesoform-agent").expect_success();
    }
}

fn master_cut_off(site: &Site<'_>) {
    site.agents().iter().for_each(|agent| site.rig.disconnect(&site.hosts[0], agent));
    sleep(Duration::from_secs(30));
    site.agents().iter().for_each(|agent| site.rig.connect(&site.hosts[0], agent));
}

fn failing_jobs(site: &Site<'_>) {
    site.deploy("job", &json!([job("broken", "exit 3", 0.1), job("oversized", "true", 6400.0)]));
    site.expect_problem(&["broken"]);
    site.mesoform("job remove broken --yes");
    eventually("`status` names the job that cannot start", TIMEOUT, || {
        site.cluster.status().has_output("oversized")
    });
    site.expect_problem(&["oversized"]);
    site.mesoform("job remove oversized --yes");
}

fn restore_after<T>(site: &Site<'_>, change: impl FnOnce() -> T) {
    site.mesoform("backup -o drill.backup");
    change();
    site.mesoform("restore drill.backup --overwrite --yes");
}

fn restore_web(site: &Site<'_>) {
    restore_after(site, || site.mesoform("app restart web"));
}

fn restore_database(site: &Site<'_>) {
    restore_after(site, || site.mesoform("app restart db"));
    site.wait_until_well();
    let task = site.cluster.app("/db").expect_running(1).remove(0);
    let exec = site.rig.mesoform(&["app", "exec", "db", "-i", "cluster.ini", "--", "env"]);
    exec.expect_success().expect_output(&task.id);
}

fn restore_job(site: &Site<'_>) {
    restore_after(site, || site.wait_for_runs(4));
}

fn full_disk(site: &Site<'_>) {
    let (host, database) = (&site.hosts[3], site.cluster.app("/db"));
    let tasks = database.tasks();
    host.run("head -c 256M /dev/zero >/var/lib/docker/ballast");
    site.expect_problem(&["a2", "full"]);
    site.mesoform("app restart db --no-wait");
    site.expect_problem(&["/db"]);
    assert_eq!(database.tasks(), tasks, "the instance stays until its successor can start");
    site.ask("db", "/cgi-bin/list").unwrap();
    host.run("rm /var/lib/docker/ballast").expect_success();
}

/// The host moves back afterwards, since the rig knows it by its first address.
fn new_address(site: &Site<'_>) {
    let host = &site.hosts[3];
    let (first, second) = (host.address().to_string(), "10.77.0.72".to_owned());
    host.run("echo 1 >/proc/sys/net/ipv4/conf/host0/promote_secondaries").expect_success();
    for (old, new) in [(&first, &second), (&second, &first)] {
        host.run(&format!("ip address add {new}/24 dev host0")).expect_success();
        site.rig.write_inventory(&INVENTORY.replace("a2", &format!("a2 mesoform_address={new}")));
        site.mesoform("up");
        eventually("the database has the new address", TIMEOUT, || {
            let look_up = "busybox nslookup -type=a db.marathon.slave.mesos 169.254.53.53";
            site.hosts[2].run(look_up).has_output(new)
        });
        host.run(&format!("ip address del {old}/24 dev host0")).expect_success();
        site.wait_for_runs(2);
    }
}

fn firewall_reload(site: &Site<'_>) {
    let host = &site.hosts[2];
    host.run("for table in filter nat; do iptables -t $table -F; iptables -t $table -X; done")
        .expect_success();
    site.expect_problem(&["a1", "restart docker"]);
    site.mesoform("drain a1");
    host.run("systemctl restart docker").expect_success();
    site.mesoform("undrain a1");
}

fn reboot(site: &Site<'_>) {
    let host = &site.hosts[3];
    let playbook = concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/reboot.yml");
    let variables = json!({ "mesoform": tested_binary(), "update_packages": false }).to_string();
    let mut play = site.rig.start_mesoform(&[
        "play",
        playbook,
        "-i",
        "cluster.ini",
        "--limit",
        "a2",
        "-e",
        &variables,
    ]);
    while_running(&mut play, "the host shuts down", || !host.ssh("root", "true").success());
    // After this time, `status` reports the instance that waits for the host.
    sleep(Duration::from_secs(30));
    // systemd's shutdown can hang at its very end on this host, which has two mounts on Docker's folder.
    host.kill();
    host.boot();
    play.wait(TIMEOUT).expect_success();
}

fn dead_volume_host(site: &Site<'_>) {
    let host = &site.hosts[3];
    cut_power(site, host);
    site.expect_problem(&["/db", "volume", "app wipe"]);
    host.boot();
}

fn dead_host(site: &Site<'_>) {
    let (host, app) = (&site.hosts[2], site.cluster.app("/web"));
    cut_power(site, host);
    let load = MachineLoad::measure();
    let started = eventually("the instances are replaced", TIMEOUT, || {
        app.tasks().iter().filter(|task| task.host != host.name()).count() == INSTANCES
    });
    site.remark.set(Some(format!("replaced after {:.1} s", started.as_secs_f32())));
    assert!(started < MAX_REPLACEMENT + MAX_LOAD_DELAY.mul_f64(load.busy_fraction()));
    host.boot();
}

/// First spreads the web app over both agents, if an earlier event has moved it to one.
fn cut_power(site: &Site<'_>, host: &Host) {
    let tasks = site.cluster.app("/web").tasks();
    if tasks.iter().all(|task| task.host == tasks[0].host) {
        site.mesoform("app restart web");
    }
    host.kill();
}

fn interrupted_upgrade(site: &Site<'_>) {
    let other = [fs::read(tested_binary()).unwrap(), vec![0]].concat();
    fs::write(site.rig.dir().join("other"), other).unwrap();
    let voter = site.hosts[0].service("quorum");
    let before = voter.started_at();
    let mut up = site.rig.start_mesoform(&["up", "-i", "cluster.ini", "--binary", "other"]);
    while_running(&mut up, "the voter restarts", || voter.started_at() != before);
    up.interrupt();
    assert!(!up.wait(TIMEOUT).success(), "the upgrade has ended before its interruption");
    site.cluster.expect_healthy().expect_output("unfinished");
    site.mesoform("up --binary other");
    site.cluster.expect_healthy().expect_no_output("unfinished");
}

fn while_running(command: &mut Running, what: &str, condition: impl Fn() -> bool) {
    eventually(what, 2 * TIMEOUT, || {
        assert!(command.is_running(), "{}{}", command.stdout(), command.stderr());
        condition()
    });
}

fn tested_binary() -> String {
    std::env::var("MESOFORM_BIN").unwrap()
}
