//! Two servers of the store on one etcd, with the tokens of a scheduler.

#![allow(clippy::unwrap_used, reason = "a test's helpers fail as the test does")]

use mesoform_access::{TokenStore, protect, token_routes};
use mesoform_api::Route as _;
use mesoform_api::routes::ListTokens;
use mesoform_checks::{Port, etcd, issue};
use mesoform_coordination::Coordination;
use mesoform_http::HttpServer;
use mesoform_identity::{Authority, Identity, Role};
use mesoform_settings::{HttpSettings, QuorumClientSettings, Scheme};
use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

struct Cluster {
    ports: [Port; 2],
    http: Client,
    coordination: Coordination,
    etcd: Option<etcd::Server>,
    _etcd_ports: [Port; 2],
    _dir: TempDir,
}

impl Cluster {
    async fn start() -> Option<Self> {
        etcd::is_installed().then_some(())?;
        let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::create("demo").unwrap());
        let keys = |role, host: &str| issue(&authority, &dir.path().join(host), role, host);
        let etcd_ports = [Port::reserve(), Port::reserve()];
        let etcd = etcd::Server::start(dir.path(), &keys(Role::Quorum, "q1"), &etcd_ports, &[]);
        let identity = Identity::load(&keys(Role::Scheduler, "h1")).unwrap();
        let quorum =
            QuorumClientSettings::for_cluster_quorum(vec![etcd_ports[0].address().to_string()]);
        let coordination = Coordination::connect(&quorum, &identity).unwrap();
        let began = Instant::now();
        while let Err(error) = coordination.check_consensus().await {
            assert!(began.elapsed() < Duration::from_secs(60), "{error}");
        }
        let ports = [Port::reserve(), Port::reserve()];
        for port in &ports {
            serve(port, coordination.clone()).await;
        }
        let tls = identity.client_config(&[b"http/1.1"]).unwrap();
        let http = Client::builder().tls_backend_preconfigured((*tls).clone()).build().unwrap();
        Some(Self {
            ports,
            http,
            coordination,
            etcd: Some(etcd),
            _etcd_ports: etcd_ports,
            _dir: dir,
        })
    }

    /// Without a token, the caller is the operator.
    async fn send(
        &self,
        method: Method,
        path: &str,
        token: &str,
        body: &str,
    ) -> (StatusCode, String) {
        let request =
            self.http.request(method, format!("http://{}{path}", self.ports[0].address()));
        let response =
            request.header("X-Consul-Token", token).body(body.to_owned()).send().await.unwrap();
        (response.status(), response.text().await.unwrap())
    }

    async fn token(&self, new: Value) -> String {
        let (_, created) = self.send(Method::POST, ListTokens::PATH, "", &new.to_string()).await;
        serde_json::from_str::<Value>(&created).unwrap()["token"].as_str().unwrap().to_owned()
    }
}

async fn serve(port: &Port, coordination: Coordination) {
    let (listen, stop) = (port.address(), CancellationToken::new());
    let http = HttpSettings {
        listen,
        advertise: listen.to_string(),
        scheme: Scheme::Http,
        credentials: None,
    };
    let tokens = TokenStore::new(coordination.clone());
    let server = HttpServer::bind(&http, None).await.unwrap();
    let others = token_routes(tokens.clone()).fallback(|| async { "the cluster's state" });
    let (server, others) = protect(server, others, tokens.clone());
    let routes = others.merge(mesoform_kv::routes(coordination, tokens, stop.clone()));
    tokio::spawn(server.serve(routes, stop));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Python"]
async fn py_consul_works_unmodified() {
    let Some(python) = mesoform_skip::python_with_clients() else { return };
    let Some(cluster) = Cluster::start().await else { return };
    let token = cluster.token(json!({ "name": "shop", "access": "kv", "prefix": "shop/" })).await;
    let mut client = tokio::process::Command::new(python);
    client.args(["-c", include_str!("consul_client.py")]).env("TOKEN", token);
    client.args(cluster.ports.iter().map(|port| port.address().port().to_string()));
    let output = client.output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs etcd"]
async fn tokens_for_the_store_open_nothing_else() {
    let Some(cluster) = Cluster::start().await else { return };
    let app = cluster.token(json!({ "name": "app", "access": "kv" })).await;
    let reader = cluster.token(json!({ "name": "reader", "access": "read" })).await;
    for (path, token) in [("/v2/apps", &app), (ListTokens::PATH, &app), ("/v1/kv/a", &reader)] {
        assert_eq!(
            cluster.send(Method::GET, path, token, "").await.0,
            StatusCode::FORBIDDEN,
            "{path}"
        );
    }
    // Neither a key with dots nor the deletion of all keys reaches the tokens in the quorum.
    let outside = "/v1/kv/..%2F..%2Ftokens";
    assert_eq!(cluster.send(Method::GET, outside, &app, "").await.0, StatusCode::NOT_FOUND);
    assert_eq!(cluster.send(Method::PUT, outside, &app, "1").await.1, "true");
    assert_eq!(cluster.send(Method::GET, "/v1/kv/?keys", &app, "").await.1, r#"["../../tokens"]"#);
    assert_eq!(cluster.send(Method::DELETE, "/v1/kv/?recurse", &app, "").await.1, "true");
    assert_eq!(cluster.send(Method::GET, "/v1/kv/?keys", &app, "").await.1, "[]");
    assert!(cluster.coordination.get("/mesoform/tokens").await.unwrap().is_some());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs etcd"]
async fn older_clients_and_consul_watch_are_understood() {
    let Some(cluster) = Cluster::start().await else { return };
    let token = cluster.token(json!({ "name": "shop", "access": "kv", "prefix": "shop/" })).await;
    let send =
        async |method, path| cluster.send(method, &format!("{path}token={token}"), "", "1").await;
    assert_eq!(send(Method::PUT, "/v1/kv//shop/a?").await.1, "true");
    assert_eq!(send(Method::GET, "/v1/kv/shop/a?raw&").await.1, "1");
    assert_eq!(send(Method::GET, "/v1/kv/other?").await.0, StatusCode::FORBIDDEN);
    assert!(send(Method::GET, "/v1/agent/self?").await.1.contains("\"NodeName\""));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs etcd"]
async fn stale_reads_need_no_quorum() {
    let Some(mut cluster) = Cluster::start().await else { return };
    cluster.send(Method::PUT, "/v1/kv/a", "", "1").await;
    assert_eq!(cluster.send(Method::GET, "/v1/kv/a?raw", "", "").await.1, "1");
    cluster.etcd = None;
    assert_eq!(cluster.send(Method::GET, "/v1/kv/a?raw&stale", "", "").await.1, "1");
    let (status, message) = cluster.send(Method::PUT, "/v1/kv/a", "", "2").await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(message.starts_with("nothing was changed: the quorum"), "{message}");
}
