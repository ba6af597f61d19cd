//! `mesoform_docker=yes` installs Docker from the distribution's packages.

use mesoform_tests::{Host, Rig, eventually};
use std::fs;
use std::time::Duration;

use crate::container_features::output_survives_engine_restart;

const INVENTORY: &str = "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n\n[mesos_slaves:vars]\n\
    mesoform_docker=yes\n\
    mesoform_docker_registries={'insecure': ['10.77.0.1:5000'], 'mirrors': ['http://10.77.0.1:5000']}\n";

#[test]
fn docker_is_installed() {
    let Some(rig) = Rig::with_binary("docker_is_installed") else { return };
    let (_registry, _packages) = (rig.start_registry(), rig.serve_packages());
    let host = rig.container_host("h1");
    host.boot();
    let cluster = rig.cluster(INVENTORY);
    cluster.check().expect_success().expect_output("install package docker.io iptables");
    host.run("command -v dockerd").expect_code(127);
    let up = cluster.up().expect_success().expect_output("install package docker.io iptables");
    rig.log(&format!("Docker and the cluster are there after {:.1} s", up.took.as_secs_f32()));
    let web = cluster.create_web_in_containers("/web", 2);
    let tasks = web.expect_responding(2);
    cluster.up().expect_success().expect_output("0 changes");

    // Containers survive a restart of an engine that mesoform has set up.
    output_survives_engine_restart(&rig, &cluster, &host, "systemctl restart docker");
    cluster.expect_healthy();
    assert_eq!(web.expect_responding(2), tasks);

    cluster.down().expect_success();
    assert_eq!(host.run("docker ps -aq && docker images -aq").expect_success().text(), "");
}

#[test]
fn user_data_keeps_the_engine_of_an_image_long() {
    let Some(rig) = Rig::with_binary("user_data_keeps_the_engine") else { return };
    let _packages = rig.serve_packages();
    let cluster = rig.cluster(INVENTORY);
    let document = cluster.run(&["render", "--cloud-config"]).expect_success().stdout;
    let [bare, with_engine] = ["h1", "h2"].map(|name| rig.cloud_container_host(name));
    let own_settings = r#"{"data-root": "/srv/docker"}"#;
    fs::create_dir(with_engine.root().join("etc/docker")).unwrap();
    fs::write(with_engine.root().join("etc/docker/daemon.json"), own_settings).unwrap();
    fs::write(with_engine.root().join("usr/bin/dockerd"), "").unwrap();
    for host in [&bare, &with_engine] {
        host.write_user_data(&document);
        host.boot();
    }
    let state = |host: &Host| {
        let has_ended = || host.run("test -e /run/cloud-init/result.json").success();
        eventually("cloud-init has ended", Duration::from_secs(400), has_ended);
        host.run("test ! -e /etc/systemd/system/mesoform-packages.service").expect_success();
        (host.run("dpkg -s docker.io").success(), host.run("cat /etc/docker/daemon.json").stdout)
    };
    assert_eq!(state(&with_engine), (false, own_settings.to_owned()));
    let (is_installed, settings) = state(&bare);
    assert!(is_installed && settings.contains("live-restore"), "{settings}");
}
