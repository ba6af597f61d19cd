//! Runs playbook tasks, either on this machine or in sessions on remote hosts.

use super::host::{HostReply, HostRequest};
use super::passwords;
use crate::cli::PlayArgs;
use crate::commands::spec::load::load_rendered;
use crate::commands::spec::machines::Machines;
use crate::render;
use anyhow::bail;
use mesoform_cluster::{
    ClusterSpec, DocumentError, DocumentPosition, HostConnection, OperatorDir, Run, RunEvent,
    RunObserver, RunOptions, connect_hosts, resolve_hosts,
};
use mesoform_inventory::{Inventory, LoadOptions};
use mesoform_modules::{Become, Call, PredictedFiles, Worker};
use mesoform_plan::{DocumentRequest, Event, Language, Secret};
use mesoform_playbook::run::{
    HostLink, Hosts, LocalRunner, ModuleResult, ModuleRunner, RemoteRunner, Segment, Unreachable,
};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use tokio::runtime::Handle;

/// Maximum size of a request in bytes. The session protocol sends each request as one line.
const MAX_REQUEST_SIZE: usize = 15 * 1024 * 1024;
/// Maximum number of unprocessed replies per host. Further replies stay buffered in the connection.
const MAX_PENDING_REPLIES: usize = 64;
/// Maximum number of reconnects while receiving the replies to one request.
const MAX_RECONNECTS: u32 = 5;

/// The connections of a run of playbooks.
pub struct HostSessions {
    worker: Worker,
    runtime: Handle,
    check: bool,
    /// `None`: the run has no remote hosts.
    connector: Option<Connector>,
    connections: Mutex<BTreeMap<String, ConnectionState>>,
    /// The login user of each host, if known from the inventory or from a connection.
    logins: Mutex<BTreeMap<String, String>>,
    /// The files as earlier tasks would have left them, for check mode.
    predicted: Mutex<BTreeMap<String, Arc<Mutex<PredictedFiles>>>>,
}

/// The state of a host's connection.
enum ConnectionState {
    Open(Arc<HostConnection>),
    /// The connection failed, and no task has reported the cause yet.
    Failed(String),
    /// The connection broke, or a task has reported the failure. The next task connects again.
    Lost,
}

impl HostSessions {
    /// Connects to the hosts in `remote`. `additional_lines`: INI lines with hosts and addresses that the inventory
    /// files lack.
    pub async fn open(
        args: &PlayArgs,
        load_options: LoadOptions,
        additional_lines: &str,
        machines: Option<&Machines>,
        remote: BTreeSet<String>,
    ) -> anyhow::Result<Self> {
        let mut sessions = Self {
            worker: Worker { program: std::env::current_exe().ok(), unflushed: None },
            runtime: Handle::current(),
            check: args.check,
            connector: None,
            connections: Mutex::default(),
            logins: Mutex::default(),
            predicted: Mutex::default(),
        };
        if remote.is_empty() {
            return Ok(sessions);
        }
        let mut spec =
            resolve_hosts(&load_inventory_with_password(args, load_options, additional_lines)?)?;
        machines.into_iter().for_each(|machines| machines.put_host_keys(&mut spec));
        let options = RunOptions {
            check: args.check,
            diff: args.diff,
            forks: args.forks.unwrap_or(32).into(),
            limit: Some(remote),
            ..RunOptions::default()
        };
        let binaries = args.binary.load().await?;
        let mut connector = Connector { spec, options, binaries, run_id: None };
        let only_host = None;
        let mut run = connector.run(only_host)?;
        connector.run_id = Some(run.id().to_owned());
        let hosts = connector.spec.hosts.iter();
        let logins =
            hosts.filter_map(|host| Some((host.name.clone(), host.connection.user.clone()?)));
        sessions.logins = Mutex::new(logins.collect());
        sessions.connector = Some(connector);
        for (host, connection) in connect_hosts(&mut run).await {
            match connection {
                Ok(connection) => drop(sessions.add(&host, connection)),
                Err(error) => {
                    let state = ConnectionState::Failed(error.to_string());
                    sessions.connections().insert(host, state);
                }
            }
        }
        Ok(sessions)
    }

    pub async fn close(self) {
        let connections = self.connections.into_inner().unwrap_or_else(PoisonError::into_inner);
        let open = connections.into_values().filter_map(|connection| match connection {
            ConnectionState::Open(connection) => Arc::into_inner(connection),
            _ => None,
        });
        futures::future::join_all(open.map(HostConnection::close)).await;
    }

    fn connections(&self) -> MutexGuard<'_, BTreeMap<String, ConnectionState>> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn logins(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.logins.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds an open connection to a host.
    fn add(&self, host: &str, connection: HostConnection) -> Arc<HostConnection> {
        let connection = Arc::new(connection);
        self.logins().insert(host.to_owned(), connection.user.clone());
        let state = ConnectionState::Open(Arc::clone(&connection));
        self.connections().insert(host.to_owned(), state);
        connection
    }

    /// Returns the connection to a host. Reconnects if the connection was lost.
    fn connection(&self, host: &str) -> Result<Arc<HostConnection>, Unreachable> {
        let mut connections = self.connections();
        if let Some(state) = connections.get_mut(host) {
            if let ConnectionState::Open(connection) = state {
                return Ok(Arc::clone(connection));
            }
            if let ConnectionState::Failed(cause) = std::mem::replace(state, ConnectionState::Lost)
            {
                return Err(Unreachable(cause));
            }
        }
        drop(connections);
        self.connect(host)
    }

    fn connect(&self, host: &str) -> Result<Arc<HostConnection>, Unreachable> {
        let Some(connector) = self.connector.as_ref().filter(|connector| connector.has(host))
        else {
            let cause = "it is not in the inventory, or all plays run on localhost; add it, and a play for it";
            return Err(Unreachable(cause.to_owned()));
        };
        // Drop the old connection first: its session locks the host until it ends.
        let old = self.connections().insert(host.to_owned(), ConnectionState::Lost);
        let connection = self.runtime.block_on(async {
            drop(old);
            connector.connect(host).await
        });
        Ok(self.add(host, connection.map_err(Unreachable)?))
    }

    /// Sends the request that `request` builds from the name of the login user. The replies arrive
    /// while the host runs the tasks.
    fn send(
        &self,
        host: &str,
        request: impl FnOnce(String) -> HostRequest,
    ) -> Result<Replies, Unreachable> {
        let connection = self.connection(host)?;
        let text = serde_json::to_string(&request(connection.user.clone()));
        let text = text.map_err(|error| Unreachable(error.to_string()))?;
        if text.len() > MAX_REQUEST_SIZE {
            let cause = "the variables and files of the play are larger than 15 MiB";
            return Err(Unreachable(cause.to_owned()));
        }
        let document = DocumentRequest {
            language: Language::Play,
            name: "playbook".to_owned(),
            text: Secret::new(text),
            check: self.check,
            // Unused: for plays, the request in `text` contains the diff option.
            diff: false,
        };
        self.start(connection, Exchange::Apply(document))
    }

    /// Sends a request, and receives the replies in a thread.
    fn start(
        &self,
        connection: Arc<HostConnection>,
        exchange: Exchange,
    ) -> Result<Replies, Unreachable> {
        let runtime = self.runtime.clone();
        let (sender, replies) = sync_channel(MAX_PENDING_REPLIES);
        let work = move || {
            let on_event = |event: &Event| forward(event, &sender);
            runtime.block_on(async {
                match exchange {
                    Exchange::Apply(document) => {
                        connection.apply_document(document, &on_event).await
                    }
                    Exchange::Follow(position) => {
                        connection.follow_document(position, &on_event).await
                    }
                }
            })
        };
        let thread = std::thread::Builder::new().spawn(work);
        let thread =
            thread.map_err(|error| Unreachable(format!("cannot start a thread: {error}")))?;
        Ok(Replies { replies, thread: Some(thread), reconnects: 0, cause: None })
    }

    /// Waits for the next reply. After the last one, also waits until the host has finished the request.
    fn receive(&self, host: &str, replies: &mut Replies) -> Result<HostReply, Unreachable> {
        loop {
            let reply = replies.replies.recv().ok();
            let is_last = !matches!(reply, Some(HostReply::Module(_)));
            let thread_result = replies.thread.take_if(|_| is_last).map(JoinHandle::join);
            if reply.is_none() || matches!(thread_result, Some(Err(_) | Ok(Err(_)))) {
                self.connections().insert(host.to_owned(), ConnectionState::Lost);
            }
            if let Some(reply) = reply {
                return Ok(reply);
            }
            let Some(Ok(Err(DocumentError { error, position }))) = thread_result else {
                return Err(Unreachable("the host sent no result".to_owned()));
            };
            // The host keeps running the tasks after the connection is lost, so the remaining
            // replies can be read over a new connection. In check mode, the host stops instead.
            let position = position.filter(|_| !self.check && replies.reconnects < MAX_RECONNECTS);
            let cause = replies.cause.take().unwrap_or_else(|| error.to_string());
            let connection = position.and_then(|at| Some((self.connect(host).ok()?, at)));
            let Some((connection, position)) = connection else { return Err(Unreachable(cause)) };
            let next = self.start(connection, Exchange::Follow(position))?;
            let reconnects = replies.reconnects + 1;
            *replies = Replies { reconnects, cause: Some(cause), ..next };
        }
    }

    fn predicted(&self, host: &str) -> Arc<Mutex<PredictedFiles>> {
        let mut predicted = self.predicted.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(predicted.entry(host.to_owned()).or_default())
    }
}

/// A request to a host.
enum Exchange {
    /// Runs tasks.
    Apply(DocumentRequest),
    /// Asks for the remaining replies to an earlier request, whose connection was lost.
    Follow(DocumentPosition),
}

/// The replies to a request, and the thread that receives them.
struct Replies {
    replies: Receiver<HostReply>,
    /// `None` after the thread was joined.
    thread: Option<JoinHandle<Result<(), DocumentError>>>,
    reconnects: u32,
    /// Why the first connection was lost.
    cause: Option<String>,
}

/// Sends a reply to the thread that runs the play. Ignores errors, since that thread may have ended.
fn forward(event: &Event, replies: &SyncSender<HostReply>) {
    let Event::Report { report } = event else { return };
    if let Ok(reply) = serde_json::from_value(report.clone()) {
        drop(replies.send(reply));
    }
}

/// Connects to hosts of the inventory.
struct Connector {
    spec: ClusterSpec,
    options: RunOptions,
    binaries: mesoform_artifact::ExplicitBinaries,
    /// All connections use the same run id, so that a new connection can take over the host lock of
    /// a lost connection.
    run_id: Option<String>,
}

impl Connector {
    fn has(&self, host: &str) -> bool {
        self.spec.hosts.iter().any(|known| known.name == host)
    }

    /// A run over all selected hosts, or over `only_host`.
    fn run(&self, only_host: Option<&str>) -> anyhow::Result<Run> {
        let operator_dir = OperatorDir::read(&self.spec.state_dir, &self.spec.name)?;
        let limit = only_host.map(|host| BTreeSet::from([host.to_owned()]));
        let limit = limit.or_else(|| self.options.limit.clone());
        let options = RunOptions { limit, ..self.options.clone() };
        let run = Run::new(self.spec.clone(), operator_dir, options, Arc::new(NoticePrinter));
        let run = run.with_binaries(self.binaries.clone());
        Ok(match &self.run_id {
            Some(id) => run.with_id(id),
            None => run,
        })
    }

    async fn connect(&self, host: &str) -> Result<HostConnection, String> {
        let mut run = self.run(Some(host)).map_err(|error| format!("{error:#}"))?;
        match connect_hosts(&mut run).await.pop() {
            Some((_, connection)) => connection.map_err(|error| error.to_string()),
            None => Err("the inventory does not contain it".to_owned()),
        }
    }
}

/// Loads the inventory, with the login password from the options as the default for all hosts.
fn load_inventory_with_password(
    args: &PlayArgs,
    mut load_options: LoadOptions,
    additional_lines: &str,
) -> anyhow::Result<Inventory> {
    if let Some(password) = passwords(args)?.login {
        load_options.settings.set("ansible_password", password.expose(), "--ask-pass");
    }
    if load_options.sources.is_empty() {
        bail!("hosts other than localhost need an inventory");
    }
    Ok(load_rendered(&load_options, additional_lines).map_err(|(errors, _)| errors)?)
}

impl Hosts for HostSessions {
    fn runner(&self, host: &str, is_local: bool) -> Box<dyn ModuleRunner + '_> {
        let predicted = self.predicted(host);
        match is_local {
            true => Box::new(LocalRunner { worker: &self.worker, predicted }),
            false => {
                let (sessions, host) = (self, host.to_owned());
                Box::new(RemoteRunner::new(Link { sessions, host, predicted, replies: None }))
            }
        }
    }

    fn call(
        &self,
        host: Option<&str>,
        call: Call,
        with: Option<Become>,
    ) -> Result<Map<String, Value>, Unreachable> {
        let Some(host) = host else { return Ok(self.worker.run(call, with.as_ref()).0) };
        let request = |login| {
            let with = with.unwrap_or_else(|| Become::login(login));
            HostRequest::Call { call: Box::new(call), with }
        };
        match self.receive(host, &mut self.send(host, request)?)? {
            HostReply::Result(result) => Ok(result),
            _ => Err(Unreachable("the host sent no result".to_owned())),
        }
    }

    fn reconnect(&self, host: &str) -> Result<(), Unreachable> {
        self.connect(host).map(drop)
    }

    fn login(&self, host: &str) -> Option<String> {
        self.logins().get(host).cloned()
    }
}

/// Sends segments (consecutive tasks that a host can run on its own) to one host.
struct Link<'a> {
    sessions: &'a HostSessions,
    host: String,
    predicted: Arc<Mutex<PredictedFiles>>,
    replies: Option<Replies>,
}

impl HostLink for Link<'_> {
    fn start(&mut self, segment: &Segment) -> Result<(), Unreachable> {
        let predicted = self.predicted.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let segment = Box::new(segment.clone());
        let request = |login| HostRequest::Segment { segment, login, predicted };
        self.replies = Some(self.sessions.send(&self.host, request)?);
        Ok(())
    }

    fn receive(&mut self) -> Result<Option<ModuleResult>, Unreachable> {
        let Some(replies) = &mut self.replies else { return Ok(None) };
        match self.sessions.receive(&self.host, replies)? {
            HostReply::Module(result) => Ok(Some(result)),
            HostReply::End { predicted } => {
                *self.predicted.lock().unwrap_or_else(PoisonError::into_inner) = predicted;
                Ok(None)
            }
            HostReply::Result(_) => Err(Unreachable("the host sent an unexpected result".into())),
        }
    }
}

/// Prints only notices, such as new host keys. Other connection events are dropped in favour of the task output.
struct NoticePrinter;

impl RunObserver for NoticePrinter {
    fn on_event(&self, event: RunEvent) {
        if let RunEvent::Notice { message } = event {
            drop(writeln!(std::io::stderr().lock(), "[WARNING]: {}", render::printable(&message)));
        }
    }
}
