//! After a power failure, all hosts boot one after the other in any order. Each waits for the
//! others, and no service is ready before the quorum (the key-value store) has consensus.

use std::time::Duration;

use mesoform_tests::{Host, Rig, eventually};
use rand::seq::SliceRandom;

const TIMEOUT: Duration = Duration::from_secs(180);
/// Simulates a delay of minutes: longer than all retries, elections and leases.
const BOOT_INTERVAL: Duration = Duration::from_secs(15);
/// All services that need consensus.
const SERVICES: [&str; 3] = ["quorum", "master", "scheduler"];

#[test]
fn hosts_boot_minutes_apart_long() {
    let Some(rig) = Rig::with_binary("hosts_boot_minutes_apart") else { return };
    let mut hosts = rig.hosts(["h1", "h2", "h3"]);
    // With a short re-registration timeout for agents, the tasks of the last host are replaced sooner.
    let cluster = rig.cluster(
        "[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n\n\
         [all:vars]\nmesoform_agent_reregister_ms=10000\n",
    );
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 3);
    web.expect_responding(3);
    hosts.iter().for_each(Host::kill);
    // The order is printed below.
    hosts.shuffle(&mut rand::rng());
    let [first, second, third] = &hosts;

    first.boot();
    rig.log(&format!("{} is up, alone", first.name()));
    expect_multi_user_target(first);
    eventually("the service waits and names the missing voters", TIMEOUT, || {
        let status = first.service("quorum").status();
        let named = |host: &Host| {
            status.contains(host.name()) || status.contains(&host.address().to_string())
        };
        named(second) && named(third)
    });
    rig.log(&first.service("quorum").status());
    eventually("the service has waited for a long time", TIMEOUT, || {
        assert_waiting(first);
        let started = first.service("quorum").started_at();
        started.is_some_and(|started| uptime() > started + BOOT_INTERVAL)
    });
    cluster.status().expect_unreachable().expect_output("no consensus");

    second.boot();
    rig.log(&format!("{} is up", second.name()));
    eventually("the services of both hosts are ready", TIMEOUT, || ready(first) && ready(second));
    rig.log("both hosts are ready");
    web.expect_responding(3);
    rig.log("three instances answer");

    third.boot();
    eventually("the third voter has joined", TIMEOUT, || {
        ready(third) && cluster.status().success()
    });
    rig.log("the cluster is healthy");
    web.scale(6).expect_status(200);
    let tasks = web.expect_responding(6);
    assert!(tasks.iter().any(|task| task.host == third.name()), "{tasks:?}");
    for host in &hosts {
        expect_multi_user_target(host);
        assert_ready_after_consensus(host, &hosts);
    }
    cluster.up().expect_success().expect_output("0 changes");
}

/// The quorum waits for the other voters, and the other services wait for the quorum without
/// restarts.
#[track_caller]
fn assert_waiting(host: &Host) {
    for service in SERVICES {
        let unit = host.service(service);
        let (state, status) = (unit.state(), unit.status());
        let waits = state == "activating" || state == "inactive" && service != "quorum";
        assert!(waits, "the {service} is {state}: {status}");
        assert_eq!(unit.restarts(), 0, "{service}: {status}");
    }
}

/// Waiting services do not delay the boot.
fn expect_multi_user_target(host: &Host) {
    eventually("multi-user.target is active", TIMEOUT, || {
        host.run("systemctl is-active multi-user.target").success()
    });
}

fn ready(host: &Host) -> bool {
    SERVICES.iter().all(|service| host.service(service).state() == "active")
}

/// Checks that the master and the scheduler did not become ready before the first voter (a server
/// of the key-value store). A voter becomes ready when there is consensus.
fn assert_ready_after_consensus(host: &Host, hosts: &[Host]) {
    let consensus = hosts.iter().filter_map(|host| host.service("quorum").ready_at()).min();
    for service in ["master", "scheduler"] {
        let unit = host.service(service);
        assert_eq!(unit.restarts(), 0, "{service} of {}", host.name());
        let ready = unit.ready_at();
        assert!(
            ready >= consensus,
            "the {service} of {} was ready at {ready:?}, consensus was at {consensus:?}",
            host.name()
        );
    }
}

/// The clock of systemd's timestamps, provided that the machine was never suspended.
fn uptime() -> Duration {
    let text = std::fs::read_to_string("/proc/uptime").unwrap();
    Duration::from_secs_f64(text.split(' ').next().unwrap().parse().unwrap())
}
