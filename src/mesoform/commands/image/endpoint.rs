//! A registry on loopback that receives one image from the local engine, into temporary files.
//!
//! It has the push part of the OCI distribution specification 1.1. It serves no content, and cannot reach the cluster.

use super::archive::{BUFFER_BYTES, Entry};
use anyhow::{Context as _, ensure};
use axum::body::Body;
use axum::extract::Query;
use axum::http::response::Builder;
use axum::http::{Request, Response, StatusCode, header};
use futures::TryStreamExt as _;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use mesoform_oci::{Digest, Hasher};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufWriter};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::net::TcpListener;
use tokio::task::{JoinSet, spawn_blocking};
use tokio_util::io::{StreamReader, SyncIoBridge};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// Begins the repository of each endpoint.
pub const NAME_PREFIX: &str = "mesoform-push-";
const MAX_UPLOADS: usize = 4096;
const DIGEST_HEADER: &str = "docker-content-digest";

pub struct Endpoint {
    /// `127.0.0.1:PORT/REPOSITORY`
    pub name: String,
    shared: Arc<Shared>,
    _server: AbortOnDropHandle<()>,
}

/// The blobs that the endpoint claims to have, so that the engine does not export them.
pub enum Skip {
    Only(BTreeSet<Digest>),
    AllExcept(BTreeSet<Digest>),
}

struct Shared {
    /// `/v2/REPOSITORY/`
    prefix: String,
    state: Mutex<State>,
    failed: CancellationToken,
}

#[derive(Default)]
struct State {
    was_reached: bool,
    skip: Option<Skip>,
    started_uploads: usize,
    uploads: BTreeMap<String, Upload>,
    /// Also the manifests.
    blobs: BTreeMap<Digest, Entry>,
    /// The manifest or index that got the tag.
    root: Option<Digest>,
}

struct Upload {
    writer: Hasher<BufWriter<File>>,
    size: u64,
}

#[derive(Deserialize)]
struct Parameters {
    digest: Option<Digest>,
}

impl Endpoint {
    pub async fn start() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let repository = format!("{NAME_PREFIX}{:032x}", rand::random::<u128>());
        let shared = Arc::new(Shared {
            prefix: format!("/v2/{repository}/"),
            state: Mutex::default(),
            failed: CancellationToken::new(),
        });
        let server = AbortOnDropHandle::new(tokio::spawn(serve(listener, address, shared.clone())));
        Ok(Self { name: format!("{address}/{repository}"), shared, _server: server })
    }

    /// Whether a request has named its repository.
    pub fn was_reached(&self) -> bool {
        self.shared.state().was_reached
    }

    /// The blobs of an earlier push stay.
    pub fn expect_push(&self, skip: Skip) {
        let mut state = self.shared.state();
        (state.skip, state.root) = (Some(skip), None);
    }

    /// Ends when a request has failed, such as on a full disk. The engine would repeat it for a minute.
    pub async fn failed(&self) {
        self.shared.failed.cancelled().await;
    }

    /// The digest of the tagged manifest, and all blobs. `None` if the push is incomplete.
    pub fn received(&self) -> Option<(Digest, BTreeMap<Digest, Entry>)> {
        let state = self.shared.state();
        Some((state.root?, state.blobs.clone()))
    }
}

async fn serve(listener: TcpListener, address: SocketAddr, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, peer)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        // Other users can read the endpoint's name in the list of processes.
        let sockets = tokio::fs::read_to_string("/proc/net/tcp").await.unwrap_or_default();
        let user = owner(&sockets, peer.port(), address.port());
        if user.is_none_or(|user| user != 0 && user != nix::unistd::geteuid().as_raw()) {
            continue;
        }
        let shared = shared.clone();
        let service = service_fn(move |request: Request<hyper::body::Incoming>| {
            let shared = shared.clone();
            async move {
                shared.answer(request.map(Body::new)).await.inspect_err(|error| {
                    tracing::debug!("cannot receive the image: {error:#}");
                    shared.failed.cancel();
                })
            }
        });
        // Engines try TLS first, and change to HTTP after hyper's answer 400.
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
    shared.failed.cancel();
}

/// The user of the loopback socket that is connected from port `from` to port `to`. `sockets` is `/proc/net/tcp`.
fn owner(sockets: &str, from: u16, to: u16) -> Option<u32> {
    // The table shows a socket that is closing as root's.
    const ESTABLISHED: &str = "01";
    let loopback = u32::from_ne_bytes(Ipv4Addr::LOCALHOST.octets());
    let wanted = format!(": {loopback:08X}:{from:04X} {loopback:08X}:{to:04X} {ESTABLISHED} ");
    sockets.split_once(&wanted)?.1.split_whitespace().nth(3)?.parse().ok()
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn answer(&self, request: Request<Body>) -> anyhow::Result<Response<Body>> {
        let (head, body) = request.into_parts();
        let Some(path) = head.uri.path().strip_prefix(&self.prefix) else {
            let is_ping = head.uri.path() == "/v2/";
            let status = if is_ping { StatusCode::OK } else { StatusCode::NOT_FOUND };
            return Ok(reply(status).body(Body::empty())?);
        };
        self.state().was_reached = true;
        let named = Query::<Parameters>::try_from_uri(&head.uri)?.digest;
        let response = match (head.method.as_str(), &Vec::from_iter(path.split('/'))[..]) {
            ("HEAD", ["blobs", digest]) => self.describe(digest.parse().ok()),
            // A request to mount a blob also starts an upload, as the specification allows.
            ("POST", ["blobs", "uploads", ""]) => {
                let (id, upload) = self.start_upload()?;
                self.continue_upload(id, upload.append(body).await?, named)?
            }
            ("PATCH" | "PUT", ["blobs", "uploads", id]) => {
                let upload = self.state().uploads.remove(*id).context("the upload is unknown")?;
                self.continue_upload((*id).to_owned(), upload.append(body).await?, named)?
            }
            ("PUT", ["manifests", reference]) => {
                let (_, upload) = self.start_upload()?;
                let digest = self.store(upload.append(body).await?)?;
                if reference.parse::<Digest>().is_err() {
                    self.state().root = Some(digest);
                }
                self.created("manifests", digest)
            }
            _ => reply(StatusCode::NOT_FOUND),
        };
        Ok(response.body(Body::empty())?)
    }

    fn describe(&self, digest: Option<Digest>) -> Builder {
        let Some(digest) = digest else { return reply(StatusCode::NOT_FOUND) };
        let state = self.state();
        let size = match (state.blobs.get(&digest), &state.skip) {
            (Some(blob), _) => blob.size(),
            // The size only enters the engine's manifest, which is not stored.
            (None, Some(Skip::Only(skipped))) if skipped.contains(&digest) => 1,
            (None, Some(Skip::AllExcept(wanted))) if !wanted.contains(&digest) => 1,
            _ => return reply(StatusCode::NOT_FOUND),
        };
        reply(StatusCode::OK)
            .header(header::CONTENT_LENGTH, size)
            .header(header::CONTENT_TYPE, "application/octet-stream")
            .header(DIGEST_HEADER, digest.to_string())
    }

    fn start_upload(&self) -> anyhow::Result<(String, Upload)> {
        let mut state = self.state();
        state.started_uploads += 1;
        ensure!(state.started_uploads <= MAX_UPLOADS, "the image has too many parts");
        let writer = Hasher::new(BufWriter::with_capacity(BUFFER_BYTES, tempfile::tempfile()?));
        Ok((state.started_uploads.to_string(), Upload { writer, size: 0 }))
    }

    /// The request that names the digest is the last one.
    fn continue_upload(
        &self,
        id: String,
        upload: Upload,
        named: Option<Digest>,
    ) -> anyhow::Result<Builder> {
        if let Some(digest) = named {
            ensure!(self.store(upload)? == digest, "the blob {digest} is damaged");
            return Ok(self.created("blobs", digest));
        }
        let response = reply(StatusCode::ACCEPTED)
            .header(header::LOCATION, format!("{}blobs/uploads/{id}", self.prefix))
            .header(header::RANGE, format!("0-{}", upload.size.saturating_sub(1)))
            .header("docker-upload-uuid", &id);
        self.state().uploads.insert(id, upload);
        Ok(response)
    }

    fn store(&self, upload: Upload) -> io::Result<Digest> {
        let (digest, _, writer) = upload.writer.finish();
        let blob = Entry::of_file(writer.into_inner()?)?;
        self.state().blobs.insert(digest, blob);
        Ok(digest)
    }

    fn created(&self, kind: &str, digest: Digest) -> Builder {
        reply(StatusCode::CREATED)
            .header(header::LOCATION, format!("{}{kind}/{digest}", self.prefix))
            .header(DIGEST_HEADER, digest.to_string())
    }
}

impl Upload {
    async fn append(mut self, body: Body) -> io::Result<Self> {
        let stream = body.into_data_stream().map_err(io::Error::other);
        let mut reader = SyncIoBridge::new(StreamReader::new(stream));
        let copy = move || {
            self.size += io::copy(&mut reader, &mut self.writer)?;
            Ok(self)
        };
        spawn_blocking(copy).await?
    }
}

fn reply(status: StatusCode) -> Builder {
    Response::builder().status(status).header("docker-distribution-api-version", "registry/2.0")
}
