//! Instances that fail their health checks are replaced, and an unhealthy new version does not replace the old one. The
//! files in an app's `uris` are in its sandbox before it starts. Settings of an image apply unless the app sets others,
//! and apps can read their secrets.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use mesoform_tests::{App, Cluster, Host, REGISTRY_USER, Request, Rig, Task};
use serde_json::{Value, json};

use crate::container_features::{container_options_work, images_run_in_a_local_cluster};
use crate::task_limits::tasks_stay_within_limits;

const INVENTORY: &str =
    "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n\n[mesos_masters:vars]\nmesoform_secrets=secrets\n";
const SECRET: &str = "open sesame";
const FILES_PORT: u16 = 8000;
/// Serves the task id at `/`. Also serves `/health`, until a request to `/cgi-bin/ill` deletes it.
const WEB: &str = r#"
mkdir -p www/cgi-bin; cd www
echo $MESOS_TASK_ID >index.html; echo well >health
printf '#!/bin/sh\nrm ../health\nprintf "\\r\\n"\n' >cgi-bin/ill; chmod 755 cgi-bin/ill
exec busybox httpd -f -p $PORT0 -h ."#;
/// Serves HTTPS on port 8443 with the host's openssl, and writes its process id to `www/server`.
const HTTPS: &str = r#"
lib=$(echo /host/lib/*-linux-gnu)
$lib/ld-linux* --library-path $lib /host/bin/openssl s_server -4 -accept 8443 -cert /tls/cert -key /tls/key -www &
mkdir www; echo $! >www/server"#;

#[test]
fn apps_are_checked_long() {
    let Some(rig) = Rig::with_binary("apps_are_checked") else { return };
    let _registry = rig.start_registry();
    let [host] = &rig.docker_hosts(["h1"]);
    fs::create_dir(rig.dir().join("secrets")).unwrap();
    let secret = rig.dir().join("secrets/word");
    fs::write(&secret, SECRET).unwrap();
    fs::set_permissions(&secret, Permissions::from_mode(0o600)).unwrap();
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();

    let command = json!({ "protocol": "COMMAND", "command": { "value": "test -e www/health" } });
    let container = json!({ "type": "DOCKER", "docker": { "image": "debian:12" } });
    let ports = json!([{ "containerPort": 0 }]);
    let docker = json!({ "image": "debian:12", "network": "BRIDGE", "portMappings": ports });
    let bridged = json!({ "type": "DOCKER", "docker": docker });
    let http = |protocol| json!({ "protocol": protocol, "path": "/health", "portIndex": 0 });
    for (id, container, check) in [
        ("/http", Value::Null, http("HTTP")),
        // The agent checks the port in the container's network.
        ("/bridged", bridged, http("MESOS_HTTP")),
        ("/command", Value::Null, command.clone()),
        // `www/health` exists only in the container, so the check's command must run there.
        ("/inside", container, command),
    ] {
        let definition =
            json!({ "cmd": WEB, "container": container, "healthChecks": [without_delays(check)] });
        let app = cluster.create_app(id, &definition);
        an_unhealthy_instance_is_replaced(&rig, &app, id);
    }
    https_is_checked_in_the_network_of_a_container(&rig, cluster, host);
    settings_of_images_apply(&rig, cluster, host);
    only_the_app_reads_its_secret(&rig, cluster, host);
    container_options_work(&rig, cluster, host, "docker");
    let container = json!({ "type": "DOCKER", "docker": { "image": "debian:12" } });
    tasks_stay_within_limits(&rig, cluster, host, &container);
    a_version_that_is_never_healthy_does_not_replace_the_old_one(&rig, cluster);
    files_are_fetched_before_the_start(&rig, cluster);
    cluster.down().expect_success();
    host.run("usermod -aG docker admin").expect_success();
    images_run_in_a_local_cluster(host, "docker", "--uid=admin");
    rig.log("a local cluster runs images without root");
}

/// A health check that fails after one attempt, without delays.
fn without_delays(mut check: Value) -> Value {
    let times = json!({
        "delaySeconds": 0, "gracePeriodSeconds": 10, "intervalSeconds": 1, "maxConsecutiveFailures": 1,
    });
    check.as_object_mut().unwrap().extend(times.as_object().unwrap().clone());
    check
}

fn an_unhealthy_instance_is_replaced(rig: &Rig, app: &App<'_>, id: &str) {
    let first = healthy(app);
    rig.http(&Request::get(&format!("http://{}/cgi-bin/ill", first.address))).expect_status(200);
    let second = app.expect("a new instance replaces the unhealthy one", |app| {
        app.answering().into_iter().find(|task| task.id != first.id)
    });
    assert_eq!(healthy(app), second);
    rig.log(&format!("{id}: an unhealthy instance was replaced"));
}

/// The container's port 8443 is not mapped to a port of the host.
fn https_is_checked_in_the_network_of_a_container(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    host.run(
        "mkdir /srv/tls && cd /srv/tls && \
         openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=app -keyout key -out cert",
    )
    .expect_success();
    let container = json!({
        "type": "DOCKER",
        "docker": { "image": "debian:12" },
        "portMappings": [{ "containerPort": 0 }],
        "volumes": [
            { "containerPath": "/host", "hostPath": "/usr", "mode": "RO" },
            { "containerPath": "/tls", "hostPath": "/srv/tls", "mode": "RO" },
        ],
    });
    // Here, `/cgi-bin/ill` makes the instance unhealthy by killing the HTTPS server.
    let web = WEB.replace("rm ../health", "kill $(cat ../server)");
    let check = without_delays(json!({ "protocol": "MESOS_HTTPS", "port": 8443 }));
    let definition = json!({
        "cmd": format!("{HTTPS}{web}"), "container": container, "healthChecks": [check],
        "networks": [{ "mode": "container/bridge" }],
    });
    an_unhealthy_instance_is_replaced(rig, &cluster.create_app("/https", &definition), "/https");
}

fn a_version_that_is_never_healthy_does_not_replace_the_old_one(rig: &Rig, cluster: &Cluster<'_>) {
    let app = cluster.app("/http");
    let old = app.expect_responding(1);
    let prober = app.probe(&old);
    let check = without_delays(json!({ "protocol": "HTTP", "path": "/nothing", "portIndex": 0 }));
    app.update(&json!({ "env": { "VERSION": "bad" }, "healthChecks": [check] })).expect_status(200);
    let new = |app: &App<'_>, known: &[Task]| {
        app.answering().into_iter().find(|task| !known.contains(task))
    };
    let first = app.expect("an instance of the new version runs", |app| new(app, &old));
    let known = [old[0].clone(), first];
    app.expect("a second instance of the new version replaces the first", |app| new(app, &known));
    prober.expect_all_answered();
    rig.log("a version that is never healthy does not replace the old one");
}

fn files_are_fetched_before_the_start(rig: &Rig, cluster: &Cluster<'_>) {
    let folder = rig.dir().join("files");
    fs::create_dir_all(folder.join("site")).unwrap();
    fs::create_dir_all(folder.join(".docker")).unwrap();
    fs::write(folder.join("site/index.html"), "from an archive").unwrap();
    let (server, private) = (rig.serve_files(FILES_PORT, &folder), rig.start_private_registry());
    let auth = format!("printf %s '{REGISTRY_USER}' | base64 -w 0");
    let auth = rig.run("sh", &["-c", &auth]).expect_success().stdout;
    let config = json!({ "auths": { private.address(): { "auth": auth } } }).to_string();
    fs::write(folder.join(".docker/config.json"), config).unwrap();
    for (archive, content) in [("site.tar.gz", "site"), ("docker.tar.gz", ".docker")] {
        let (archive, folder) = (folder.join(archive), folder.display().to_string());
        rig.run("tar", &["-C", &folder, "-czf", &archive.display().to_string(), content])
            .expect_success();
    }
    let uri = |file: &str| format!("http://{}/{file}", server.address());

    let cmd = "exec busybox httpd -f -p $PORT0 -h site";
    let site = cluster.create_app("/site", &json!({ "cmd": cmd, "uris": [uri("site.tar.gz")] }));
    expect_content(rig, &site, "from an archive");
    // A container of type MESOS starts in its sandbox, too.
    let container = json!({ "type": "MESOS", "docker": { "image": "debian:12" } });
    let definition = json!({ "cmd": cmd, "uris": [uri("site.tar.gz")], "container": container });
    expect_content(rig, &cluster.create_app("/mesos", &definition), "from an archive");
    let image = format!("{}/example/webapp:v1", private.address());
    for (id, credentials) in [("/packed", "docker.tar.gz"), ("/plain", ".docker/config.json")] {
        let mut definition = App::web_in_container(id, 1);
        definition["uris"] = json!([uri(credentials)]);
        definition["container"]["docker"] = json!({ "image": image, "forcePullImage": true });
        cluster.create_app(id, &definition).expect_responding(1);
    }
    rig.log("archives are unpacked, and a private image is pulled with the credentials in a fetched archive");
}

fn settings_of_images_apply(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    let greet = |id: &str, image: &str, mut app: Value, expected: &str| {
        app["container"] = container_with_port_80(image);
        expect_content(rig, &cluster.create_app(id, &app), expected);
    };
    greet("/image", "rig/greet:1", json!({}), "app: hello world");
    greet("/own", "rig/greet:1", json!({ "args": ["there"], "user": "root" }), "root: hello there");
    let digest = "docker image inspect --format '{{index .RepoDigests 0}}' rig/greet:1";
    let digest = host.run(digest).expect_success().text().to_owned();
    assert!(digest.contains("@sha256:"), "{digest}");
    greet("/digest", &digest, json!({}), "app: hello world");
    rig.log("an image's entry point, arguments and user apply unless the app sets others");
}

fn only_the_app_reads_its_secret(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    // The image also defines this variable, and the secret must override it.
    let env = json!({ "FROM_IMAGE": { "secret": "word" } });
    let container = container_with_port_80("example/webapp:v1");
    let app =
        json!({ "env": env, "secrets": { "word": { "source": "word" } }, "container": container });
    let app = cluster.create_app("/secret", &app);
    expect_content(rig, &app, &format!("FROM_IMAGE={SECRET}"));
    for (port, path) in [(8080, "/v2/apps"), (5050, "/state"), (5051, "/state")] {
        let answer = cluster.send(&cluster.request("GET", host, port, path)).expect_status(200);
        assert!(answer.body.contains("secret") && !answer.body.contains(SECRET), "{answer:?}");
    }
    rig.log("an app reads its secret, and no API shows it");
}

/// The definition of a container whose port 80 is mapped to a port of the host.
fn container_with_port_80(image: &str) -> Value {
    let ports = json!([{ "containerPort": 80 }]);
    let docker = json!({
        "image": image, "network": "BRIDGE", "portMappings": ports, "forcePullImage": true,
    });
    json!({ "type": "DOCKER", "docker": docker })
}

fn expect_content(rig: &Rig, app: &App<'_>, content: &str) {
    app.expect(content, |app| {
        let task = app.tasks().pop()?;
        let answer = rig.http(&Request::get(&format!("http://{}/", task.address)));
        (answer.ok() && answer.body.contains(content)).then_some(())
    });
}

/// The only instance of the app, after it has become healthy.
#[track_caller]
fn healthy(app: &App<'_>) -> Task {
    let task = app.expect_responding(1).remove(0);
    app.expect_healthy(1);
    task
}
