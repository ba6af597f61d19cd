use crate::election::tests::candidacy;
use crate::{Election, Elections, Gateway};
use axum::Router;
use axum::body::{Body, to_bytes};
use http::{HeaderMap, Request};
use mesoform_checks::issue;
use mesoform_coordination::Coordination;
use mesoform_http::{Caller, HttpServer};
use mesoform_identity::{Authority, Identity, Role};
use mesoform_settings::{HttpSettings, QuorumClientSettings, Scheme};
use serde_json::Value;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::net::TcpSocket;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

/// A cluster whose elections the test decides. Its quorum cannot be reached.
pub struct Cluster {
    authority: Authority,
    dir: tempfile::TempDir,
    masters: watch::Sender<Election>,
    schedulers: watch::Sender<Election>,
    /// Reserves a port without listening on it.
    closed: TcpSocket,
    pub shutdown: CancellationToken,
}

#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

impl Cluster {
    pub fn new() -> Self {
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        Self {
            authority: Authority::create("demo").unwrap(),
            dir: tempfile::tempdir().unwrap(),
            masters: watch::Sender::default(),
            schedulers: watch::Sender::default(),
            closed,
            shutdown: CancellationToken::new(),
        }
    }

    /// An address that refuses connections.
    pub fn closed_address(&self) -> String {
        self.closed.local_addr().unwrap().to_string()
    }

    pub fn identity(&self, role: Role) -> Identity {
        let dir = self.dir.path().join(role.as_str());
        Identity::load(&issue(&self.authority, &dir, role, "h1")).unwrap()
    }

    pub fn gateway(&self, role: Role) -> Arc<Gateway> {
        let identity = self.identity(role);
        let quorum = QuorumClientSettings::for_cluster_quorum(vec![self.closed_address()]);
        let coordination = Coordination::connect(&quorum, &identity).unwrap();
        let elections = Elections {
            masters: self.masters.subscribe(),
            schedulers: self.schedulers.subscribe(),
        };
        Gateway::start(&identity, "h1:1", coordination, elections, self.shutdown.clone()).unwrap()
    }

    /// The routes of a master that does not lead. It has one view.
    pub fn standby_master(&self) -> Router {
        let misdirected = axum::routing::get(async || http::StatusCode::MISDIRECTED_REQUEST);
        self.gateway(Role::Master)
            .master_routes(Router::new().route("/mesoform/tasks", misdirected))
    }

    /// Serves `router` with a certificate of `role`, and returns its address.
    pub async fn serve(&self, role: Role, router: Router) -> String {
        let http = HttpSettings {
            listen: (Ipv4Addr::LOCALHOST, 0).into(),
            advertise: String::new(),
            scheme: Scheme::Http,
            credentials: None,
        };
        let server = HttpServer::bind(&http, Some(&self.identity(role))).await.unwrap();
        let address = server.local_addr().to_string();
        tokio::spawn(server.serve(router, self.shutdown.clone()));
        address
    }

    /// Makes the service at `address` the only candidate, and so the leader, on the host `hTERM`.
    pub fn elect(&self, role: Role, address: &str, term: i64) {
        let election = if role == Role::Master { &self.masters } else { &self.schedulers };
        let entry = candidacy(&format!("h{term}"), address, term);
        election.send_modify(|election| election.update(&[entry], Instant::now()));
    }

    pub async fn start_leader(&self, role: Role, term: i64, router: Router) {
        self.elect(role, &self.serve(role, router).await, term);
    }
}

impl Answer {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }
}

/// A request of a user whose password the HTTP server has accepted.
pub fn request(method: &str, path: &str) -> http::request::Builder {
    Request::builder().method(method).uri(path).extension(Caller::User("admin".into()))
}

pub async fn send(router: &Router, request: http::request::Builder, body: &'static str) -> Answer {
    let response = router.clone().oneshot(request.body(Body::from(body)).unwrap()).await.unwrap();
    let (parts, body) = response.into_parts();
    let body = String::from_utf8(to_bytes(body, 1 << 20).await.unwrap().to_vec()).unwrap();
    Answer { status: parts.status.as_u16(), headers: parts.headers, body }
}

pub async fn get(router: &Router, path: &str) -> Answer {
    send(router, request("GET", path), "").await
}
