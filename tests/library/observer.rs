//! Clients that send requests to an app and to the API continuously, and record outages.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::app::App;
use crate::host::Host;
use crate::prober::{fetch, get};
use crate::rig::Rig;

/// Connect and read timeout for an instance. Generous, since the machine may be busy. A dead instance is still
/// detected at once, since its port refuses connections.
const INSTANCE_TIMEOUT: Duration = Duration::from_secs(5);
/// A client of the API tries another scheduler after this time.
const API_TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(100);
/// An instance that has answered within this time counts as available.
const MAX_RESPONSE_AGE: Duration = Duration::from_secs(1);
const SCHEDULER_PORT: u16 = 8080;

/// Runs one client for each instance of an app, and one for each scheduler. The cluster's APIs must
/// use plain HTTP without passwords, so that requests are cheap.
pub struct Observer {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

struct Shared {
    path: String,
    wanted: usize,
    /// Addresses of the hosts by name.
    hosts: BTreeMap<String, Ipv4Addr>,
    state: Mutex<State>,
}

struct State {
    stopped: bool,
    /// Time of the last response from any scheduler.
    last_api_response: Instant,
    outages: Outages,
    /// Start of the period that `outages` covers.
    recorded_since: Instant,
    instances: BTreeMap<String, Instance>,
    /// Start of the current period in which fewer instances respond than the app should have.
    shortage_start: Option<Instant>,
}

struct Instance {
    host: String,
    /// Whether the API lists this instance.
    is_listed: bool,
    has_client: bool,
    last_response: Option<Instant>,
    gap: Option<Gap>,
}

/// The outages since the last call of [`Observer::take_outages`].
#[derive(Debug, Clone, Default)]
pub struct Outages {
    /// The longest time without an answer of any scheduler.
    pub api_gap: Duration,
    /// The longest time in which fewer instances answered than the app should have.
    pub shortage: Duration,
    pub answers: usize,
    /// The instances that did not answer all requests.
    pub gaps: Vec<Gap>,
}

/// Requests that an instance did not answer, after it had answered others.
#[derive(Debug, Clone)]
pub struct Gap {
    pub task: String,
    pub host: String,
    pub failures: usize,
    /// From the first failure to the last.
    pub time: Duration,
    /// The error of the first failure.
    pub cause: String,
    began: Instant,
}

impl Observer {
    /// Observes `app`, which has `wanted` instances, through the schedulers of `masters`. `all` are the hosts that
    /// may run instances.
    pub fn start(rig: &Rig, app: &App<'_>, wanted: usize, masters: &[Host], all: &[Host]) -> Self {
        let now = Instant::now();
        let state = State {
            stopped: false,
            last_api_response: now,
            outages: Outages::default(),
            recorded_since: now,
            instances: BTreeMap::new(),
            shortage_start: None,
        };
        let shared = Arc::new(Shared {
            path: format!("/v2/apps{}/tasks", app.id()),
            wanted,
            hosts: all.iter().map(|host| (host.name().to_owned(), host.address())).collect(),
            state: Mutex::new(state),
        });
        let client = |host: &Host| {
            let scheduler = SocketAddrV4::new(host.address(), SCHEDULER_PORT);
            let shared = Arc::clone(&shared);
            rig.spawn_inside(move || poll_api(&shared, scheduler))
        };
        let mut threads: Vec<_> = masters.iter().map(client).collect();
        let shared_copy = Arc::clone(&shared);
        threads.push(std::thread::spawn(move || count_instances(&shared_copy)));
        Self { shared, threads }
    }

    /// Returns the outages since the last call.
    pub fn take_outages(&self) -> Outages {
        let mut state = self.shared.state();
        let now = Instant::now();
        state.record_api_gap(now);
        state.record_shortage(now);
        state.shortage_start = state.shortage_start.map(|_| now);
        state.recorded_since = now;
        let mut outages = std::mem::take(&mut state.outages);
        outages.gaps =
            state.instances.values_mut().filter_map(|instance| instance.gap.take()).collect();
        state.instances.retain(|_, instance| instance.is_listed || instance.has_client);
        outages
    }
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.shared.state().stopped = true;
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn record_api_gap(&mut self, now: Instant) {
        self.outages.api_gap = self.outages.api_gap.max(now - self.last_api_response);
    }

    fn record_shortage(&mut self, now: Instant) {
        let shortage = self.shortage_start.map(|since| now - since).unwrap_or_default();
        self.outages.shortage = self.outages.shortage.max(shortage);
    }
}

/// Requests the tasks of the app from one scheduler repeatedly. Each running task gets a client.
fn poll_api(shared: &Arc<Shared>, scheduler: SocketAddrV4) {
    while !shared.state().stopped {
        let sent = Instant::now();
        let answer = get(scheduler, &shared.path, API_TIMEOUT).ok();
        if let Some(tasks) = answer.and_then(|body| tasks_in(&body)) {
            record_tasks(shared, sent, &tasks);
        }
        std::thread::sleep(PAUSE);
    }
}

fn tasks_in(body: &str) -> Option<Vec<Value>> {
    serde_json::from_str::<Value>(body).ok()?["tasks"].as_array().cloned()
}

fn record_tasks(shared: &Arc<Shared>, sent: Instant, tasks: &[Value]) {
    let mut state = shared.state();
    let now = Instant::now();
    // Another client has received a response since this request was sent, so `tasks` may be stale.
    if sent < state.last_api_response {
        return;
    }
    state.record_api_gap(now);
    state.last_api_response = now;
    let listed: BTreeSet<&str> = tasks.iter().filter_map(|task| task["id"].as_str()).collect();
    for (id, instance) in &mut state.instances {
        instance.is_listed = listed.contains(id.as_str());
    }
    for task in tasks.iter().filter(|task| task["state"] == "TASK_RUNNING") {
        let (Some(id), Some(host)) = (task["id"].as_str(), task["host"].as_str()) else { continue };
        let port = task["ports"][0].as_u64().and_then(|port| u16::try_from(port).ok());
        let (Some(address), Some(port)) = (shared.hosts.get(host), port) else { continue };
        let instance = state.instances.entry(id.to_owned()).or_insert_with(|| Instance {
            host: host.to_owned(),
            is_listed: true,
            has_client: false,
            last_response: None,
            gap: None,
        });
        if !std::mem::replace(&mut instance.has_client, true) {
            // The new thread inherits the rig's network namespace.
            let (shared, id) = (Arc::clone(shared), id.to_owned());
            let address = SocketAddrV4::new(*address, port);
            std::thread::spawn(move || poll_instance(&shared, &id, address));
        }
    }
}

/// Sends requests to an instance until it has ended and the API no longer lists it.
fn poll_instance(shared: &Shared, id: &str, address: SocketAddrV4) {
    loop {
        let sent = Instant::now();
        let answer = fetch(address, INSTANCE_TIMEOUT);
        let cause = match answer {
            Ok(body) if body.trim() == id => None,
            Ok(body) => Some(format!("another task answers: {}", body.trim())),
            Err(error) => Some(error.to_string()),
        };
        let mut guard = shared.state();
        let state = &mut *guard;
        let stopped = state.stopped;
        let Some(instance) = state.instances.get_mut(id) else { return };
        let continues = !stopped && (instance.is_listed || cause.is_none());
        instance.has_client = continues;
        match cause {
            None => {
                instance.last_response = Some(Instant::now());
                state.outages.answers += 1;
            }
            // Ignore a request that was sent before `recorded_since`: it may have failed because of
            // a fault in the previous period.
            Some(_) if sent < state.recorded_since => {}
            Some(cause) => instance.record_failure(id, sent, cause),
        }
        drop(guard);
        if !continues {
            return;
        }
        std::thread::sleep(PAUSE);
    }
}

impl Instance {
    /// A new task may run before it listens, so failures count only after the first answer.
    fn record_failure(&mut self, id: &str, sent: Instant, cause: String) {
        if self.last_response.is_none() {
            return;
        }
        let gap = self.gap.get_or_insert_with(|| Gap {
            task: id.to_owned(),
            host: self.host.clone(),
            failures: 0,
            time: Duration::ZERO,
            cause,
            began: sent,
        });
        gap.failures += 1;
        gap.time = gap.began.elapsed();
    }
}

/// Measures for how long fewer instances answer than the app should have.
fn count_instances(shared: &Shared) {
    loop {
        let mut state = shared.state();
        if state.stopped {
            return;
        }
        let now = Instant::now();
        let is_fresh = |instance: &&Instance| {
            instance.last_response.is_some_and(|answer| now - answer < MAX_RESPONSE_AGE)
        };
        if state.instances.values().filter(is_fresh).count() >= shared.wanted {
            state.record_shortage(now);
            state.shortage_start = None;
        } else {
            state.shortage_start.get_or_insert(now);
        }
        drop(state);
        std::thread::sleep(PAUSE);
    }
}
