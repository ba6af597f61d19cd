//! An agent that cannot start a kind of task gets none until it can.

use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, eventually};
use serde_json::{Value, json};

const INVENTORY: &str = "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\nh2\n";
const TIMEOUT: Duration = Duration::from_secs(120);
const FOLDER: &str = "/var/lib/mesoform/agent";
const DOCKER: &str = "docker.socket docker.service";

#[test]
fn agents_with_obstacles_long() {
    let Some(rig) = Rig::with_binary("agents_with_obstacles") else { return };
    let _registry = rig.start_registry();
    let [_, h2] = &rig.docker_hosts(["h1", "h2"]);
    h2.run(&format!("mkdir -p {FOLDER} && mount -t tmpfs -o size=48m none {FOLDER}"))
        .expect_success();
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();

    h2.run(&format!("head -c 64M /dev/zero > {FOLDER}/ballast"));
    expect_obstacles(cluster, h2, &["all disk"]);
    let web = cluster.create_web("/web", 2);
    assert!(web.expect_responding(2).iter().all(|task| task.host == "h1"));
    let waiting = create_on_h2(cluster, "/waiting", json!({ "cmd": "sleep 1000" }));
    expect_reason(&waiting, cluster, &format!("h2: the disk with {FOLDER} is full"));
    h2.run(&format!("rm {FOLDER}/ballast")).expect_success();
    waiting.expect_running(1);
    rig.log("the agent got no tasks while its disk was full");

    let containers = cluster.create_web_in_containers("/containers", 2);
    assert!(containers.expect_responding(2).iter().any(|task| task.host == "h2"));
    h2.run(&format!("systemctl stop {DOCKER}")).expect_success();
    expect_obstacles(cluster, h2, &["containers engine"]);
    containers.expect("the other host runs both instances", |app| {
        (app.answering().iter().filter(|task| task.host == "h1").count() == 2).then_some(())
    });
    let server = create_on_h2(cluster, "/server", server_in_container());
    expect_reason(&server, cluster, "h2: docker has stopped");
    h2.run(&format!("systemctl start {DOCKER}")).expect_success();
    server.expect_running(1);
    expect_obstacles(cluster, h2, &[]);
    rig.log("the agent got no containers while Docker was stopped");

    eventually("the server runs", TIMEOUT, || h2.run("test -e /srv/server/up").success());
    server.remove();
    eventually("the server has cleaned up", TIMEOUT, || {
        h2.run("test -e /srv/server/done").success()
    });
}

#[test]
fn disks_of_agents_fail_long() {
    let Some(rig) = Rig::with_binary("disks_of_agents_fail_long") else { return };
    let [_, h2] = &rig.docker_hosts(["h1", "h2"]);
    h2.run(&format!(
        "mkdir -p {FOLDER} && mount -t tmpfs -o size=48m,nr_inodes=600 none {FOLDER} && \
         systemctl stop {DOCKER} && mount -t tmpfs -o size=48m none /var/lib/docker && \
         systemctl start {DOCKER}"
    ))
    .expect_success();
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    for (fault, repair, obstacle) in [
        ("head -c 64M /dev/zero > /var/lib/docker/x", "rm /var/lib/docker/x", "containers disk"),
        (
            &format!("cd {FOLDER}; seq -f x%g 600 | xargs touch"),
            &format!("rm {FOLDER}/x*"),
            "all disk",
        ),
    ] {
        h2.run(fault);
        expect_obstacles(cluster, h2, &[obstacle]);
        h2.run(repair).expect_success();
        expect_obstacles(cluster, h2, &[]);
    }
}

#[test]
fn firewall_reload_removes_the_rules_of_docker_long() {
    let Some(rig) = Rig::with_binary("firewall_reload") else { return };
    let _registry = rig.start_registry();
    let [h1, h2] = &rig.docker_hosts(["h1", "h2"]);
    let flush = "for table in filter nat; do iptables -t $table -F; iptables -t $table -X; done";
    for (host, setting) in [(h1, r#""iptables": false"#), (h2, r#""live-restore": true"#)] {
        let configure = format!("sed -i '1s/{{/{{{setting},/' /etc/docker/daemon.json");
        host.run(&format!("{configure} && {flush} && systemctl restart docker")).expect_success();
    }
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let web = create_on_h2(cluster, "/web", App::web_in_container("/web", 1));
    let tasks = web.expect_responding(1);

    h2.run(flush).expect_success();
    expect_obstacles(cluster, h2, &["containers network"]);
    for command in ["status", "doctor"] {
        let found = cluster.run(&[command]).expect_problem();
        found.expect_output("firewall rules are gone").expect_output("systemctl restart docker");
    }
    let waiting = create_on_h2(cluster, "/waiting", App::web_in_container("/waiting", 1));
    expect_reason(&waiting, cluster, "h2: Docker's firewall rules are gone");
    create_on_h2(cluster, "/in-host-network", server_in_container()).expect_running(1);
    expect_obstacles(cluster, h1, &[]);

    h2.run("systemctl restart docker").expect_success();
    waiting.expect_responding(1);
    assert_eq!(web.expect_responding(1), tasks);
    cluster.expect_healthy();
}

#[test]
fn container_ends_while_docker_is_down_long() {
    let Some(rig) = Rig::with_binary("container_ends_while_docker_is_down") else { return };
    let _registry = rig.start_registry();
    let [_, h2] = &rig.docker_hosts(["h1", "h2"]);
    let configure = r#"sed -i '1s/{/{"live-restore": true,/' /etc/docker/daemon.json"#;
    h2.run(&format!("{configure} && systemctl restart docker")).expect_success();
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let web = create_on_h2(cluster, "/web", App::web_in_container("/web", 1));
    let before = web.expect_responding(1);

    let pid = "pid=$(docker inspect -f '{{.State.Pid}}' $(docker ps -q))";
    h2.run(&format!("{pid} && systemctl stop {DOCKER} && kill -9 $pid")).expect_success();
    web.expect_failure("its engine does not respond");
    h2.run(&format!("systemctl start {DOCKER}")).expect_success();
    assert_ne!(web.expect_responding(1), before);
}

/// Docker hangs during a pull.
#[test]
fn stalled_launch_moves_long() {
    let Some(rig) = Rig::with_binary("stalled_launch_moves_long") else { return };
    let registry = rig.start_registry();
    let hosts = &rig.docker_hosts(["h1", "h2"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let image = format!("{}/rig/large:1", registry.address());
    // The host with fewer free resources has the image, so the launch goes to the other one first.
    create_on_h2(cluster, "/other", json!({ "cmd": "sleep 1000" })).expect_running(1);
    hosts[1].run(&format!("docker pull -q {image}")).expect_success();
    rig.slow_uplink("2mbit");
    let mut definition = App::web_in_container("/web", 1);
    definition["container"]["docker"]["image"] = json!(image);
    let web = cluster.create_app("/web", &definition);
    web.expect("the pull advances", |_| {
        let tasks = cluster.send(&cluster.request("GET", &hosts[0], 5050, "/tasks"));
        tasks.body.contains(&format!("pulling {image}: ")).then_some(())
    });
    hosts[0].run("systemctl kill -s STOP --kill-who=main docker").expect_success();
    rig.slow_uplink("1gbit");
    web.expect_failure("the launch made no progress for 120 s after \"pulling");
    let tasks = web.expect_responding(1);
    assert_eq!(tasks[0].host, "h2");
    hosts[0].run("systemctl kill -s CONT --kill-who=main docker").expect_success();
    expect_obstacles(cluster, &hosts[0], &[]);
    assert_eq!(hosts[0].run("docker ps -q").expect_success().text(), "");
}

/// A server that is a child of the container's shell, and needs a second to clean up.
fn server_in_container() -> Value {
    let server = "trap \"sleep 1; : > /out/done; exit\" TERM; : > /out/up; sleep 1000 & wait";
    let volume = json!({ "hostPath": "/srv/server", "containerPath": "/out", "mode": "RW" });
    json!({
        "cmd": format!("sh -c '{server}'; echo ended"),
        "taskKillGracePeriodSeconds": 60,
        "container": { "type": "DOCKER", "docker": { "image": "debian:12" }, "volumes": [volume] },
    })
}

fn create_on_h2<'a>(cluster: &'a Cluster<'_>, id: &str, mut definition: Value) -> App<'a> {
    definition["constraints"] = json!([["hostname", "IS", "h2"]]);
    cluster.create_app(id, &definition)
}

fn expect_reason(app: &App<'_>, cluster: &Cluster<'_>, reason: &str) {
    app.expect(&format!("the queue says: {reason}"), |_| {
        cluster.call_api("GET", "/v2/queue", None).body.contains(reason).then_some(())
    });
}

/// Waits until the agent reports these obstacles, each as `TASKS KIND`.
fn expect_obstacles(cluster: &Cluster<'_>, host: &Host, expected: &[&str]) {
    eventually(&format!("the agent has the obstacles {expected:?}"), TIMEOUT, || {
        let state = cluster.send(&cluster.request("GET", host, 5051, "/state"));
        let state: Value = serde_json::from_str(&state.body).unwrap_or_default();
        let describe = |o: &Value| format!("{} {}", o["tasks"], o["kind"]).replace('"', "");
        let obstacles = state["mesoform_obstacles"].as_array();
        obstacles.is_some_and(|found| found.iter().map(describe).eq(expected.iter().copied()))
    });
}
