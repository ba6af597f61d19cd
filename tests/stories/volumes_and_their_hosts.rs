//! Containers use persistent and external volumes. Commands that remove hosts name the persistent volumes, and delete
//! them only with the operator's consent.

use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, eventually};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(120);
const VOLUMES: &str = "/var/lib/mesoform/agent/volumes";
const NAMED: &str = "h2: the persistent volume data of /db (16 MiB)";

#[test]
fn volumes_are_deleted_only_with_consent_long() {
    let Some(rig) = Rig::with_binary("volumes_are_deleted_only_with_consent") else { return };
    let _registry = rig.start_registry();
    let [_, host] = &rig.docker_hosts(["h1", "h2"]);
    let inventory = "[masters]\nh1\n\n[agents]\nh[1:2]\n\n[balancers]\nh2\n";
    host.run(&format!("mkdir -p {VOLUMES} && mount -t tmpfs disk {VOLUMES}")).expect_success();
    let cluster = rig.cluster(inventory);
    cluster.up().expect_success();
    containers_keep_their_data(&cluster, host, "docker");

    let check = cluster.run(&["drain", "h2", "--check"]).expect_success();
    check.expect_output("1 instance of /db would stop").expect_output("runs nowhere else");
    cluster.run(&["drain", "h2"]).expect_success().expect_output(&format!("{NAMED} stays here"));
    cluster.run(&["undrain", "h2"]).expect_success();
    expect_starts(host, 3);

    let cluster = rig.cluster(&inventory.replace("h[1:2]", "h1"));
    cluster.run(&["up", "--prune"]).expect_refused().expect_output(NAMED);
    let check = cluster.run(&["up", "--prune", "--delete-volumes", "--check"]);
    check.expect_output("h2: this deletes the persistent volume data of /db");
    let cluster = rig.cluster(inventory);

    cluster
        .run(&["down", "--yes", "--keep-data"])
        .expect_success()
        .expect_output(&format!("{NAMED} stays"));
    // No service runs, and the binary is gone.
    cluster.down().expect_refused().expect_output(NAMED).expect_output("--delete-volumes");
    cluster.up().expect_success();
    expect_starts(host, 4);
    cluster.run(&["down", "--yes", "--delete-volumes"]).expect_success();
    let left = host.run("find /var/lib/mesoform -mindepth 2").expect_success().stdout;
    assert_eq!(left.trim(), VOLUMES, "only the empty mount point stays");
}

#[test]
fn volumes_work_with_podman_long() {
    let Some(rig) = Rig::with_binary("volumes_work_with_podman") else { return };
    let _registry = rig.start_registry();
    let host = rig.podman_host("h2");
    host.boot();
    let cluster = rig.cluster(
        "[masters]\nh2\n\n[agents]\nh2\n\n[agents:vars]\nmesoform_docker=yes\n\
         mesoform_docker_registries={'mirrors': ['http://10.77.0.1:5000']}\n",
    );
    cluster.up().expect_success();
    containers_keep_their_data(&cluster, &host, "podman");
}

fn containers_keep_their_data(cluster: &Cluster<'_>, host: &Host, engine: &str) {
    let create = |id: &str, user: &str, cmd: &str, volumes| {
        let container =
            json!({ "type": "DOCKER", "docker": { "image": "debian:12" }, "volumes": volumes });
        let constraints = json!([["hostname", "IS", host.name()]]);
        let cmd = format!("{cmd} && exec sleep 10000");
        let definition =
            json!({ "cmd": cmd, "user": user, "container": container, "constraints": constraints });
        cluster.create_app(id, &definition).expect_running(1);
    };
    let persistent = json!([
        { "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } },
        { "containerPath": "/db", "hostPath": "data", "mode": "RW" },
        { "containerPath": "/wal", "hostPath": "data/wal", "mode": "RW" },
        { "containerPath": "/var/lib/index", "persistent": { "size": 16 } },
    ]);
    create(
        "/db",
        "app",
        "touch /wal/log && test -e $MESOS_SANDBOX/data/wal/log && id -un | tee -a /var/lib/index/starts >>/db/starts",
        persistent,
    );
    let external =
        json!({ "name": "files", "provider": "dvdi", "options": { "dvdi/driver": "local" } });
    let external = json!([{ "containerPath": "/files", "mode": "RW", "external": external }]);
    create("/files", "root", "echo start >>/files/starts", external);
    expect_starts(host, 1);
    let read =
        format!("cat $({engine} volume inspect --format '{{{{.Mountpoint}}}}' files)/starts");
    eventually("the external volume has data", TIMEOUT, || host.run(&read).stdout == "start\n");

    for app in ["db", "files"] {
        cluster.run(&["app", "restart", app]).expect_success();
    }
    expect_starts(host, 2);
    eventually("the external volume keeps its data", TIMEOUT, || {
        host.run(&read).stdout == "start\nstart\n"
    });
    cluster.app("/files").remove();
}

fn expect_starts(host: &Host, count: usize) {
    let starts = || host.run(&format!("cat {VOLUMES}/db_*/starts")).stdout;
    eventually(&format!("both volumes show {count} starts"), TIMEOUT, || {
        starts() == "app\n".repeat(2 * count)
    });
}
