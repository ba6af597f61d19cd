//! The client against servers on the loopback address.

use super::*;
use axum::Router;
use axum::extract::Request;
use clap::Parser;
use mesoform_cluster::OperatorDir;
use mesoform_http::{Caller, HttpServer};
use mesoform_identity::{CertificateSpec, Identity, Role, write_secret};
use mesoform_settings::{HttpSettings, Scheme};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    api: ApiOptions,
}

async fn client(options: &str) -> ApiClient {
    let arguments = Arguments::parse_from(["mesoform"].into_iter().chain(options.split(' ')));
    ApiClient::new(&arguments.api).await.unwrap()
}

/// Answers each request with `status`. Returns its URL and the number of its requests.
async fn server(status: StatusCode) -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, requests) = (format!("http://{}", listener.local_addr().unwrap()), Arc::default());
    let counter: Arc<AtomicUsize> = Arc::clone(&requests);
    let answer =
        move || async move { (status, counter.fetch_add(1, Ordering::SeqCst).to_string()) };
    tokio::spawn(axum::serve(listener, Router::new().fallback(answer)).into_future());
    (url, requests)
}

/// A server of the cluster in `dir`, which answers with the name of its caller. Returns its port.
async fn cluster_server(dir: &Path, role: Role) -> u16 {
    let operator = OperatorDir::open_or_create(&dir.join(".mesoform/hosts"), "hosts").unwrap();
    let ips = vec![Ipv4Addr::LOCALHOST.into()];
    let spec = CertificateSpec { ips, ..CertificateSpec::new(role, "h1") };
    let identity = Identity::load(&operator.authority.issue(dir, &spec).unwrap()).unwrap();
    let credentials = dir.join("credentials");
    write_secret(&credentials, operator.credential.line().as_bytes()).unwrap();
    let settings = HttpSettings {
        listen: (Ipv4Addr::LOCALHOST, 0).into(),
        advertise: "127.0.0.1:8080".into(),
        scheme: Scheme::Https,
        credentials: Some(credentials),
    };
    let server = HttpServer::bind(&settings, Some(&identity)).await.unwrap();
    let port = server.local_addr().port();
    let caller = |request: Request| async move {
        axum::Json(request.extensions().get::<Caller>().unwrap().to_string())
    };
    tokio::spawn(server.serve(Router::new().fallback(caller), CancellationToken::new()));
    let inventory = "[masters]\nh1 ansible_host=127.0.0.1\n";
    std::fs::write(dir.join("hosts.ini"), inventory).unwrap();
    port
}

async fn caller(options: &str) -> String {
    client(options).await.get("/v2/apps").await.unwrap_or_else(|error| error.to_string())
}

#[tokio::test]
async fn reads_go_to_the_next_scheduler_but_changes_are_sent_once() {
    let (leaderless, refused) = server(StatusCode::SERVICE_UNAVAILABLE).await;
    let (working, answered) = server(StatusCode::OK).await;
    let options = format!("--url {leaderless},{working}");
    client(&options).await.get::<usize>("/v2/apps").await.unwrap();
    assert_eq!(answered.load(Ordering::SeqCst), 1);
    refused.store(0, Ordering::SeqCst);
    let client = client(&format!("--url {leaderless}")).await;
    let error = client.call::<Value>(Method::POST, "/v2/apps", None).await.unwrap_err();
    assert_eq!(error.downcast_ref::<ErrorResponse>().unwrap().status, 503);
    assert_eq!(refused.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn a_change_that_had_no_effect_is_repeated() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client(&format!("--url http://{}", listener.local_addr().unwrap())).await;
    let requests = Arc::new(AtomicUsize::new(0));
    let answer = move |body: String| async move {
        match requests.fetch_add(1, Ordering::SeqCst) {
            0 | 1 => Err((StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "1")])),
            _ => Ok(body),
        }
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(answer)).into_future());
    let body = Value::from("the definition");
    assert_eq!(client.call::<Value>(Method::POST, "/v2/apps", Some(&body)).await.unwrap(), body);
}

#[tokio::test]
async fn a_silent_scheduler_does_not_delay_the_connection() {
    let dir = tempfile::tempdir().unwrap();
    let port = cluster_server(dir.path(), Role::Scheduler).await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (silent, inventory) = (silent.local_addr().unwrap(), dir.path().join("hosts.ini"));
    let options = format!("-i {} --url {silent},127.0.0.1:{port}", inventory.display());
    let client = client(&options).await;
    // The time limit for a handshake is longer.
    timeout(Duration::from_secs(4), client.get::<String>("/")).await.unwrap().unwrap();
}

#[tokio::test]
async fn stored_credentials_reach_only_schedulers_of_their_cluster() {
    let (own, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let port = cluster_server(own.path(), Role::Scheduler).await;
    let agent = cluster_server(own.path(), Role::Agent).await;
    let foreign = cluster_server(other.path(), Role::Scheduler).await;
    let inventory = format!("-i {}/hosts.ini", own.path().display());
    let at = async |port: u16| caller(&format!("{inventory} --url 127.0.0.1:{port}")).await;
    assert!(at(port).await.starts_with("operator@"));
    std::fs::remove_file(own.path().join(".mesoform/hosts/operator.crt")).unwrap();
    assert_eq!(at(port).await, "admin");
    assert!(at(agent).await.contains("this is the port of the agent"));
    assert!(at(foreign).await.contains("its certificate is from another CA"));
    let ca = format!("--ca-file {}/.mesoform/hosts/ca.crt", other.path().display());
    let anonymous = caller(&format!("{inventory} --url 127.0.0.1:{foreign} {ca}")).await;
    assert!(anonymous.starts_with("the cluster needs credentials"), "{anonymous}");
}

#[tokio::test]
async fn a_token_file_may_hold_the_admin_password() {
    let dir = tempfile::tempdir().unwrap();
    let port = cluster_server(dir.path(), Role::Scheduler).await;
    let (state, file) = (dir.path().join(".mesoform/hosts"), dir.path().join("token"));
    let options = format!(
        "--url https://127.0.0.1:{port} --ca-file {}/ca.crt --token-file {}",
        state.display(),
        file.display()
    );
    let password = OperatorDir::read(&state, "hosts").unwrap().credential.password.unwrap();
    std::fs::write(&file, format!("\u{feff}{}\r\n", password.expose())).unwrap();
    assert_eq!(caller(&options).await, "admin");
    std::fs::write(&file, "wrong").unwrap();
    assert!(caller(&options).await.starts_with("the cluster refuses the token"));
}
