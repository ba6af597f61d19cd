//! Three stores on loopback, with a leader that only names the used content.

use crate::{Store, is_upload, serve};
use axum::routing::get;
use axum::{Json, Router};
use http::{Method, StatusCode};
use mesoform_api::Route as _;
use mesoform_api::images::UsedContent;
use mesoform_api::routes::ListUsedContent;
use mesoform_checks::{Port, issue};
use mesoform_http::{HttpServer, Limits};
use mesoform_identity::{Authority, Identity, Role};
use mesoform_oci::{BLOBS, Descriptor, Digest, KEEP, Manifest, OFFSET_HEADER, media_type};
use mesoform_settings::{HttpSettings, Scheme, StoreSettings};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};
use tempfile::TempDir;
use tokio::io::AsyncWriteExt as _;
use tokio_util::sync::CancellationToken;

const UPLOADS: &str = "/v2/shop/web/blobs/uploads/";

struct Cluster {
    dir: TempDir,
    authority: Authority,
    ports: [Port; 3],
    used: Arc<Mutex<UsedContent>>,
    client: reqwest::Client,
}

impl Cluster {
    fn new() -> Self {
        let (dir, authority) = (TempDir::new().unwrap(), Authority::create("demo").unwrap());
        let client = client_of(&authority, &dir, Role::Operator);
        Self {
            dir,
            authority,
            ports: [(); 3].map(|()| Port::reserve()),
            used: Arc::default(),
            client,
        }
    }

    fn folder(&self, index: usize) -> PathBuf {
        self.dir.path().join(index.to_string())
    }

    /// It keeps 8 MiB. Other routes take bodies of 1 MiB.
    async fn start(&self, index: usize) -> Arc<Store> {
        let identity =
            Identity::load(&issue(&self.authority, &self.folder(index), Role::Scheduler, "h1"))
                .unwrap();
        let (listen, mut peers) = (
            self.ports[index].address(),
            Vec::from_iter(self.ports.iter().map(|it| it.address().to_string())),
        );
        let advertise = peers.remove(index);
        let settings = StoreSettings {
            dir: self.folder(index),
            limit_mib: 8,
            peers,
            secrets_key: PathBuf::new(),
        };
        let store =
            Store::open(&settings, &advertise, &identity.client_config(&[b"http/1.1"]).unwrap())
                .unwrap();
        let used = self.used.clone();
        let leader = Router::new()
            .route(ListUsedContent::PATH, get(async move || Json(used.lock().unwrap().clone())));
        let http = HttpSettings { listen, advertise, scheme: Scheme::Http, credentials: None };
        let limits =
            Limits { is_streamed: is_upload, max_body_bytes: 1 << 20, ..Limits::default() };
        let server = HttpServer::bind(&http, Some(&identity)).await.unwrap().with_limits(limits);
        let routes = serve(store.clone(), leader.fallback(async || "Marathon"));
        tokio::spawn(server.serve(routes, CancellationToken::new()));
        store
    }

    fn request(&self, method: Method, target: &str) -> reqwest::RequestBuilder {
        self.client.request(method, format!("https://{}{target}", self.ports[0].address()))
    }

    async fn send(
        &self,
        method: Method,
        target: &str,
        body: impl Into<reqwest::Body>,
    ) -> (StatusCode, String) {
        let response = self.request(method, target).body(body).send().await.unwrap();
        (response.status(), response.text().await.unwrap())
    }

    async fn put(&self, bytes: &[u8]) -> Descriptor {
        let target = format!("{UPLOADS}?digest={}", Digest::of(bytes));
        assert_eq!(
            self.send(Method::POST, &target, bytes.to_vec()).await,
            (StatusCode::CREATED, String::new())
        );
        Descriptor::new(media_type::GZIP_LAYER, Digest::of(bytes), bytes.len() as u64)
    }

    fn count(&self, index: usize, folder: &str) -> usize {
        self.folder(index).join(folder).read_dir().unwrap().count()
    }
}

fn client_of(authority: &Authority, dir: &TempDir, role: Role) -> reqwest::Client {
    let identity =
        Identity::load(&issue(authority, &dir.path().join(role.as_str()), role, "other")).unwrap();
    mesoform_client::builder(
        &identity.client_config(&[b"http/1.1"]).unwrap(),
        Duration::from_secs(9),
    )
    .build()
    .unwrap()
}

#[tokio::test]
async fn an_upload_needs_a_majority_and_a_late_scheduler_fills_itself() {
    let cluster = Cluster::new();
    cluster.start(0).await;
    let (status, text) =
        cluster.send(Method::POST, &format!("{UPLOADS}?digest={}", Digest::of(b"{}")), "{}").await;
    assert!(
        status == StatusCode::SERVICE_UNAVAILABLE && text.contains("only 1 of 3 schedulers"),
        "{text}"
    );

    cluster.start(1).await;
    let manifest =
        Manifest::of_image(cluster.put(b"{}").await, vec![cluster.put(&vec![7; 3 << 20]).await]);
    let manifest = serde_json::to_vec(&manifest).unwrap();
    let digest = Digest::of(&manifest);
    assert_eq!(
        cluster.send(Method::PUT, &format!("/v2/web/manifests/{digest}"), manifest).await.0,
        StatusCode::CREATED
    );
    cluster.put(b"unused").await;
    assert_eq!(cluster.count(1, "blobs"), 4);

    cluster.used.lock().unwrap().images.insert(digest.to_string());
    cluster.used.lock().unwrap().files.insert(Digest::of(b"lost").to_string());
    let late = cluster.start(2).await;
    late.fill().await.unwrap();
    assert_eq!(
        (cluster.count(2, "blobs"), late.usage().borrow().as_ref().unwrap().missing),
        (3, 1)
    );
}

#[tokio::test]
async fn bad_uploads_leave_nothing_and_a_cut_one_continues() {
    let cluster = Cluster::new();
    let (store, _) = (cluster.start(0).await, cluster.start(1).await);
    let digest = Digest::of(b"one two");
    let endless = futures::stream::iter((0..9).map(|_| Ok::<_, std::io::Error>(vec![0; 1 << 20])));
    let refused = cluster
        .request(Method::POST, UPLOADS)
        .body(reqwest::Body::wrap_stream(endless))
        .send()
        .await;
    assert!(refused.map_or(true, |response| response.status() == StatusCode::PAYLOAD_TOO_LARGE));
    let missing =
        serde_json::to_string(&Manifest::of_image(Descriptor::new("", digest, 7), Vec::new()))
            .unwrap();
    for (method, target, body, message) in [
        (Method::POST, format!("{UPLOADS}?digest={digest}"), "one tvo", "is damaged"),
        (Method::POST, format!("{UPLOADS}?size=9000000"), "", "has room for 8 MiB"),
        (Method::PATCH, format!("{UPLOADS}..%2Fblobs"), "", "the upload is unknown"),
        (Method::PUT, "/v2/web/manifests/1".into(), &missing, "no scheduler has"),
        (Method::PUT, "/v2/web/manifests/1".into(), "{}", "needs either"),
    ] {
        let (status, text) = cluster.send(method, &target, body.to_owned()).await;
        assert!(status.is_client_error() && text.contains(message), "{target}: {text}");
    }
    assert_eq!(
        (cluster.count(0, "blobs"), cluster.count(0, "uploads"), store.disk.usage().unwrap().0),
        (0, 0, 0)
    );

    let resume = format!("{UPLOADS}?resume={digest}");
    let mut cut = tokio::net::TcpStream::connect(cluster.ports[0].address()).await.unwrap();
    let request =
        format!("POST {resume} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 7\r\n\r\none ");
    cut.write_all(request.as_bytes()).await.unwrap();
    while store.disk.usage().unwrap().0 < 4 {
        tokio::task::yield_now().await;
    }
    drop(cut);
    let resumed = loop {
        if let Ok(response) =
            cluster.request(Method::POST, &resume).send().await.unwrap().error_for_status()
        {
            break response;
        }
    };
    assert_eq!(resumed.headers()[OFFSET_HEADER], "4");
    let end = format!("{}?digest={digest}", resumed.headers()["location"].to_str().unwrap());
    for (range, status) in
        [("0-2", StatusCode::RANGE_NOT_SATISFIABLE), ("4-6", StatusCode::CREATED)]
    {
        let request = cluster.request(Method::PUT, &end).header("content-range", range).body("two");
        assert_eq!(request.send().await.unwrap().status(), status);
    }
    let rest = cluster
        .request(Method::GET, &format!("{BLOBS}{digest}"))
        .header("range", "bytes=2-")
        .send()
        .await
        .unwrap();
    assert_eq!(rest.text().await.unwrap(), "e two");
}

#[tokio::test]
async fn pruning_spares_what_is_used_or_part_of_an_upload() {
    let cluster = Cluster::new();
    let stores = [cluster.start(0).await, cluster.start(1).await];
    let mut digests = Vec::new();
    for content in ["used", "reused", "unused"] {
        let digest = cluster.put(content.as_bytes()).await.digest;
        for store in &stores {
            std::fs::File::open(store.disk.path(digest))
                .unwrap()
                .set_modified(SystemTime::UNIX_EPOCH)
                .unwrap();
        }
        digests.push(digest);
    }
    cluster.used.lock().unwrap().files.insert(digests[0].to_string());
    cluster.send(Method::POST, &format!("{KEEP}{}", digests[1]), "").await;
    cluster.put(b"new").await;
    for (query, left) in [("dryRun=true", 4), ("", 3)] {
        let hosts = stores[0].prune_all(query).await.hosts;
        let summary = Vec::from_iter(
            hosts.iter().map(|it| (it.freed_bytes, it.recent_bytes, it.error.is_some())),
        );
        assert_eq!(summary, [(6, 9, false), (6, 9, false), (0, 0, true)]);
        assert_eq!([cluster.count(0, "blobs"), cluster.count(1, "blobs")], [left; 2]);
    }
}

#[tokio::test]
async fn agents_only_read_blobs_and_marathon_keeps_its_paths() {
    let mut cluster = Cluster::new();
    _ = (cluster.start(0).await, cluster.start(1).await);
    let blob = format!("{BLOBS}{}", cluster.put(b"content").await.digest);
    assert_eq!(cluster.send(Method::GET, "/v2/apps/shop/manifests/web", "").await.1, "Marathon");
    for (role, method, target, status) in [
        (Role::Agent, Method::GET, blob.as_str(), StatusCode::OK),
        (Role::Agent, Method::GET, "/v2/_catalog", StatusCode::FORBIDDEN),
        (Role::Agent, Method::POST, UPLOADS, StatusCode::FORBIDDEN),
        (Role::Balancer, Method::GET, &blob, StatusCode::FORBIDDEN),
    ] {
        cluster.client = client_of(&cluster.authority, &cluster.dir, role);
        assert_eq!(cluster.send(method, target, "").await.0, status, "{role} {target}");
    }
}

/// The fixture is the store of a scheduler with one image and one file. Never change it.
#[tokio::test]
async fn store_of_release_b3d44e54_is_served() {
    const IMAGE: &str = "sha256:33f7ab471ebfecc8498d3087c7c2535f3d47f11baa6b7e072c8251e5c2fa223a";
    let cluster = Cluster::new();
    let fixture = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("fixtures/b3d44e54/blobs");
    let blobs = cluster.folder(0).join("blobs");
    std::fs::create_dir_all(&blobs).unwrap();
    for file in fixture.read_dir().unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), blobs.join(file.file_name())).unwrap();
    }
    let store = cluster.start(0).await;
    let (status, manifest) =
        cluster.send(Method::GET, &format!("/v2/tiny/manifests/{IMAGE}"), "").await;
    assert_eq!(status, StatusCode::OK, "{manifest}");
    let image = store.image(Digest::of(manifest.as_bytes())).await.unwrap();
    let (_, config) = store.config_of(&image.platforms[0]).await.unwrap();
    assert_eq!((image.blobs.len(), config.platform.architecture.as_str()), (3, "amd64"));
    for digest in image.blobs.into_iter().chain([Digest::of(b"blue\n")]) {
        let response = cluster.request(Method::GET, &format!("{BLOBS}{digest}")).send().await;
        assert_eq!(Digest::of(&response.unwrap().bytes().await.unwrap()), digest);
    }
}
