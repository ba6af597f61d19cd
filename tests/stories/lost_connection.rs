//! The operator's machine fails during `up`; the next `up` completes the changes.

use std::time::Duration;

use mesoform_tests::{Rig, eventually};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

const TIMEOUT: Duration = Duration::from_secs(120);
/// Lists files that an interrupted change has left behind. Some of the folders may not exist.
pub const FIND_INCOMPLETE_FILES: &str = "find /opt/mesoform /etc/mesoform /var/lib/mesoform -name '.arriving*' \
    -o -name '*.mesoform' -o -name '*.new' -o -path '*/runs/*/secrets' -o -name '.pair-*' 2>/dev/null || :";

#[test]
fn lost_connection_long() {
    let Some(rig) = Rig::new("lost_connection") else { return };
    let hosts @ [h1, h2, h3] = &rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[masters]\nh[1:3]\n\n[agents]\nh[1:3]\n");

    // Kills `up` as soon as the shell command `trigger` succeeds on `host`.
    for (host, trigger) in [
        (h1, "ls -d /opt/mesoform/versions/*/.arriving.*"),
        (h2, "test -e /var/lib/mesoform/runs/last"),
        (h3, "test -e /var/lib/mesoform/units/mesoform-quorum.service.inputs"),
        (h1, "systemctl is-active mesoform-master"),
    ] {
        let mut up = rig.start_mesoform(&["up", "-i", "cluster.ini"]);
        eventually(trigger, TIMEOUT, || !up.is_running() || host.run(trigger).success());
        up.kill_without_children();
        let killed = up.wait(TIMEOUT);
        println!(
            "{trigger}: killed after {:.1} s, exit {}",
            killed.took.as_secs_f32(),
            killed.code
        );
        // The hosts finish the work that they have started, and then release their locks.
        eventually("the hosts are unlocked", TIMEOUT, || {
            hosts.iter().all(|host| host.run("test ! -e /var/lib/mesoform/lock").success())
        });
    }
    let last_run = cluster.up().expect_success().expect_output("\"cluster\" is running");
    println!("the last run took {:.1} s", last_run.took.as_secs_f32());
    cluster.expect_healthy();
    cluster.create_web("/web", 3).expect_responding(3);
    cluster.up().expect_success().expect_output("0 changes on 3 hosts");
    for host in hosts {
        let incomplete_files = host.run(FIND_INCOMPLETE_FILES).expect_success();
        assert_eq!(incomplete_files.text(), "", "{}", host.name());
        // All runs on this host have ended.
        let journals = "cat /var/lib/mesoform/runs/*/journal.jsonl | grep -c '\"event\":\"ended\"'";
        let runs = host.run("find /var/lib/mesoform/runs -name plan.json | wc -l");
        assert_eq!(host.run(journals).text(), runs.text(), "{}", host.name());
    }
}

/// The hosts get no notice that the connection is lost, but still release their locks soon.
#[test]
fn disconnected_operator_unlocks_hosts_long() {
    let Some(rig) = Rig::with_binary("disconnected_operator_unlocks_hosts") else { return };
    let h1 = rig.host("h1");
    let cluster = rig.cluster("[masters]\nh1\n\n[agents]\nh1\n");
    let is_locked = || h1.run("test -e /var/lib/mesoform/lock").success();

    let mut up = rig.start_mesoform(&["up", "-i", "cluster.ini"]);
    eventually("the operator has the lock", TIMEOUT, || {
        assert!(up.is_running(), "the run has ended too early");
        is_locked()
    });
    let operator = Pid::from_raw(up.pid());
    kill(operator, Signal::SIGSTOP).unwrap();
    assert!(is_locked(), "the run has ended too early");
    // A second `up` is refused, and reports when the hosts will be unlocked.
    let second = cluster.up().expect_refused().expect_output("last contact ");
    second.expect_output("if it was aborted, the host is unlocked ");
    rig.isolate(&h1);
    let partitioned_at = std::time::Instant::now();
    kill(operator, Signal::SIGCONT).unwrap();
    up.wait(2 * TIMEOUT).expect_unreachable().expect_output("the connection was lost");
    rig.log(&format!(
        "`up` exited {:.0} s after the partition",
        partitioned_at.elapsed().as_secs_f32()
    ));
    eventually("the host is unlocked", 2 * TIMEOUT, || !is_locked());
    rig.log(&format!(
        "the host was unlocked {:.0} s after the partition",
        partitioned_at.elapsed().as_secs_f32()
    ));
    rig.reconnect(&h1);
    cluster.up().expect_success().expect_output("\"cluster\" is running");
    cluster.expect_healthy();
}
