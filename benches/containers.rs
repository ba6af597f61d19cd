//! Measures the time until a new container accepts connections: with mesoform, and with `docker run` on the same host.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use std::net::{SocketAddrV4, TcpStream};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use mesoform_benches::{Sample, Table, runs};
use mesoform_tests::{App, Cluster, Host, Rig, eventually};
use reqwest::{Certificate, Client};
use serde_json::json;

const INVENTORY: &str = "[masters]\nh1\n\n[agents]\nh1\n";
/// In the agents' default port range.
const PORT: u16 = 31_000;
const TIMEOUT: Duration = Duration::from_secs(60);
/// A packet that arrives while the container's network is set up gets lost, and TCP would repeat it only after 1 s.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(2);

fn main() {
    let Some(rig) = Rig::new("bench containers") else { return };
    let _registry = rig.start_registry();
    let [host] = &rig.docker_hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let address = SocketAddrV4::new(host.address(), PORT);
    // Not measured, since the first run pulls the image.
    time_docker(&rig, host, address);
    time_mesoform(&rig, cluster, host, address);
    // The host's first ARP request for a new container gets lost, and by default the kernel repeats
    // the request only after 1 s.
    host.run("echo 10 >/proc/sys/net/ipv4/neigh/docker0/retrans_time_ms").expect_success();

    let [mut docker, mut mesoform] = [Sample::default(), Sample::default()];
    for _ in 0..runs(30) {
        docker.add(time_docker(&rig, host, address));
        mesoform.add(time_mesoform(&rig, cluster, host, address));
    }
    let difference = 1000.0 * (mesoform.median().as_secs_f64() - docker.median().as_secs_f64());
    let mut table = Table::default();
    table.row("docker run, until the container responds", &docker, "");
    let remark = format!(
        "{:.2} times docker run; difference: {difference:.0} ms (goal: at most 30)",
        mesoform.ratio(&docker)
    );
    table.row("POST /v2/apps, until it responds", &mesoform, remark);
    table.print();
}

/// Uses the same options as mesoform: limits, a mapped port and a mounted folder.
fn time_docker(rig: &Rig, host: &Host, address: SocketAddrV4) -> Duration {
    let script = format!(
        "date +%s%N; exec docker run -d --name bench --init -m 32m --cpu-shares 102 -p {PORT}:80 \
         -v /srv:/mnt/mesos/sandbox example/webapp:v1 sh -c 'echo up | exec serve 80' >/dev/null"
    );
    let duration = time_until_connected(rig, address, || {
        let nanoseconds = host.run(&script).expect_success().text().parse().unwrap();
        UNIX_EPOCH + Duration::from_nanos(nanoseconds)
    });
    host.run("docker rm -f bench").expect_success();
    duration
}

fn time_mesoform(rig: &Rig, cluster: &Cluster<'_>, host: &Host, address: SocketAddrV4) -> Duration {
    let duration = time_until_connected(rig, address, || post_app(rig, cluster, host));
    cluster.app("/bench").remove();
    // The next container needs the port.
    eventually("the container is gone", TIMEOUT, || host.run("docker ps -aq").text().is_empty());
    duration
}

/// Creates the app, and returns the timestamp of the request. An earlier request opens the connection, so that the start
/// of the client is not measured.
fn post_app(rig: &Rig, cluster: &Cluster<'_>, host: &Host) -> SystemTime {
    let mut app = App::web_in_container("/bench", 1);
    app["container"]["portMappings"] = json!([{ "containerPort": 80, "hostPort": PORT }]);
    let url = format!("https://{}:8080/v2/apps", host.address());
    let credentials = cluster.credentials();
    let ca = std::fs::read(cluster.operator_dir().join("ca.crt")).unwrap();
    let requests = async move {
        // The error is ignored: it means that an earlier call has installed the crypto provider.
        let _ = std::sync::Arc::unwrap_or_clone(mesoform_tls::provider()).install_default();
        let client = Client::builder().tls_certs_only([Certificate::from_pem(&ca).unwrap()]);
        let client = client.no_proxy().timeout(TIMEOUT).build().unwrap();
        let (user, password) = credentials.split_once(':').unwrap();
        let apps = client.get(&url).basic_auth(user, Some(password)).send().await.unwrap();
        apps.bytes().await.unwrap();
        let sent_at = SystemTime::now();
        let request = client.post(&url).basic_auth(user, Some(password)).json(&app);
        assert_eq!(request.send().await.unwrap().status(), 201);
        sent_at
    };
    rig.inside(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.unwrap().block_on(requests)
    })
}

/// Measures how long it takes until the port accepts connections. `start` starts the container, and returns the
/// timestamp at which the measurement begins.
fn time_until_connected(
    rig: &Rig,
    address: SocketAddrV4,
    start: impl FnOnce() -> SystemTime,
) -> Duration {
    let wait_for_port = move || {
        let deadline = Instant::now() + TIMEOUT;
        while TcpStream::connect_timeout(&address.into(), CONNECT_TIMEOUT).is_err() {
            assert!(Instant::now() < deadline, "nothing accepts connections at {address}");
            std::thread::sleep(Duration::from_millis(1));
        }
        SystemTime::now()
    };
    std::thread::scope(|scope| {
        let connected = scope.spawn(|| rig.inside(wait_for_port));
        let started_at = start();
        connected.join().unwrap().duration_since(started_at).unwrap()
    })
}
