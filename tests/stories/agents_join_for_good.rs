//! Agents join through the masters from one lasting document, with no program at the operator.

use crate::boots_from_user_data::has_joined;
use mesoform_tests::{App, Cluster, Host, Rig, eventually};
use serde_json::json;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(400);
const UNIT: &str = "mesoform-lasting-join";

fn render(cluster: &Cluster) -> String {
    cluster.run(&["render", "--cloud-config", "--lasting"]).expect_success().stdout
}

fn boot(host: &Host, document: &str) {
    host.write_user_data(document);
    host.boot();
}

#[track_caller]
fn expect_joined(host: &Host) {
    eventually("the host has joined", TIMEOUT, || {
        has_joined(host) && !host.run("test -e /etc/mesoform/join.json").success()
    });
}

#[track_caller]
fn expect_refused(host: &Host, cause: &str) {
    eventually(cause, TIMEOUT, || {
        host.run(&format!("journalctl -u {UNIT} -o cat")).has_output(cause)
    });
    assert!(!has_joined(host));
}

/// The seconds from the document's first command to the start of the first task.
fn time_to_first_task(host: &Host) -> f64 {
    let start = |unit: &str| {
        let shown = host.run(&format!(
            "systemctl show --value -p InactiveExitTimestampMonotonic '{unit}' | head -n 1"
        ));
        shown.text().parse::<f64>().unwrap() / 1e6
    };
    start("mesoform-task-*") - start(UNIT)
}

#[test]
fn agents_return_from_the_same_user_data_long() {
    let Some(rig) = Rig::new("agents_return") else { return };
    let _master = rig.host("m1");
    let [listed, unlisted, late] = ["a1", "spot-1", "spot-2"].map(|name| rig.cloud_host(name));
    let cluster = rig.cluster("[masters]\nm1\n[agents]\na1\n[all:vars]\nmesoform_join_from=10.77.0.0/24\nmesoform_overlay=yes\n");
    // The rig lists all its hosts.
    let text = std::fs::read_to_string(cluster.inventory()).unwrap();
    let lines = text.split_inclusive('\n').filter(|line| !line.starts_with("spot-"));
    std::fs::write(cluster.inventory(), String::from_iter(lines)).unwrap();
    cluster.run(&["up", "--limit", "m1"]).expect_success();
    let document = render(&cluster);
    rig.log(&format!("the document has {} bytes", document.len()));
    assert!(document.len() < 2048 && render(&cluster) == document);
    let mut web = App::web("/web", 2);
    web["constraints"] = json!([["hostname", "UNIQUE"]]);
    let web = cluster.create_app("/web", &web);

    for host in [&listed, &unlisted] {
        boot(host, &document);
    }
    web.expect_responding(2);
    for host in [&listed, &unlisted] {
        expect_joined(host);
        rig.log(&format!(
            "{}: the first task ran after {:.1} s",
            host.name(),
            time_to_first_task(host)
        ));
        assert_eq!(
            host.run("grep -rlI mfj_ /etc /var/lib/mesoform; journalctl -o cat | grep mfj_").text(),
            ""
        );
    }
    cluster.expect_healthy().expect_output("spot-1").expect_no_output("warning");
    cluster.run(&["up", "--prune"]).expect_success().expect_output("0 changes on 3 hosts");
    cluster.run(&["app", "events", "--since", "1h"]).expect_output("the agent spot-1 joins from");

    let version = || unlisted.run("readlink /opt/mesoform/bin/mesoform-agent").stdout;
    let old = version();
    cluster.upgrade().expect_success();
    assert_ne!(version(), old);
    assert_eq!(render(&cluster), document);

    cluster.run(&["drain", "spot-1", "--yes", "--timeout", "1"]);
    cluster.status().expect_output("drained: spot-1");

    // Nothing runs at the operator's machine, and the new hosts do not hear it.
    for host in [&listed, &unlisted] {
        host.destroy();
        boot(host, &document);
        host.filter(&format!("-I INPUT -s {} -j DROP", rig.operator_address()));
    }
    for host in [&listed, &unlisted] {
        expect_joined(host);
        eventually("it runs a task", TIMEOUT, || !host.web_server_tasks().is_empty());
        host.filter(&format!("-D INPUT -s {} -j DROP", rig.operator_address()));
    }
    assert_ne!(version(), old, "the masters supply their present binary");
    rig.log("both agents have returned");

    // The group shrinks, and grows again.
    unlisted.destroy();
    eventually("commands leave it out", TIMEOUT, || !cluster.status().has_output("spot-1"));
    cluster.run(&["alerts"]).expect_no_output("spot-1 is");
    boot(&unlisted, &document);
    web.expect_responding(2);

    // A machine with the name of a live agent, and then one with the name of an agent that has a volume.
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 10 } });
    let on_spot = json!([["hostname", "IS", "spot-1"]]);
    let database = json!({ "cmd": "sleep 9999", "constraints": on_spot, "container": { "type": "MESOS", "volumes": [volume] } });
    cluster.create_app("/db", &database).expect_running(1);
    boot(&late, &format!("{document}hostname: spot-1\n"));
    expect_refused(&late, "the agent spot-1 is alive");
    unlisted.kill();
    expect_refused(&late, "the agent spot-1 has persistent volumes");
    unlisted.boot();

    cluster.run(&["token", "list"]).expect_output("@join");
    cluster.run(&["token", "revoke", "@join"]).expect_success();
    expect_refused(&late, "this token was revoked");
    assert_ne!(render(&cluster), document);
}

#[test]
fn rotate_ends_the_lasting_token_long() {
    let Some(rig) = Rig::new("rotate_ends_the_lasting_token") else { return };
    let _master = rig.host("m1");
    let cluster =
        rig.cluster("[masters]\nm1\n[all:vars]\nmesoform_join_from=10.77.0.12,10.77.0.13\n");
    cluster.up().expect_success();
    let document = render(&cluster);
    let [ours, thief, outside] = ["ours", "thief", "outside"].map(|name| rig.cloud_host(name));
    [&ours, &thief, &outside].iter().for_each(|host| boot(host, &document));
    [&ours, &thief].iter().for_each(|host| expect_joined(host));
    expect_refused(&outside, "is not in mesoform_join_from");
    cluster.expect_healthy();

    cluster
        .run(&["rotate", "--yes", "--without", "thief"])
        .expect_success()
        .expect_output("ours (10.77.0.12)");
    cluster.run(&["token", "list"]).expect_no_output("@join");
    cluster.up().expect_success().expect_output("0 changes on 2 hosts");
    let ca = |host: &Host| host.run("cat /etc/mesoform/pki/ca.crt").stdout;
    assert_ne!(ca(&ours), ca(&thief));
    cluster.create_web("/web", 1).expect_responding(1);

    cluster.run(&["down", "--limit", "ours", "--yes"]).expect_success();
    assert_eq!(ours.run("find /etc /opt -name 'mesoform*join*'").text(), "");
    cluster.up().expect_success().expect_output("0 changes on 1 host");
}

/// A test host stands in for the metadata service.
#[test]
fn tasks_do_not_reach_the_metadata_service_long() {
    let Some(rig) = Rig::new("tasks_do_not_reach_metadata") else { return };
    let (_registry, _packages) = (rig.start_registry(), rig.serve_packages());
    let (master, mock) = (rig.host("m1"), rig.host("mock"));
    let settings = format!(
        "[masters]\nm1\n[agents]\nm1 mesoform_docker=no\n[all:vars]\nmesoform_docker=yes\nmesoform_join_from=10.77.0.0/24\n\
         mesoform_docker_registries={{'insecure': ['10.77.0.1:5000'], 'mirrors': ['http://10.77.0.1:5000']}}\n\
         mesoform_metadata_addresses={}\n",
        mock.address()
    );
    let cluster = rig.cluster(&settings);
    cluster.up().expect_success();
    let joined = rig.cloud_container_host("joined");
    boot(&joined, &render(&cluster));
    expect_joined(&joined);

    let container = |network| json!({ "type": "DOCKER", "docker": { "image": "debian:12", "network": network } });
    let apps = [
        ("on-master", &master, json!(null)),
        ("command", &joined, json!(null)),
        ("bridge", &joined, container("BRIDGE")),
        ("host", &joined, container("HOST")),
    ];
    for (id, host, container) in &apps {
        let app = json!({ "cmd": "sleep 9999", "constraints": [["hostname", "IS", host.name()]], "container": container });
        cluster.create_app(&format!("/{id}"), &app).expect_running(1);
    }
    // The mock's sshd stands for its HTTP port: all ports except that of DNS are closed.
    let connect = format!("echo | busybox nc -w 5 {} 22", mock.address());
    let reaching = || {
        apps.each_ref().map(|(id, ..)| {
            cluster.run(&["app", "exec", id, "--", "sh", "-c", &connect]).has_output("SSH-2.0")
        })
    };
    assert_eq!(reaching(), [true, false, false, false]);
    joined.run("systemctl restart mesoform-agent").expect_success();
    eventually("the agent is back", TIMEOUT, || {
        cluster.run(&["app", "exec", "host", "--", "true"]).success()
    });
    assert_eq!(reaching(), [true, false, false, false]);

    cluster
        .run(&["up", "-e", "mesoform_metadata_addresses=none"])
        .expect_output("joined")
        .expect_success();
    assert_eq!(reaching(), [true; 4]);
}
