//! Voters (servers of the key-value store, the quorum) are added to and removed from the inventory,
//! and `up` changes the members of the running quorum. A voter with an empty disk joins again.

use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, eventually};

use crate::quorum_lost_and_recovered::{assert_kept, write_during};
use crate::suggested_commands::{commands_in, run_mesoform};

const TIMEOUT: Duration = Duration::from_secs(180);
/// A folder with old data, as a restore leaves it behind. `up --prune` must keep it.
const LAST_COPY: &str = "/var/lib/mesoform/quorum/.replaced-story";

fn inventory(voters: &str) -> String {
    format!("[quorum]\n{voters}\n\n[mesos_masters]\nh1\nh2\n\n[mesos_slaves]\nh1\nh2\n")
}

#[test]
fn quorum_grows_and_shrinks_long() {
    let Some(rig) = Rig::with_binary("quorum_grows_and_shrinks") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3", "h4", "h5"]);
    let cluster_with = |voters: &str| rig.cluster(&inventory(voters));
    let one = cluster_with("h1");
    one.up().expect_success();
    let web = one.create_web("/web", 2);
    let prober = web.probe(&web.expect_responding(2));

    let acknowledged = write_during(&one, &hosts[..1], || {
        let three = cluster_with("h[1:3]");
        let output = three.check().expect_success();
        for host in ["h2", "h3"] {
            assert!(output.has_output(&format!("{host}: add its voter to the quorum")), "{output}");
        }
        three.up().expect_success().expect_output("add its voter to the quorum");
        expect_voters(&three, &hosts[0], "h1 h2 h3");
        rig.log("three members vote");
        let five = cluster_with("h[1:5]");
        five.up().expect_success();
        expect_voters(&five, &hosts[0], "h1 h2 h3 h4 h5");
        rig.log("five vote");

        // h2 remains a master, and h3 is removed.
        let three = cluster_with("h1\nh4\nh5");
        three.up().expect_success().expect_output("`mesoform up --prune` removes them");
        expect_voters(&three, &hosts[0], "h1 h2 h3 h4 h5");
        let advice = "h3 is a member of the quorum, but not a voter in the inventory; \
            `mesoform up --prune -i ";
        eventually("the status suggests `up --prune`", TIMEOUT, || {
            three.status().has_output(advice)
        });
        hosts[1].run(&format!("mkdir {LAST_COPY}")).expect_success();
        let output = three.run(&["up", "--prune", "--check"]).expect_success();
        for host in ["h2", "h3"] {
            assert!(
                output.has_output(&format!("{host}: remove its voter from the quorum")),
                "{output}"
            );
        }
        // Simulates an interrupted run that has removed the member h2, but not its files.
        let h2 = id_of(&three, &hosts[0], "h2");
        three.etcdctl(&[&hosts[0]], &["member", "remove", &h2]).expect_success();
        let output = three.run(&["up", "--prune", "--check"]).expect_success();
        assert!(output.has_output("h2: remove the quorum, with its data"), "{output}");
        let output = three.run(&["up", "--prune"]).expect_success();
        assert!(output.has_output(&format!("started, is in {LAST_COPY};")), "{output}");
        expect_voters(&three, &hosts[0], "h1 h4 h5");
        rig.log("three members vote again");
    });

    assert_eq!(hosts[1].service("quorum").state(), "inactive");
    hosts[1].run("ls /etc/mesoform/quorum.yml").expect_code(2);
    let left = hosts[1].run("ls -A /var/lib/mesoform/quorum").expect_success();
    assert_eq!(left.text(), LAST_COPY.rsplit('/').next().unwrap(), "{left}");
    let three = cluster_with("h1\nh4\nh5");
    three.run(&["up", "--prune"]).expect_success().expect_output("0 changes");
    three.expect_healthy();
    assert_kept(&three, &hosts[3..], &acknowledged);
    rig.log(&format!("{} writes were acknowledged, and all are there", acknowledged.len()));
    rig.log(&format!("the app answered all {} probe requests", prober.expect_all_answered()));
    remove_master(&rig, &hosts);
}

/// Removes the leading master from the inventory. Its host remains an agent.
fn remove_master(rig: &Rig, [h1, h2, ..]: &[Host; 5]) {
    let fewer = "[quorum]\nh1\nh4\nh5\n\n[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\nh2\n";
    let fewer = rig.cluster(fewer);
    let output = fewer.check().expect_success();
    assert!(output.has_output("h2: the master is still installed"), "{output}");
    let leads = "the master on h2 leads, but it is not in the inventory";
    let status_of_h1 = || fewer.run(&["status", "--limit", "h1"]);
    if !status_of_h1().has_output(leads) {
        h1.service("master").kill();
    }
    eventually("the master on h2 leads", TIMEOUT, || status_of_h1().has_output(leads));
    let commands = commands_in(&status_of_h1(), leads);
    let [prune] = &commands[..] else { panic!("{commands:?}") };
    let output = run_mesoform(&fewer, prune).expect_success();
    for service in ["master", "scheduler"] {
        assert!(output.has_output(&format!("h2: remove the {service}, with its data")), "{output}");
        assert_eq!(h2.service(service).state(), "inactive");
        h2.run(&format!("ls -d /etc/mesoform/{service}.yml /var/lib/mesoform/{service}"))
            .expect_code(2);
    }
    fewer.run(&["up", "--prune"]).expect_success().expect_output("0 changes");
    fewer.expect_healthy();
    fewer.app("/web").expect_responding(2);
    rig.log("h2 is an agent only");
}

/// Starts a cluster with the app `/web` on h1 and h2, and replaces the voter of h3. In the end, h4
/// is a voter instead of h3, which is switched off.
pub fn voter_replaced(rig: &Rig, hosts: &[Host; 4]) {
    let cluster_with = |voters: &str| rig.cluster(&inventory(voters));
    let cluster = cluster_with("h[1:3]");
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 2);
    let prober = web.probe(&web.expect_responding(2));
    let before = ids(&cluster, &hosts[0]);

    let acknowledged = write_during(&cluster, &hosts[..1], || {
        // The disk is replaced in the same machine.
        hosts[2].run("systemctl stop mesoform-quorum && rm -rf /var/lib/mesoform/quorum/*");
        cluster.up().expect_success();
        expect_voters(&cluster, &hosts[0], "h1 h2 h3");
        let after = ids(&cluster, &hosts[0]);
        assert_eq!(
            before.iter().filter(|id| after.contains(id)).count(),
            2,
            "{before:?} {after:?}"
        );
        rig.log("h3 votes under a new id");

        // The machine is replaced.
        hosts[2].kill();
        let other = cluster_with("h1\nh2\nh4");
        let output = other.run(&["up", "--prune", "--check"]).expect_success();
        assert!(output.has_output("h4: add its voter to the quorum"), "{output}");
        assert!(output.has_output("h3: remove its voter from the quorum"), "{output}");
        other.run(&["up", "--prune"]).expect_success();
        expect_voters(&other, &hosts[0], "h1 h2 h4");
        rig.log("h4 votes in the place of h3");
    });
    let other = cluster_with("h1\nh2\nh4");
    assert_kept(&other, &[hosts[0].clone(), hosts[1].clone(), hosts[3].clone()], &acknowledged);
    rig.log(&format!("the app answered all {} probe requests", prober.expect_all_answered()));
}

/// Waits until exactly these voters are members, without learners.
#[track_caller]
pub fn expect_voters(cluster: &Cluster<'_>, voter: &Host, names: &str) {
    let mut output = String::new();
    eventually(&format!("the voters are {names}"), TIMEOUT, || {
        output = cluster.etcdctl(&[voter], &["member", "list"]).stdout;
        let mut voters: Vec<&str> = Vec::new();
        for line in output.lines() {
            // The id, status, name, URL for peers, URL for clients, and whether it is a learner.
            let fields: Vec<&str> = line.split(", ").collect();
            if fields.len() < 6 || fields[5] != "false" {
                return false;
            }
            voters.push(fields[2]);
        }
        voters.sort_unstable();
        voters.join(" ") == names
    });
}

/// Id of the member with this name.
pub fn id_of(cluster: &Cluster<'_>, voter: &Host, name: &str) -> String {
    let list = cluster.etcdctl(&[voter], &["member", "list"]).expect_success();
    let found = list.stdout.lines().find(|line| line.split(", ").nth(2) == Some(name));
    found.unwrap_or_else(|| panic!("{list}")).split(", ").next().unwrap().to_owned()
}

fn ids(cluster: &Cluster<'_>, voter: &Host) -> Vec<String> {
    let list = cluster.etcdctl(&[voter], &["member", "list"]).expect_success();
    list.stdout.lines().filter_map(|line| Some(line.split_once(", ")?.0.to_owned())).collect()
}
