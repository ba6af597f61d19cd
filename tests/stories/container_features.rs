//! Container options of apps, checked in the same way on Docker and on Podman. Parts of the tests
//! `apps_are_checked_long`, `docker_is_installed` and `podman_runs_long`.

use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Request, Rig, eventually};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Writes information about its container to a file, and serves that file over HTTP.
const COLLECT_AND_SERVE: &str = r#"
cd $MESOS_SANDBOX
{
    id -un; hostname; cat /given/word; touch /given/other || echo read-only
    grep -w db /etc/hosts | tr '\t' ' '; grep -c ' /scratch ' /proc/mounts; touch data/file sandbox && ls data
} >/out/everything 2>/dev/null
exec serve 8080 </out/everything"#;
const EXPECTED_DATA: &str = "app\nnamed\ngiven\nread-only\n10.0.0.9 db\n1\nfile\n";

/// Checks volumes, users, parameters, TCP and UDP ports, and all kinds of networks. `engine` is the
/// engine's command, `docker` or `podman`.
pub fn container_options_work(rig: &Rig, cluster: &Cluster<'_>, host: &Host, engine: &str) {
    host.run(&format!(
        "mkdir -p /srv/given /srv/out && chmod 777 /srv/out && echo given >/srv/given/word && \
         {engine} network create --subnet 10.99.0.0/24 front"
    ))
    .expect_success();
    let features = cluster.create_app("/everything", &app_with_all_options());
    let networks = [
        ("/host", json!([{ "mode": "host" }]), "host0"),
        ("/none", Value::Null, "lo"),
        ("/front", json!([{ "mode": "container", "name": "front" }]), "10.99.0."),
    ];
    for (id, networks, _) in &networks {
        let cmd = format!("{{ ls /sys/class/net; ip address; }} >/out{id}; exec sleep 10000");
        let mut definition = json!({ "cmd": cmd, "container": container(), "networks": networks });
        if networks.is_null() {
            definition["container"]["docker"]["network"] = json!("NONE");
        }
        cluster.create_app(id, &definition);
    }
    // The user `daemon` exists on the host, but not in the image.
    let cmd = "id -un >/out/daemon; exec sleep 10000";
    let daemon = json!({ "cmd": cmd, "user": "daemon", "container": container() });
    cluster.create_app("/daemon", &daemon).expect_running(1);
    let user = || host.run("cat /srv/out/daemon").stdout;
    eventually("the app runs as the user of its image", TIMEOUT, || user().trim() == "root");
    let missing = json!({ "args": ["no-such-program"], "container": container() });
    cluster.create_app("/missing", &missing).expect_failure("exited with status");
    let unknown_network = json!([{ "mode": "container", "name": "back" }]);
    let lost = json!({ "cmd": "true", "container": container(), "networks": unknown_network });
    cluster
        .create_app("/lost", &lost)
        .expect_failure("there is no network 'back' on this host; there are: ");

    for (id, _, expected) in networks {
        let output = || host.run(&format!("cat /srv/out{id}")).stdout;
        eventually(&format!("the app {id} has its network"), TIMEOUT, || {
            output().contains(expected)
        });
        assert!(id != "/none" || output().lines().next() == Some("lo"), "{}", output());
    }
    check_data_and_ports(rig, &features, host, engine);
    for id in ["/everything", "/host", "/none", "/front", "/daemon", "/missing", "/lost"] {
        cluster.app(id).remove();
    }
    rig.log(&format!("{engine}: volumes, users, parameters, ports and networks match the apps"));
}

fn app_with_all_options() -> Value {
    let mut container = container();
    container["portMappings"] = json!([{ "containerPort": 8080, "protocol": "udp,tcp" }]);
    container["docker"]["forcePullImage"] = json!(true);
    container["docker"]["parameters"] = json!([
        { "key": "add-host", "value": "db:10.0.0.9" },
        { "key": "hostname", "value": "named" },
        { "key": "tmpfs", "value": "/scratch" },
    ]);
    let volumes = container["volumes"].as_array_mut().unwrap();
    volumes.push(json!({ "containerPath": "/given", "hostPath": "/srv/given", "mode": "RO" }));
    volumes.push(json!({ "containerPath": "data", "hostPath": "data", "mode": "RW" }));
    json!({
        "cmd": COLLECT_AND_SERVE, "user": "app", "container": container, "networks": [{ "mode": "container/bridge" }],
    })
}

fn container() -> Value {
    json!({
        "type": "DOCKER", "docker": { "image": "debian:12" },
        "volumes": [{ "containerPath": "/out", "hostPath": "/srv/out", "mode": "RW" }],
    })
}

/// Checks the app's response, and that the engine maps the same host port for TCP and UDP.
fn check_data_and_ports(rig: &Rig, app: &App<'_>, host: &Host, engine: &str) {
    let address = app.expect("the app serves the collected data", |app| {
        let address = app.tasks().pop()?.address;
        let answer = rig.http(&Request::get(&format!("http://{address}/")));
        answer.ok().then(|| {
            assert_eq!(answer.body, EXPECTED_DATA);
            address
        })
    });
    let ports = host.run(&format!("{engine} ps --format '{{{{.Ports}}}}'")).stdout;
    for protocol in ["tcp", "udp"] {
        let mapping = format!("{}->8080/{protocol}", address.port());
        assert!(ports.contains(&mapping), "no {mapping} in\n{ports}");
    }
}

/// Checks that no output is lost or duplicated while the command `restart` restarts the container's
/// engine.
pub fn output_survives_engine_restart(
    rig: &Rig,
    cluster: &Cluster<'_>,
    host: &Host,
    restart: &str,
) {
    let cmd = "n=0; while n=$((n + 1)); do echo line $n; usleep 20000; done";
    let docker = json!({ "image": "debian:12" });
    let container = json!({ "type": "DOCKER", "docker": docker });
    let app = cluster.create_app("/lines", &json!({ "cmd": cmd, "container": container }));
    let tasks = app.expect_running(1);
    let lines = || {
        let found =
            host.run("cat $(grep -l '^line 1$' /var/lib/mesoform/agent/tasks/*/sandbox/stdout)");
        found.stdout.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    eventually("the app writes its output", TIMEOUT, || lines().len() > 10);
    for _ in 0..2 {
        host.run(restart).expect_success();
        let before = lines().len();
        eventually("the output continues", TIMEOUT, || lines().len() > before + 100);
    }
    for (index, line) in lines().iter().enumerate() {
        assert_eq!(*line, format!("line {}", index + 1));
    }
    assert_eq!(app.expect_running(1), tasks);
    rig.log("the engine restarted twice, and no line was lost or doubled");
    app.remove();
}

/// Checks that `mesoform up` without an inventory finds the engine of its user, runs an image, and leaves no container.
/// `options` are passed to `systemd-run`, and set the user and the environment. The engine must
/// have the image `debian:12`, or be able to pull it.
pub fn images_run_in_a_local_cluster(host: &Host, engine: &str, options: &str) {
    let binary = std::env::var("MESOFORM_BIN").expect("MESOFORM_BIN names the binary to test");
    std::fs::copy(binary, host.root().join("srv/mesoform")).unwrap();
    host.run(&format!(
        "rm -rf /srv/local && install -d -m 777 /srv/local && systemd-run --unit=local --collect {options} \
         -p WorkingDirectory=/srv/local -p KillMode=mixed /srv/mesoform up --data-dir data"
    ))
    .expect_success();
    let apps = "http://127.0.0.1:8080/v2/apps";
    let container = json!({ "type": "DOCKER", "docker": { "image": "debian:12" } });
    let app = json!({ "id": "/local", "cmd": "exec sleep 10000", "container": container });
    let create = format!("curl -sf {apps} -H 'Content-Type: application/json' -d '{app}'");
    eventually("the user's cluster accepts an app", TIMEOUT, || host.run(&create).success());
    let tasks = || host.run(&format!("curl -s {apps}/local/tasks")).stdout;
    eventually("the app runs", TIMEOUT, || tasks().contains("TASK_RUNNING"));
    assert_eq!(host.run(&format!("{engine} ps -q")).text().lines().count(), 1);

    let (cmd, networks) = ("echo private | serve 80", json!([{ "mode": "container/bridge" }]));
    let app =
        json!({ "id": "/unpublished", "cmd": cmd, "container": container, "networks": networks });
    host.run(&format!("curl -sf {apps} -H 'Content-Type: application/json' -d '{app}'"))
        .expect_success();
    let forward = "/srv/mesoform app forward unpublished 7080:80 --url http://127.0.0.1:8080";
    host.run(&format!("systemd-run --unit=forward --collect {forward}")).expect_success();
    eventually("the port is forwarded", TIMEOUT, || {
        host.run("curl -s http://127.0.0.1:7080").has_output("private")
    });
    host.run("systemctl stop forward local").expect_success();
    assert_eq!(host.run(&format!("{engine} ps -aq")).expect_success().text(), "");
}
