//! Only one `up` runs at a time. The second operator is told who holds the lock, and nothing
//! breaks.

use std::fs;
use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, Run, eventually};

use crate::host_address_and_name_change::host_address_and_name_change;
use crate::quorum_rebuilt::quorum_rebuilt;

const LOCK_TIMEOUT: Duration = Duration::from_secs(120);
const TIMEOUT: Duration = Duration::from_secs(300);
/// After the next start of the agent, its unit creates `/run/delayed` and stays in the state `activating` until this file
/// is removed. The agent runs in the meantime, so its tasks are not replaced.
const DELAY_AGENT: &str = "set -e
mkdir /run/systemd/system/mesoform-agent.service.d
cat >/run/systemd/system/mesoform-agent.service.d/delay.conf <<'END'
[Service]
ExecStartPost=+/bin/sh -c 'touch /run/delayed; while [ -e /run/delayed ]; do sleep 0.2; done'
END
systemctl daemon-reload";
const RESUME_AGENT: &str = "rm -r /run/systemd/system/mesoform-agent.service.d && systemctl daemon-reload && rm /run/delayed";

#[test]
fn two_operators_at_once_long() {
    let Some(rig) = Rig::with_binary("two_operators_at_once") else { return };
    let hosts @ [h1, _, _] = &rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[masters]\nh[1:3]\n\n[agents]\nh[1:3]\n");

    // Two first runs at the same time, on new hosts and without an operator's folder.
    let runs = [0; 2].map(|_| rig.start_mesoform(&["up", "-i", "cluster.ini"]));
    let runs = runs.map(|run| run.wait(TIMEOUT));
    let (succeeded, refused): (Vec<&Run>, Vec<&Run>) = runs.iter().partition(|run| run.success());
    assert!(!succeeded.is_empty(), "both runs failed: {runs:#?}");
    for run in refused {
        run.clone().expect_refused().expect_output("is changing this host (run ");
    }
    cluster.up().expect_success().expect_output("0 changes on 3 hosts");
    cluster.expect_healthy();
    let web = cluster.create_web("/web", 3);
    let tasks = web.expect_responding(3);
    any_master_gives_credentials(&rig, &cluster, h1);

    // Keep a run in progress by letting it wait for an agent. Pausing its process would not work,
    // since it would lose its locks after 30 s.
    h1.run(DELAY_AGENT).expect_success();
    let attribute = "[masters]\nh[1:3]\n\n[agents]\nh[1:3] mesoform_attributes='rack:blue'\n";
    let cluster = rig.cluster(attribute);
    let mut first = rig.start_mesoform(&["up", "-i", "cluster.ini"]);
    eventually("the first run restarts the agent", LOCK_TIMEOUT, || {
        assert!(first.is_running(), "the run has ended too early");
        h1.run("test -e /run/delayed").success()
    });
    let commands = [
        &["up", "-e", "mesoform_attributes=rack:red"][..],
        &["down", "--yes"],
        &["restart", "agent"],
    ];
    let second_runs =
        commands.map(|args| rig.start_mesoform(&[args, &["-i", "cluster.ini"]].concat()));
    for second in second_runs.map(|second| second.wait(TIMEOUT)) {
        let second = second.expect_refused();
        let who = format!("(pid {}) is changing this host (run ", first.pid());
        let second = second.expect_output(&who).expect_output("nothing was changed");
        second.expect_output("h1: failed: ");
    }
    h1.run(RESUME_AGENT).expect_success();
    first.wait(TIMEOUT).expect_success();
    cluster.up().expect_success().expect_output("0 changes on 3 hosts");
    cluster.expect_healthy();
    assert_eq!(web.expect_responding(3), tasks);
    for host in hosts {
        host.run("grep -q blue /etc/mesoform/agent.yml").expect_success();
    }
    h1.run("test ! -e /var/lib/mesoform/lock").expect_success();

    quorum_rebuilt(&rig, &cluster, hosts, &web);
    host_address_and_name_change(&rig, &cluster, hosts);
}

/// An operator without the cluster's folder gets credentials from another master if the
/// intermediate CA of the first master cannot be used.
fn any_master_gives_credentials(rig: &Rig, cluster: &Cluster<'_>, first_master: &Host) {
    let (folder, kept) = (cluster.operator_dir(), rig.dir().join("kept"));
    fs::rename(&folder, &kept).unwrap();
    first_master.run("mv /etc/mesoform/pki/issuer.key /root").expect_success();
    cluster.run(&["adopt"]).expect_success().expect_output("from the master on h2");
    cluster.up().expect_success().expect_output("0 changes");
    first_master.run("mv /root/issuer.key /etc/mesoform/pki").expect_success();
    fs::remove_dir_all(&folder).unwrap();
    fs::rename(&kept, &folder).unwrap();
}
