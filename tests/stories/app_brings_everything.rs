//! An image from the operator's engine runs without a registry, with a file, a secret and a migration.

use mesoform_tests::{Cluster, Host, Request, Rig, Run, eventually};
use std::fs;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(120);
const INVENTORY: &str = "[masters]\nm[1:3]\n[agents]\na1\n";
const SHOP: &str = r#"
id: shop
cmd: echo $(cat /version /etc/shop.conf) $PASSWORD | exec serve 80
cpus: 0.1
mem: 32
container:
  docker: {image: shop/web}
  portMappings: [{containerPort: 80}]
  volumes: [{hostPath: ./shop.conf, containerPath: /etc/shop.conf, mode: RO}]
networks: [{mode: container/bridge}]
constraints: [[hostname, UNIQUE]]
healthChecks: [{protocol: HTTP, intervalSeconds: 1}]
upgradeStrategy: {minimumHealthCapacity: 0, maximumOverCapacity: 0}
secrets: {db: {source: shop/password}}
env: {PASSWORD: {secret: db}}
labels: {MESOFORM_PRE_DEPLOY: 'echo migrating to $(cat /version /etc/shop.conf) $PASSWORD'}
"#;
const LOWER_LAYER_BYTES: u64 = 8_000_000;

/// A host that builds for the operator. The registry with its base image stops before the cluster exists.
fn laptop(rig: &Rig, host: Host, engine: &str) -> Host {
    let registry = rig.start_registry();
    host.boot();
    let base = format!("{}/example/webapp:v1", registry.address());
    let options = if engine == "podman" { "--tls-verify=false" } else { "" };
    host.run(&format!(
        "{engine} pull -q {options} {base} && mkdir /src && head -c {LOWER_LAYER_BYTES} /dev/urandom >/src/data && \
         printf 'FROM {base}\\nCOPY data /\\nCOPY version /\\n' >/src/Dockerfile"
    ))
    .expect_success();
    if engine == "podman" {
        // It builds only on images with a history.
        host.run(&format!("podman export $(podman create {base} true) | podman import -q -c 'ENV PATH=/usr/bin:/bin' - {base}")).expect_success();
    }
    host.lend_engine(rig.dir(), engine);
    for (name, content) in [("shop.yml", SHOP), ("shop.conf", "blue"), ("password", "sesame\n")] {
        fs::write(rig.dir().join(name), content).unwrap();
    }
    host
}

fn build(laptop: &Host, engine: &str, version: &str) {
    laptop
        .run(&format!("echo {version} >/src/version && {engine} build -q -t shop/web /src"))
        .expect_success();
}

fn deploy(cluster: &Cluster<'_>) -> Run {
    cluster.run(&["app", "deploy", "shop.yml", "--push"]).expect_success()
}

/// On the laptop itself, the engine pushes to the command. From the operator's machine, it is a remote engine.
fn engine_exports_only_missing_layers(
    rig: &Rig,
    cluster: &Cluster<'_>,
    laptop: &Host,
    engine: &str,
) {
    let (program, calls) = (rig.dir().join("bin").join(engine), rig.dir().join("calls"));
    let log = format!("\necho \"$1\" >>'{}'\n", calls.display());
    fs::write(&program, fs::read_to_string(&program).unwrap().replacen('\n', &log, 1)).unwrap();
    let has_called = |command: &str| fs::read_to_string(&calls).unwrap().contains(command);
    let digest = |run: Run| run.text().rsplit_once("its digest is ").unwrap().1.to_owned();
    let loopback_bytes = || -> u64 {
        let line = laptop.run("grep lo: /proc/net/dev");
        line.text().split_whitespace().nth(1).unwrap().parse().unwrap()
    };
    let push = |outcome: &str| {
        fs::write(&calls, "").unwrap();
        let list = format!(
            "{engine} images --digests --format '{{{{.Repository}}}} {{{{.Tag}}}} {{{{.Digest}}}} {{{{.ID}}}}' | sort"
        );
        let (images, before) = (laptop.run(&list).expect_success(), loopback_bytes());
        let arguments = ["image", "push", "shop/web", "-i", "cluster.ini"];
        let run = rig.start_mesoform_beside(laptop, &arguments).wait(PATIENCE);
        let digest = digest(run.expect_success().expect_output(outcome));
        assert!(!has_called("save"));
        assert_eq!(laptop.run(&list).text(), images.text());
        (digest, loopback_bytes() - before)
    };
    // The engine has never pushed the lower layer, so it cannot ask for it.
    build(laptop, engine, "first");
    let (first, exported) = push("sent ");
    assert!(exported > LOWER_LAYER_BYTES, "{exported}");

    // The cluster does not list the layers that only this tag has used, so they are compressed again.
    cluster.run(&["image", "remove", "shop/web"]).expect_success();
    fs::write(&calls, "").unwrap();
    let start = Instant::now();
    let saved = cluster.run(&["image", "push", "shop/web"]).expect_output("sent 0 of ");
    rig.log(&format!("the push from a remote {engine} has taken {:?}", start.elapsed()));
    assert!(has_called("save") && !has_called("push"));
    assert_eq!(digest(saved), first);

    laptop.run(&format!("{engine} tag shop/web shop/first")).expect_success();
    build(laptop, engine, "second");
    let (_, exported) = push("sent 1 of ");
    assert!(exported < LOWER_LAYER_BYTES / 8, "{exported}");

    // The engine has pushed the upper layer before, and the cluster does not list it.
    laptop
        .run(&format!("{engine} tag shop/first shop/web && {engine} rmi shop/first"))
        .expect_success();
    let (again, exported) = push("sent 0 of ");
    assert!(exported < LOWER_LAYER_BYTES / 8, "{exported}");
    assert_eq!(again, first);
}

#[track_caller]
fn expect_answers(rig: &Rig, cluster: &Cluster<'_>, instances: usize, text: &str) {
    for task in cluster.app("/shop").expect_running(instances) {
        assert_eq!(rig.http(&Request::get(&format!("http://{}/", task.address))).body.trim(), text);
    }
}

fn blobs(master: &Host) -> String {
    master
        .run("find /var/lib/mesoform -path '*/blobs/*' -type f -printf '%f\\n' | sort")
        .text()
        .to_owned()
}

/// Waits for a write, since a scheduler answers reads also while the quorum has no leader.
fn kill_master(cluster: &Cluster<'_>, master: &Host) {
    master.kill();
    eventually("the cluster accepts changes", PATIENCE, || {
        cluster.run(&["secret", "set", master.name(), "--file", "password"]).success()
    });
}

#[test]
fn app_brings_everything() {
    let Some(rig) = Rig::with_binary("app_brings_everything") else { return };
    let laptop = laptop(&rig, rig.docker_host("laptop"), "docker");
    let ([m1, m2, _m3], _agents) = (rig.hosts(["m1", "m2", "m3"]), rig.docker_hosts(["a1", "a2"]));
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    cluster.run(&["secret", "set", "shop/password", "--file", "password"]).expect_success();
    build(&laptop, "docker", "v1");
    deploy(cluster).expect_output("shop.conf: sent").expect_output("migrating to v1 blue sesame");
    expect_answers(&rig, cluster, 1, "v1 blue sesame");
    deploy(cluster).expect_output("shop/web:latest: unchanged").expect_no_output("migrating");

    kill_master(cluster, &m1);
    build(&laptop, "docker", "v2");
    fs::write(rig.dir().join("shop.conf"), "green").unwrap();
    let before = rig.bytes_sent();
    deploy(cluster).expect_output("sent 1 of ").expect_output("migrating to v2 green");
    let sent = rig.bytes_sent() - before;
    rig.log(&format!("the second version has taken {sent} bytes from the operator's machine"));
    assert!(sent < LOWER_LAYER_BYTES / 8, "{sent}");
    expect_answers(&rig, cluster, 1, "v2 green sesame");
    m1.boot();
    eventually("the master has filled itself", PATIENCE, || blobs(&m1) == blobs(&m2));
    assert_ne!(blobs(&m1), "");

    let cluster = &rig.cluster(&format!("{INVENTORY}a2\n"));
    cluster.up().expect_success();
    kill_master(cluster, &m2);
    cluster.run(&["app", "scale", "shop", "2"]).expect_success().expect_no_output("migrating");
    expect_answers(&rig, cluster, 2, "v2 green sesame");
    cluster
        .run(&["app", "rollback", "shop", "--keep-instances"])
        .expect_success()
        .expect_no_output("migrating");
    expect_answers(&rig, cluster, 2, "v1 blue sesame");
}

#[test]
fn engines_are_clients_of_the_store_and_secrets_outlast_a_restore_long() {
    let Some(rig) = Rig::with_binary("engines_are_clients") else { return };
    let laptop = laptop(&rig, rig.podman_host("laptop"), "podman");
    // Otherwise the test machine's own Docker would be asked first.
    laptop.lend_engine(rig.dir(), "docker");
    let ([master], [docker], podman) =
        (rig.hosts(["m1"]), rig.docker_hosts(["a1"]), rig.podman_host("a2"));
    podman.boot();
    let cluster = &rig.cluster("[masters]\nm1\n[agents]\na[1:2]\n");
    cluster.up().expect_success();
    cluster.run(&["secret", "set", "shop/password", "--file", "password"]).expect_success();
    fs::write(rig.dir().join("shop.yml"), format!("{SHOP}instances: 2\n")).unwrap();
    build(&laptop, "podman", "v1");
    master.block_port(8080);
    deploy(cluster);
    master.filter("-D INPUT 1");
    expect_answers(&rig, cluster, 2, "v1 blue sesame");

    let store = format!("{}:8080", master.address());
    let token = |access: &str| {
        let created = cluster.call_api(
            "POST",
            "/mesoform/tokens",
            Some(&format!(r#"{{"name": "{access}", "access": "{access}"}}"#)),
        );
        created.json()["token"].as_str().unwrap().to_owned()
    };
    let (full, read, ca) = (
        token("full"),
        token("read"),
        fs::read_to_string(cluster.operator_dir().join("ca.crt")).unwrap(),
    );
    for (host, engine, folder) in [(&laptop, "podman", "containers"), (&docker, "docker", "docker")]
    {
        let login = |token: &str| {
            format!("echo {token} | {engine} login -u token --password-stdin {store}")
        };
        host.run(&format!("mkdir -p /etc/{folder}/certs.d/{store} && echo '{ca}' >/etc/{folder}/certs.d/{store}/ca.crt")).expect_success();
        assert!(!host.run(&format!("{engine} pull {store}/shop/web")).success());
        assert!(
            !host.run(&format!("{} && {engine} pull {store}/shop/web", login(&read))).success()
        );
        host.run(&format!(
            "{} && {engine} pull {store}/shop/web && mkdir /next && echo {engine} >/next/version && \
             printf 'FROM {store}/shop/web\\nCOPY version /\\n' >/next/Dockerfile && \
             {engine} build -t {store}/shop/web /next && {engine} push {store}/shop/web",
            login(&full)
        ))
        .expect_success();
        cluster.run(&["app", "deploy", "shop.yml"]).expect_success();
        expect_answers(&rig, cluster, 2, &format!("{engine} blue sesame"));
    }

    cluster.run(&["backup", "-o", "shop.backup"]).expect_success();
    assert!(
        !String::from_utf8_lossy(&fs::read(rig.dir().join("shop.backup")).unwrap())
            .contains("sesame")
    );
    let original = rig.dir().join("original");
    fs::rename(cluster.operator_dir(), &original).unwrap();
    cluster.run(&["adopt"]).expect_success();
    cluster.up().expect_success();
    cluster.run(&["restore", "shop.backup", "--overwrite", "--yes"]).expect_success();
    cluster.run(&["app", "restart", "shop"]).expect_success();
    fs::remove_dir_all(cluster.operator_dir()).unwrap();
    fs::rename(original, cluster.operator_dir()).unwrap();
    expect_answers(&rig, cluster, 2, "docker blue sesame");

    // The new installation has no images, and says so.
    cluster.down().expect_success();
    cluster.up().expect_success();
    cluster.run(&["restore", "shop.backup", "--overwrite", "--yes"]).expect_success();
    eventually("status names the missing content", PATIENCE, || {
        cluster.status().has_output("lacks content of: app /shop")
    });
    cluster.run(&["app", "deploy", "shop.yml", "--push", "--force"]).expect_success();
    expect_answers(&rig, cluster, 2, "v1 blue sesame");
}

#[test]
fn other_engines_export_only_missing_layers_long() {
    let Some(rig) = Rig::with_binary("other_engines_export") else { return };
    let _master = rig.host("m1");
    let cluster = &rig.cluster("[masters]\nm1\n[agents]\nm1\n");
    cluster.up().expect_success();
    let docker = rig.current_docker_host("docker", &[]).with_containerd_store();
    for (host, engine) in [
        (docker, "docker"),
        (rig.current_podman_host("podman", &[]), "podman"),
        (rig.podman_host("older"), "podman"),
    ] {
        let laptop = laptop(&rig, host, engine);
        // Docker is asked first.
        laptop.lend_engine(rig.dir(), "docker");
        // Without `Identity`, each image of containerd's store looks pulled, and is saved if the cluster has none of its layers.
        laptop
            .run(&format!("{engine} tag $(sed -n 's/^FROM //p' /src/Dockerfile) shop/base"))
            .expect_success();
        cluster.run(&["image", "push", "shop/base"]).expect_success();
        engine_exports_only_missing_layers(&rig, cluster, &laptop, engine);
        cluster.run(&["image", "remove", "shop/web"]).expect_success();
    }
}

#[test]
fn safeguards_keep_a_rejected_build_away_and_images_move_with_the_master() {
    let Some(rig) = Rig::with_binary("safeguards_keep_a_rejected_build_away") else { return };
    let laptop = laptop(&rig, rig.docker_host("laptop"), "docker");
    let ([m1, m2], _agent) = (rig.hosts(["m1", "m2"]), rig.docker_hosts(["a1"]));
    let inventory = |master: &str| format!("[quorum]\nm1\n[masters]\n{master}\n[agents]\na1\n");
    let cluster = &rig.cluster(&(inventory("m1") + "[all:vars]\nmesoform_safeguards=yes\n"));
    cluster.up().expect_success();
    cluster.run(&["secret", "set", "shop/password", "--file", "password"]).expect_success();
    for version in ["good", "buggy"] {
        build(&laptop, "docker", version);
        deploy(cluster);
    }

    // This inventory omits the safeguards, so they stay.
    let (stored, cluster) = (blobs(&m1), &rig.cluster(&inventory("m2")));
    cluster.run(&["up", "--prune", "--yes"]).expect_success();
    eventually("the new master has the images", PATIENCE, || blobs(&m2) == stored);
    cluster.run(&["app", "rollback", "shop"]).expect_success();
    cluster
        .run(&["app", "run", "shop", "--", "cat", "/version"])
        .expect_success()
        .expect_output("good");

    cluster
        .run(&["app", "deploy", "shop.yml", "--push"])
        .expect_refused()
        .expect_output("rolled-back-image");
    laptop.run("docker rmi shop/web").expect_success();
    for (args, kind) in [
        (&["app", "deploy", "shop.yml"][..], "rolled-back-image"),
        (&["app", "deploy", "shop.yml", "--push"], "nothing-pushed"),
        (&["up", "-e", "mesoform_safeguards=no"], "disable-safeguards"),
    ] {
        assert!(!cluster.run(args).expect_output(&format!("--allow {kind}")).success());
    }
    expect_answers(&rig, cluster, 1, "good blue sesame");
    engine_exports_only_missing_layers(&rig, cluster, &laptop, "docker");
}
