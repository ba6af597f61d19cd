//! Random failures of one host at a time, while a user makes changes. Acknowledged changes are
//! kept, and the cluster recovers. `MESOFORM_SEED` reproduces a sequence of failures.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use mesoform_tests::{Answer, App, Cluster, Fault, Host, Rig, eventually, with_background};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

const TIMEOUT: Duration = Duration::from_secs(240);
/// Pause before each change. Starting an instance takes CPU time that the recovery needs.
const PAUSE: Duration = Duration::from_millis(200);

#[test]
fn faults_long() {
    let Some(rig) = Rig::with_binary("faults") else { return };
    let seed = std::env::var("MESOFORM_SEED").ok().and_then(|seed| seed.parse().ok());
    let seed: u64 = seed.unwrap_or_else(rand::random);
    let long = std::env::var("MESOFORM_LONG").as_deref() == Ok("1");
    let budget = Duration::from_secs(if long { 360 } else { 45 });
    println!("MESOFORM_SEED={seed} repeats this");
    let mut rng = StdRng::seed_from_u64(seed);
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n");
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 3);
    web.expect_responding(3);

    let user_rng = StdRng::seed_from_u64(seed.wrapping_add(1));
    let acknowledged = while_apps_change(&cluster, &hosts, user_rng, || {
        let end = Instant::now() + budget;
        while Instant::now() < end {
            // All hosts are masters and agents.
            let fault = Fault::random(&hosts, &hosts, &mut rng);
            rig.log(&fault.to_string());
            fault.inject(&rig);
            // The next failure may occur before or after the cluster has recovered.
            if rng.random_bool(0.5) {
                cluster.expect_healthy();
                rig.log("the cluster is healthy");
            }
        }
    });
    rig.log(&format!("the changes have ended; {} apps were acknowledged", acknowledged.len()));
    cluster.expect_healthy();
    rig.log("the cluster is healthy");
    // All instances run again.
    web.expect_responding(3);
    for (id, wanted) in &acknowledged {
        cluster.app(id).expect_responding(*wanted);
    }
    expect_only_known_instances(&cluster, &hosts);
    rig.log("no write was lost, no instance runs twice");
}

/// Creates and scales apps while `work` runs. Returns the number of instances after the last
/// acknowledged change of each app. Apps whose last change has an unknown result are omitted.
fn while_apps_change(
    cluster: &Cluster<'_>,
    hosts: &[Host],
    mut rng: StdRng,
    work: impl FnOnce(),
) -> BTreeMap<String, usize> {
    let change_apps = |stopped: &AtomicBool| {
        let (mut number, mut acknowledged) = (0, BTreeMap::new());
        while !stopped.load(Ordering::Relaxed) {
            std::thread::sleep(PAUSE);
            let known: Vec<String> = acknowledged.keys().cloned().collect();
            // A few small apps are sufficient.
            let scaled = known.choose(&mut rng).filter(|_| known.len() >= 5);
            let wanted = rng.random_range(1..3);
            number += usize::from(scaled.is_none());
            let id = scaled.cloned().unwrap_or_else(|| format!("/kept{number}"));
            let outcome = if scaled.is_some() {
                let body = format!("{{\"instances\": {wanted}}}");
                change(cluster, hosts, "PUT", &format!("/v2/apps{id}"), &body)
            } else {
                let definition = App::web(&id, wanted).to_string();
                change(cluster, hosts, "POST", "/v2/apps", &definition)
            };
            match outcome {
                Outcome::Acknowledged => drop(acknowledged.insert(id, wanted)),
                Outcome::Refused => {}
                Outcome::Unknown => drop(acknowledged.remove(&id)),
            }
        }
        acknowledged
    };
    let ((), acknowledged) = with_background(change_apps, work);
    acknowledged
}

/// The result of a change as the user sees it.
enum Outcome {
    Acknowledged,
    /// Refused for a reason other than the fault: the app is being deployed.
    Refused,
    Unknown,
}

/// Sends a change to each scheduler in turn. After an ambiguous response the change may have been
/// applied, so a later 409 may be a conflict with the change itself. The first request may also still
/// be on its way to the leader, and overwrite later changes, even if its repetition is acknowledged.
fn change(cluster: &Cluster<'_>, hosts: &[Host], method: &str, path: &str, body: &str) -> Outcome {
    let mut unknown = false;
    for host in hosts.iter().filter(|host| host.has_power()) {
        let answer: Answer = cluster.call_api_at(host, method, path, Some(body));
        match answer.status {
            200 if unknown => return Outcome::Unknown,
            200 | 201 => return Outcome::Acknowledged,
            409 if !unknown => return Outcome::Refused,
            503 if !answer.body.contains("unknown") => {}
            502 if answer.body.contains("nothing was changed") => {}
            // curl's error for a refused connection.
            0 if answer.error.contains("curl: (7)") => {}
            _ => unknown = true,
        }
    }
    Outcome::Unknown
}

/// Checks that the hosts run exactly the web servers that the scheduler knows.
fn expect_only_known_instances(cluster: &Cluster<'_>, hosts: &[Host]) {
    eventually("every instance is known, and runs once", TIMEOUT, || {
        let answer = cluster.call_api("GET", "/v2/tasks", None);
        let known = answer.json()["tasks"].as_array().map_or(0, Vec::len);
        let counts = hosts.iter().map(|host| host.run("pgrep -cx busybox").text().to_owned());
        let running: usize = counts.map(|count| count.parse().unwrap_or(0)).sum();
        if known != running {
            println!("{known} instances are known, {running} run");
        }
        known == running
    });
}
