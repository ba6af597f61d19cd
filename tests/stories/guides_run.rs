//! The definitions in Marathon's guides work unchanged. Containers continue to run while agents are
//! killed and upgraded, and are replaced when their host dies or reboots.

use std::collections::BTreeSet;
use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Request, Rig, Task, definitions, eventually};
use serde_json::json;

use crate::voters::leading_host;

const TIMEOUT: Duration = Duration::from_secs(120);
const INVENTORY: &str = "[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n";
const CONTAINERS: &str = "docker ps -aq";
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(180);

#[test]
fn guides_run_long() {
    let Some(guides) = definitions("guides") else { return };
    let Some(rig) = Rig::with_binary("guides_run") else { return };
    let _registry = rig.start_registry();
    let hosts = rig.docker_hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();
    rig.log("the cluster is up");
    for (name, definition) in &guides {
        let collection = if name == "two-groups" { "/v2/groups" } else { "/v2/apps" };
        cluster.call_api("POST", collection, Some(definition)).expect_status(201);
    }

    cluster.app("/echo").expect_running(1);
    let webapp = &cluster.app("/webapp").expect_running(1)[0];
    let environment = page(&rig, webapp);
    for variable in ["FROM_IMAGE=yes", "MARATHON_APP_ID=/webapp", "PORT_WEBAPP="] {
        assert!(environment.contains(variable), "no {variable} in\n{environment}");
    }
    let www = cluster.app("/www").expect_running(4);
    let names: BTreeSet<String> = www.iter().map(|task| page(&rig, task)).collect();
    assert_eq!(names.len(), 4, "each has a host name of its own: {names:?}");
    groups_start_in_order(&cluster, &hosts);
    rig.log("all guides' apps run");
    cluster.app("/webapp").expect_healthy(1);
    rig.log("the web app is healthy");

    agents_are_replaced(&rig, &cluster, &hosts);
    a_host_dies(&rig, &cluster, &hosts);
    a_host_reboots(&rig, &cluster, &hosts);

    cluster.down().expect_success();
    for host in &hosts {
        assert_eq!(host.run(CONTAINERS).expect_success().text(), "", "{}", host.name());
        host.run("docker info").expect_success();
    }
    rig.log("no container is left");
}

/// Response of an instance on its mapped port. A running instance may not listen yet.
#[track_caller]
fn page(rig: &Rig, task: &Task) -> String {
    let request = Request::get(&format!("http://{}/", task.address));
    let mut body = String::new();
    eventually(&format!("{} answers", task.id), TIMEOUT, || {
        let answer = rig.http(&request);
        body.clone_from(&answer.body);
        answer.ok()
    });
    body
}

/// The second group depends on the first.
fn groups_start_in_order(cluster: &Cluster<'_>, hosts: &[Host]) {
    let times = |app: &str, field: &str| -> Vec<String> {
        cluster.app(app).expect_running(2);
        let tasks = cluster.call_api("GET", &format!("/v2/apps{app}/tasks"), None).json();
        let tasks = tasks["tasks"].as_array().unwrap().iter();
        tasks.map(|task| task[field].as_str().unwrap().to_owned()).collect()
    };
    let first = times("/demo/group1/first", "startedAt");
    let second = times("/demo/group2/second", "stagedAt");
    assert!(first.iter().max() <= second.iter().min(), "{first:?} then {second:?}");
    let names = "docker ps -q | xargs -r docker inspect -f '{{.Config.Hostname}}' | grep overlay";
    let mut names: Vec<String> = hosts.iter().map(|host| host.run(names).stdout).collect();
    names = names.concat().lines().map(str::to_owned).collect();
    names.sort();
    assert_eq!(
        names,
        ["first", "first", "second", "second"].map(|name| format!("{name}.overlay.local"))
    );
}

/// Agents are killed and upgraded while their containers run.
fn agents_are_replaced(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host]) {
    let web = cluster.create_web_in_containers("/web", 3);
    let tasks = web.expect_responding(3);
    let prober = web.probe(&tasks);
    for host in hosts {
        host.service("agent").kill();
    }
    cluster.expect_healthy();
    assert_eq!(web.expect_responding(3), tasks);
    rig.log("the killed agents are back");
    cluster.upgrade().expect_success().expect_output("restart unit mesoform-agent.service");
    assert_eq!(web.expect_responding(3), tasks);
    let answers = prober.expect_all_answered();
    rig.log(&format!("the agents have another version; {answers} requests were answered"));
    // The new agents still control the containers.
    web.scale(1).expect_status(200);
    web.expect_responding(1);
    expect_containers(&web, hosts, 1);
    web.scale(3).expect_status(200);
    web.expect_responding(3);
}

/// Waits until all hosts together have this number of containers of the app, running or stopped.
fn expect_containers(app: &App<'_>, hosts: &[Host], number: usize) {
    app.expect("no other container of the app is left", |app| {
        let left: usize = hosts.iter().map(|host| containers_of(host, app.id())).sum();
        (left == number).then_some(())
    });
}

fn containers_of(host: &Host, app: &str) -> usize {
    let environment = format!(
        "{CONTAINERS} | xargs -r docker inspect -f '{{{{.Config.Env}}}}' | grep -c 'MARATHON_APP_ID={app}[] ]'"
    );
    host.run(&environment).text().parse().unwrap()
}

fn a_host_dies(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host]) {
    let web = cluster.app("/web");
    let leading = leading_host(cluster, hosts, "leading_master").name();
    let tasks = web.expect_running(3);
    let runs_instance = |host: &&Host| tasks.iter().any(|task| task.host == host.name());
    let mut others = hosts.iter().filter(|host| leading != host.name());
    let failed =
        others.find(runs_instance).expect("an instance runs on a host without the leading master");
    failed.kill();
    web.expect("the instances of the failed host run elsewhere", |web: &App<'_>| {
        let answering = web.answering();
        (answering.len() == 3 && answering.iter().all(|task| task.host != failed.name()))
            .then_some(())
    });
    rig.log("a host died; its instances run elsewhere");
    failed.boot();
    cluster.expect_healthy();
    // Containers from before the power failure are removed.
    web.expect("the old containers of the failed host are removed", |_| {
        (containers_of(failed, "/web") == 0).then_some(())
    });
    rig.log("the host is back, without old containers");
}

/// Containers get their stop signal and grace period, and their apps run again afterwards.
fn a_host_reboots(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host]) {
    let leading = leading_host(cluster, hosts, "leading_master").name();
    let host = hosts.iter().find(|host| leading != host.name()).unwrap();
    let cmd = "trap 'echo ended >>/log/lines; exit' TERM; echo started >>/log/lines; \
               while :; do sleep 1; done";
    let volume = json!({ "containerPath": "/log", "hostPath": "/srv/log", "mode": "RW" });
    let docker = json!({ "image": "debian:12" });
    let container = json!({ "type": "DOCKER", "docker": docker, "volumes": [volume] });
    let constraints = json!([["hostname", "CLUSTER", host.name()]]);
    let definition = json!({
        "cmd": cmd, "container": container, "constraints": constraints, "taskKillGracePeriodSeconds": 60,
    });
    let app = cluster.create_app("/bound", &definition);
    let has_logged = |lines: &str| (host.run("cat /srv/log/lines").stdout == lines).then_some(());
    app.expect("the app has started", |_| has_logged("started\n"));

    host.run("systemctl reboot").expect_success();
    // A reboot ends systemd-nspawn, so the test has to start the host again.
    eventually("the host shuts down", SHUTDOWN_TIMEOUT, || !host.has_power());
    host.boot();
    app.expect("the app has handled SIGTERM, and runs again", |_| {
        has_logged("started\nended\nstarted\n")
    });
    app.expect("the cluster is healthy again", |_| cluster.status().success().then_some(()));
    let web = cluster.app("/web");
    web.expect_responding(3);
    expect_containers(&web, hosts, 3);
    expect_containers(&app, hosts, 1);
    rig.log("a host rebooted; its containers ended in time, and others run");
}
