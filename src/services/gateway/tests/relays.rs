use super::cluster::{Cluster, get, request, send};
use crate::client::{self, PROTOCOLS};
use axum::body::Body;
use axum::extract::Request;
use axum::response::IntoResponse as _;
use axum::{Extension, Router};
use futures::{StreamExt as _, stream};
use http::{Method, StatusCode};
use hyper_util::rt::TokioIo;
use mesoform_http::Caller;
use mesoform_identity::Role;
use std::convert::Infallible;
use std::sync::Arc;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::Notify;
use tower::ServiceExt as _;

/// Answers with a description of the request.
fn echo() -> Router {
    Router::new().fallback(async |Extension(caller): Extension<Caller>, request: Request| {
        let (parts, body) = request.into_parts();
        let body = axum::body::to_bytes(body, 1000).await.unwrap();
        let [term, password] =
            ["x-mesoform-term", "authorization"].map(|name| parts.headers.get(name));
        format!("{caller} {} {} {body:?} {term:?} {password:?}", parts.method, parts.uri)
    })
}

#[tokio::test]
async fn a_master_relays_to_the_scheduler_with_its_certificate_and_without_the_password() {
    let cluster = Cluster::new();
    cluster.start_leader(Role::Scheduler, 7, echo()).await;
    let master = cluster.standby_master();
    let change = request("PUT", "/v2/apps//a%2Fb?force=true").header("authorization", "Basic eDp5");
    let answer = send(&master, change, "app").await;
    assert_eq!(answer.body, r#"master@h1 PUT /v2/apps//a%2Fb?force=true b"app" Some("7") None"#);
    let answer = get(&master, "/mesoform/logs?app=a").await;
    assert_eq!(answer.body, r#"master@h1 GET /mesoform/logs?app=a b"" None None"#);
    assert_eq!(get(&master, "/flags").await.status, 404);
    assert_eq!(get(&master, "/v2/apps/%2e%2e/../ping").await.status, 400);
}

#[tokio::test]
async fn both_services_serve_the_ui_and_relay_the_views_of_the_master() {
    let cluster = Cluster::new();
    cluster.start_leader(Role::Master, 7, echo()).await;
    let scheduler = cluster.gateway(Role::Scheduler).scheduler_routes();
    let master = cluster.standby_master();
    for (router, role) in [(&scheduler, "scheduler"), (&master, "master")] {
        let answer = get(router, "/mesoform/tasks?q=web").await;
        assert_eq!(answer.body, format!(r#"{role}@h1 GET /mesoform/tasks?q=web b"" None None"#));
        assert_eq!(answer.headers["cache-control"], "no-store");
        assert_eq!(get(router, "/").await.headers["location"], "ui/");
        assert_eq!(get(router, "/ui/").await.status, 200);
    }
    let forwarded = request("GET", "/mesoform/tasks").header("x-marathon-via", "h2:5050");
    assert_eq!(send(&master, forwarded, "").await.status, 421, "it is not forwarded again");
}

#[tokio::test]
async fn the_certificate_of_an_agent_opens_no_route() {
    let cluster = Cluster::new();
    let agent = Caller::Peer(cluster.identity(Role::Agent).peer().clone());
    let (master, scheduler) =
        (cluster.standby_master(), cluster.gateway(Role::Scheduler).scheduler_routes());
    let shared = ["tasks", "usage", "changes", "health", "agents/S1/files/read?path=/"];
    let shared = shared.map(|path| format!("/mesoform/{path}"));
    let shared =
        shared.iter().flat_map(|path| [(&master, path.as_str()), (&scheduler, path.as_str())]);
    for (router, path) in shared.chain([(&master, "/v2/apps"), (&master, "//mesoform/logs")]) {
        let answer = send(router, request("GET", path).extension(agent.clone()), "").await;
        assert_eq!(answer.status, 403, "{path}");
    }
}

#[tokio::test]
async fn errors_say_that_no_leader_was_reached() {
    let cluster = Cluster::new();
    let master = cluster.standby_master();
    // A server at the leader's address is not trusted without a scheduler's certificate.
    let address = cluster.serve(Role::Agent, echo()).await;
    cluster.elect(Role::Scheduler, &address, 7);
    let (view, apps) = tokio::join!(get(&master, "/mesoform/tasks"), get(&master, "/v2/apps"));
    assert_eq!((view.status, apps.status), (503, 502));
    assert!(view.body.contains("no master leads at the moment"), "{view:?}");
    assert!(apps.body.contains(&format!("scheduler at {address} cannot be reached")), "{apps:?}");
}

#[tokio::test]
async fn a_change_that_a_former_leader_refuses_goes_to_the_next_one() {
    let cluster = Arc::new(Cluster::new());
    let (next, elections) = (cluster.serve(Role::Scheduler, echo()).await, cluster.clone());
    let former = Router::new().fallback(move || {
        elections.elect(Role::Scheduler, &next, 8);
        async { StatusCode::MISDIRECTED_REQUEST }
    });
    cluster.start_leader(Role::Scheduler, 7, former).await;
    let answer = send(&cluster.standby_master(), request("POST", "/v2/apps"), "app").await;
    assert_eq!(answer.body, r#"master@h1 POST /v2/apps b"app" Some("8") None"#);
}

#[tokio::test]
async fn only_reads_are_repeated_if_a_replaced_leader_does_not_answer() {
    for (method, expected) in
        [("GET", "master@h1 GET"), ("POST", "unknown whether a change was made")]
    {
        let cluster = Cluster::new();
        let received = Arc::new(Notify::new());
        let notify = received.clone();
        let hanging = Router::new().fallback(move || {
            notify.notify_one();
            std::future::pending::<()>()
        });
        cluster.start_leader(Role::Scheduler, 7, hanging).await;
        let master = cluster.standby_master();
        let replace = async {
            received.notified().await;
            cluster.start_leader(Role::Scheduler, 8, echo()).await;
        };
        let (answer, ()) = tokio::join!(send(&master, request(method, "/v2/apps"), ""), replace);
        assert!(answer.body.contains(expected), "{answer:?}");
    }
}

#[tokio::test]
async fn responses_are_streamed() {
    let cluster = Cluster::new();
    let endless = Router::new().fallback(async || {
        Body::from_stream(stream::iter([Ok::<_, Infallible>("first")]).chain(stream::pending()))
    });
    cluster.start_leader(Role::Scheduler, 7, endless).await;
    let events = request("GET", "/v2/events").body(Body::empty()).unwrap();
    let response = cluster.standby_master().oneshot(events).await.unwrap();
    assert_eq!(response.into_body().into_data_stream().next().await.unwrap().unwrap(), "first");
}

#[tokio::test]
async fn the_upgrade_of_a_post_is_passed_through() {
    let cluster = Cluster::new();
    let reverse = Router::new().fallback(async |mut request: Request| {
        let Some(protocol) = request.headers().get("upgrade").cloned() else {
            return StatusCode::BAD_REQUEST.into_response();
        };
        let upgrade = hyper::upgrade::on(&mut request);
        tokio::spawn(async move {
            let (mut connection, mut bytes) = (TokioIo::new(upgrade.await.unwrap()), Vec::new());
            connection.read_to_end(&mut bytes).await.unwrap();
            bytes.reverse();
            connection.write_all(&bytes).await.unwrap();
            connection.shutdown().await.unwrap();
        });
        (StatusCode::SWITCHING_PROTOCOLS, [("connection", "upgrade")], [("upgrade", protocol)], ())
            .into_response()
    });
    cluster.start_leader(Role::Scheduler, 7, reverse).await;
    let master = cluster.serve(Role::Master, cluster.standby_master()).await;
    let tls = cluster.identity(Role::Operator).client_config(PROTOCOLS).unwrap();
    let client = mesoform_client::builder(&tls, client::CONNECT_TIMEOUT).build().unwrap();
    let open = |method| {
        let request = client.request(method, format!("https://{master}/mesoform/exec"));
        request.header("connection", "upgrade").header("upgrade", "reverse").send()
    };
    assert_eq!(open(Method::GET).await.unwrap().status(), StatusCode::BAD_REQUEST);
    let response = open(Method::POST).await.unwrap();
    assert_eq!(response.headers()["upgrade"], "reverse");
    let (mut connection, mut text) = (response.upgrade().await.unwrap(), String::new());
    connection.write_all(b"abc").await.unwrap();
    connection.shutdown().await.unwrap();
    connection.read_to_string(&mut text).await.unwrap();
    assert_eq!(text, "cba");
}
