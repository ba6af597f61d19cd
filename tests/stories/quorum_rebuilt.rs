//! All voters of the quorum (the key-value store) lose their data, and a new quorum starts empty.
//! Agents refuse the masters that use it and explain why, until the operator accepts the new
//! quorum. The agents' tasks continue until their framework is removed. A part of the test
//! `two_operators_at_once`.

use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, Task, eventually};
use serde_json::Value;

use crate::suggested_commands::{commands_for, run_mesoform};

const TIMEOUT: Duration = Duration::from_secs(180);
const MASTER_PORT: u16 = 5050;
/// The command that mesoform suggests.
const ACCEPT_QUORUM: &str = "mesoform restart agent --accept-quorum";
/// The problem that `status` reports when no voter has data.
const LOST_QUORUM: &str = "the data of the quorum is lost";
/// The services, in the order in which they are stopped.
const SERVICES: [&str; 3] = ["scheduler", "master", "quorum"];

/// The three hosts have all roles, and `web` has three instances.
pub fn quorum_rebuilt(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host; 3], web: &App<'_>) {
    let old = web.expect_responding(3);
    let prober = web.probe(&old);

    lose_all_voters(hosts);
    rig.log("all voters' data is lost");
    // No new quorum starts without the operator's confirmation.
    for args in [&["status"][..], &["up"], &["restart", "quorum"]] {
        let output = cluster.run(args).expect_output(LOST_QUORUM);
        assert_eq!(output.code, if args == ["status"] { 2 } else { 1 }, "{output}");
        output
            .expect_output("restore a backup with `mesoform restore FILE")
            .expect_output("without a backup, `mesoform restart quorum");
    }
    hosts.iter().for_each(|host| assert_eq!(host.service("quorum").state(), "inactive"));
    cluster.run(&["restart", "quorum", "--yes"]).expect_success();
    // Waiting does not help, so `up` fails at once and prints the remedy.
    let up = cluster
        .up()
        .expect_problem()
        .expect_output("has accepted messages from the masters of quorum");
    up.expect_output(ACCEPT_QUORUM).expect_output("waiting does not help");
    cluster.check().expect_success().expect_output("0 changes");
    let status = cluster.status().expect_problem().expect_output(ACCEPT_QUORUM);
    println!("{status}");
    for host in hosts {
        eventually("the agent explains why it waits", TIMEOUT, || {
            let status = host.service("agent").status();
            status.contains("has accepted messages from masters of quorum")
                && status.contains(ACCEPT_QUORUM)
        });
    }
    eventually("the API shows that the apps are lost", TIMEOUT, || {
        cluster.call_api("GET", "/v2/apps/web", None).status == 404
    });

    // Without a terminal for the confirmation, nothing is changed.
    let refused = cluster.run(&["restart", "agent", "--accept-quorum"]).expect_refused();
    refused.expect_output("h3: has accepted quorum").expect_output("--yes");
    assert_eq!(cluster.health()["agents_registered"], 0);
    let accepted = cluster.run(&["restart", "agent", "--accept-quorum", "--yes"]);
    println!("{}", accepted.expect_success().expect_output("3 agents accepted the quorum"));
    let status = cluster.expect_healthy();
    rig.log(&format!("accepted\n{status}"));
    let again = cluster.run(&["restart", "agent", "--accept-quorum", "--yes"]);
    again.expect_success().expect_output("0 agents accepted");

    let answers = prober.expect_all_answered();
    rig.log(&format!("the old instances gave {answers} answers"));
    tear_down_disconnected_framework(cluster, hosts);
    eventually("the old instances end", TIMEOUT, || !old.iter().any(|task| web.answers(task)));
    let new = cluster.create_web("/web", 3).expect_responding(3);
    assert!(new.iter().all(|task| !ids(&old).contains(&&task.id)), "{old:?} {new:?}");
    // The agents still accept the new quorum after a restart, and `up` finds nothing to change.
    cluster.restart("agent").expect_success();
    cluster.up().expect_success().expect_output("0 changes on 3 hosts");
    assert_eq!(web.expect_responding(3), new);
    rig.log("the app runs again");
}

/// A part of the test `backup_and_restore_long`. After all voters have lost their data, the backup can
/// be restored at once. It can also be restored after an empty quorum has started, whose masters
/// the agents refuse. The app `/web` must have two instances.
pub fn lost_data_is_restored(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host], web: &App<'_>) {
    let tasks = web.expect_responding(2);
    let file = rig.dir().join("quorum.backup").display().to_string();
    cluster.run(&["backup", "-o", &file]).expect_success();
    let restore_as_suggested = |commands: &[String]| {
        let restore = commands.iter().find(|command| command.contains("restore")).unwrap();
        println!("{}", run_mesoform(cluster, &restore.replace("FILE", &file)).expect_success());
        assert_eq!(web.expect_responding(2), tasks, "the running tasks are known and continue");
    };
    lose_all_voters(hosts);
    restore_as_suggested(&commands_for(cluster, LOST_QUORUM));
    rig.log("the lost data is restored");

    lose_all_voters(hosts);
    let commands = commands_for(cluster, LOST_QUORUM);
    let [_, restart] = &commands[..] else { panic!("{commands:?}") };
    run_mesoform(cluster, restart).expect_success();
    for host in hosts {
        let start = "systemctl start --no-block mesoform-master mesoform-scheduler";
        host.run(start).expect_success();
    }
    restore_as_suggested(&commands_for(
        cluster,
        "its agent has accepted messages from the masters",
    ));
    rig.log("the data is restored after an empty quorum had started");
}

/// Stops all schedulers, masters and voters, and deletes the voters' data. Agents and their tasks
/// continue to run.
fn lose_all_voters(hosts: &[Host]) {
    for service in SERVICES {
        hosts.iter().for_each(|host| host.service(service).stop());
    }
    for host in hosts {
        host.run("rm -r /var/lib/mesoform/quorum/*").expect_success();
    }
}

/// Tears down the framework of the old tasks with the request that `status` suggests.
#[track_caller]
fn tear_down_disconnected_framework(cluster: &Cluster<'_>, hosts: &[Host]) {
    let mut advice = String::new();
    eventually("the status warns of the disconnected framework", TIMEOUT, || {
        let health = cluster.health();
        let is_about_framework = |warning: &&Value| {
            let text = warning["what"].as_str().unwrap_or_default();
            text.starts_with("3 tasks of the disconnected framework")
        };
        let mut warnings = health["warnings"].as_array().into_iter().flatten();
        // `cure` is the JSON key for the suggested fix.
        let found = warnings.find(is_about_framework).and_then(|warning| warning["cure"].as_str());
        advice = found.unwrap_or_default().to_owned();
        found.is_some()
    });
    let form = advice.split_whitespace().find(|word| word.starts_with("frameworkId=")).unwrap();
    let url = advice.rsplit(' ').next().unwrap();
    let path_on = |host: &Host| url.strip_prefix(&format!("{}:{MASTER_PORT}", host.address()));
    let (leader, path) = hosts.iter().find_map(|host| Some((host, path_on(host)?))).expect(url);
    let request = cluster.request("POST", leader, MASTER_PORT, path).body(form);
    cluster.send(&request).expect_status(200);
}

fn ids(tasks: &[Task]) -> Vec<&String> {
    tasks.iter().map(|task| &task.id).collect()
}
