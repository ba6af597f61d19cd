//! `logs` prints the journals of all hosts in the order of time.

use std::time::Duration;

use mesoform_tests::{Host, Rig, eventually};

const TIMEOUT: Duration = Duration::from_secs(120);
const HOSTS: &str = "[masters]\nh1\n[agents]\nh1\nh2 ansible_user=admin\n";

/// Adds a line to the journal of the agent's unit, without a cluster.
fn log(host: &Host, text: &str) {
    // journald can tell the unit of a process only while it runs.
    let command = format!("printf 'mark {text}\\n'; journalctl --sync");
    host.run(&format!("systemd-run --quiet --wait --collect --unit mesoform-agent --description agent sh -c \"{command}\"")).expect_success();
}

/// The host and the text of each line that [`log`] has added.
fn marks(output: &str) -> Vec<String> {
    let marked = output.lines().filter(|line| line.contains(" mark "));
    marked.map(|line| line.splitn(3, ' ').nth(2).unwrap().replace(" mark ", " ")).collect()
}

#[test]
fn logs_are_merged_long() {
    let Some(rig) = Rig::new("logs_are_merged") else { return };
    let [h1, h2] = rig.hosts(["h1", "h2"]);
    let cluster = rig.cluster(HOSTS);
    for (host, text) in [(&h2, "a"), (&h1, "b"), (&h2, "c\\033[2J"), (&h1, "d")] {
        log(host, text);
    }
    let logs = |options: &[&str]| cluster.run(&[&["logs", "mesos-slave"], options].concat());
    let all = logs(&[]).expect_success().stdout;
    assert_eq!(marks(&all), ["h2 a", "h1 b", "h2 c[2J", "h1 d"], "{all}");
    let last = logs(&["-n", "4"]).expect_success().stdout;
    assert!(last.lines().count() == 4 && all.ends_with(&last), "{last}");
    let events = logs(&["--output", "json"]).events();
    let time =
        events.iter().find(|it| it["message"] == "mark b").unwrap()["time"].as_str().unwrap();
    assert_eq!(marks(&logs(&["--since", time]).stdout), marks(&all)[1..]);
    assert_eq!(marks(&logs(&["--since", "1h", "--until", time]).stdout), marks(&all)[..2]);
    cluster.run(&["logs", "balancer"]).expect_refused();

    let follower =
        rig.start_mesoform(&["logs", "agent", "-f", "--since", time, "-i", "cluster.ini"]);
    let expect_marks = |count| {
        eventually("the lines arrive", TIMEOUT, || marks(&follower.stdout()).len() >= count)
    };
    let reader_runs = |host: &Host| host.run("busybox pidof journalctl").success();
    eventually("both journals are followed", TIMEOUT, || {
        marks(&follower.stdout()).len() == 3 && [&h1, &h2].into_iter().all(reader_runs)
    });
    log(&h1, "e");
    expect_marks(4);
    h2.run("kill $(busybox pidof sshd); systemctl restart ssh").expect_success();
    log(&h2, "f");
    expect_marks(5);
    follower.interrupt();
    let followed = follower.wait(TIMEOUT).expect_code(130).expect_output("connecting again");
    assert_eq!(marks(&followed.stdout), ["h1 b", "h2 c[2J", "h1 d", "h1 e", "h2 f"]);
    eventually("nothing stays on the hosts", TIMEOUT, || ![&h1, &h2].into_iter().any(reader_runs));

    h2.kill();
    assert_eq!(marks(&logs(&[]).expect_unreachable().stdout), ["h1 b", "h1 d", "h1 e"]);
}

#[test]
fn logs_are_followed_through_a_reboot_long() {
    let Some(rig) = Rig::new("logs_are_followed_through_a_reboot") else { return };
    let h1 = rig.host("h1");
    rig.write_inventory("[masters]\nh1\n[agents]\nh1\n");
    let follower = rig.start_mesoform(&["logs", "all", "--follow", "-i", "cluster.ini"]);
    eventually("the journal is followed", TIMEOUT, || {
        h1.run("busybox ps | grep -e '--follo[w]'").success()
    });
    log(&h1, "before");
    eventually("the first line arrives", TIMEOUT, || follower.stdout().contains("mark before"));
    h1.kill();
    h1.boot();
    log(&h1, "after");
    eventually("the next line arrives", TIMEOUT, || follower.stdout().contains("mark after"));
    assert_eq!(marks(&follower.stdout()).len(), 2, "{}", follower.stdout());
}
