//! Apps run in containers on a host that has Podman instead of Docker, both in a deployed cluster
//! and in a local one (`mesoform up` without an inventory).

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use mesoform_tests::{App, Host, REGISTRY_USER, Rig, eventually};
use serde_json::json;

use crate::container_features::{
    container_options_work, images_run_in_a_local_cluster, output_survives_engine_restart,
};
use crate::task_limits::memory_runs_out;

const TIMEOUT: Duration = Duration::from_secs(120);
const INVENTORY: &str = "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n\n[mesos_slaves:vars]\n\
    mesoform_docker=yes\nmesoform_registry_config=registries.json\nmesoform_container_allow=privileged\n\
    mesoform_docker_registries={'insecure': ['10.77.0.1:5001'], 'mirrors': ['http://10.77.0.1:5000']}\n";

#[test]
fn podman_runs_long() {
    let Some(rig) = Rig::with_binary("podman_runs") else { return };
    let (registry, private) = (rig.start_registry(), rig.start_private_registry());
    let host = rig.podman_host("h1");
    host.boot();
    let (user, password) = REGISTRY_USER.split_once(':').unwrap();
    let auth = json!({ "username": user, "password": password });
    let config = rig.dir().join("registries.json");
    fs::write(&config, json!({ "auths": { private.address(): auth } }).to_string()).unwrap();
    fs::set_permissions(&config, Permissions::from_mode(0o600)).unwrap();
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();
    rig.log("the cluster is up");

    // The agent's `mesoform_registry_config` has the credentials for this image.
    let mut definition = App::web_in_container("/web", 2);
    let image = format!("{}/example/webapp:v1", private.address());
    definition["container"]["docker"] = json!({ "image": image, "privileged": true });
    let web = cluster.create_app("/web", &definition);
    let tasks = web.expect_responding(2);
    let docker = json!({ "image": format!("{}/example/missing:v1", private.address()) });
    let container = json!({ "type": "DOCKER", "docker": docker });
    let missing = cluster.create_app("/missing", &json!({ "container": container }));
    missing.expect_failure("not found in its registry");
    missing.remove();
    container_options_work(&rig, &cluster, &host, "podman");
    memory_runs_out(&rig, &cluster);
    output_survives_engine_restart(&rig, &cluster, &host, "systemctl restart podman");
    assert_eq!(web.expect_responding(2), tasks);

    cluster.down().expect_success();
    assert_eq!(host.run("podman ps -aq && podman images -aq").expect_success().text(), "");
    podman_of_a_user_is_found(&rig, &host, &registry.address());
}

/// `mesoform up` without an inventory finds a Podman API service that a user has started, with its
/// socket in a temporary folder. The service runs as root, since the test hosts lack `newuidmap`,
/// which rootless Podman needs.
fn podman_of_a_user_is_found(rig: &Rig, host: &Host, registry: &str) {
    // Pull the image by hand, since `down` has removed the settings for the registry.
    let image = format!("{registry}/library/debian:12");
    host.run(&format!(
        "podman pull --quiet --tls-verify=false {image} && podman tag {image} docker.io/library/debian:12"
    ))
    .expect_success();
    let folder = host.run("mktemp -d").expect_success().text().to_owned();
    let socket = format!("{folder}/podman/podman.sock");
    // Without the system's socket, there is no other engine to find.
    host.run(&format!(
        "systemctl stop podman.socket podman.service && chmod 755 {folder} && mkdir {folder}/podman && \
         systemd-run --unit=own-podman -p KillMode=process -p Delegate=yes \
         podman system service --time=0 unix://{socket}"
    ))
    .expect_success();
    let ping = format!("curl -sf --unix-socket {socket} http://podman/_ping");
    eventually("Podman's API answers", TIMEOUT, || host.run(&ping).success());
    host.run(&format!("chown admin {socket}")).expect_success();
    for (user, variable) in [
        ("root", format!("XDG_RUNTIME_DIR={folder}")),
        ("admin", format!("DOCKER_HOST=unix://{socket}")),
    ] {
        let options = format!("--uid={user} --setenv={variable}");
        images_run_in_a_local_cluster(host, "podman", &options);
        rig.log(&format!("the cluster of {user} runs images with {variable}"));
    }
    host.run(&format!("systemctl stop own-podman && rm -r {folder}")).expect_success();
}
