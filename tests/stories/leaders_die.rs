//! The disk of a voter (a server of the quorum, the key-value store) fills up. Then the leaders of
//! the masters, the schedulers and the voters are killed in turn. The app keeps responding.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use mesoform_tests::{App, Cluster, Host, MachineLoad, Rig, eventually, with_background};
use serde_json::{Value, json};

use crate::voters::{MAX_LOAD_DELAY, PowerFailure, leading_host};

/// An election takes some seconds on an idle machine.
const TIMEOUT: Duration = Duration::from_secs(180);
/// The longest time without an accepted change after the crash of a leader, on an idle machine.
const MAX_API_GAP: Duration = Duration::from_secs(2);

#[test]
fn leaders_die() {
    let Some(rig) = Rig::with_binary("leaders_die") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n");
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 3);
    web.expect_responding(3);
    a_disk_fills_up(&rig, &cluster, &hosts, &web);
    let first = web.expect_responding(3);
    let prober = web.probe(&first);
    let changed = cluster.create_app("/changed", &json!({ "cmd": "true", "instances": 0 }));

    for (instances, leader, service) in [
        (4, "leading_master", "master"),
        (5, "leading_scheduler", "scheduler"),
        (6, "quorum_leader", "quorum"),
    ] {
        let dead = leading_host(&cluster, &hosts, leader);
        rig.log(&format!("the {service} of {} leads, and is killed", dead.name()));
        let load = MachineLoad::measure();
        let (took, gap) = with_background(
            |stopped| longest_time_without_change(&cluster, &changed, stopped),
            || {
                dead.run(&format!("systemctl kill -s KILL mesoform-{service}")).expect_success();
                wait_for_new_leader(&cluster, dead, leader)
            },
        );
        rig.log(&format!(
            "there is a leader and all is well after {:.1} s; no change was accepted for {:.1} s",
            took.as_secs_f32(),
            gap.as_secs_f32()
        ));
        assert!(gap < MAX_API_GAP + MAX_LOAD_DELAY.mul_f64(load.busy_fraction()), "{gap:?}");
        let restarts = dead.run(&format!("systemctl show --value -p NRestarts mesoform-{service}"));
        assert_eq!(restarts.text(), "1", "systemd starts it again, once");
        web.scale(instances).expect_status(200);
        let tasks = web.expect_responding(instances);
        first.iter().for_each(|task| assert!(tasks.contains(task), "{task:?} is not in {tasks:?}"));
    }
    rig.log(&format!("the app answered all {} probe requests", prober.expect_all_answered()));

    // The leading master's whole host dies.
    let dead = leading_host(&cluster, &hosts, "leading_master");
    let unaffected = web.expect_running(6).into_iter().filter(|task| task.host != dead.name());
    let unaffected: Vec<_> = unaffected.collect();
    let prober = web.probe(&unaffected);
    rig.log(&format!("{}, where the leading master is, loses its power", dead.name()));
    let failure = PowerFailure::of(dead);
    let after = web.expect("six instances respond on the remaining hosts", |web| {
        let answering = web.answering();
        let is_moved = answering.iter().all(|task| task.host != dead.name());
        (answering.len() == 6 && is_moved).then_some(answering)
    });
    rig.log("six instances respond again");
    failure.expect_replaced_in_time(&rig, &after);
    web.expect("the tasks on the other hosts are unchanged", |web| {
        let tasks = web.tasks();
        unaffected.iter().all(|task| tasks.contains(task)).then_some(())
    });
    dead.boot();
    cluster.expect_healthy();
    rig.log("the cluster is healthy");
    web.scale(7).expect_status(200);
    web.expect_responding(7);
    prober.expect_all_answered();
    for host in &hosts {
        let raw = host.run(RAW_ERRORS);
        assert_eq!(raw.text(), "", "the logs of {} show errors of libraries", host.name());
    }
}

/// Prints log lines with Rust types, links to manuals, or raw errno values.
const RAW_ERRORS: &str =
    "journalctl --no-pager -u 'mesoform-*' | grep -E '[a-z]::[A-Z]|docs.rs|os error' | head -n 5";

/// The disk of a voter that does not lead fills up. The other voters go on: a task that ends is
/// replaced, and all schedulers keep answering. Once the disk has space again, the voter recovers
/// by itself.
fn a_disk_fills_up(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host], web: &App<'_>) {
    let leader = leading_host(cluster, hosts, "quorum_leader").name().to_owned();
    let full = hosts.iter().find(|host| host.name() != leader).unwrap();
    full.move_voter_to_small_disk(200);
    cluster.expect_healthy();
    let before = web.expect_responding(3);
    let failures = while_requesting_schedulers(cluster, hosts, || {
        rig.log(&format!("the disk of {}'s voter fills up", full.name()));
        full.fill_small_disk();
        eventually("`mesoform status` reports that the voter accepts no writes", TIMEOUT, || {
            cluster.status().has_output("this voter accepts no writes; the other voters continue")
        });
        let lost = before.iter().find(|task| task.host != full.name()).unwrap();
        let host = hosts.iter().find(|host| host.name() == lost.host).unwrap();
        host.run("kill -KILL $(pgrep -ox busybox)").expect_success();
        let after = web.expect("the task is replaced", |web| {
            let answering = web.answering();
            (answering.len() == 3 && answering != before).then_some(answering)
        });
        rig.log(&format!("three instances answer again: {after:?}"));
        full.empty_small_disk();
        cluster.expect_healthy();
    });
    assert!(failures.is_empty(), "{failures:#?}");
    full.move_voter_to_own_disk();
    cluster.expect_healthy();
    rig.log("the cluster is healthy");
}

/// Sends requests to all schedulers in turn while `work` runs, and returns those that failed.
fn while_requesting_schedulers(
    cluster: &Cluster<'_>,
    hosts: &[Host],
    work: impl FnOnce(),
) -> Vec<String> {
    let send_requests = |stopped: &AtomicBool| {
        let mut failures = Vec::new();
        for host in hosts.iter().cycle().take_while(|_| !stopped.load(Ordering::Relaxed)) {
            let answer = cluster.call_api_at(host, "GET", "/v2/apps/web", None);
            if answer.status != 200 {
                failures.push(format!("{}: {answer:?}", host.name()));
            }
        }
        failures
    };
    let ((), failures) = with_background(send_requests, work);
    failures
}

/// Changes an app continuously until `stopped`, and returns the longest time between two accepted changes.
fn longest_time_without_change(
    cluster: &Cluster<'_>,
    app: &App<'_>,
    stopped: &AtomicBool,
) -> Duration {
    let path = format!("/v2/apps{}?force=true", app.id());
    let (mut last, mut longest) = (Instant::now(), Duration::ZERO);
    for number in 0.. {
        if stopped.load(Ordering::Relaxed) {
            break;
        }
        let label = format!("{{\"labels\": {{\"number\": \"{number}\"}}}}");
        if cluster.call_api("PUT", &path, Some(&label)).ok() {
            longest = longest.max(last.elapsed());
            last = Instant::now();
        }
    }
    longest.max(last.elapsed())
}

/// Waits until there is another leader and the cluster is healthy. A voter that restarts quickly
/// may lead the quorum again, but the leading master and the leading scheduler always change.
fn wait_for_new_leader(cluster: &Cluster<'_>, dead: &Host, leader: &str) -> Duration {
    let mut last = Value::Null;
    eventually(&format!("another host than {} is {leader}", dead.name()), TIMEOUT, || {
        let health = cluster.health();
        let name = health[leader].as_str();
        let has_leader = name.is_some_and(|name| name != dead.name() || leader == "quorum_leader");
        // `ailments` is the JSON key for the list of problems.
        let is_healthy = health["ailments"].as_array().is_some_and(Vec::is_empty);
        if last != health {
            println!("{health}");
            last = health;
        }
        has_leader && is_healthy
    })
}
