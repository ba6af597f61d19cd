//! Changes that are on their way to the leader while another leader is elected.

use super::cluster::Cluster;
use super::test_scheduler::{
    TERM, TestResponse, TestScheduler, api_server, candidate, elected, scheduler, send,
};
use crate::api::role::Term;
use crate::api::{ApiServer, ElectedLeader, Role};
use crate::engine::tests::memory::QuorumState;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::response::Response;
use http::request::Parts;
use http::{Request, StatusCode};
use mesoform_identity::Role as CertRole;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tower::ServiceExt;

const EARLIER_TERM: Term = TERM - 1;
const TIMEOUT: Duration = Duration::from_secs(90);

/// A scheduler at `address` that does not lead, and the sender for changes of its role.
fn standby(
    cluster: &Cluster,
    address: &str,
    leader: ElectedLeader,
) -> (Router, watch::Sender<Role>) {
    let (role, roles) = watch::channel(Role::Standby { leader: Some(leader) });
    let server = api_server(roles, candidate(address), QuorumState::Available);
    (ApiServer { proxy: cluster.proxy(), ..server }.router(), role)
}

/// A scheduler that has led before `leader`, and forwards requests to it.
async fn former_leader(cluster: &Cluster, leader: &TestScheduler) -> (Router, watch::Sender<Role>) {
    let address = cluster.serve(CertRole::Scheduler, leader.router.clone()).await;
    standby(cluster, "h3:8080", elected(&address))
}

fn set_command(command: &str) -> Request<Body> {
    let app = json!({ "cmd": command }).to_string();
    Request::put("/v2/apps/web?force=true").body(Body::from(app)).unwrap()
}

async fn command(leader: &TestScheduler) -> Value {
    leader.get("/v2/apps/web").await.json()["app"]["cmd"].take()
}

/// A change that a scheduler has forwarded, and that the network has not delivered yet.
struct DelayedChange {
    request: Request<Body>,
    /// Delivers the response to the forwarding scheduler.
    reply: oneshot::Sender<Response>,
    forwarder_role: watch::Sender<Role>,
    client: JoinHandle<TestResponse>,
}

impl DelayedChange {
    /// Sets the app's command to `delayed`, at a scheduler that knows the leader of `term`.
    async fn forward(cluster: &Cluster, term: Term) -> Self {
        let (sender, mut requests) = mpsc::channel(1);
        let network = Router::new().fallback(move |parts: Parts, body: Bytes| async move {
            let (reply, response) = oneshot::channel::<Response>();
            sender.send((Request::from_parts(parts, Body::from(body)), reply)).await.unwrap();
            response.await.unwrap_or_default()
        });
        let address = cluster.serve(CertRole::Scheduler, network).await;
        let leader = ElectedLeader { candidate: candidate(&address), term };
        let (forwarder, forwarder_role) = standby(cluster, "h2:8080", leader);
        let client = tokio::spawn(async move { send(&forwarder, set_command("delayed")).await });
        let (request, reply) =
            tokio::time::timeout(TIMEOUT, requests.recv()).await.unwrap().unwrap();
        Self { request, reply, forwarder_role, client }
    }
}

#[tokio::test]
async fn a_delayed_change_does_not_overwrite_changes_of_a_later_term() {
    let (leader, cluster) = (scheduler(), Cluster::new());
    let (former_leader, _role) = former_leader(&cluster, &leader).await;
    // When the change arrives, its receiver stands by, or has been elected again.
    for receiver in [&former_leader, &leader.router] {
        let change = DelayedChange::forward(&cluster, EARLIER_TERM).await;
        change.forwarder_role.send_replace(leader.role.borrow().clone());
        assert_eq!(change.client.await.unwrap().status, StatusCode::BAD_GATEWAY);
        assert!(send(&leader.router, set_command("newer")).await.status.is_success());

        let response = send(receiver, change.request).await;
        assert_eq!(command(&leader).await, "newer");
        assert_eq!(response.status, StatusCode::MISDIRECTED_REQUEST);
    }
}

#[tokio::test]
async fn a_change_that_a_former_leader_refuses_goes_to_the_next_one() {
    let (leader, cluster) = (scheduler(), Cluster::new());
    let (former_leader, _role) = former_leader(&cluster, &leader).await;
    let change = DelayedChange::forward(&cluster, EARLIER_TERM).await;
    change.reply.send(former_leader.oneshot(change.request).await.unwrap()).unwrap();
    change.forwarder_role.send_replace(leader.role.borrow().clone());
    assert_eq!(change.client.await.unwrap().status, StatusCode::CREATED);
    assert_eq!(command(&leader).await, "delayed");
}

#[tokio::test]
async fn a_change_waits_until_the_elected_scheduler_leads() {
    let (leader, cluster) = (scheduler(), Cluster::new());
    let outdated = ElectedLeader { candidate: candidate("127.0.0.1:1"), term: EARLIER_TERM };
    for known_leader in [None, Some(outdated), Some(elected("h1:8080"))] {
        let leading = leader.role.send_replace(Role::Standby { leader: known_leader });
        let change = DelayedChange::forward(&cluster, TERM).await;
        let mut response = Box::pin(send(&leader.router, change.request));
        assert!(futures::poll!(&mut response).is_pending());
        leader.role.send_replace(leading);
        assert!(response.await.status.is_success());
    }
}
