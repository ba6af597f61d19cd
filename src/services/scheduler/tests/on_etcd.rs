//! Tests two schedulers with a real etcd: readiness, election, forwarded requests, failover, and an
//! outage of etcd. The test needs no master.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test's helpers fail as the test does"
)]

use mesoform_checks::{Port, etcd, issue};
use mesoform_identity::{Authority, Identity, Role};
use mesoform_settings::{
    FORMAT, HttpSettings, PkiPaths, QuorumClientSettings, SchedulerSettings, Scheme,
};
use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

const TEST_TIMEOUT: Duration = Duration::from_secs(90);
/// 16 MiB, so that the test can fill the database.
const QUOTA: [&str; 2] = ["--quota-backend-bytes", "16777216"];

struct Scheduler {
    address: String,
    http: Client,
    shutdown: CancellationToken,
    /// The port of the API, and a closed port that the settings name as the master's port.
    _ports: [Port; 2],
    task: tokio::task::JoinHandle<Result<(), mesoform_scheduler::SchedulerError>>,
}

impl Scheduler {
    fn start(host: &str, pki: PkiPaths, etcd: &Port, http: &Client) -> Self {
        let ports = [Port::reserve(), Port::reserve()];
        let [listen, unused] = ports.each_ref().map(Port::address);
        let address = listen.to_string();
        let settings = SchedulerSettings {
            format: FORMAT,
            cluster: "demo".into(),
            hostname: host.into(),
            http: HttpSettings {
                listen,
                advertise: address.clone(),
                scheme: Scheme::Https,
                credentials: None,
            },
            masters: vec![unused.to_string()],
            quorum: QuorumClientSettings::for_cluster_quorum(vec![etcd.address().to_string()]),
            pki,
            failover_timeout_ms: 60_000,
            store: None,
            // Long enough that a busy machine does not cause an election.
            leadership_ttl_ms: 60_000,
            secrets: SchedulerSettings::SECRETS.into(),
            discovery: Default::default(),
        };
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(mesoform_scheduler::run(settings, shutdown.clone()));
        Self { address, http: http.clone(), shutdown, _ports: ports, task }
    }

    async fn send(&self, method: Method, path: &str, body: &Value) -> (StatusCode, Value) {
        let url = format!("https://{}{path}", self.address);
        let request = self.http.request(method, url).body(body.to_string());
        match request.send().await {
            Ok(reply) => {
                let status = reply.status();
                let body = reply.bytes().await.unwrap();
                (status, serde_json::from_slice(&body).unwrap_or_default())
            }
            // No response. The API itself never uses this status.
            Err(_) => (StatusCode::IM_A_TEAPOT, Value::Null),
        }
    }

    async fn get(&self, path: &str) -> (StatusCode, Value) {
        self.send(Method::GET, path, &Value::Null).await
    }

    /// Polls the status until it matches `wanted`.
    async fn wait_until(&self, wanted: impl Fn(&Value) -> bool) {
        let polled = async {
            while !wanted(&self.get("/mesoform/status").await.1) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, polled)
            .await
            .expect("the status did not appear in time");
    }

    async fn stop(self) {
        self.shutdown.cancel();
        tokio::time::timeout(TEST_TIMEOUT, self.task).await.unwrap().unwrap().unwrap();
    }
}

fn client(paths: &PkiPaths) -> Client {
    let tls = Identity::load(paths).unwrap().client_config(&[b"h2", b"http/1.1"]).unwrap();
    let builder = Client::builder();
    builder.tls_backend_preconfigured(rustls::ClientConfig::clone(&tls)).build().unwrap()
}

/// Reads the socket all the time, as systemd does. Its queue is short, and a sender would wait.
fn listen_as_service_manager(path: &Path) -> Receiver<String> {
    let (socket, (sender, receiver)) = (UnixDatagram::bind(path).unwrap(), channel());
    std::thread::spawn(move || {
        let mut buffer = [0; 4096];
        while let Ok(read) = socket.recv(&mut buffer) {
            let _ = sender.send(format!("{}\n", String::from_utf8_lossy(&buffer[..read])));
        }
    });
    receiver
}

/// All notifications to the service manager so far.
fn received_notifications(socket: &Receiver<String>) -> String {
    socket.try_iter().collect()
}

/// Waits until the notifications contain all of `messages`.
async fn wait_for_notifications(socket: &Receiver<String>, messages: &[&str]) -> String {
    let (mut notifications, start) = (String::new(), Instant::now());
    while let Some(missing) = messages.iter().find(|message| !notifications.contains(**message)) {
        assert!(start.elapsed() < TEST_TIMEOUT, "{missing}: {notifications}");
        notifications += &received_notifications(socket);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    notifications
}

/// Runs `etcdctl` with these arguments and this input.
type Etcdctl<'e> = &'e dyn Fn(&[&str], &[u8]) -> Result<String, String>;

/// Fills etcd's database. The scheduler must keep the leadership, serve its apps, and accept
/// changes again after there is free space.
async fn check_full_database(
    leader: &Scheduler,
    notify_socket: &Receiver<String>,
    etcdctl: Etcdctl<'_>,
) {
    received_notifications(notify_socket);
    let value = vec![b'v'; 1 << 20];
    let mut number = 0;
    while etcdctl(&["put", &format!("full/{number}")], &value).is_ok() {
        number += 1;
        assert!(number < 100, "the database does not reach its quota");
    }
    let change = json!({ "instances": 3 });
    let put = async || leader.send(Method::PUT, "/v2/apps/web?force=true", &change).await;
    for _ in 0..5 {
        let (code, refusal) = put().await;
        assert_eq!(code, StatusCode::SERVICE_UNAVAILABLE, "{refusal}");
        let message = refusal["message"].as_str().unwrap();
        assert!(
            message.contains("accepts no changes at the moment") && message.contains("exceeded"),
            "{message}"
        );
        let (code, app) = leader.get("/v2/apps/web").await;
        assert_eq!((code, &app["app"]["instances"]), (StatusCode::OK, &json!(1)));
    }
    let notifications = wait_for_notifications(
        notify_socket,
        &["leading; the quorum accepts no changes at the moment"],
    )
    .await;

    etcdctl(&["del", "--prefix", "full/"], &[]).unwrap();
    let status = etcdctl(&["endpoint", "status", "--write-out", "json"], &[]).unwrap();
    let status: Value = serde_json::from_str(&status).unwrap();
    let revision = status[0]["Status"]["header"]["revision"].to_string();
    etcdctl(&["compact", &revision], &[]).unwrap();
    etcdctl(&["defrag"], &[]).unwrap();
    etcdctl(&["alarm", "disarm"], &[]).unwrap();
    let start = Instant::now();
    while put().await.0 != StatusCode::OK {
        assert!(start.elapsed() < TEST_TIMEOUT, "{:?}", put().await);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let notifications = notifications
        + &wait_for_notifications(notify_socket, &["leading, waiting for a master"]).await;
    assert!(
        !notifications.contains("standing by"),
        "the scheduler has lost its leadership: {notifications}"
    );
}

async fn run_scenario(dir: &Path, notify_socket: &Receiver<String>) {
    let authority = Authority::create("demo").unwrap();
    let issue = |role, host: &str| issue(&authority, &dir.join(host), role, host);
    let operator = client(&issue(Role::Operator, "operator"));
    let quorum = issue(Role::Quorum, "q1");
    let ports = [Port::reserve(), Port::reserve()];
    let etcd = &ports[0];
    let start_etcd = || etcd::Server::start(dir, &quorum, &ports, &QUOTA);
    let pki = |host: &str| issue(Role::Scheduler, host);

    let first = Scheduler::start("h1", pki("h1"), etcd, &operator);
    first.wait_until(|status| status["leading"] == false).await;
    let (code, refusal) = first.get("/v2/apps").await;
    assert_eq!(code, StatusCode::SERVICE_UNAVAILABLE);
    assert!(refusal["message"].as_str().unwrap().contains("lost consensus"), "{refusal}");
    let notifications = wait_for_notifications(
        notify_socket,
        &["STATUS=waiting for consensus: the quorum is not available"],
    )
    .await;
    assert!(!notifications.contains("READY"), "{notifications}");

    let running = start_etcd();
    first.wait_until(|status| status["leading"] == true).await;
    let second = Scheduler::start("h2", pki("h2"), etcd, &operator);
    second.wait_until(|status| status["leader"]["host"] == "h1").await;

    let app = json!({ "id": "/web", "cmd": "serve" });
    let (code, created) = second.send(Method::POST, "/v2/apps", &app).await;
    assert_eq!(code, StatusCode::CREATED, "the request is forwarded to the leader: {created}");
    assert_eq!(first.get("/v2/apps/web").await.1["app"]["version"], created["version"]);

    first.stop().await;
    second.wait_until(|status| status["leading"] == true && status["apps"] == 1).await;
    let locked = second.send(Method::PUT, "/v2/apps/web", &json!({ "cmd": "x" })).await;
    assert_eq!(
        locked.0,
        StatusCode::CONFLICT,
        "the new leader continues the deployment: {}",
        locked.1
    );
    let messages = ["READY=1", "standing by; 127.0.0.1:", "leading, waiting for a master"];
    wait_for_notifications(notify_socket, &messages).await;

    let endpoints = [etcd.address().to_string()];
    let etcdctl =
        |arguments: &[&str], input: &[u8]| etcd::ctl(&endpoints, &quorum, arguments, input);
    check_full_database(&second, notify_socket, &etcdctl).await;

    received_notifications(notify_socket);
    drop(running);
    let change = json!({ "instances": 5 });
    let (code, refusal) = second.send(Method::PUT, "/v2/apps/web?force=true", &change).await;
    assert_eq!(code, StatusCode::SERVICE_UNAVAILABLE, "{refusal}");
    let _running = start_etcd();
    second.wait_until(|status| status["leading"] == true && status["apps"] == 1).await;
    // The leader may not have noticed that etcd was unavailable.
    let start = Instant::now();
    let (code, answer) = loop {
        let (code, answer) = second.send(Method::PUT, "/v2/apps/web?force=true", &change).await;
        if code != StatusCode::SERVICE_UNAVAILABLE || start.elapsed() > TEST_TIMEOUT {
            break (code, answer);
        }
    };
    assert_eq!(code, StatusCode::OK, "{answer}");
    let notifications = received_notifications(notify_socket);
    assert!(
        !notifications.contains("standing by"),
        "the scheduler has lost its leadership: {notifications}"
    );
    second.stop().await;
}

#[test]
#[ignore = "needs etcd"]
fn a_standby_takes_over_from_the_leader() {
    if !etcd::is_installed() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("notify");
    // SAFETY: this is the only test of this program, and no other thread runs yet.
    unsafe { std::env::set_var("NOTIFY_SOCKET", &socket) };
    let notify_socket = listen_as_service_manager(&socket);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(run_scenario(dir.path(), &notify_socket));
}
