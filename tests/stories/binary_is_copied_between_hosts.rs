//! The operator's machine has a slow uplink, so hosts copy the binary from each other.

use std::time::Duration;

use mesoform_tests::{Host, Rig, Run, eventually};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(120);
const UPLINK: &str = "20mbit";
/// Finds the process that serves the binary, but not the shell that runs this command.
const FIND_SERVER: &str = "pgrep -f 'mesoform pass-[o]n'";

#[test]
fn binary_is_copied_between_hosts_long() {
    let Some(rig) = Rig::new("binary_is_copied_between_hosts") else { return };
    let mut hosts = ten_hosts(&rig, 1).to_vec();
    // The long run uses 20 hosts, like the measurement in docs/performance.md.
    if std::env::var("MESOFORM_LONG").as_deref() == Ok("1") {
        hosts.extend(ten_hosts(&rig, 11));
    }
    let count = hosts.len();
    let cluster = rig.cluster(&format!("[masters]\nh[1:3]\n\n[agents]\nh[1:{count}]\n"));
    rig.slow_uplink(UPLINK);
    let before = rig.bytes_sent();
    let up = cluster.run(&["up", "--output", "json"]).expect_success();
    let (sent, binary) = (rig.bytes_sent() - before, size(&up));
    rig.log(&format!(
        "{count} hosts took {sent} bytes over the uplink, {:.2} times one compressed binary; copied in {} ms",
        sent as f64 / binary as f64,
        copy_duration(&up)
    ));
    assert!(sent <= 3 * binary, "{sent} bytes were sent, and the binary has {binary}\n{up}");
    expect_no_server(&hosts);
    cluster.up().expect_success().expect_output(&format!("0 changes on {count} hosts"));
}

/// Boots hosts with consecutive numbers in their names.
fn ten_hosts(rig: &Rig, first: usize) -> [Host; 10] {
    let names: [String; 10] = std::array::from_fn(|n| format!("h{}", first + n));
    rig.hosts(names.each_ref().map(String::as_str))
}

/// Three hosts have problems with the download from the first host: `bare` has neither curl nor
/// wget, `isolated` is disconnected, and `corrupting` receives modified data.
#[test]
fn binary_reaches_hosts_with_download_problems_long() {
    let Some(rig) = Rig::new("binary_reaches_hosts_with_download_problems") else { return };
    let hosts @ [_, bare, isolated, corrupting, ..] =
        &rig.hosts(["h1", "bare", "isolated", "corrupting", "h5", "h6"]);
    let inventory = "[masters]\nh1\n\n[agents]\nh1\nbare\nisolated\ncorrupting\nh5\nh6\n";
    let cluster = rig.cluster(inventory);
    bare.run("rm -f /usr/bin/curl /usr/bin/wget").expect_success();
    let others = hosts.iter().filter(|host| host.name() != isolated.name());
    others.clone().for_each(|other| rig.disconnect(isolated, other));
    // Simulates modified data on the network.
    let curl = "printf '#!/bin/sh\\n/usr/bin/curl \"$@\" | tr a b\\n' >/usr/local/bin/curl";
    corrupting.run(&format!("{curl} && chmod 755 /usr/local/bin/curl")).expect_success();
    rig.slow_uplink(UPLINK);

    let mut up = rig.start_mesoform(&["up", "-i", "cluster.ini", "--output", "json"]);
    eventually("the download of the isolated host has failed", TIMEOUT, || {
        !up.is_running() || has_event(&up.stdout(), isolated, "the download from")
    });
    // Reconnect the isolated host, since its agent has to reach the masters.
    others.for_each(|other| rig.connect(isolated, other));
    let up = up.wait(TIMEOUT).expect_success();
    for host in [bare, isolated, corrupting] {
        assert!(
            has_event(&up.stdout, host, "downloading the binary from h1"),
            "{}\n{up}",
            host.name()
        );
    }
    assert!(
        !has_event(&up.stdout, bare, "the download from"),
        "a host without curl can download with bash\n{up}"
    );
    assert!(has_event(&up.stdout, corrupting, "the hash of the received file"), "{up}");
    expect_no_server(hosts);
    cluster.expect_healthy();
}

#[test]
fn host_that_serves_the_binary_dies_long() {
    let Some(rig) = Rig::new("host_that_serves_the_binary_dies") else { return };
    let hosts = &rig.hosts(["h1", "h2", "h3", "h4", "h5", "h6"]);
    let cluster = rig.cluster("[masters]\nh[1:3]\n\n[agents]\nh[1:6]\n");
    // Slow down all hosts, so that downloads take a while, whichever host serves the binary.
    for host in hosts {
        host.run("tc qdisc replace dev host0 root tbf rate 20mbit burst 64kb latency 100ms")
            .expect_success();
    }
    rig.slow_uplink(UPLINK);
    let mut up = rig.start_mesoform(&["up", "-i", "cluster.ini", "--output", "json"]);
    let find_partial_file = "ls /opt/mesoform/versions/*/.arriving.*";
    let serving_host = || hosts.iter().find(|host| host.run(FIND_SERVER).success());
    let mut first = None;
    eventually("other hosts download from the first", TIMEOUT, || {
        assert!(up.is_running(), "the copying ended too early");
        first = serving_host();
        first.is_some_and(|first| {
            let mut others = hosts.iter().filter(|host| host.name() != first.name());
            others.any(|host| host.run(find_partial_file).success())
        })
    });
    let first = first.unwrap();
    rig.log(&format!("{} serves the binary, and loses its power", first.name()));
    first.kill();
    let up = up.wait(2 * TIMEOUT).expect_unreachable();
    let rest = || hosts.iter().filter(|host| host.name() != first.name());
    assert!(rest().any(|host| has_event(&up.stdout, host, "the download from")), "{up}");
    for host in rest() {
        host.run("ls /opt/mesoform/versions/*/mesoform").expect_success();
    }
    first.boot();
    cluster.up().expect_success().expect_output("\"cluster\" is running");
    expect_no_server(hosts);
}

/// Size of the compressed binary in bytes.
fn size(up: &Run) -> u64 {
    up.event("bytes")["total"].as_u64().unwrap()
}

/// How long it took to copy the binary to all hosts, in milliseconds. In JSON events, this phase is
/// named `carry`.
fn copy_duration(up: &Run) -> u64 {
    let events = up.events();
    let is_copy = |event: &&Value| event["event"] == "phase-done" && event["phase"] == "carry";
    events.iter().find(is_copy).unwrap()["millis"].as_u64().unwrap()
}

/// Whether the events so far contain this text about a host. The last line may be incomplete.
fn has_event(events: &str, host: &Host, message: &str) -> bool {
    let events = events.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let texts = events.filter(|event| event["host"] == host.name());
    texts.into_iter().any(|event| event["text"].as_str().is_some_and(|text| text.contains(message)))
}

fn expect_no_server(hosts: &[Host]) {
    for host in hosts {
        eventually("no host serves the binary", TIMEOUT, || !host.run(FIND_SERVER).success());
    }
}
