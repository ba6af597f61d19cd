//! A cluster's CA, a test server, and clients with and without certificates.

use axum::body::Body;
use axum::routing::{get, post};
use axum::{Extension, Router};
use mesoform_http::{Caller, Encrypted, HttpServer, Limits, credential_line, require_roles};
use mesoform_identity::{Authority, CertificateSpec, Identity, Role, write_secret};
use mesoform_settings::{HttpSettings, Scheme};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub const PASSWORD: &str = "0123456789abcdef0123456789abcdef";

/// The size of the response to `/large`. It exceeds the socket buffers of a connection.
pub const LARGE_BODY_BYTES: usize = 16 << 20;

pub struct Cluster {
    authority: Authority,
    dir: tempfile::TempDir,
}

impl Cluster {
    pub fn new() -> Self {
        let authority = Authority::create("demo").unwrap();
        Self { authority, dir: tempfile::tempdir().unwrap() }
    }

    pub fn identity(&self, role: Role) -> Identity {
        self.identity_on("h1", role)
    }

    fn identity_on(&self, host: &str, role: Role) -> Identity {
        let dir = self.dir.path().join(host);
        std::fs::create_dir_all(&dir).unwrap();
        let grant = CertificateSpec {
            ips: vec![Ipv4Addr::LOCALHOST.into()],
            ..CertificateSpec::new(role, host)
        };
        Identity::load(&self.authority.issue(&dir, &grant).unwrap()).unwrap()
    }

    /// Writes a credentials file with the user `admin` and [`PASSWORD`].
    pub fn credentials(&self) -> PathBuf {
        let path = self.dir.path().join("credentials");
        write_secret(&path, credential_line("admin", PASSWORD, b"salt").as_bytes()).unwrap();
        path
    }

    /// A client with a certificate of `role` that trusts the cluster's CA.
    pub fn member(&self, role: Role) -> reqwest::Client {
        self.member_on("h1", role)
    }

    /// Like [`Self::member`], with a certificate for `host`.
    pub fn member_on(&self, host: &str, role: Role) -> reqwest::Client {
        let identity = self.identity_on(host, role);
        let config = identity.client_config(&[b"h2", b"http/1.1"]).unwrap();
        client(Arc::unwrap_or_clone(config))
    }

    /// A client without a certificate that trusts the cluster's CA.
    pub fn anonymous(&self) -> reqwest::Client {
        use rustls::pki_types::{CertificateDer, pem::PemObject};
        let pem = self.authority.certificate_pem();
        client_without_certificate(vec![CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()])
    }
}

/// A client for plain HTTP. reqwest has no TLS backend of its own here, and panics without a
/// configuration.
pub fn plain() -> reqwest::Client {
    client_without_certificate(Vec::new())
}

fn client_without_certificate(
    trusted: Vec<rustls::pki_types::CertificateDer<'static>>,
) -> reqwest::Client {
    let mut roots = rustls::RootCertStore::empty();
    trusted.into_iter().for_each(|root| roots.add(root).unwrap());
    let provider = mesoform_tls::provider();
    let mut config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    client(config)
}

fn client(config: rustls::ClientConfig) -> reqwest::Client {
    let timeout = Duration::from_secs(60);
    reqwest::Client::builder().tls_backend_preconfigured(config).timeout(timeout).build().unwrap()
}

pub fn settings(scheme: Scheme, credentials: Option<PathBuf>) -> HttpSettings {
    let listen = (Ipv4Addr::LOCALHOST, 0).into();
    // `advertise` is for clients: the server does not use it.
    HttpSettings { listen, advertise: String::new(), scheme, credentials }
}

/// A running server, which stops when this is dropped.
pub struct TestServer {
    pub addr: SocketAddr,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl TestServer {
    pub fn run(server: HttpServer) -> Self {
        let stop = CancellationToken::new();
        let addr = server.local_addr();
        let serving = server.serve(routes(), stop.clone());
        Self { addr, stop, task: tokio::spawn(serving) }
    }

    /// Starts a server for plain HTTP without authentication.
    pub async fn start_plain_http(limits: Limits) -> Self {
        Self::start(&settings(Scheme::Http, None), None, limits).await
    }

    pub async fn start(http: &HttpSettings, identity: Option<&Identity>, limits: Limits) -> Self {
        Self::run(HttpServer::bind(http, identity).await.unwrap().with_limits(limits))
    }

    pub fn http(&self, path: &str) -> String {
        format!("http://{}{path}", self.addr)
    }

    pub fn https(&self, path: &str) -> String {
        format!("https://{}{path}", self.addr)
    }

    pub fn request_shutdown(&self) {
        self.stop.cancel();
    }

    pub async fn wait_until_stopped(mut self) {
        (&mut self.task).await.unwrap();
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn routes() -> Router {
    Router::new()
        .route(
            "/who",
            get(|Extension(caller): Extension<Caller>| async move { caller.to_string() }),
        )
        .route("/ping", get(|| async { "pong" }))
        .route(
            "/encrypted",
            get(|encrypted: Option<Extension<Encrypted>>| async move {
                encrypted.is_some().to_string()
            }),
        )
        .route("/size", post(|body: String| async move { body.len().to_string() }))
        .route("/endless", get(endless_body))
        .route("/large", get(|| async { "x".repeat(LARGE_BODY_BYTES) }))
        .route("/busy", get(block_thread))
        .merge(require_roles(
            &[Role::Scheduler],
            Router::new().route("/frameworks", get(|| async {})),
        ))
}

/// An infinite stream.
async fn endless_body() -> Body {
    let ticks = tokio_stream::wrappers::IntervalStream::new(tokio::time::interval(
        Duration::from_millis(20),
    ));
    Body::from_stream(futures::StreamExt::map(ticks, |_| Ok::<_, std::io::Error>("tick\n")))
}

/// Whether a request to `/busy` has begun, and whether it may end.
pub static BLOCKING_REQUEST_STARTED: AtomicBool = AtomicBool::new(false);
pub static BLOCKING_REQUEST_RELEASED: AtomicBool = AtomicBool::new(false);

/// Blocks its thread until the test releases it, and returns the thread's name.
async fn block_thread() -> String {
    BLOCKING_REQUEST_STARTED.store(true, Ordering::SeqCst);
    while !BLOCKING_REQUEST_RELEASED.load(Ordering::SeqCst) {
        std::thread::yield_now();
    }
    std::thread::current().name().unwrap_or_default().to_owned()
}
