//! Apps stay up without Docker's daemon and without a scheduler, and `status` names what hosts measure.

use mesoform_tests::{App, Cluster, Host, Rig, eventually};
use serde_json::json;
use std::thread::sleep;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);
/// Longer than three checks, and than the pause before a restart. Nothing may happen in this time.
const QUIET_TIME: Duration = Duration::from_secs(8);

#[test]
fn apps_outlast_outages_long() {
    let Some(rig) = Rig::with_binary("apps_outlast_outages") else { return };
    let _registry = rig.start_registry();
    let [h1, h2] = &rig.docker_hosts(["h1", "h2"]);
    let cluster =
        &rig.cluster("[masters]\nh1\n[agents]\nh1\nh2\n[all:vars]\nmesoform_overlay=yes\n");
    cluster.up().expect_success();
    let (db, web) =
        (create(cluster, "/db", Some(h1), true), create(cluster, "/web", Some(h2), false));
    let (tasks, first) = ([db.tasks(), web.tasks()], containers(h2));

    eventually("`status` warns", TIMEOUT, || cluster.status().has_output("lacks `live-restore`"));
    for host in [h1, h2] {
        host.run(r#"sed -i 's/^{/{"live-restore": true, /' /etc/docker/daemon.json && systemctl reload docker"#).expect_success();
    }
    eventually("the cure works", TIMEOUT, || !cluster.status().has_output("live-restore"));
    h2.run("systemctl stop docker.socket docker").expect_success();
    sleep(QUIET_TIME);
    h2.run("systemctl start docker").expect_success();
    cluster.expect_healthy();
    assert_eq!(containers(h2), first, "checks that cannot run kill nothing");

    h1.service("quorum").stop();
    h2.run(&format!("docker exec {first} touch /tmp/ill")).expect_success();
    sleep(QUIET_TIME);
    assert_eq!(containers(h2), first, "no check kills without a scheduler");
    for host in [h1, h2] {
        host.run("docker kill $(docker ps -q)").expect_success();
    }
    eventually("both have restarted, and reach each other by name", TIMEOUT, || {
        h2.run("docker exec $(docker ps -q) timeout 3 wget -qO- http://db.marathon.mesos/")
            .success()
    });
    h1.run("systemctl start mesoform-quorum").expect_success();
    cluster.expect_healthy();
    for app in [&db, &web] {
        app.expect_failure("its agent has restarted it");
    }
    assert_eq!([db.tasks(), web.tasks()], tasks);
    h2.run("docker exec $(docker ps -q) touch /tmp/ill").expect_success();
    web.expect("the check has killed it", |app| (app.tasks() != tasks[1]).then_some(()));
    web.expect_healthy(1);
    rig.log("the agents kept both apps alive");

    h2.run("echo net.ipv4.ip_forward=0 >/etc/sysctl.d/99-hard.conf && echo 0 >/proc/sys/net/ipv4/ip_forward").expect_success();
    eventually("forwarding is on again", TIMEOUT, || {
        h2.run("grep 1 /proc/sys/net/ipv4/ip_forward").success()
    });
    for command in ["status", "alerts"] {
        eventually("the file is only a warning", TIMEOUT, || {
            let run = cluster.run(&[command]);
            run.success() && run.has_output("99-hard.conf undoes")
        });
    }
    cluster.run(&["doctor"]).expect_success().expect_output("99-hard.conf undoes");
    h2.run("iptables -t mangle -I FORWARD -i mesoform-vxlan -j DROP").expect_success();
    eventually("the probe fails", TIMEOUT, || {
        cluster.status().has_output("containers on h2 cannot be reached")
    });
}

#[test]
fn database_outlasts_a_missing_runtime_and_never_runs_twice_long() {
    let Some(rig) = Rig::with_binary("missing_runtime") else { return };
    let _registry = rig.start_registry();
    let [h1] = &rig.docker_hosts(["h1"]);
    let cluster = &rig.cluster("[masters]\nh1\n[agents]\nh1\n[all:vars]\nmesoform_overlay=yes\n");
    cluster.up().expect_success();
    let db = create(cluster, "/db", None, true);
    let (tasks, pid) =
        (db.tasks(), h1.run("docker inspect -f '{{.State.Pid}}' $(docker ps -q)").expect_success());
    h1.run("ip link set mesoform0 down").expect_success();
    eventually("the bridge is up", TIMEOUT, || {
        h1.run("ip link show up").has_output(": mesoform0:")
    });

    h1.run("mv /usr/sbin/runc /root").expect_success();
    sleep(QUIET_TIME * 3);
    assert_eq!(db.tasks(), tasks, "checks that cannot run kill nothing");
    cluster.run(&["app", "restart", "db", "--no-wait"]).expect_success();
    db.expect("the task has ended", |app| {
        app.tasks().iter().all(|it| it.id != tasks[0].id).then_some(())
    });
    h1.run("mv /root/runc /usr/sbin").expect_success();
    db.expect_healthy(1);
    h1.run(&format!("! grep -q . /proc/{}/cmdline", pid.text())).expect_success();
}

#[test]
fn replaced_database_is_not_restarted_long() {
    let Some(rig) = Rig::with_binary("replaced_database") else { return };
    let _registry = rig.start_registry();
    let ([m1], agents) = (rig.hosts(["m1"]), rig.docker_hosts(["a1", "a2"]));
    let cluster = &rig.cluster("[masters]\nm1\n[agents]\na1\na2\n");
    cluster.up().expect_success();
    let db = create(cluster, "/db", None, true);
    let old = agents.iter().find(|it| !containers(it).is_empty()).unwrap();
    cluster.run(&["volume", "export", "db", "db.tar", "--stop"]).expect_success();
    db.expect_healthy(1);

    rig.disconnect(&m1, old);
    eventually("the app is a problem", TIMEOUT, || cluster.run(&["alerts"]).has_output("/db"));
    cluster.run(&["alerts"]).expect_no_output("wipe").expect_no_output("import");
    cluster.run(&["volume", "import", "db", "db.tar", "--allow", "run-twice"]).expect_success();
    old.run("docker kill $(docker ps -q)").expect_success();
    eventually("its executor has ended", TIMEOUT, || {
        old.run("systemctl list-units --no-legend 'mesoform-task-*'").text().is_empty()
    });
    eventually("`status` names it", TIMEOUT, || {
        cluster.status().has_output("no scheduler replaces them: db.")
    });
    rig.connect(&m1, old);
    cluster.expect_healthy();
    assert_eq!(containers(old), "");
    eventually("`status` warns about the old copy", TIMEOUT, || {
        let status = cluster.status();
        status.success() && status.has_output("may have writes that the imported one lacks")
    });
}

#[test]
fn database_serves_while_its_next_host_pulls_long() {
    let Some(rig) = Rig::with_binary("next_host_pulls") else { return };
    let _registry = rig.start_registry();
    let agents = rig.docker_hosts(["a1", "a2"]);
    let cluster = &rig.cluster("[masters]\na1\n[agents]\na1\na2\n");
    cluster.up().expect_success();
    let db = create(cluster, "/db", None, true);
    let (tasks, next) = (db.tasks(), agents.iter().find(|it| containers(it).is_empty()).unwrap());

    let rule = "OUTPUT -p tcp --dport 5000 -j DROP";
    next.filter(&format!("-I {rule}"));
    let moving =
        rig.start_mesoform(&["volume", "move", "db", "--to", next.name(), "-i", "cluster.ini"]);
    eventually("the host asks the registry", TIMEOUT, || {
        next.run("grep ':1388 02' /proc/net/tcp").success()
    });
    assert_eq!(db.tasks(), tasks);
    next.filter(&format!("-D {rule}"));
    moving.wait(TIMEOUT).expect_success();
    db.expect_healthy(1);
    assert_ne!(containers(next), "");
}

fn create<'a>(
    cluster: &'a Cluster<'_>,
    id: &str,
    host: Option<&Host>,
    has_volume: bool,
) -> App<'a> {
    let mut app = App::web_in_container(id, 1);
    app["constraints"] = host.iter().map(|it| json!(["hostname", "IS", it.name()])).collect();
    app["healthChecks"] = json!([{
        "protocol": "COMMAND", "command": { "value": "test ! -e /tmp/ill" },
        "intervalSeconds": 2, "timeoutSeconds": 1, "delaySeconds": 0,
    }]);
    if has_volume {
        app["container"]["volumes"] =
            json!([{ "containerPath": "/data", "mode": "RW", "persistent": { "size": 8 } }]);
    }
    let app = cluster.create_app(id, &app);
    app.expect_healthy(1);
    app
}

fn containers(host: &Host) -> String {
    host.run("docker ps -q").expect_success().text().to_owned()
}
