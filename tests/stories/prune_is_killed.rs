//! A voter of the quorum (a server of the key-value store) is replaced. Then `up --prune` is killed
//! repeatedly: the quorum keeps working, and the last run completes the changes. Each run is killed
//! after a random number of output lines; `MESOFORM_SEED` reproduces these numbers.

use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, eventually};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::quorum_grows_and_shrinks::{expect_voters, voter_replaced};

const TIMEOUT: Duration = Duration::from_secs(240);
/// Maximum number of kills.
const ROUNDS: usize = 6;
/// Each round widens the range of output lines at which `up` may be killed by this many lines.
/// A run prints more lines than this after its first change.
const KILL_WINDOW_LINES: usize = 14;
/// The voter h4 is removed, and h2 keeps only its agent.
const PRUNED_INVENTORY: &str = "[quorum]\nh1\n\n[masters]\nh1\n\n[agents]\nh1\nh2\n";

#[test]
fn prune_is_killed_long() {
    let Some(rig) = Rig::with_binary("prune_is_killed") else { return };
    let seed = std::env::var("MESOFORM_SEED").ok().and_then(|seed| seed.parse().ok());
    let seed: u64 = seed.unwrap_or_else(rand::random);
    println!("MESOFORM_SEED={seed} reproduces this run");
    let mut rng = StdRng::seed_from_u64(seed);
    let hosts = rig.hosts(["h1", "h2", "h3", "h4"]);
    voter_replaced(&rig, &hosts);
    let [h1, h2, _, h4] = hosts;
    let hosts = [h1, h2, h4];

    let cluster = rig.cluster(PRUNED_INVENTORY);
    let web = cluster.app("/web");
    let before = web.expect_responding(2);
    for round in 0..ROUNDS {
        // In later rounds, `up` may be killed after more lines.
        let line_number = rng.random_range(0..KILL_WINDOW_LINES * (round + 1));
        let Some(last) = kill_after(&rig, line_number) else {
            rig.log(&format!("round {round}: `up` exited before line {line_number}"));
            break;
        };
        rig.log(&format!("round {round}: killed at line {line_number}: {last}"));
        expect_recovery(&cluster, &hosts, round);
    }
    cluster.run(&["up", "--prune"]).expect_success();
    rig.log("the next run has finished the change");
    cluster.run(&["up", "--prune"]).expect_success().expect_output("0 changes");
    cluster.expect_healthy();
    expect_voters(&cluster, &hosts[0], "h1");
    assert_eq!(web.expect_responding(2), before, "the tasks were not affected");
    for service in ["quorum", "master", "scheduler"] {
        assert_eq!(hosts[1].service(service).state(), "inactive");
        hosts[1].run(&format!("ls /etc/mesoform/{service}.yml")).expect_code(2);
    }
}

/// Kills `up --prune` after it has printed `line_number` lines since the first change, and returns the
/// last line. Returns `None` if the command ended before.
fn kill_after(rig: &Rig, line_number: usize) -> Option<String> {
    let args = ["up", "--prune", "--output", "json", "-i", "cluster.ini"];
    let mut up = rig.start_mesoform(&args);
    let mut last = None;
    eventually("the run has printed this line, or ended", TIMEOUT, || {
        let output = up.stdout();
        let begun = output.lines().skip_while(|line| !line.contains(r#""phase":"lock""#));
        last = begun.skip(1).nth(line_number).map(str::to_owned);
        last.is_some() || !up.is_running()
    });
    up.kill_without_children();
    let ended = up.wait(TIMEOUT);
    (ended.code == 137).then(|| last.unwrap_or_default())
}

/// Checks that the hosts complete the work they have started and release their locks, and that the
/// remaining voters have consensus.
fn expect_recovery(cluster: &Cluster<'_>, hosts: &[Host], round: usize) {
    eventually("the hosts are unlocked", TIMEOUT, || {
        hosts.iter().all(|host| host.run("test ! -e /var/lib/mesoform/lock").success())
    });
    let put = ["put", "round", &round.to_string()];
    eventually("the quorum accepts a write", TIMEOUT, || {
        cluster.etcdctl(&[&hosts[0]], &put).success()
    });
}
