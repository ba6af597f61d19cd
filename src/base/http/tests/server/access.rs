use futures::StreamExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio_stream::wrappers::IntervalStream;

use crate::support::{Cluster, PASSWORD, TestServer, plain, settings};
use mesoform_http::{HttpError, HttpServer, Limits};
use mesoform_identity::Role;
use mesoform_settings::{HttpSettings, Scheme};
use reqwest::{StatusCode, Version};
use serde_json::Value;

async fn api(cluster: &Cluster) -> TestServer {
    let http = settings(Scheme::Https, Some(cluster.credentials()));
    TestServer::start(&http, Some(&cluster.identity(Role::Master)), Limits::default()).await
}

#[tokio::test]
async fn certificates_of_the_cluster_pass() {
    let cluster = Cluster::new();
    let api = api(&cluster).await;
    for role in [Role::Master, Role::Scheduler, Role::Agent, Role::Operator] {
        let reply = cluster.member(role).get(api.https("/who")).send().await.unwrap();
        assert_eq!(reply.version(), Version::HTTP_2);
        assert_eq!(reply.text().await.unwrap(), format!("{role}@h1"));
    }
    // The servers of the quorum (the key-value store) do not use these APIs.
    let voter = cluster.member(Role::Quorum).get(api.https("/who")).send().await.unwrap();
    assert_eq!(voter.status(), StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn an_agents_certificate_gives_no_access_to_other_hosts() {
    let cluster = Cluster::new();
    let api = api(&cluster).await;
    let send_as = |role| cluster.member_on("h2", role).get(api.https("/who")).send();
    assert_eq!(send_as(Role::Agent).await.unwrap().status(), StatusCode::FORBIDDEN);
    assert_eq!(send_as(Role::Operator).await.unwrap().status(), StatusCode::OK);
}

#[tokio::test]
async fn clients_without_a_certificate_need_the_password() {
    let cluster = Cluster::new();
    let (api, anonymous) = (api(&cluster).await, cluster.anonymous());
    let response = anonymous.get(api.https("/who")).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::UNAUTHORIZED);
    assert_eq!(response.headers()["www-authenticate"], "Basic realm=\"mesoform\"");
    assert!(response.json::<Value>().await.unwrap()["message"].is_string());
    let right = anonymous.get(api.https("/who")).basic_auth("admin", Some(PASSWORD));
    assert_eq!(right.send().await.unwrap().text().await.unwrap(), "admin");
    for (user, password) in [("admin", "wrong"), ("other", PASSWORD)] {
        let wrong = anonymous.get(api.https("/who")).basic_auth(user, Some(password));
        assert_eq!(wrong.send().await.unwrap().status(), StatusCode::UNAUTHORIZED);
    }
    let unknown = anonymous.get(api.https("/no/such/path")).send().await.unwrap();
    assert_eq!(
        unknown.status(),
        StatusCode::UNAUTHORIZED,
        "unknown paths are not revealed without credentials"
    );
}

/// If the server responds before the request has ended, it resets the HTTP/2 stream, and curl does
/// not report why the request was refused.
#[tokio::test]
async fn a_refused_client_may_send_its_whole_request() {
    let cluster = Cluster::new();
    let (api, anonymous) = (api(&cluster).await, cluster.anonymous());
    let sent = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&sent);
    let ticks = IntervalStream::new(tokio::time::interval(Duration::from_millis(20))).take(5);
    let chunks = ticks.map(move |_| {
        count.fetch_add(1, Ordering::Relaxed);
        Ok::<_, std::io::Error>("chunk")
    });
    let post = anonymous.post(api.https("/size")).body(reqwest::Body::wrap_stream(chunks));
    let reply = post.send().await.unwrap();
    assert_eq!((reply.status(), reply.version()), (StatusCode::UNAUTHORIZED, Version::HTTP_2));
    assert_eq!(sent.load(Ordering::Relaxed), 5, "the upload was aborted");
    // The server does not wait indefinitely for the end of a body.
    let endless = futures::stream::pending::<Result<&str, std::io::Error>>();
    let post = anonymous.post(api.https("/size")).body(reqwest::Body::wrap_stream(endless));
    assert_eq!(post.send().await.unwrap().status(), StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn ping_needs_no_authentication() {
    let cluster = Cluster::new();
    let api = api(&cluster).await;
    let pong = cluster.anonymous().get(api.https("/ping")).send().await.unwrap();
    assert_eq!(pong.text().await.unwrap(), "pong");
}

#[tokio::test]
async fn certificates_of_another_ca_fail_the_handshake() {
    let (cluster, other) = (Cluster::new(), Cluster::new());
    let api = api(&cluster).await;
    assert!(other.member(Role::Operator).get(api.https("/ping")).send().await.is_err());
}

#[tokio::test]
async fn without_a_credentials_file_no_password_is_needed() {
    let api = TestServer::start_plain_http(Limits::default()).await;
    let reply = plain().get(api.http("/who")).send().await.unwrap();
    assert_eq!(reply.text().await.unwrap(), "anonymous");
}

#[tokio::test]
async fn a_port_for_plain_http_accepts_certificates_of_the_cluster_too() {
    let cluster = Cluster::new();
    let http = settings(Scheme::Http, Some(cluster.credentials()));
    let identity = cluster.identity(Role::Master);
    let api = TestServer::start(&http, Some(&identity), Limits::default()).await;
    let member = cluster.member(Role::Master).get(api.https("/who")).send().await.unwrap();
    assert_eq!(member.text().await.unwrap(), "master@h1");
    let without_password = plain().get(api.http("/who")).send().await.unwrap();
    assert_eq!(without_password.status(), StatusCode::UNAUTHORIZED);
    let user = plain().get(api.http("/who")).basic_auth("admin", Some(PASSWORD));
    assert_eq!(user.send().await.unwrap().text().await.unwrap(), "admin");
    let anonymous = cluster.anonymous().get(api.https("/who")).send().await.unwrap();
    assert_eq!(
        anonymous.status(),
        StatusCode::UNAUTHORIZED,
        "TLS without a client certificate gives no access"
    );
}

#[tokio::test]
async fn on_loopback_foreign_hosts_and_origins_are_refused() {
    let api = TestServer::start_plain_http(Limits::default()).await;
    for (header, value) in [("host", "evil.example"), ("origin", "https://evil.example")] {
        let request = plain().get(api.http("/ping")).header(header, value);
        let reply = request.send().await.unwrap();
        assert_eq!(reply.status(), StatusCode::FORBIDDEN);
        assert!(reply.json::<Value>().await.unwrap()["message"].is_string());
    }
    let local = plain().get(api.http("/ping")).header("host", "localhost:1");
    assert_eq!(local.send().await.unwrap().status(), StatusCode::OK);
}

#[tokio::test]
async fn a_mutual_tls_server_checks_the_role() {
    let cluster = Cluster::new();
    let identity = cluster.identity(Role::Master);
    let addr = ([127, 0, 0, 1], 0).into();
    let api =
        TestServer::run(HttpServer::mutual_tls(addr, &identity, &[Role::Agent]).await.unwrap());
    let agent = cluster.member(Role::Agent).get(api.https("/who")).send().await.unwrap();
    assert_eq!(agent.text().await.unwrap(), "agent@h1");
    for role in [Role::Operator, Role::Scheduler, Role::Quorum] {
        let other = cluster.member(role).get(api.https("/ping")).send().await.unwrap();
        assert_eq!(other.status(), StatusCode::FORBIDDEN, "{role}");
    }
    assert!(cluster.anonymous().get(api.https("/ping")).send().await.is_err());
}

#[tokio::test]
async fn a_mutual_tls_server_may_have_public_paths() {
    let cluster = Cluster::new();
    let identity = cluster.identity(Role::Master);
    let addr = ([127, 0, 0, 1], 0).into();
    let server =
        HttpServer::mutual_tls_except(addr, &identity, &[Role::Agent], &["/who"]).await.unwrap();
    let api = TestServer::run(server);
    let anonymous = cluster.anonymous();
    let reply = anonymous.get(api.https("/who")).send().await.unwrap();
    assert_eq!(reply.text().await.unwrap(), "anonymous");
    let closed = anonymous.get(api.https("/ping")).send().await.unwrap();
    assert_eq!(closed.status(), StatusCode::FORBIDDEN);
    let agent = cluster.member(Role::Agent).get(api.https("/who")).send().await.unwrap();
    assert_eq!(agent.text().await.unwrap(), "agent@h1");
    let other = cluster.member(Role::Scheduler).get(api.https("/who")).send().await.unwrap();
    assert_eq!(other.status(), StatusCode::FORBIDDEN);
}

#[tokio::test]
async fn a_route_knows_whether_the_connection_is_encrypted() {
    let cluster = Cluster::new();
    let identity = cluster.identity(Role::Master);
    let http = settings(Scheme::Http, None);
    let api = TestServer::start(&http, Some(&identity), Limits::default()).await;
    let plain_response = plain().get(api.http("/encrypted")).send().await.unwrap();
    assert_eq!(plain_response.text().await.unwrap(), "false");
    let over_tls = cluster.anonymous().get(api.https("/encrypted")).send().await.unwrap();
    assert_eq!(over_tls.text().await.unwrap(), "true");
}

#[tokio::test]
async fn routes_may_be_for_some_of_the_roles_only() {
    let cluster = Cluster::new();
    let identity = cluster.identity(Role::Master);
    let both = [Role::Agent, Role::Scheduler];
    let server =
        HttpServer::mutual_tls(([127, 0, 0, 1], 0).into(), &identity, &both).await.unwrap();
    let api = TestServer::run(server);
    for (role, code) in [(Role::Agent, StatusCode::FORBIDDEN), (Role::Scheduler, StatusCode::OK)] {
        let member = cluster.member(role);
        assert_eq!(member.get(api.https("/frameworks")).send().await.unwrap().status(), code);
        assert_eq!(member.get(api.https("/who")).send().await.unwrap().status(), StatusCode::OK);
    }
}

#[tokio::test]
async fn a_server_that_cannot_start_reports_the_cause() {
    let api = TestServer::start_plain_http(Limits::default()).await;
    let taken = HttpSettings { listen: api.addr, ..settings(Scheme::Http, None) };
    let error = HttpServer::bind(&taken, None).await.unwrap_err();
    assert!(matches!(error, HttpError::Listen { .. }), "{error}");
    assert!(error.to_string().contains(&api.addr.to_string()), "{error}");
    let without_identity = HttpServer::bind(&settings(Scheme::Https, None), None).await;
    assert!(matches!(without_identity, Err(HttpError::NoIdentity { .. })));
}

#[tokio::test]
async fn plain_http_on_a_tls_port_gets_an_explanation() {
    let cluster = Cluster::new();
    let api = api(&cluster).await;
    let reply = plain().post(api.http("/size")).body("text").send().await.unwrap();
    assert_eq!(reply.status(), StatusCode::BAD_REQUEST);
    assert!(reply.text().await.unwrap().starts_with("This port requires HTTPS"));
}
