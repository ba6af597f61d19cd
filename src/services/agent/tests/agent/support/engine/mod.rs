//! A simulated container engine: Docker's API on a Unix socket. `api` answers the requests, and `output` sends the
//! output of containers.

mod api;
mod output;

use axum::Router;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// A container in the simulated engine.
#[derive(Debug, Clone, Default)]
pub struct Container {
    pub request: Value,
    pub running: bool,
    pub code: i64,
    pub out_of_memory: bool,
    pub signals: Vec<String>,
    /// The successful requests that lead to a running container, in order.
    pub steps: Vec<&'static str>,
    started: bool,
    log: Vec<Entry>,
}

/// Docker's stream ids.
pub const STDOUT: u8 = 1;
pub const STDERR: u8 = 2;

/// An entry of a container's output: stream, time, and text.
type Entry = (u8, jiff::Timestamp, String);

#[derive(Default)]
struct Engine {
    containers: BTreeMap<String, Container>,
    /// The names of each image, by its id.
    images: BTreeMap<String, BTreeSet<String>>,
    /// The lines of the response to a pull.
    pull: Vec<Value>,
    /// The output of containers when they start.
    output: Vec<(u8, &'static str)>,
    /// Whether containers ignore all signals except SIGKILL.
    ignores_signals: bool,
    /// If set, the response to every request.
    fixed_response: Option<&'static str>,
    /// The registry credentials in the last request to pull an image, in base64.
    credentials: Option<String>,
    /// Whether the engine lacks its init program, so that containers with an init do not start.
    init_missing: bool,
    /// Whether the next removed container is created again at once, with the same request.
    repeats_creation: bool,
    /// The names of containers that are being created.
    creating: BTreeSet<String>,
    /// The number of requests to create a container, also unsuccessful ones.
    create_requests: usize,
}

impl Engine {
    /// Tags an image. The tag moves from any older image that has it.
    fn tag_image(&mut self, id: &str, name: &str) {
        for names in self.images.values_mut() {
            names.remove(name);
        }
        self.images.entry(id.to_owned()).or_default().insert(name.to_owned());
    }

    /// The id and the names of an image.
    fn find_image(&self, name_or_id: &str) -> Option<(String, BTreeSet<String>)> {
        let mut images = self.images.iter();
        let found = images.find(|(id, names)| *id == name_or_id || names.contains(name_or_id));
        found.map(|(id, names)| (id.clone(), names.clone()))
    }
}

#[derive(Clone)]
struct Shared {
    engine: Arc<Mutex<Engine>>,
    /// The number of changes of containers.
    changes: watch::Sender<u64>,
    /// While this is true, requests get no response.
    hangs: watch::Sender<bool>,
    /// While this is true, requests to create a container block.
    is_creation_blocked: watch::Sender<bool>,
}

/// A simulated engine on a socket.
pub struct FakeEngine {
    pub socket: PathBuf,
    shared: Shared,
    stop: CancellationToken,
}

impl FakeEngine {
    pub fn start(dir: &Path) -> Self {
        let socket = dir.join("engine.sock");
        let shared = Shared {
            engine: Arc::default(),
            changes: watch::channel(0).0,
            hangs: watch::channel(false).0,
            is_creation_blocked: watch::channel(false).0,
        };
        let mut engine = Self { socket, shared, stop: CancellationToken::new() };
        engine.listen();
        engine
    }

    /// Closes all connections and the socket until [`Self::listen`] is called. Containers
    /// continue to run.
    pub fn stop_listening(&self) {
        self.stop.cancel();
        let _ = std::fs::remove_file(&self.socket);
    }

    pub fn listen(&mut self) {
        self.stop = CancellationToken::new();
        let listener = UnixListener::bind(&self.socket).unwrap();
        let router = Router::new().fallback(api::handle_request).with_state(self.shared.clone());
        let stop = self.stop.clone();
        tokio::spawn(async move {
            loop {
                let stream = tokio::select! {
                    accepted = listener.accept() => accepted.unwrap().0,
                    () = stop.cancelled() => return,
                };
                let service = hyper_util::service::TowerToHyperService::new(router.clone());
                let stop = stop.clone();
                tokio::spawn(async move {
                    let http = hyper::server::conn::http1::Builder::new();
                    let connection = http.serve_connection(TokioIo::new(stream), service);
                    tokio::select! {
                        _ = connection.with_upgrades() => {}
                        () = stop.cancelled() => {}
                    }
                });
            }
        });
    }

    pub fn set_hanging(&self, hangs: bool) {
        self.shared.hangs.send_replace(hangs);
    }

    pub fn block_creation(&self, is_blocked: bool) {
        self.shared.is_creation_blocked.send_replace(is_blocked);
    }

    pub fn create_requests(&self) -> usize {
        self.shared.engine.lock().unwrap().create_requests
    }

    fn change<T>(&self, change: impl FnOnce(&mut Engine) -> T) -> T {
        let result = change(&mut self.shared.engine.lock().unwrap());
        self.shared.changes.send_modify(|n| *n += 1);
        result
    }

    pub fn add_image(&self, name: &str) {
        self.tag_image(&format!("id-of-{name}"), name);
    }

    pub fn tag_image(&self, id: &str, name: &str) {
        self.change(|engine| engine.tag_image(id, name));
    }

    /// The names of each image, by its id.
    pub fn images(&self) -> BTreeMap<String, BTreeSet<String>> {
        self.shared.engine.lock().unwrap().images.clone()
    }

    pub fn set_pull_response(&self, lines: Vec<Value>) {
        self.change(|engine| engine.pull = lines);
    }

    pub fn set_output(&self, output: Vec<(u8, &'static str)>) {
        self.change(|engine| engine.output = output);
    }

    /// Adds a line to the output of all running containers, also while the engine is not available.
    pub fn write_line(&self, line: &str) {
        self.change(|engine| {
            for container in engine.containers.values_mut().filter(|c| c.running) {
                container.log.push((STDOUT, jiff::Timestamp::now(), format!("{line}\n")));
            }
        });
    }

    pub fn ignore_signals(&self) {
        self.change(|engine| engine.ignores_signals = true);
    }

    pub fn remove_init(&self) {
        self.change(|engine| engine.init_missing = true);
    }

    /// Simulates a request of the agent to create a container that arrives after the executor has removed its own.
    pub fn repeat_creation_after_next_removal(&self) {
        self.change(|engine| engine.repeats_creation = true);
    }

    pub fn set_response(&self, response: &'static str) {
        self.change(|engine| engine.fixed_response = Some(response));
    }

    /// The registry credentials in the last request, as JSON.
    pub fn credentials(&self) -> Option<Value> {
        use base64::Engine as _;
        let header = self.change(|engine| engine.credentials.clone())?;
        let text = base64::engine::general_purpose::STANDARD.decode(header).unwrap();
        Some(serde_json::from_slice(&text).unwrap())
    }

    pub fn containers(&self) -> Vec<Container> {
        self.shared.engine.lock().unwrap().containers.values().cloned().collect()
    }

    /// Adds a container without an executor.
    pub fn add_stale_container(&self, name: &str, labels: Value) {
        let request = json!({"Labels": labels});
        let container = Container { request, running: true, ..Default::default() };
        self.change(|engine| engine.containers.insert(name.into(), container));
    }

    /// Ends all containers with this exit status.
    pub fn exit(&self, code: i64) {
        let out_of_memory = false;
        self.end_containers(code, out_of_memory);
    }

    /// Ends all containers with SIGKILL, as the kernel's OOM killer does.
    pub fn run_out_of_memory(&self) {
        let (sigkill, out_of_memory) = (137, true);
        self.end_containers(sigkill, out_of_memory);
    }

    fn end_containers(&self, code: i64, out_of_memory: bool) {
        self.change(|engine| {
            for container in engine.containers.values_mut().filter(|c| c.running) {
                (container.running, container.code) = (false, code);
                container.out_of_memory = out_of_memory;
            }
        });
    }
}

impl Drop for FakeEngine {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

fn find(shared: &Shared, name: &str) -> Option<Container> {
    shared.engine.lock().unwrap().containers.get(name).cloned()
}
