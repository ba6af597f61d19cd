//! Runs the commands that `mesoform status` suggests, exactly as it prints them.

use std::slice;
use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, Run, eventually};
use serde_json::json;

use crate::quorum_grows_and_shrinks::id_of;
use crate::voters::{leading_host, lose_disks, start_voters, stop_voters};

const TIMEOUT: Duration = Duration::from_secs(180);
/// Maximum number of suggested commands to run before the test fails.
const MAX_COMMANDS: usize = 6;
/// Leaves the host as if its system had been installed again. The tasks are stopped through their
/// slice: the unit of a task disappears when the task ends, and `systemctl` fails for a missing unit.
const REINSTALL: &str = "systemctl stop mesoform-agent mesoform-dns mesoform-dns-address && \
    systemctl stop mesoform-tasks.slice mesoform-certificates.timer mesoform-scheduler mesoform-master mesoform-quorum && \
    rm -rf /etc/mesoform /opt/mesoform /var/lib/mesoform /run/mesoform* && \
    find /etc/systemd/system -name 'mesoform-*' -delete && systemctl daemon-reload";

/// Makes the clock of a host look wrong until an NTP client starts there. Test hosts share the
/// clock of the machine, so the script installs a fake `date`, which the fake NTP client removes.
const WRONG_CLOCK: &str = "set -e
cat >/usr/local/bin/date <<'END'
#!/bin/sh
exec /usr/bin/date -d '+1 hour' \"$@\"
END
chmod 755 /usr/local/bin/date
mkdir -p /etc/systemd/ntp-units.d
echo story-ntp.service >/etc/systemd/ntp-units.d/story.list
cat >/etc/systemd/system/story-ntp.service <<'END'
[Service]
ExecStart=/bin/sh -c 'rm -f /usr/local/bin/date; exec sleep infinity'

[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload";

/// Other tests run the commands that mesoform suggests for these problems: lost and competing
/// quorums, certificates, full disks, an external etcd, unlisted services, drained hosts, and
/// unknown host keys.
#[test]
fn suggested_commands_long() {
    let Some(rig) = Rig::with_binary("suggested_commands") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let [h1, h2, h3] = &hosts;
    let cluster_with = |agents: &str| {
        rig.cluster(&format!("[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\n{agents}\n"))
    };
    let cluster = cluster_with("h[1:3]");
    let is_healthy = |status: &Run| status.success() && !status.has_output("warning: ");
    // Nothing is installed.
    run_suggested_commands(&cluster, &hosts, is_healthy);
    rig.log("the cluster runs");
    let web = cluster.create_web("/web", 2);
    web.expect_responding(2);

    h2.service("agent").pause_without_watchdog();
    run_suggested_commands(&cluster, &hosts, is_healthy);
    rig.log("an agent that hung runs again");

    hosts.iter().for_each(|host| host.service("master").stop());
    let show_log = commands_for(&cluster, "the leading scheduler is not connected").remove(0);
    let log = leading_host(&cluster, &hosts, "leading_scheduler").run(&show_log).expect_success();
    assert!(log.has_output("master"), "{log}");
    run_suggested_commands(&cluster, &hosts, is_healthy);
    rig.log("the masters run again");

    h3.run(WRONG_CLOCK).expect_success();
    assert!(cluster.status().has_output("h3: its clock is"));
    run_suggested_commands(&cluster, &hosts, is_healthy);
    h3.run("systemctl is-enabled story-ntp").expect_success();
    rig.log("an NTP client runs");

    h1.service("scheduler").stop();
    h1.run("systemctl disable --now mesoform-agent; rm /etc/mesoform/agent.yml").expect_success();
    h2.run("echo broken > /etc/mesoform/pki/agent.crt").expect_success();
    // As after an interrupted `up` that changes the port.
    h2.run("sed -i 's/:5050/:5059/' /etc/mesoform/master.yml").expect_success();
    assert!(cluster.status().has_output("settings from before the last `mesoform up`"));
    h3.run(REINSTALL).expect_success();
    run_suggested_commands(&cluster, &hosts, is_healthy);
    rig.log("a service runs again, a certificate is new, and an agent and a host are installed");

    h1.service("scheduler").stop();
    stop_voters(&hosts[..2]);
    assert!(cluster.status().has_output("h1: these services are not running: quorum, scheduler"));
    run_suggested_commands(&cluster, &hosts, is_healthy);
    rig.log("the quorum has consensus again");
    a_voter_loses_its_vote(&cluster, &hosts, is_healthy);
    rig.log("all voters vote again");

    // The agent of h3 is not in the inventory any more.
    web.scale(3).expect_status(200);
    web.expect_responding(3);
    let on_h3 = create_single_instance_on(&cluster, h3);
    let fewer = cluster_with("h[1:2]");
    assert!(fewer.status().has_output("warning: the agent on h3 receives tasks"));
    on_h3.expect_no_downtime(|| run_suggested_commands(&fewer, &hosts, is_healthy));
    assert_ne!(h3.service("agent").state(), "active");
    assert_eq!(web.answering().len(), 3, "its instance was replaced before it ended");
}

/// Creates an app with a health check whose only instance runs on this host, and may move to another one.
fn create_single_instance_on<'a>(cluster: &'a Cluster<'a>, host: &Host) -> App<'a> {
    let mut definition = App::web_with_check("/single", 3);
    definition["constraints"] = json!([["hostname", "UNIQUE"]]);
    let app = cluster.create_app("/single", &definition);
    app.expect_healthy(3);
    for task in app.expect_running(3).iter().filter(|task| task.host != host.name()) {
        let path = format!("/v2/apps/single/tasks/{}?scale=true&force=true", task.id);
        cluster.call_api("DELETE", &path, None).expect_status(200);
    }
    assert_eq!(app.expect_running(1)[0].host, host.name());
    app
}

/// A voter is removed from the quorum (the key-value store), but not from the inventory. Then a
/// voter is removed and also loses its data: it joins again by itself, but cannot vote.
fn a_voter_loses_its_vote(
    cluster: &Cluster<'_>,
    hosts: &[Host],
    is_healthy: impl Fn(&Run) -> bool,
) {
    let follow_advice = |problem: &str| {
        eventually(problem, TIMEOUT, || cluster.status().has_output(problem));
        run_suggested_commands(cluster, hosts, &is_healthy);
    };
    let removed = remove_follower(cluster, hosts).name();
    follow_advice(&format!("{removed}: its voter is not a member of the quorum"));
    let removed = remove_follower(cluster, hosts);
    lose_disks(slice::from_ref(removed));
    start_voters(slice::from_ref(removed));
    let name = removed.name();
    follow_advice(&format!("{name}: its voter has the quorum's data, but no vote"));
}

/// Removes a voter that does not lead from the quorum, and returns its host.
fn remove_follower<'h>(cluster: &Cluster<'_>, hosts: &'h [Host]) -> &'h Host {
    let leader = leading_host(cluster, hosts, "quorum_leader");
    let follower = hosts.iter().find(|host| host.name() != leader.name()).unwrap();
    let id = id_of(cluster, leader, follower.name());
    cluster.etcdctl(&[leader], &["member", "remove", &id]).expect_success();
    follower
}

/// Repeatedly runs `status` and the first command that it suggests, until `is_healthy` is true.
#[track_caller]
pub fn run_suggested_commands(
    cluster: &Cluster<'_>,
    hosts: &[Host],
    is_healthy: impl Fn(&Run) -> bool,
) {
    let mut status = cluster.status();
    for _ in 0..MAX_COMMANDS {
        // Some problems resolve on their own: `status` suggests no command for them.
        eventually("the status is healthy or suggests a command", TIMEOUT, || {
            status = cluster.status();
            is_healthy(&status) || suggested_command(&status).is_some()
        });
        println!("{status}");
        if is_healthy(&status) {
            return;
        }
        expect_logs(hosts, &status);
        if let Some(command) = suggested_command(&status) {
            println!("{}", run(cluster, hosts, &command));
        }
    }
    panic!("these commands do not solve the problem\n{status}");
}

/// Waits until `status` reports a problem with this text, and returns the commands that it suggests for it.
#[track_caller]
pub fn commands_for(cluster: &Cluster<'_>, problem: &str) -> Vec<String> {
    let mut commands = Vec::new();
    eventually(&format!("the status suggests a command: {problem}"), TIMEOUT, || {
        commands = commands_in(&cluster.status(), problem);
        !commands.is_empty()
    });
    println!("{problem}: {commands:?}");
    commands
}

/// The commands that this output of `status` suggests for problems with this text.
pub fn commands_in(status: &Run, problem: &str) -> Vec<String> {
    suggestions(status, problem).into_iter().map(|(_, command)| command).collect()
}

/// Runs a suggested `mesoform` command. Adds `--yes` where needed, since the test has no terminal.
#[track_caller]
pub fn run_mesoform(cluster: &Cluster<'_>, command: &str) -> Run {
    let words: Vec<&str> = command.split_whitespace().collect();
    let ["mesoform", args @ ..] = &words[..] else { panic!("{command} is no mesoform command") };
    // `Cluster::run` adds the inventory, which a test may have changed since.
    let args = args.iter().position(|arg| *arg == "-i").map_or(args, |option| &args[..option]);
    let needs_confirmation = match args {
        ["down" | "restore", ..] | ["restart", "quorum", ..] => true,
        _ => args.contains(&"--accept-quorum"),
    };
    let yes: &[&str] = if needs_confirmation { &["--yes"] } else { &[] };
    cluster.run(&[args, yes].concat())
}

/// The host that has the problem, if any, and the suggested command.
type SuggestedCommand = (Option<String>, String);

/// All commands in the lines about problems that contain this text.
fn suggestions(status: &Run, problem: &str) -> Vec<SuggestedCommand> {
    let lines = |prefix: &'static str| {
        status.stdout.lines().filter_map(move |line| line.strip_prefix(prefix))
    };
    let lines = lines("wrong: ").chain(lines("warning: "));
    let commands_in = |line: &str| -> Vec<SuggestedCommand> {
        let host = line.split_once(": ").map(|(host, _)| host.to_owned());
        let commands = line.split('`').skip(1).step_by(2);
        commands.map(|command| (host.clone(), command.to_owned())).collect()
    };
    lines.filter(|line| line.contains(problem)).flat_map(commands_in).collect()
}

/// The first command that changes something and needs no backup.
fn suggested_command(status: &Run) -> Option<SuggestedCommand> {
    let is_testable =
        |command: &str| !command.starts_with("journalctl") && !command.contains("FILE");
    suggestions(status, "").into_iter().find(|(_, command)| is_testable(command))
}

/// Checks that the suggested `journalctl` commands print log lines.
#[track_caller]
pub fn expect_logs(hosts: &[Host], status: &Run) {
    for (name, command) in suggestions(status, "") {
        let host = hosts.iter().find(|host| Some(host.name()) == name.as_deref());
        if let (Some(host), true) = (host, command.starts_with("journalctl")) {
            // The last line is enough for the output of a failed test.
            let last = host.run(&format!("{command} | tail -n 1")).expect_success();
            assert!(!last.text().is_empty() && !last.has_output("No entries"), "{last}");
        }
    }
}

/// Runs a `mesoform` command on the operator's machine, and any other command on the host that has
/// the problem.
#[track_caller]
fn run(cluster: &Cluster<'_>, hosts: &[Host], (host, command): &SuggestedCommand) -> Run {
    if command.starts_with("mesoform ") {
        return run_mesoform(cluster, command);
    }
    let host = hosts.iter().find(|known| Some(known.name()) == host.as_deref());
    host.unwrap_or_else(|| panic!("where is {command} run?")).run(command).expect_success()
}
