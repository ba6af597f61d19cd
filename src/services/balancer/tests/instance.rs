use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use mesoform_endpoints::{Health, Instance, InstancePort};
use mesoform_skip::Port;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

/// An instance of an app. Its web server answers with its name, and also serves these paths:
///
/// - `/echo…` returns the request.
/// - `/hold` waits for [`TestInstance::release`].
/// - `/upgrade` switches protocols, and then echoes bytes.
pub struct TestInstance {
    pub port: Port,
    shared: Arc<Shared>,
    server: Option<AbortOnDropHandle<()>>,
}

struct Shared {
    name: &'static str,
    held: watch::Sender<usize>,
    released: Semaphore,
}

impl TestInstance {
    /// An instance that does not listen.
    pub fn silent(name: &'static str) -> Self {
        let shared = Shared { name, held: watch::Sender::new(0), released: Semaphore::new(0) };
        Self { port: Port::reserve(), shared: Arc::new(shared), server: None }
    }

    pub async fn web(name: &'static str) -> Self {
        let mut instance = Self::silent(name);
        instance.serve_web().await;
        instance
    }

    pub async fn serve_web(&mut self) {
        let shared = self.shared.clone();
        self.serve(move |stream| {
            let shared = shared.clone();
            let service = service_fn(move |request| respond(shared.clone(), request));
            let connection = hyper::server::conn::http1::Builder::new()
                .serve_connection(TokioIo::new(stream), service);
            async { drop(connection.with_upgrades().await) }
        })
        .await;
    }

    pub async fn serve<F>(&mut self, connection: impl Fn(TcpStream) -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let listener = TcpListener::bind(self.port.address()).await.unwrap();
        self.server = Some(AbortOnDropHandle::new(tokio::spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                connections.spawn(connection(stream));
            }
        })));
    }

    /// Closes the port and all connections.
    pub fn kill(&mut self) {
        self.server = None;
    }

    pub async fn await_held_request(&self) {
        self.shared.held.subscribe().wait_for(|held| *held > 0).await.unwrap();
    }

    pub fn release(&self) {
        self.shared.released.add_permits(1);
    }

    pub fn entry(&self) -> Instance {
        let address = self.port.address();
        Instance {
            task_id: self.shared.name.into(),
            agent_id: "agent".into(),
            host: "localhost".into(),
            address: address.ip(),
            container_address: None,
            is_on_overlay: false,
            ports: vec![InstancePort { host: Some(address.port()), container: None }],
            health: Health::Healthy,
            index: None,
            is_draining: false,
            is_canary: false,
            names: Vec::new(),
        }
    }
}

async fn respond(
    shared: Arc<Shared>,
    mut request: Request<Incoming>,
) -> hyper::Result<Response<Full<Bytes>>> {
    let mut response =
        Response::builder().header("connection", "x-private").header("x-private", "1");
    let mut text = shared.name.to_owned();
    match request.uri().path() {
        "/hold" => {
            shared.held.send_modify(|held| *held += 1);
            shared.released.acquire().await.unwrap().forget();
        }
        "/upgrade" => {
            let upgrade = hyper::upgrade::on(&mut request);
            tokio::spawn(async {
                let (mut from, mut to) = tokio::io::split(TokioIo::new(upgrade.await.unwrap()));
                let _ = tokio::io::copy(&mut from, &mut to).await;
            });
            response =
                response.status(StatusCode::SWITCHING_PROTOCOLS).header("connection", "upgrade");
            response = response.header("upgrade", "websocket");
            response =
                response.header("sec-websocket-accept", &request.headers()["sec-websocket-key"]);
            text.clear();
        }
        path if path.starts_with("/echo") => {
            let (head, body) = request.into_parts();
            let line = |(name, value): (_, &http::HeaderValue)| {
                format!("{name}: {}\n", value.to_str().unwrap())
            };
            let mut lines: Vec<_> = head.headers.iter().map(line).collect();
            lines.sort();
            let body = body.collect().await?.to_bytes();
            text = format!(
                "{} {}\n{}\n{}",
                head.method,
                head.uri,
                lines.concat(),
                String::from_utf8_lossy(&body)
            );
        }
        _ => {}
    }
    Ok(response.body(text.into()).unwrap())
}
