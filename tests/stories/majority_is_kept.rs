//! One of three voters (servers of the key-value store, the quorum) is cut off, hangs, or is
//! switched off. No command stops a voter that the majority needs.

use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, eventually};

use crate::quorum_grows_and_shrinks::expect_voters;
use crate::voters::{leading_host, stop_voters};

const TIMEOUT: Duration = Duration::from_secs(120);
const DOWN_H2: [&str; 4] = ["down", "-l", "h2", "--yes"];
/// Changes the settings of all voters.
const CHANGE: [&str; 4] = ["up", "--yes", "-e", "mesoform_heartbeat_ms=120"];

fn cluster_of<'r>(rig: &'r Rig, masters: &str) -> Cluster<'r> {
    rig.cluster(&format!("[masters]\n{masters}\n\n[agents]\nh1\n"))
}

#[test]
fn majority_is_kept_long() {
    let Some(rig) = Rig::with_binary("majority_is_kept") else { return };
    let [h1, h2, h3, _h4] = &rig.hosts(["h1", "h2", "h3", "h4"]);
    let cluster = cluster_of(&rig, "h[1:3]");
    cluster.up().expect_success();
    let state = || [h1, h2].map(voter_state);
    let before = state();

    rig.disconnect(h3, h1);
    rig.disconnect(h3, h2);
    expect_consensus(&cluster, h1);
    let refused = cluster.run(&DOWN_H2).expect_refused().expect_output("majority would be lost");
    println!("{}", refused.expect_output("the voter of h3 has no contact with a leader"));
    // The restart does not help h3, so the others do not follow.
    let restart = cluster.run(&["restart", "quorum", "--timeout", "2"]).expect_problem();
    restart.expect_output("h3: ");
    assert_eq!(state(), before);
    rig.log("h3 is cut off, and the other voters were not stopped");

    h3.kill();
    let replaced = cluster_of(&rig, "h1\nh2\nh4");
    let refused = replaced.up().expect_refused().expect_output("2 of 4 voters would be alive");
    println!("{}", refused.expect_output("`mesoform up --prune`"));
    assert_eq!(state(), before);
    let up = replaced.run(&["up", "--prune"]).expect_success();
    let changes = ["h3: remove its voter", "h4: add its voter"];
    let output = format!("{}{}", up.stdout, up.stderr);
    assert!(changes.map(|change| output.find(change).unwrap()).is_sorted(), "{up}");
    rig.log("h3 is off, and h4 has replaced it");

    replaced.run(&DOWN_H2).expect_success().expect_output("h2: remove its voter from the quorum");
    expect_voters(&replaced, h1, "h1 h4");
}

#[test]
fn majority_is_kept_in_other_cases_long() {
    let Some(rig) = Rig::with_binary("majority_is_kept_in_other_cases_long") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let [h1, h2, h3] = &hosts;
    let cluster = cluster_of(&rig, "h[1:3]");
    cluster.up().expect_success();

    h3.service("quorum").pause_without_watchdog();
    expect_consensus(&cluster, h1);
    cluster.restart("quorum").expect_success();
    let ready = h3.service("quorum").ready_at();
    assert!([h1, h2].iter().all(|host| host.service("quorum").left_active_at() > ready));
    rig.log("the voter that hung was restarted first");

    let leader = leading_host(&cluster, &hosts, "quorum_leader").name();
    cluster.run(&["down", "-l", leader, "--yes", "--keep-data"]).expect_success();
    let others: Vec<&Host> = hosts.iter().filter(|host| host.name() != leader).collect();
    expect_voters(&cluster, others[0], &format!("{} {}", others[0].name(), others[1].name()));
    cluster.run(&["restart", "quorum", "-l", others[0].name()]).expect_success();
    cluster.up().expect_success();
    expect_voters(&cluster, h1, "h1 h2 h3");
    rig.log("the leader has left, one of two voters has restarted, and the host has returned");

    stop_voters(&hosts);
    cluster.run(&DOWN_H2).expect_refused().expect_output("the quorum has no leader");
    cluster.up().expect_success();
    rig.log("the stopped cluster has started");

    rig.disconnect(h3, h1);
    rig.disconnect(h3, h2);
    expect_consensus(&cluster, h1);
    let state = || [h1, h2].map(voter_state);
    let before = state();
    for args in [&CHANGE[..], &["restart", "quorum", "--yes", "-l", "h1"]] {
        cluster.run(args).expect_refused().expect_output("the voter of h3 has no contact");
    }
    h3.kill();
    cluster.run(&DOWN_H2).expect_refused().expect_output("h3 cannot be reached");
    cluster.restart("quorum").expect_unreachable().expect_output("nothing was changed");
    assert_eq!(state(), before);
    rig.log("all commands were refused");

    let forced = cluster.run(&[&DOWN_H2[..], &["--allow-majority-loss"]].concat());
    println!("{}", forced.expect_success().expect_output("cannot remove h2 from its members"));
    assert_eq!(h2.service("quorum").state(), "inactive");
    cluster.down().expect_unreachable();
    assert_eq!(h1.service("quorum").state(), "inactive");
}

/// The process and the settings of a voter.
fn voter_state(host: &Host) -> (i32, String) {
    (host.service("quorum").pid(), host.run("cat /etc/mesoform/quorum.yml").stdout)
}

fn expect_consensus(cluster: &Cluster<'_>, voter: &Host) {
    eventually("the quorum accepts a write", TIMEOUT, || {
        cluster.etcdctl(&[voter], &["put", "story", "written"]).success()
    });
}
