use super::{Pki, TestMaster};
use mesoform_identity::{Identity, Role};
use mesoform_mesos::agent_protocol::{
    MasterMessage, MasterMessageKind, PROTOCOL, REPORT_PATH, Report, SUBSCRIBE_PATH, StatusUpdate,
    Subscribe,
};
use mesoform_mesos::recordio::Decoder;
use mesoform_mesos::{
    AgentId, AgentInfo, Binary, FrameworkId, Resource, TaskId, TaskState, TaskStatus,
};
use reqwest::{Client, Response};
use std::time::Duration;

/// An agent that a test controls.
pub struct FakeAgent {
    http: Client,
    base: String,
    body: Response,
    decoder: Decoder,
    pub id: AgentId,
    /// The election revision in the last message.
    pub revision: i64,
}

/// An HTTP client with the certificate of the agent on `host`.
pub fn agent_client(pki: &Pki, host: &str) -> Client {
    client(&pki.identity(Role::Agent, host))
}

/// A client with the certificate of `identity`. It does not follow redirects.
pub fn client(identity: &Identity) -> Client {
    let tls = identity.client_config(&[b"http/1.1"]).unwrap();
    Client::builder()
        .tls_backend_preconfigured(rustls::ClientConfig::clone(&tls))
        .redirect(reqwest::redirect::Policy::none())
        .build()
        .unwrap()
}

/// A client for plain HTTP that does not follow redirects.
pub fn plain_client() -> Client {
    // reqwest needs a TLS provider even for plain HTTP, and has no default one in this build.
    let provider = mesoform_tls::provider();
    let tls = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth();
    let client = Client::builder().tls_backend_preconfigured(tls);
    client.redirect(reqwest::redirect::Policy::none()).build().unwrap()
}

pub fn subscribe_body(host: &str, id: Option<AgentId>) -> Subscribe {
    let resources = vec![
        Resource::scalar("cpus", 4.0),
        Resource::scalar("mem", 4096.0),
        Resource::ranges("ports", [(31000, 32000)]),
    ];
    let info = AgentInfo { hostname: host.into(), resources, ..AgentInfo::default() };
    Subscribe {
        protocol: PROTOCOL,
        agent_id: id,
        info,
        tasks: Vec::new(),
        seen_revision: 0,
        executors: Vec::new(),
        seen_quorum: None,
        capabilities: Vec::new(),
        reserved: Default::default(),
    }
}

impl FakeAgent {
    pub async fn subscribe(master: &TestMaster, pki: &Pki, host: &str) -> Self {
        Self::subscribe_as(master, agent_client(pki, host), host, None).await
    }

    pub async fn subscribe_as(
        master: &TestMaster,
        http: Client,
        host: &str,
        id: Option<AgentId>,
    ) -> Self {
        let base = format!("https://{}", master.agents);
        let subscribe = subscribe_body(host, id);
        let request = http.post(format!("{base}{SUBSCRIBE_PATH}")).json(&subscribe);
        let body = request.send().await.unwrap();
        assert_eq!(body.status(), 200);
        let (decoder, id) = (Decoder::new(), AgentId::new(""));
        let mut agent = Self { http, base, body, decoder, id, revision: 0 };
        let Some(MasterMessageKind::Registered { agent_id }) = agent.next_message().await else {
            panic!()
        };
        agent.id = agent_id;
        agent
    }

    /// Ends the subscription, and returns the HTTP client so that it can be reused.
    pub fn into_http(self) -> Client {
        self.http
    }

    /// The next message other than a ping; `None` at the end of the stream.
    pub async fn next_message(&mut self) -> Option<MasterMessageKind> {
        loop {
            if let Some(record) = self.decoder.next_record().unwrap() {
                let message: MasterMessage = serde_json::from_slice(&record).unwrap();
                self.revision = message.revision;
                if message.kind == MasterMessageKind::Ping {
                    continue;
                }
                return Some(message.kind);
            }
            let next = tokio::time::timeout(Duration::from_secs(90), self.body.chunk());
            match next.await.expect("a message") {
                Ok(Some(bytes)) => self.decoder.push(&bytes),
                Ok(None) | Err(_) => return None,
            }
        }
    }

    /// Reports the state of a task. Returns the uuid of the update, and the response's status.
    pub async fn report(
        &self,
        framework_id: &FrameworkId,
        task_id: &TaskId,
        state: TaskState,
    ) -> (Binary, u16) {
        let uuid = Binary::new_uuid();
        let mut status = TaskStatus::new(task_id.clone(), state);
        status.uuid = Some(uuid.clone());
        status.timestamp = Some(1.0);
        let (framework_id, agent_id) = (framework_id.clone(), self.id.clone());
        let updates = vec![StatusUpdate { framework_id, agent_id, status }];
        let report =
            Report { agent_id: self.id.clone(), revision: self.revision, updates, executor: None };
        let request = self.http.post(format!("{}{REPORT_PATH}", self.base)).json(&report);
        (uuid, request.send().await.unwrap().status().as_u16())
    }
}
