//! Tests two masters with a real etcd: readiness, election, the registry, and failover.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "clippy.toml allows this only in tests, not in their helpers"
)]

use mesoform_checks::{Port, etcd, issue};
use mesoform_identity::{Authority, Identity, Role};
use mesoform_mesos::agent_protocol::{PROTOCOL, SUBSCRIBE_PATH, Subscribe};
use mesoform_mesos::{AgentInfo, Resource};
use mesoform_settings::{
    FORMAT, HttpSettings, MasterSettings, PkiPaths, QuorumClientSettings, Scheme,
};
use serde_json::Value;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const TEST_TIMEOUT: Duration = Duration::from_secs(90);

fn settings(host: &str, pki: PkiPaths, etcd: &Port, [http, agents]: [&Port; 2]) -> MasterSettings {
    MasterSettings {
        format: FORMAT,
        cluster: "demo".into(),
        hostname: host.into(),
        http: HttpSettings {
            listen: http.address(),
            advertise: http.address().to_string(),
            scheme: Scheme::Https,
            credentials: None,
        },
        listen_agents: agents.address(),
        advertise_agents: agents.address().to_string(),
        quorum: QuorumClientSettings::for_cluster_quorum(vec![etcd.address().to_string()]),
        pki,
        renewal: None,
        agent_ping_ms: 10_000,
        agent_ping_misses: 5,
        agent_reregister_ms: 600_000,
        // Long enough that a busy machine does not cause an election.
        leadership_ttl_ms: 30_000,
        frameworks: Default::default(),
    }
}

struct Master {
    settings: MasterSettings,
    shutdown: CancellationToken,
    task: tokio::task::JoinHandle<Result<(), mesoform_master::MasterError>>,
}

impl Master {
    fn start(settings: MasterSettings) -> Self {
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(mesoform_master::run(settings.clone(), shutdown.clone()));
        Self { settings, shutdown, task }
    }

    async fn status(&self, http: &reqwest::Client) -> Value {
        let url = format!("https://{}/mesoform/status", self.settings.http.advertise);
        match http.get(url).send().await {
            Ok(reply) => serde_json::from_slice(&reply.bytes().await.unwrap()).unwrap(),
            Err(_) => Value::Null,
        }
    }

    /// Polls until the status matches `predicate`.
    async fn wait_until(
        &self,
        http: &reqwest::Client,
        predicate: impl Fn(&Value) -> bool,
    ) -> Value {
        let status = async {
            loop {
                let status = self.status(http).await;
                if predicate(&status) {
                    return status;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, status).await.expect("the status did not appear in time")
    }

    async fn stop(self) {
        self.shutdown.cancel();
        tokio::time::timeout(TEST_TIMEOUT, self.task).await.unwrap().unwrap().unwrap();
    }
}

fn client(paths: &PkiPaths) -> reqwest::Client {
    let tls = Identity::load(paths).unwrap().client_config(&[b"h2", b"http/1.1"]).unwrap();
    let builder = reqwest::Client::builder();
    builder.tls_backend_preconfigured(rustls::ClientConfig::clone(&tls)).build().unwrap()
}

fn subscribe() -> Subscribe {
    let resources = vec![Resource::scalar("cpus", 2.0), Resource::scalar("mem", 1024.0)];
    let info = AgentInfo { hostname: "a1".into(), resources, ..AgentInfo::default() };
    Subscribe {
        protocol: PROTOCOL,
        agent_id: None,
        info,
        tasks: Vec::new(),
        seen_revision: 0,
        executors: Vec::new(),
        seen_quorum: None,
        capabilities: Vec::new(),
        reserved: Default::default(),
    }
}

/// Receives the notifications to the service manager.
struct ServiceManager {
    socket: tokio::net::UnixDatagram,
    notifications: String,
}

impl ServiceManager {
    fn new(socket: UnixDatagram) -> Self {
        Self {
            socket: tokio::net::UnixDatagram::from_std(socket).unwrap(),
            notifications: String::new(),
        }
    }

    /// Waits for a notification with this text.
    async fn wait_for(&mut self, message: &str) {
        let mut buffer = [0; 4096];
        while !self.notifications.contains(message) {
            let next = tokio::time::timeout(TEST_TIMEOUT, self.socket.recv(&mut buffer)).await;
            let read = next.expect(message).unwrap();
            self.notifications.push_str(&String::from_utf8_lossy(&buffer[..read]));
        }
    }
}

async fn run_scenario(dir: &Path, service_manager: UnixDatagram) {
    let mut service_manager = ServiceManager::new(service_manager);
    let authority = Authority::create("demo").unwrap();
    let issue = |role, host| issue(&authority, &dir.join(host), role, host);
    let operator = client(&issue(Role::Operator, "operator"));
    let pki = ["m1", "m2"].map(|host| issue(Role::Master, host));
    // The client port and the peer port.
    let etcd_ports = [Port::reserve(), Port::reserve()];
    let _etcd = etcd::Server::start(dir, &issue(Role::Quorum, "q1"), &etcd_ports, &[]);
    let [first_http, first_agents, second_http, second_agents] = &[(); 4].map(|()| Port::reserve());
    let [first, second] = pki;
    let first = Master::start(settings("m1", first, &etcd_ports[0], [first_http, first_agents]));
    service_manager.wait_for("STATUS=waiting for consensus").await;
    service_manager.wait_for("READY=1").await;
    service_manager.wait_for("STATUS=leading since revision ").await;
    first.wait_until(&operator, |status| status["leading"] == true).await;
    let second =
        Master::start(settings("m2", second, &etcd_ports[0], [second_http, second_agents]));
    let standby = second.wait_until(&operator, |s| s["leader"]["host"] == "m1").await;
    service_manager.wait_for("STATUS=standing by; m1 leads").await;
    assert_eq!(standby["leading"], false);
    assert_eq!(standby["leader"]["agents"], first.settings.advertise_agents.as_str());

    // The agent subscribes at the standby master, which redirects it to the leader.
    let agent = client(&issue(Role::Agent, "a1"));
    let url = format!("https://{}{SUBSCRIBE_PATH}", second.settings.advertise_agents);
    let mut messages = agent.post(url).json(&subscribe()).send().await.unwrap();
    assert_eq!(messages.status(), 200);
    let message = String::from_utf8(messages.chunk().await.unwrap().unwrap().to_vec()).unwrap();
    assert!(message.contains(r#""type":"registered""#), "{message}");
    let status = first.wait_until(&operator, |s| s["agents"][0]["registered"] == true).await;
    let before = status["leadership"].as_i64().unwrap();

    // An agent's certificate must not give access to the API for frameworks.
    let url = format!("https://{}/api/v1/scheduler", first.settings.http.advertise);
    let call = serde_json::json!({"type": "SUBSCRIBE", "subscribe": {"framework_info": {}}});
    let refused = agent.post(url).json(&call).send().await.unwrap();
    assert_eq!(refused.status(), 403);

    first.stop().await;
    let status = second.wait_until(&operator, |status| status["leading"] == true).await;
    assert!(status["leadership"].as_i64().unwrap() > before);
    service_manager
        .wait_for(&format!("STATUS=leading since revision {}", status["leadership"]))
        .await;
    assert_eq!(status["agents"][0]["hostname"], "a1", "the agent is in the registry");
    assert_eq!(status["agents"][0]["registered"], false);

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
    let service_manager = UnixDatagram::bind(&socket).unwrap();
    service_manager.set_nonblocking(true).unwrap();
    // SAFETY: this is the only test of this program, so no other thread uses the environment.
    unsafe { std::env::set_var("NOTIFY_SOCKET", &socket) };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(run_scenario(dir.path(), service_manager));
}
