use super::cluster::Cluster;
use super::test_scheduler::{TestResponse, api_server, candidate, elected, scheduler, send};
use crate::api::{ApiServer, ElectedLeader, Role};
use crate::engine::tests::memory::QuorumState;
use axum::Router;
use axum::body::Body;
use axum::extract::State;
use http::{Request, StatusCode};
use mesoform_http::Caller;
use mesoform_identity::{Peer, Role as CertRole};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// A scheduler that does not lead, and the sender for changes of its role.
fn standby(leader: Option<ElectedLeader>) -> (Router, watch::Sender<Role>) {
    standby_of(&Cluster::new(), leader)
}

fn standby_of(cluster: &Cluster, leader: Option<ElectedLeader>) -> (Router, watch::Sender<Role>) {
    let (role, roles) = watch::channel(Role::Standby { leader });
    let api_server = api_server(roles, candidate("h2:8080"), QuorumState::Available);
    (ApiServer { proxy: cluster.proxy(), ..api_server }.router(), role)
}

/// A scheduler that does not lead, and does not wait for a new leader.
fn standby_without_delay(
    leader: Option<ElectedLeader>,
    quorum: QuorumState,
) -> (Router, watch::Sender<Role>) {
    standby_without_delay_of(&Cluster::new(), leader, quorum)
}

fn standby_without_delay_of(
    cluster: &Cluster,
    leader: Option<ElectedLeader>,
    quorum: QuorumState,
) -> (Router, watch::Sender<Role>) {
    let (role, roles) = watch::channel(Role::Standby { leader });
    let api_server = api_server(roles, candidate("h2:8080"), quorum);
    let api_server =
        ApiServer { proxy: cluster.proxy(), leader_wait: Duration::ZERO, ..api_server };
    (api_server.router(), role)
}

async fn get(router: &Router, path: &str) -> TestResponse {
    send(router, Request::get(path).body(Body::empty()).unwrap()).await
}

#[tokio::test]
async fn standbys_forward_requests_to_the_leader() {
    let (scheduler, cluster) = (scheduler(), Cluster::new());
    let address = cluster.serve(CertRole::Scheduler, scheduler.router.clone()).await;
    let (router, _role) = standby_of(&cluster, Some(elected(&address)));
    let app = json!({ "id": "/web", "cmd": "x" }).to_string();
    let post = Request::post("/v2/apps?force=false").body(Body::from(app)).unwrap();
    let created = send(&router, post).await;
    assert_eq!(created.status, StatusCode::CREATED);
    assert_eq!(created.headers["x-marathon-leader"], "http://h1:8080");
    assert!(created.headers.contains_key("marathon-deployment-id"));
    assert_eq!(get(&router, "/v2/apps//web").await.json()["app"]["id"], "/web");
    let head = Request::head("/v2/apps//web").header("connection", "close").body(Body::empty());
    let head = send(&router, head.unwrap()).await;
    assert_eq!((head.status, head.body.as_str()), (StatusCode::OK, ""));
    assert_ne!(head.headers["content-length"], "0");
    let invalid = get(&router, "/v2/apps/%2fno%ff?embed=%").await;
    assert_eq!(invalid.status, StatusCode::NOT_FOUND, "{}", invalid.body);
    assert_eq!(get(&router, "/v2/leader").await.json()["leader"], address);
    assert_eq!(get(&router, "/v2/info").await.json()["elected"], false);
}

/// A server at the leader's address gets requests only if it has a scheduler certificate of this cluster.
#[tokio::test]
async fn requests_are_forwarded_only_to_schedulers() {
    let (scheduler, cluster) = (scheduler(), Cluster::new());
    for (role, issuer) in [(CertRole::Agent, &cluster), (CertRole::Scheduler, &Cluster::new())] {
        let address = issuer.serve(role, scheduler.router.clone()).await;
        let leader = Some(elected(&address));
        let (router, _role) = standby_without_delay_of(&cluster, leader, QuorumState::Available);
        let response = get(&router, "/v2/apps").await;
        assert_eq!(response.status, StatusCode::BAD_GATEWAY, "{role}");
        assert!(response.message().contains("nothing was changed"), "{}", response.message());
    }
}

#[tokio::test]
async fn a_forwarding_loop_is_refused() {
    let cluster = Cluster::new();
    for (quorum, status, message) in [
        (QuorumState::Available, StatusCode::BAD_GATEWAY, "Detected proxying loop."),
        (QuorumState::NoMajority, StatusCode::SERVICE_UNAVAILABLE, "the quorum has lost consensus"),
    ] {
        let (router, role) = standby_without_delay_of(&cluster, None, quorum);
        let address = cluster.serve(CertRole::Scheduler, router.clone()).await;
        role.send_replace(Role::Standby { leader: Some(elected(&address)) });
        let response = get(&router, "/v2/apps").await;
        assert_eq!(response.status, status);
        assert!(response.message().starts_with(message), "{}", response.message());
    }
}

#[tokio::test]
async fn the_error_names_an_unreachable_leader() {
    let leader = Some(elected("127.0.0.1:1"));
    let (router, _role) = standby_without_delay(leader, QuorumState::Available);
    let response = get(&router, "/v2/apps").await;
    assert_eq!(response.status, StatusCode::BAD_GATEWAY);
    assert!(response.message().contains("127.0.0.1:1 cannot be reached"), "{}", response.message());
}

/// The last known leader may be one of the hosts that have failed, or may be too busy to accept connections.
#[tokio::test]
async fn the_error_reports_lost_consensus_rather_than_an_unreachable_leader() {
    let leader = Some(elected("127.0.0.1:1"));
    let (router, _role) = standby_without_delay(leader, QuorumState::NoMajority);
    let change = Request::post("/v2/apps").body(Body::from("{}")).unwrap();
    let response = send(&router, change).await;
    assert_eq!(response.status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(response.message().starts_with("the quorum has lost consensus"), "{}", response.body);
}

#[tokio::test]
async fn without_a_leader_the_error_names_the_cause() {
    let (router, _role) = standby_without_delay(None, QuorumState::Available);
    let response = get(&router, "/v2/apps").await;
    assert_eq!(response.status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(response.message().starts_with("no scheduler leads"));
    let own_candidate = Some(elected("h2:8080"));
    let (router, _role) = standby_without_delay(own_candidate, QuorumState::NoMajority);
    let response = get(&router, "/v2/apps").await;
    assert_eq!(response.status, StatusCode::SERVICE_UNAVAILABLE);
    insta::assert_snapshot!(response.message());
    assert_eq!(get(&router, "/ping").await.body, "pong");
    assert_eq!(get(&router, "/v2/leader").await.message(), "There is no leader");
}

#[tokio::test]
async fn with_an_external_etcd_errors_do_not_suggest_mesoform_restart() {
    let (_role, roles) = watch::channel(Role::Standby { leader: None });
    let api_server = api_server(roles, candidate("h2:8080"), QuorumState::NoMajority);
    let router =
        ApiServer { leader_wait: Duration::ZERO, uses_external_etcd: true, ..api_server }.router();
    let response = get(&router, "/v2/apps").await;
    let message = response.message();
    assert!(message.contains("`etcdctl endpoint status`"), "{message}");
    assert!(!message.contains("mesoform restart"), "{message}");
}

#[tokio::test]
async fn requests_wait_until_a_leader_is_elected() {
    let scheduler = scheduler();
    let leading = scheduler.role.borrow().clone();
    let (router, role) = standby(None);
    let response = tokio::spawn(async move { get(&router, "/v2/apps").await });
    tokio::task::yield_now().await;
    role.send_replace(leading);
    assert_eq!(response.await.unwrap().status, StatusCode::OK);
}

#[tokio::test]
async fn requests_for_a_leader_that_is_gone_go_to_the_next_one() {
    let scheduler = scheduler();
    let leading = scheduler.role.borrow().clone();
    let (router, role) = standby(Some(elected("127.0.0.1:1")));
    let response = tokio::spawn(async move { get(&router, "/v2/apps").await });
    tokio::task::yield_now().await;
    role.send_replace(leading);
    assert_eq!(response.await.unwrap().status, StatusCode::OK);
}

async fn fail_without_answer(State(request_received): State<Arc<Notify>>) -> StatusCode {
    request_received.notify_one();
    panic!("this request ends without a response");
}

#[tokio::test]
async fn a_read_that_a_failed_leader_has_not_answered_goes_to_the_next_one() {
    let (scheduler, cluster, request_received) =
        (scheduler(), Cluster::new(), Arc::new(Notify::new()));
    let leading = scheduler.role.borrow().clone();
    let failing = Router::new().fallback(fail_without_answer).with_state(request_received.clone());
    let address = cluster.serve(CertRole::Scheduler, failing).await;
    let (router, role) = standby_of(&cluster, Some(elected(&address)));
    let response = tokio::spawn(async move { get(&router, "/v2/apps").await });
    tokio::time::timeout(Duration::from_secs(90), request_received.notified()).await.unwrap();
    role.send_replace(leading);
    assert_eq!(response.await.unwrap().status, StatusCode::OK);
}

#[tokio::test]
async fn while_no_leader_answers_reads_are_answered_from_the_records() {
    let (_role, roles) = watch::channel(Role::Standby { leader: Some(elected("127.0.0.1:1")) });
    let api_server = api_server(roles, candidate("h2:8080"), QuorumState::Available);
    let standby = api_server.standby.clone();
    let router = api_server.router();
    let request = tokio::spawn({
        let router = router.clone();
        async move { get(&router, "/v2/apps").await }
    });
    tokio::task::yield_now().await;
    standby.records.set_complete();
    let answered = false;
    standby.record_ping(answered);
    let response = request.await.unwrap();
    assert_eq!((response.status, response.json()), (StatusCode::OK, json!({ "apps": [] })));
    assert_eq!(get(&router, "/v2/apps/web").await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn apps_are_shown_while_the_quorum_accepts_no_changes() {
    let scheduler = scheduler();
    let app = json!({ "id": "/web", "cmd": "x" });
    assert_eq!(scheduler.send("POST", "/v2/apps", &app).await.status, StatusCode::CREATED);
    scheduler.role.send_modify(|role| {
        let Role::Leading(handle) = role else { panic!() };
        handle.read_only_reason = Some("the disks are full".to_owned());
    });
    let refused = scheduler.send("DELETE", "/v2/apps/web", "").await;
    assert_eq!(refused.status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(refused.message().contains("the disks are full"), "{}", refused.message());
    assert_eq!(refused.headers["retry-after"], "1");
    assert_eq!(scheduler.get("/v2/apps/web").await.json()["app"]["id"], "/web");
}

#[tokio::test]
async fn the_leader_abdicates_on_request() {
    let scheduler = scheduler();
    let response = scheduler.send("DELETE", "/v2/leader", "").await;
    assert_eq!(response.message(), "Leadership abdicated");
    assert!(scheduler.abdicated.is_cancelled());
}

#[tokio::test]
async fn an_agents_certificate_gives_no_access() {
    let scheduler = scheduler();
    let as_role = |role: CertRole, path: &str| {
        let peer = Peer { cluster: "demo".to_owned(), role, host: "h9".to_owned() };
        let mut request = Request::get(path).body(Body::empty()).unwrap();
        request.extensions_mut().insert(Caller::Peer(peer));
        request
    };
    let response = send(&scheduler.router, as_role(CertRole::Agent, "/v2/apps")).await;
    assert_eq!(response.status, StatusCode::FORBIDDEN);
    let response = send(&scheduler.router, as_role(CertRole::Agent, "/ping")).await;
    assert_eq!(response.status, StatusCode::OK);
    for role in [CertRole::Operator, CertRole::Scheduler, CertRole::Master] {
        assert_eq!(send(&scheduler.router, as_role(role, "/v2/apps")).await.status, StatusCode::OK);
    }
}
