//! `doctor` finds what keeps a cluster from working, and its commands cure it. `up` names a port that it waits for.

use std::time::{Duration, Instant};

use mesoform_tests::{Cluster, Host, Rig, eventually};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(120);
const THREE: &str = "[masters]\nh[1:3]\n[agents]\nh[1:3]\n";

/// The findings, without those that depend on this machine's disk, and on the hosts' lack of Docker.
fn findings(cluster: &Cluster<'_>) -> Vec<Value> {
    let mut events = cluster.run(&["doctor", "--output", "json"]).events();
    assert_eq!(events.last().unwrap()["event"], "summary");
    let is_expected = |it: &Value| {
        it["severity"] == "warning" && (it["check"] == "disks" || it["check"] == "engine")
    };
    events.retain(|it| it["event"] == "finding" && !is_expected(it));
    events
}

/// Expects findings with these texts, runs all commands, and expects that nothing is left.
#[track_caller]
fn cure(cluster: &Cluster<'_>, hosts: &[Host], expected: &[&str]) {
    let found = findings(cluster);
    println!("{:#}", Value::from(found.clone()));
    for text in expected {
        assert!(
            found.iter().any(|it| it["what"].as_str().unwrap().contains(text)),
            "no finding has {text:?}"
        );
    }
    for finding in found {
        assert_eq!(finding["cure_on_hosts"], true, "{finding}");
        for host in hosts
            .iter()
            .filter(|host| finding["hosts"].as_array().unwrap().contains(&host.name().into()))
        {
            host.run(&format!("cd / && {}", finding["cure"].as_str().unwrap())).expect_success();
        }
    }
    assert_eq!(findings(cluster), [Value::Null; 0]);
}

#[test]
fn blocked_port_is_named_long() {
    let Some(rig) = Rig::new("blocked_port_is_named") else { return };
    let [m1, a1] = rig.hosts(["m1", "a1"]);
    let cluster = rig.cluster("[masters]\nm1\n[agents]\na1\n");
    m1.filter("-I INPUT -p tcp --dport 5055 -j DROP");
    a1.filter("-I INPUT -p tcp --dport 5051 -j REJECT");
    let before = [&m1, &a1].map(Host::list_with_times);
    let doctor = cluster.run(&["doctor"]).expect_problem();
    let doctor =
        doctor.expect_output("a1, m1 cannot connect to port 5055 (master) of m1: no answer");
    println!("{}", doctor.expect_output("m1 cannot connect to port 5051 (agent) of a1: rejected"));
    for (host, before) in [&m1, &a1].into_iter().zip(before) {
        before.expect_same(&host.list_with_times());
        assert_eq!(host.run("ss -Hltunp | grep systemd-socket").text(), "");
    }
    assert!(!rig.dir().join(".mesoform").exists());
    let cures = findings(&cluster);
    assert_eq!(cures.len(), 2, "{cures:#?}");

    let (up, begin) = (rig.start_mesoform(&["up", "-i", "cluster.ini"]), Instant::now());
    eventually("`up` names the port", TIMEOUT, || {
        up.stderr().contains("a1, m1 cannot connect to port 5055 (master) of m1")
    });
    rig.log(&format!("`up` has named the port {:?} after its start", begin.elapsed()));
    for (host, finding) in [&a1, &m1].into_iter().zip(cures) {
        // These hosts have no iptables of their own.
        let rules = host
            .run(&format!("iptables() {{ echo \"$@\"; }}; {}", finding["cure"].as_str().unwrap()));
        rules.expect_success().stdout.lines().for_each(|rule| host.filter(rule));
    }
    up.wait(TIMEOUT).expect_success();
    assert_eq!(findings(&cluster), [Value::Null; 0]);
}

/// Each host has another firewall, which lets only SSH pass. The cluster works with only the ports that `doctor` opens.
#[test]
fn commands_of_doctor_open_firewalls_long() {
    let Some(rig) = Rig::new("commands_of_doctor_open_firewalls") else { return };
    let hosts = ["h1", "h2", "h3", "h4"].map(|name| rig.server_host(name));
    let firewalls = [
        "ufw allow 22/tcp && ufw deny 2380 && ufw logging off && ufw --force enable",
        "systemctl start firewalld && firewall-cmd --zone work --add-interface host0",
        "iptables -A INPUT -i host0 -p tcp --syn ! --dport 22 -j REJECT && iptables -A INPUT -i host0 -p udp -j DROP",
        "nft 'add table inet own; add chain inet own in { type filter hook input priority 0; };
            add rule inet own in iifname host0 ct state new th dport != 22 drop'",
    ];
    hosts
        .iter()
        .zip(firewalls)
        .for_each(|(host, command)| drop(host.run(command).expect_success()));
    let cluster = rig.cluster(&format!(
        "{THREE}h4\n[all:vars]\nmesoform_overlay=yes\nmesoform_domain=example.com\n"
    ));
    cure(
        &cluster,
        &hosts,
        &[
            "ufw is active",
            "firewalld is active",
            "iptables is active",
            "nftables is active",
            "4789/udp",
        ],
    );
    cluster.up().expect_success();
    cluster.expect_healthy();
    assert_eq!(findings(&cluster), [Value::Null; 0]);

    hosts[2].run("iptables -I INPUT -p udp --dport 4789 -j DROP").expect_success();
    cure(&cluster, &hosts, &["port 4789/udp (overlay) of h3"]);
}

#[test]
fn commands_of_doctor_repair_hosts_long() {
    let Some(rig) = Rig::new("commands_of_doctor_repair_hosts") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let [h1, h2, h3] = &hosts;
    let cluster = rig.cluster(&format!(
        "{THREE}h3 mesoform_address=three.test\n[all:vars]\nmesoform_task_user=apps\n"
    ));
    h1.run("mount -t tmpfs -o noexec none /opt && echo 127.0.1.1 three.test >>/etc/hosts")
        .expect_success();
    h2.run("systemd-run --unit old-web busybox httpd -f -p 8080").expect_success();
    eventually("the port is in use", TIMEOUT, || h2.run("ss -ltn").has_output(":8080"));
    cure(
        &cluster,
        &hosts,
        &[
            "noexec",
            "cannot resolve three.test",
            "leads to the host itself",
            "port 8080",
            "\"apps\"",
        ],
    );
    h2.run("ip link set host0 mtu 1400").expect_success();
    cure(&cluster, &hosts, &["h2 has 1400"]);
    cluster.up().expect_success();

    h3.filter(&format!("-I INPUT -s {} -m length --length 1350:65535 -j DROP", h1.address()));
    h2.kill();
    let doctor = cluster.run(&["doctor"]).expect_unreachable().expect_output("h2: no connection");
    println!("{}", doctor.expect_output("h1: small packets reach h3, but those of 1400 bytes"));
}

#[test]
fn engines_clocks_and_disks_are_checked_long() {
    let Some(rig) = Rig::new("engines_clocks_and_disks_are_checked") else { return };
    let ([docker], podman) = (rig.docker_hosts(["h1"]), rig.podman_host("h2"));
    podman.boot();
    let cluster = rig.cluster("[masters]\nh1\n[agents]\nh1\nh2 ansible_user=admin\n");
    docker.run("systemctl start docker").expect_success();
    podman.run("systemctl start podman.socket").expect_success();
    cluster
        .run(&["doctor"])
        .expect_success()
        .expect_output("Docker 2")
        .expect_output("Podman on 1 host");

    docker.run("systemctl stop docker.socket docker").expect_success();
    podman
        .run("systemctl stop podman.socket podman; mount -t tmpfs -o size=8m none /opt")
        .expect_success();
    // The hosts share the clock of this machine, so only `date` is wrong.
    let date = r#"printf '#!/bin/sh\nexec /bin/date -d "+5 min" "$@"\n' >/usr/local/bin/date"#;
    docker.run(&format!("{date} && chmod 755 /usr/local/bin/date")).expect_success();
    let doctor = cluster.run(&["doctor"]).expect_problem();
    for text in [
        "h1: docker.service is not running",
        "enable --now podman.socket",
        "h2: /opt has 8 MiB free",
        "s ahead of the clock",
    ] {
        assert!(doctor.has_output(text), "{text}: {doctor}");
    }
}
