//! A test cluster with an agent process and simulated masters.

use super::{TEST_TIMEOUT, executor_program};
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router, routing::post};
use http::StatusCode;
use mesoform_http::HttpServer;
use mesoform_identity::{Authority, CertificateSpec, Identity, Role};
use mesoform_mesos::agent_protocol::{
    Fenced, FencingToken, MasterMessage, MasterMessageKind, Pong, QuorumId, Report, StatusUpdate,
    Subscribe,
};
use mesoform_mesos::{
    AgentId, CommandInfo, FrameworkId, FrameworkInfo, TaskId, TaskInfo, TaskState, TaskStatus,
    recordio,
};
use mesoform_settings::{
    AgentSettings, Attribute, ContainerSettings, FORMAT, HttpSettings, Launcher, PkiPaths,
    ResourceSettings, Scheme,
};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use mesoform_skip::Port;

/// The election revision of the simulated masters.
pub const REVISION: i64 = 5;
/// The id of the quorum (the key-value store) of the simulated masters.
pub const QUORUM: QuorumId = QuorumId(7);

/// The folder and the certificates of a test cluster.
pub struct Cluster {
    pub dir: tempfile::TempDir,
    authority: Authority,
    /// The ports of agents, reserved for this test.
    ports: Mutex<Vec<Port>>,
}

impl Cluster {
    pub fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { authority: Authority::create("test").unwrap(), dir, ports: Mutex::default() }
    }

    fn pki(&self, role: Role, host: &str) -> PkiPaths {
        let dir = self.dir.path().join(format!("pki-{host}"));
        std::fs::create_dir_all(&dir).unwrap();
        let mut grant = CertificateSpec::new(role, host);
        grant.ips = vec![[127, 0, 0, 1].into()];
        self.authority.issue(&dir, &grant).unwrap()
    }

    /// An HTTP client with a certificate of this role.
    pub fn client(&self, role: Role, host: &str) -> reqwest::Client {
        let identity = Identity::load(&self.pki(role, host)).unwrap();
        let tls = rustls::ClientConfig::clone(&identity.client_config(&[b"http/1.1"]).unwrap());
        reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy().build().unwrap()
    }

    /// Starts a leading master.
    pub async fn master(&self, host: &str) -> Master {
        self.master_as(host, Role::Master, None).await
    }

    /// Starts a simulated master whose certificate has this role. `redirect`: the URL to which the
    /// master redirects agents.
    pub async fn master_as(&self, host: &str, role: Role, redirect: Option<String>) -> Master {
        let identity = Identity::load(&self.pki(role, host)).unwrap();
        Master::start(&identity, redirect).await
    }

    pub fn settings(&self, masters: &[&Master]) -> AgentSettings {
        self.settings_of("h1", masters)
    }

    pub fn settings_of(&self, hostname: &str, masters: &[&Master]) -> AgentSettings {
        let port = Port::reserve();
        let listen = port.address();
        self.ports.lock().unwrap().push(port);
        AgentSettings {
            privacy: None,
            forbids_swap: false,
            libmesos: false,
            schedulers: Vec::new(),
            format: FORMAT,
            cluster: "test".into(),
            hostname: hostname.into(),
            address: "127.0.0.1".into(),
            http: HttpSettings {
                listen,
                advertise: listen.to_string(),
                scheme: Scheme::Http,
                credentials: None,
            },
            masters: masters.iter().map(|master| master.address()).collect(),
            pki: self.pki(Role::Agent, hostname),
            work_dir: self.dir.path().join("work"),
            run_dir: self.dir.path().join("run"),
            launcher: Launcher::Process,
            task_user: None,
            task_log_mib: 1,
            hidden: Vec::new(),
            attributes: vec![Attribute { name: "rack".into(), value: "r1".into() }],
            resources: ResourceSettings { cpus: Some(2.0), ..Default::default() },
            // Tests must not use the machine's own container engine.
            containers: ContainerSettings { sockets: Some(Vec::new()), ..Default::default() },
        }
    }

    pub fn agent(&self, masters: &[&Master]) -> AgentProcess {
        self.agent_with(&self.settings(masters), |_| {})
    }

    /// Starts an agent. `configure` can change its command, for example add variables.
    pub fn agent_with(
        &self,
        settings: &AgentSettings,
        configure: impl FnOnce(&mut Command),
    ) -> AgentProcess {
        let path = self.dir.path().join("agent.yml");
        std::fs::write(&path, mesoform_settings::to_yaml(settings).unwrap()).unwrap();
        let log = std::fs::File::options().append(true).create(true).open(self.log()).unwrap();
        let mut command = Command::new(executor_program());
        command
            .arg(&path)
            // Tasks must not inherit this variable.
            .env("LEAKED", "yes")
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap());
        command.stderr(log);
        configure(&mut command);
        let work_dir = settings.work_dir.clone();
        AgentProcess { child: command.spawn().unwrap(), api: settings.http.listen, work_dir }
    }

    pub fn log(&self) -> PathBuf {
        self.dir.path().join("agent.log")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let tasks = std::fs::read_dir(self.dir.path().join("work/tasks"));
        for task in tasks.into_iter().flatten().flatten() {
            mesoform_agent::executor::tree::kill_processes_of_sandbox(&task.path().join("sandbox"));
        }
        if std::thread::panicking() {
            eprintln!("{}", std::fs::read_to_string(self.log()).unwrap_or_default());
        }
    }
}

/// A running agent process.
pub struct AgentProcess {
    pub child: Child,
    pub api: SocketAddr,
    work_dir: PathBuf,
}

impl AgentProcess {
    /// Kills the agent with SIGKILL.
    pub fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    pub async fn get(&self, path: &str) -> (StatusCode, String) {
        let url = format!("http://{}{path}", self.api);
        let response = client().get(url).send().await.unwrap();
        (response.status(), response.text().await.unwrap())
    }

    /// The `Content-Length` of the response.
    pub async fn content_length(&self, path: &str) -> Option<u64> {
        let url = format!("http://{}{path}", self.api);
        client().get(url).send().await.unwrap().content_length()
    }

    pub async fn json(&self, path: &str) -> serde_json::Value {
        let (status, text) = self.get(path).await;
        assert_eq!(status, StatusCode::OK, "{text}");
        serde_json::from_str(&text).unwrap()
    }

    /// The sandboxes of all tasks.
    pub fn sandboxes(&self) -> Vec<PathBuf> {
        let tasks = std::fs::read_dir(self.work_dir.join("tasks")).unwrap().flatten();
        tasks.map(|task| task.path().join("sandbox")).collect()
    }
}

impl Drop for AgentProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub fn client() -> reqwest::Client {
    // reqwest needs a TLS provider even for plain HTTP, and has no default one in this build.
    let tls = rustls::ClientConfig::builder_with_provider(mesoform_tls::provider());
    let tls = tls.with_safe_default_protocol_versions().unwrap();
    let tls = tls.with_root_certificates(rustls::RootCertStore::empty()).with_no_client_auth();
    reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy().build().unwrap()
}

/// A message that a master has received.
#[derive(Debug)]
pub enum AgentMessage {
    Subscribe(Box<Subscribe>),
    Report(Report),
    Pong(Pong),
}

struct MasterState {
    messages: mpsc::UnboundedSender<AgentMessage>,
    /// The stream of the last agent that has subscribed.
    stream: Mutex<Option<mpsc::UnboundedSender<Result<bytes::Bytes, std::io::Error>>>>,
    quorum: Mutex<QuorumId>,
    redirect: Option<String>,
    /// The status of responses to reports.
    report_response: Mutex<StatusCode>,
}

/// A simulated master that a test controls.
pub struct Master {
    addr: SocketAddr,
    shared: Arc<MasterState>,
    messages: mpsc::UnboundedReceiver<AgentMessage>,
    stop: CancellationToken,
}

impl Master {
    async fn start(identity: &Identity, redirect: Option<String>) -> Self {
        let (sender, messages) = mpsc::unbounded_channel();
        let shared = Arc::new(MasterState {
            messages: sender,
            stream: Mutex::new(None),
            quorum: Mutex::new(QUORUM),
            redirect,
            report_response: Mutex::new(StatusCode::ACCEPTED),
        });
        let router = Router::new()
            .route("/agent/v1/subscribe", post(subscribe))
            .route("/agent/v1/report", post(report))
            .route("/agent/v1/pong", post(pong))
            .with_state(shared.clone());
        let stop = CancellationToken::new();
        let any_port = "127.0.0.1:0".parse().unwrap();
        let server = HttpServer::mutual_tls(any_port, identity, &[Role::Agent]).await.unwrap();
        let addr = server.local_addr();
        tokio::spawn(server.serve(router, stop.clone()));
        Self { addr, shared, messages, stop }
    }

    pub fn address(&self) -> String {
        self.addr.to_string()
    }

    /// Changes the quorum's id, as if the quorum had lost its data and had been created again.
    pub fn set_quorum(&self, quorum: u64) {
        *self.shared.quorum.lock().unwrap() = QuorumId(quorum);
        self.disconnect();
    }

    /// Closes the connection, so that the agent must reconnect.
    pub fn disconnect(&self) {
        self.shared.stream.lock().unwrap().take();
    }

    pub fn stop(self) {
        self.disconnect();
        self.stop.cancel();
    }

    /// Sets the status of the responses to reports.
    pub fn set_report_status(&self, status: StatusCode) {
        *self.shared.report_response.lock().unwrap() = status;
    }

    pub async fn next_message(&mut self) -> AgentMessage {
        let messages = tokio::time::timeout(TEST_TIMEOUT, self.messages.recv()).await;
        messages.expect("timed out waiting for a message from the agent").unwrap()
    }

    pub async fn expect_no_message(&mut self, time: Duration) {
        let messages = tokio::time::timeout(time, self.messages.recv()).await;
        assert!(messages.is_err(), "{messages:?}");
    }

    /// Waits until an agent subscribes, and registers it.
    pub async fn accept_agent(&mut self) -> Subscribe {
        let subscribe = loop {
            if let AgentMessage::Subscribe(subscribe) = self.next_message().await {
                break *subscribe;
            }
        };
        self.send(MasterMessageKind::Registered { agent_id: AgentId::new("agent-1") });
        subscribe
    }

    pub fn send(&self, kind: MasterMessageKind) {
        self.send_with_revision(REVISION, kind);
    }

    /// Sends a message of the leader with this election revision.
    pub fn send_with_revision(&self, revision: i64, kind: MasterMessageKind) {
        let quorum = *self.shared.quorum.lock().unwrap();
        let message = MasterMessage::new(FencingToken::new(quorum, revision), kind);
        let json = serde_json::to_vec(&message).unwrap();
        let stream = self.shared.stream.lock().unwrap();
        let _ = stream.as_ref().unwrap().send(Ok(recordio::encode(&json)));
    }

    pub fn launch(&self, id: &str, command: &str) {
        self.launch_command(id, CommandInfo::shell(command));
    }

    pub fn launch_command(&self, id: &str, command: CommandInfo) {
        let task = TaskInfo::command(id, AgentId::new("agent-1"), command, vec![]);
        self.send(MasterMessageKind::Launch {
            framework: Box::new(framework()),
            tasks: vec![task],
        });
    }

    pub fn kill(&self, id: &str, grace: Duration) {
        let (framework_id, task_id) = (FrameworkId::new("f"), TaskId::new(id));
        let grace_ms = Some(u64::try_from(grace.as_millis()).unwrap());
        self.send(MasterMessageKind::Kill { framework_id, task_id, grace_ms });
    }

    pub fn acknowledge(&self, update: &StatusUpdate) {
        self.send(MasterMessageKind::Acknowledge {
            framework_id: update.framework_id.clone(),
            task_id: update.status.task_id.clone(),
            uuid: update.status.uuid.clone().unwrap(),
        });
    }

    /// Waits until the task reports this state, and does not acknowledge it. Earlier updates are
    /// acknowledged.
    pub async fn wait_for_update(&mut self, id: &str, state: TaskState) -> StatusUpdate {
        loop {
            let AgentMessage::Report(report) = self.next_message().await else { continue };
            for update in report.updates {
                assert_eq!(update.status.task_id.value, id);
                if update.status.state == state {
                    return update;
                }
                self.acknowledge(&update);
            }
        }
    }

    /// Waits until the task reports this state, and acknowledges it.
    pub async fn expect(&mut self, id: &str, state: TaskState) -> TaskStatus {
        let update = self.wait_for_update(id, state).await;
        self.acknowledge(&update);
        update.status
    }

    /// Launches a task and waits until it runs.
    pub async fn run(&mut self, id: &str, command: &str) {
        self.launch(id, command);
        self.expect(id, TaskState::Starting).await;
        self.expect(id, TaskState::Running).await;
    }
}

pub fn framework() -> FrameworkInfo {
    let mut framework = FrameworkInfo::new("marathon", "");
    framework.id = Some(FrameworkId::new("f"));
    framework
}

async fn subscribe(
    State(shared): State<Arc<MasterState>>,
    Json(body): Json<Subscribe>,
) -> Response {
    if let Some(location) = &shared.redirect {
        let location = [("location", location.clone())];
        return (StatusCode::TEMPORARY_REDIRECT, location).into_response();
    }
    let master = FencingToken::new(*shared.quorum.lock().unwrap(), REVISION);
    if let Some(accepted) = body.fencing_token().filter(|accepted| accepted.quorum != master.quorum)
    {
        let message = "it accepts messages from another quorum; accept this one".to_owned();
        let fenced = Fenced { message, accepted, master };
        return (StatusCode::CONFLICT, Json(fenced)).into_response();
    }
    let (sender, records) = mpsc::unbounded_channel();
    *shared.stream.lock().unwrap() = Some(sender);
    let _ = shared.messages.send(AgentMessage::Subscribe(Box::new(body)));
    let stream = tokio_stream::wrappers::UnboundedReceiverStream::new(records);
    Body::from_stream(stream).into_response()
}

async fn report(State(shared): State<Arc<MasterState>>, Json(body): Json<Report>) -> StatusCode {
    let status = *shared.report_response.lock().unwrap();
    let _ = shared.messages.send(AgentMessage::Report(body));
    status
}

async fn pong(State(shared): State<Arc<MasterState>>, Json(body): Json<Pong>) -> StatusCode {
    let _ = shared.messages.send(AgentMessage::Pong(body));
    StatusCode::ACCEPTED
}

/// The content of a file, if it exists and its last line is complete.
pub fn content(path: &Path) -> Option<String> {
    std::fs::read_to_string(path).ok().filter(|text| text.ends_with('\n'))
}
