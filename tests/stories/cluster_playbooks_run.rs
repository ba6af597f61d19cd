//! The playbooks for the operators of a cluster, under mesoform and under Ansible.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use mesoform_tests::{Rig, eventually};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(60);
const CLUSTER: &str = "[masters]\nh1\nh2\nh3\n\n[agents]\nh2\nh3\n";

fn playbook(name: &str) -> String {
    format!("{}/../playbooks/{name}.yml", env!("CARGO_MANIFEST_DIR"))
}

/// Each host has another firewall, which lets only SSH pass.
#[test]
fn firewalls_are_opened_long() {
    let Some(rig) = Rig::new("firewalls_are_opened") else { return };
    let [h1, h2, h3] = ["h1", "h2", "h3"].map(|name| rig.server_host(name));
    h1.run("ufw allow 22/tcp && ufw logging off && ufw --force enable").expect_success();
    h2.run("systemctl start firewalld").expect_success();
    h3.run(
        "iptables -A INPUT -i lo -j ACCEPT && iptables -A INPUT -p tcp --dport 22 -j ACCEPT &&
        iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT && iptables -P INPUT DROP",
    )
    .expect_success();
    let cluster = rig.cluster(CLUSTER);
    let clients = format!("{{\"client_networks\": [\"{}\"]}}", rig.operator_address());
    let file = playbook("firewall");
    let args = [file.as_str(), "-i", "cluster.ini", "-e", &clients];
    rig.mesoform(&[&["play"], &args[..]].concat()).expect_success().expect_no_output("changed=0");
    cluster.up().expect_success();
    cluster.expect_healthy();
    for host in [&h1, &h2, &h3] {
        assert_eq!(cluster.call_api_at(host, "GET", "/v2/apps", None).status, 200);
    }
    let again = rig.ansible().playbook(&args).expect_success();
    assert_eq!(again.text().matches("changed=0").count(), 3, "{again}");
}

#[test]
fn hosts_are_rebooted_and_backed_up_long() {
    let Some(rig) = Rig::with_binary("hosts_are_rebooted_and_backed_up") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster(CLUSTER);
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 2);
    web.expect_responding(2);
    let volume = json!({ "containerPath": "data", "persistent": { "size": 16 } });
    let container = json!({ "type": "MESOS", "volumes": [volume] });
    let database =
        cluster.create_app("/db", &json!({ "cmd": "sleep 10000", "container": container }));
    database.expect_running(1);
    let home = database.state()["tasks"][0]["host"].take();
    let ansible = rig.ansible();
    let [backup, reboot] = ["backup", "reboot"].map(playbook);
    ansible.playbook(&[&backup, &reboot, "-i", "cluster.ini", "--syntax-check"]).expect_success();

    let schedule = ["-e", "backup_count=2", "-e", "backup_schedule=*:*:0/2"];
    let play = || rig.mesoform(&[&["play", &backup, "-i", "cluster.ini"], &schedule[..]].concat());
    play().expect_success();
    play().expect_success().expect_no_output("changed:");
    // `ls *.backup` would fail if the timer deleted one of its arguments meanwhile.
    let backups = || -> BTreeSet<PathBuf> {
        let entries = fs::read_dir(hosts[0].root().join("var/backups/mesoform")).unwrap();
        let paths = entries.map(|entry| entry.unwrap().path());
        paths.filter(|path| path.extension().is_some_and(|ending| ending == "backup")).collect()
    };
    let first = backups().pop_first().unwrap();
    // This needs two runs, and systemd may delay each by a minute.
    eventually("the timer replaces the oldest backup", 3 * TIMEOUT, || !backups().contains(&first));
    hosts[0].run("systemctl stop backup-quorum.timer").expect_success();
    fs::copy(backups().last().unwrap(), rig.dir().join("quorum.backup")).unwrap();
    rig.log("the voters make backups");

    let binary = format!("mesoform={}", std::env::var("MESOFORM_BIN").unwrap());
    let broken = hosts.iter().find(|host| home == host.name()).unwrap();
    broken.run("echo nonsense >/etc/apt/sources.list").expect_success();
    rig.mesoform(&["play", &reboot, "-i", "cluster.ini", "-e", &binary, "-l", broken.name()])
        .expect_problem()
        .expect_output("was not rebooted");
    database.expect_running(1);
    // The hosts reach no package archive.
    hosts.iter().for_each(|host| drop(host.run(": >/etc/apt/sources.list").expect_success()));
    web.expect_no_downtime(|| {
        let mut play = rig.start_mesoform(&["play", &reboot, "-i", "cluster.ini", "-e", &binary]);
        for host in &hosts {
            eventually("the next host shuts down", 3 * TIMEOUT, || {
                assert!(play.is_running(), "{}{}", play.stdout(), play.stderr());
                !host.has_power()
            });
            if home == host.name() {
                eventually("the database that waits is a problem", 2 * TIMEOUT, || {
                    cluster
                        .run(&["status"])
                        .text()
                        .contains("has the volume data; `mesoform volume move")
                });
            }
            // A reboot ends systemd-nspawn, so the test has to start the host again.
            host.boot();
        }
        play.wait(3 * TIMEOUT).expect_success();
    });
    cluster.expect_healthy().expect_no_output("drained");
    database.expect_running(1);
    rig.log("all hosts have rebooted");

    cluster.run(&["restore", "quorum.backup", "--overwrite", "--yes"]).expect_success();
    web.expect_responding(2);
}
