//! `mesoform_docker=yes` installs Docker from the distribution's packages.

use mesoform_tests::Rig;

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
