use super::agent::plain_client;
use super::{MemoryQuorum, Pki};
use crate::leader_lookup::Route;
use crate::run::MasterParts;
use crate::{api, internal_api};
use mesoform_http::HttpServer;
use mesoform_identity::Role;
use mesoform_mesos::{ClientOptions, SchedulerClient};
use mesoform_settings::{
    FORMAT, HttpSettings, MasterSettings, PkiPaths, QuorumClientSettings, Scheme,
};
use tokio_util::sync::{CancellationToken, DropGuard};

/// A master on loopback ports. It stops when this is dropped.
pub struct TestMaster {
    /// `host:port` of the public port.
    pub http: String,
    /// `host:port` of the internal port.
    pub agents: String,
    lookup: crate::leader_lookup::LeaderLookup,
    _running: DropGuard,
}

impl TestMaster {
    pub async fn start(host: &str, quorum: &MemoryQuorum, pki: &Pki) -> Self {
        let mut settings = settings(host);
        let identity = pki.identity(Role::Master, host);
        let server = HttpServer::bind(&settings.http, None).await.unwrap();
        let agents =
            HttpServer::mutual_tls(settings.listen_agents, &identity, &internal_api::ROLES)
                .await
                .unwrap();
        settings.http.advertise = server.local_addr().to_string();
        settings.advertise_agents = agents.local_addr().to_string();
        let parts = MasterParts::new(&settings, quorum.clone());
        let running = CancellationToken::new();
        tokio::spawn(parts.leader_loop.run(running.clone()));
        tokio::spawn(server.serve(api::router(parts.lookup.clone()), running.clone()));
        let router = internal_api::router(parts.lookup.clone());
        tokio::spawn(agents.serve(router, running.clone()));
        Self {
            http: settings.http.advertise,
            agents: settings.advertise_agents,
            lookup: parts.lookup,
            _running: running.drop_guard(),
        }
    }

    /// Waits until this master leads.
    pub async fn await_leadership(&self) {
        let mut lookup = self.lookup.clone();
        while !matches!(lookup.route(), Route::Local(_)) {
            assert!(lookup.changed().await);
        }
    }

    /// A framework's client that knows only this master.
    pub fn client(&self) -> SchedulerClient {
        let masters = vec![self.http.clone()];
        SchedulerClient::new(ClientOptions { masters, ..ClientOptions::default() }).unwrap()
    }

    /// A framework's client with a certificate, for the internal port.
    pub fn internal_client(&self, pki: &Pki, role: Role) -> SchedulerClient {
        let identity = pki.identity(role, "s1");
        let tls = identity.client_config_to(&[Role::Master], &[b"http/1.1"]).unwrap();
        let masters = vec![self.agents.clone()];
        let options = ClientOptions { masters, tls: Some(tls), quorum: None };
        SchedulerClient::new(options).unwrap()
    }

    pub async fn get(&self, path: &str) -> serde_json::Value {
        let reply = plain_client().get(format!("http://{}{path}", self.http)).send().await;
        serde_json::from_str(&reply.unwrap().text().await.unwrap()).unwrap()
    }
}

fn settings(host: &str) -> MasterSettings {
    let any_port = "127.0.0.1:0".parse().unwrap();
    MasterSettings {
        format: FORMAT,
        cluster: "test".into(),
        hostname: host.into(),
        http: HttpSettings {
            listen: any_port,
            advertise: String::new(),
            scheme: Scheme::Http,
            credentials: None,
        },
        listen_agents: any_port,
        advertise_agents: String::new(),
        quorum: QuorumClientSettings::for_cluster_quorum(Vec::new()),
        pki: PkiPaths::in_dir(std::path::Path::new("/nowhere"), "master"),
        renewal: None,
        agent_ping_ms: 5_000,
        agent_ping_misses: 3,
        agent_reregister_ms: 60_000,
        leadership_ttl_ms: 3_000,
        frameworks: Default::default(),
    }
}
