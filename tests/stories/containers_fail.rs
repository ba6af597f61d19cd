//! Container failures: messages name the cause, and apps recover from temporary problems.

use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, Server, eventually};
use serde_json::json;

use crate::task_limits::memory_runs_out;

const INVENTORY: &str = "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n";
const TIMEOUT: Duration = Duration::from_secs(120);
const STORAGE: &str = "/var/lib/docker";
const TASKS: &str = "/var/lib/mesoform/agent/tasks";
const IMAGES: &str = "/var/lib/mesoform/agent/images.json";

#[test]
fn containers_fail_long() {
    let Some(rig) = Rig::with_binary("containers_fail") else { return };
    let registry = &mut rig.start_registry();
    let [host] = &rig.docker_hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    // An app without a container continues to run throughout the test.
    let plain = cluster.create_web("/plain", 1);
    let tasks = plain.expect_responding(1);
    let prober = plain.probe(&tasks);

    the_disk_is_full(&rig, cluster, host, &registry.address());
    the_registry_dies_during_a_pull(&rig, cluster, host, registry);
    pulls_fail(&rig, cluster, &registry.address());
    memory_runs_out(&rig, cluster);
    docker_restarts(&rig, cluster, host);
    docker_hangs(&rig, cluster, host);
    a_container_ignores_sigterm(&rig, cluster, host);
    old_images_are_removed(&rig, cluster, host);

    prober.expect_all_answered();
    assert_eq!(plain.expect_responding(1), tasks);
}

fn the_disk_is_full(rig: &Rig, cluster: &Cluster<'_>, host: &Host, registry: &str) {
    restart_docker(host, &format!("mount -t tmpfs -o size=1m tmpfs {STORAGE}"));
    let web = create(cluster, &format!("{registry}/example/webapp:v1"));
    web.expect_failure("no space");
    rig.log("a full disk is reported");
    host.run(&format!("mount -o remount,size=200m {STORAGE}")).expect_success();
    web.expect_responding(1);
    rig.log("with space the app runs");
    web.remove();
    restart_docker(host, &format!("umount {STORAGE}"));
}

/// Stops Docker, runs the shell command `meanwhile`, and starts Docker. `reset-failed` resets
/// systemd's limit of three starts per minute.
fn restart_docker(host: &Host, meanwhile: &str) {
    let units = "docker.socket docker.service";
    host.run(&format!(
        "systemctl stop {units} && {meanwhile} && systemctl reset-failed {units}; systemctl start {units}"
    ))
    .expect_success();
}

/// The pull takes half a minute on the slow connection, so that the test can observe its progress.
fn the_registry_dies_during_a_pull(
    rig: &Rig,
    cluster: &Cluster<'_>,
    host: &Host,
    registry: &mut Server<'_>,
) {
    rig.slow_uplink("5mbit");
    let image = format!("{}/rig/large:1", registry.address());
    let web = create(cluster, &image);
    // `pulling IMAGE: 3 of 17 MiB`
    let progress = format!("pulling {image}: ");
    web.expect("the task's status shows the progress of the pull", |_| {
        let tasks = cluster.send(&cluster.request("GET", host, 5050, "/tasks"));
        (tasks.body.contains(&progress) && tasks.body.contains("TASK_STARTING")).then_some(())
    });
    registry.stop();
    web.expect_failure("rig/large:1");
    rig.log("the failure of the registry is reported");
    registry.start();
    rig.slow_uplink("1gbit");
    web.expect_responding(1);
    rig.log("the registry is back, the app runs");
    // The host already has the image: only `forcePullImage` needs the registry.
    registry.stop();
    let docker = json!({ "image": image, "forcePullImage": true });
    let container = json!({ "type": "DOCKER", "docker": docker });
    let forced = cluster.create_app("/forced", &json!({ "container": container }));
    forced.expect_failure("cannot be reached");
    registry.start();
    forced.expect_running(1);
    rig.log("an app can request a pull of an existing image");
    forced.remove();
    web.remove();
}

/// Creates the web app with this image.
fn create<'a>(cluster: &'a Cluster<'_>, image: &str) -> App<'a> {
    let mut definition = App::web_in_container("/web", 1);
    definition["container"]["docker"]["image"] = json!(image);
    cluster.create_app("/web", &definition)
}

fn pulls_fail(rig: &Rig, cluster: &Cluster<'_>, registry: &str) {
    let private = rig.start_private_registry();
    // A closed port on the operator's machine.
    let closed = format!("{}:5999", rig.operator_address());
    for (id, image, cause) in [
        ("/missing", format!("{registry}/example/missing:v1"), "not found"),
        ("/private", format!("{}/example/webapp:v1", private.address()), "access"),
        ("/closed", format!("{closed}/example/webapp:v1"), "connection refused"),
    ] {
        cluster.create_app(
            id,
            &json!({ "container": { "type": "DOCKER", "docker": { "image": image } } }),
        );
        cluster.app(id).expect_failure(cause);
        cluster.app(id).remove();
    }
    rig.log("the causes of failed pulls are reported");
}

/// With Debian's settings, containers stop with the daemon.
fn docker_restarts(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    let web = cluster.create_web_in_containers("/web", 2);
    let before = web.expect_responding(2);
    restart_docker(host, "true");
    web.expect("new instances have replaced the old ones", |web| {
        let answering = web.answering();
        (answering.len() == 2 && answering.iter().all(|task| !before.contains(task))).then_some(())
    });
    rig.log("Docker restarted, and its containers were replaced");
}

fn docker_hangs(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    let web = cluster.app("/web");
    let tasks = web.expect_responding(2);
    host.run("systemctl kill -s STOP --kill-who=main docker").expect_success();
    web.scale(3).expect_status(200);
    cluster.create_web("/meanwhile", 1).expect_responding(1);
    web.expect("running containers are not affected", |web| {
        (web.answering() == tasks).then_some(())
    });
    host.run("systemctl kill -s CONT --kill-who=main docker").expect_success();
    let more = web.expect_responding(3);
    assert!(tasks.iter().all(|task| more.contains(task)), "{tasks:?} and then {more:?}");
    rig.log("Docker hung for a while; running containers were not touched");
    cluster.app("/meanwhile").remove();
    cluster.app("/web").remove();
}

fn a_container_ignores_sigterm(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    let container = json!({ "type": "DOCKER", "docker": { "image": "rig/stubborn:1" } });
    cluster.create_app("/stubborn", &json!({ "container": container })).expect_running(1);
    cluster.app("/stubborn").remove();
    eventually("no container is left", TIMEOUT, || host.run("docker ps -aq").text().is_empty());
    rig.log("a container that ignores SIGTERM is killed");
}

/// mesoform removes only images that it pulled itself, and that no container uses.
fn old_images_are_removed(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    host.run("docker pull -q debian:12").expect_success();
    cluster.create_web_in_containers("/web", 1).expect_responding(1);
    host.run("systemctl restart mesoform-agent").expect_success();
    // At its start, the agent moves the tasks' records of their pulls to its list of images.
    eventually("the agent has listed all pulled images", TIMEOUT, || {
        let records = host.run(&format!("find {TASKS} -maxdepth 2 -name pulled.json"));
        records.success() && records.text().is_empty()
    });
    // Sets the time of each image's last use to 1970.
    host.run(&format!(
        "systemctl stop mesoform-agent && sed -i -E 's/(\"used_ms\": ?)[0-9]+/\\10/g' {IMAGES} && \
         systemctl start mesoform-agent"
    ))
    .expect_success();
    eventually("only images that are used or not mesoform's are left", TIMEOUT, || {
        let images = host.run("docker images --format '{{.Repository}}:{{.Tag}}' | sort");
        images.text() == "debian:12\nexample/webapp:v1"
    });
    rig.log("images that nothing used for long are removed");
}
