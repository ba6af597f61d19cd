use crate::agent_loop::{AgentLoop, AgentLoopParts};
use crate::condition::{HostCondition, Monitor};
use crate::content::Provider;
use crate::core::{Core, Host};
use crate::event::Event;
use crate::executor_api::ExecutorApi;
use crate::launcher::{self, ExecutorCommand};
use crate::master_connection::{ConnectionState, MasterConnection};
use crate::prepare::TaskDefaults;
use crate::privacy::{Guard, Updater};
use crate::store::{AgentState, Store};
use crate::{AgentError, DiskError, api, engine, host, volumes};
use async_recursion::async_recursion as boxed;
use mesoform_access::{RemoteVerifier, protect};
use mesoform_http::{HttpServer, SharedResponses, Tracked};
use mesoform_identity::{Identity, Role};
use mesoform_mesos::Binary;
use mesoform_notify::{Notifier, feed_watchdog};
use mesoform_settings::AgentSettings;
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use std::convert::Infallible;
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

/// Capacity of the main loop's event queue. If it is full, senders wait.
const MAX_EVENTS: usize = 1024;
/// Capacity of the queue to the master. Further messages are dropped and resent later.
const MAX_OUTGOING: usize = 256;
/// Time limit for checking existing executors before the agent reports READY.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(20);
/// Time limit for the first search for a container engine, and for the first check of the disks.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs the agent until `shutdown`. Its tasks continue to run, since only their executors end them.
/// Reports READY to the service manager when the API is available and every existing executor was
/// checked. STATUS shows the state of the connection to the masters, and why tasks cannot start.
/// # Errors
/// The settings, the identity or a folder cannot be used, the port is in use, or a master
/// has shut the agent down.
#[boxed]
pub async fn run(settings: AgentSettings, shutdown: CancellationToken) -> Result<(), AgentError> {
    let command = ExecutorCommand::of_this_program()
        .map_err(|e| AgentError::Host { what: "the path of this program", cause: e.to_string() })?;
    run_with(settings, command, shutdown).await
}

/// Like [`run`], with another executor program.
/// # Errors
/// As [`run`].
pub async fn run_with(
    settings: AgentSettings,
    command: ExecutorCommand,
    shutdown: CancellationToken,
) -> Result<(), AgentError> {
    // Everything that is started here ends with this function.
    let shutdown = shutdown.child_token();
    let _cancel_on_drop = shutdown.clone().drop_guard();
    if settings.masters.is_empty() {
        return Err(AgentError::NoMasters);
    }
    let identity = identity(&settings)?;
    let store = Store::open(settings.work_dir.clone(), settings.run_dir.clone())?;
    let _lock = lock(&store)?;
    let limits = mesoform_http::Limits::default().keeping_idle_clients(&settings.http);
    let server = HttpServer::bind(&settings.http, Some(&identity)).await?.with_limits(limits);
    let port = server.local_addr().port();
    let info = host::info(&settings, &store.paths.work_dir, port)?;
    let stored = store.apply_accepted_quorum(store.agent_state()?)?;
    let stored = stored.drop_id_if_renamed(&settings.hostname);
    let core = Tracked::new(core(&settings, &store, &stored)?);

    let (events, incoming) = mpsc::channel(MAX_EVENTS);
    let (outgoing, outgoing_queue) = mpsc::channel(MAX_OUTGOING);
    let (connection_sender, connection_state) =
        watch::channel(ConnectionState::Searching { last_error: None });
    let tls = identity.client_config_to(&[Role::Master], &[b"h2", b"http/1.1"])?;
    let tokens = RemoteVerifier::new(&settings.masters, &tls)
        .map_err(|e| AgentError::Host { what: "a client for the masters", cause: e.to_string() })?;
    let monitor = monitor(&settings, &store).await;
    let condition = monitor.condition.subscribe();
    let master_connection = MasterConnection::new(
        &settings.masters,
        tls,
        events.clone(),
        outgoing_queue,
        connection_sender,
        condition.clone(),
    )?;
    let guard = Guard::new(&settings, &store.paths.work_dir);
    let mut privacy = Updater::new(guard.clone(), &settings, events.clone(), &shutdown)?;
    let task_changes = core.changes();
    let content = content_provider(&settings, &identity)?;
    let api = api::Api {
        guard: guard.clone(),
        events: events.clone(),
        info: info.clone(),
        connection: connection_state.clone(),
        paths: store.paths.clone(),
        started: std::time::SystemTime::now(),
        condition: condition.clone(),
        changes: core.changes(),
        responses: SharedResponses::default(),
        containers: crate::prepare::ContainerDefaults::of(&settings),
        lookups: Default::default(),
        content: content.clone(),
        loads: Default::default(),
        feed: privacy.feed.clone(),
        findings: privacy.feed.as_ref().map(|feed| feed.findings.clone()).unwrap_or_default(),
    };
    let measuring =
        crate::findings::keep_current(api.clone(), settings.clone(), privacy.feed.clone());
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(measuring));
    tokio::spawn(
        shutdown.clone().run_until_cancelled_owned(api::load::keep_measuring(api.clone())),
    );
    if let Some(feed) = &privacy.feed {
        let reporting = crate::host_problems::report(
            feed.problems.clone(),
            guard.clone(),
            settings.containers.overlay.is_some(),
        );
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(reporting));
    }
    let router = api::router(api.clone());
    let watching = watch_for_hangs(server.runtime(), events.clone());

    let parts = AgentLoopParts {
        core,
        info,
        store,
        stored,
        defaults: TaskDefaults::of(&settings, port)?,
        guard,
        executor_api: Arc::new(ExecutorApi { api, allows_libmesos: settings.libmesos }),
        launcher: launcher::of(&settings, command),
        content,
        condition: monitor.condition.clone(),
        engine_used: monitor.engine_used.clone(),
        events,
        outgoing,
        shutdown: shutdown.clone(),
    };
    let mut agent_loop = AgentLoop::new(parts);
    let checks = agent_loop.recover().await?;
    let agent_loop = tokio::spawn(agent_loop.run(incoming));
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(watching));
    let (server, router) = protect(server, router, tokens);
    let api = tokio::spawn(server.serve(router, shutdown.clone()));
    let notifier = Notifier::default();
    // Wait for the executors before the agent registers, so that the registration contains the
    // present states of the tasks.
    wait_for_executors(checks, &notifier, &shutdown).await;
    // A launch replaces the rules, so the guard must know the running tasks before the first one.
    privacy.update().await;
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(privacy.run(task_changes)));
    tokio::spawn(monitor.run(shutdown.clone()));
    tokio::spawn(master_connection.run(shutdown.clone()));
    tokio::spawn(show_status(connection_state, condition, notifier.clone(), shutdown.clone()));
    notifier.ready();
    let result = tokio::select! {
        result = agent_loop => result.unwrap_or(Err(AgentError::ComponentExited { part: "the agent's main loop" })),
        result = api => match result {
            Ok(()) => Ok(()),
            Err(_) => Err(AgentError::ComponentExited { part: "the agent's API" }),
        },
    };
    notifier.stopping();
    result
}

/// Feeds the watchdog while the API's runtime and the main loop answer.
async fn watch_for_hangs(api: Handle, events: mpsc::Sender<Event>) -> Infallible {
    let ask_main_loop = || async {
        let (reply, answer) = oneshot::channel();
        let _ = events.send(Event::LatestRuns(Vec::new(), reply)).await;
        answer.await
    };
    feed_watchdog(&[api], ask_main_loop).await
}

fn content_provider(
    settings: &AgentSettings,
    identity: &Identity,
) -> Result<Arc<Provider>, AgentError> {
    let tls = identity.client_config_to(&[Role::Scheduler], &[b"http/1.1"])?;
    let provider = Provider::new(settings.schedulers.clone(), &tls);
    provider
        .map(Arc::new)
        .map_err(|e| AgentError::Host { what: "a client for the schedulers", cause: e.to_string() })
}

/// Checks the host once, so that the first registration says what it can run.
async fn monitor(settings: &AgentSettings, store: &Store) -> Monitor {
    let variable = |name: &str| std::env::var(name).ok();
    let monitor = Monitor {
        work_dir: store.paths.work_dir.clone(),
        sockets: engine::sockets(settings.containers.sockets.as_deref(), variable),
        condition: watch::Sender::default(),
        engine_used: Arc::default(),
    };
    // If the engine responds too slowly, the periodic search finds it later.
    let _ = tokio::time::timeout(CHECK_TIMEOUT, monitor.check_engine()).await;
    let _ = tokio::time::timeout(CHECK_TIMEOUT, monitor.check_disks()).await;
    monitor
}

/// Loads the agent's certificate, and checks that it is for this host. The masters would reject it otherwise.
fn identity(settings: &AgentSettings) -> Result<Identity, AgentError> {
    let identity = Identity::load(&settings.pki)?.require(Role::Agent, &settings.cluster)?;
    if identity.host() != settings.hostname {
        let (found, wanted) = (identity.host().to_owned(), settings.hostname.clone());
        return Err(AgentError::OtherHost { found, wanted });
    }
    Ok(identity)
}

/// Locks the agent's folder: two agents that share it would report each other's tasks.
fn lock(store: &Store) -> Result<Flock<File>, AgentError> {
    let path = store.paths.work_dir.join("agent.lock");
    let file = File::options().create(true).append(true).open(&path);
    let file = file.map_err(DiskError::io("opened", &path))?;
    Flock::lock(file, FlockArg::LockExclusiveNonblock).map_err(|(_, errno)| lock_error(path, errno))
}

fn lock_error(path: PathBuf, errno: Errno) -> AgentError {
    match errno {
        Errno::EAGAIN => AgentError::InUse { path },
        // For example, the file system has no locks.
        other => DiskError::io("locked", &path)(other.into()).into(),
    }
}

fn core(settings: &AgentSettings, store: &Store, stored: &AgentState) -> Result<Core, AgentError> {
    let host = Host { address: settings.address.clone(), boot_id: host::boot_id()? };
    let id = stored.agent_id.clone();
    let tasks = store.load_tasks()?;
    store.erase_leftover_secrets(&tasks);
    crate::prepare::refresh_ca(&settings.pki.ca, &store.paths.tasks());
    let core = Core::new(host, id, stored.newest_leader(), tasks, Binary::new_uuid);
    let is_only_here = |all: &[String]| match all {
        [only] => only
            .rsplit_once(':')
            .is_some_and(|(host, _)| host.trim_matches(['[', ']']) == settings.address),
        _ => false,
    };
    let core = core.on_host_of_only_master(
        is_only_here(&settings.masters) && is_only_here(&settings.schedulers),
    );
    Ok(core.with_reservations(volumes::load(&store.paths)?))
}

/// Waits until each receiver in `checks` is closed, which means that its executor was checked.
async fn wait_for_executors(
    checks: Vec<oneshot::Receiver<()>>,
    notifier: &Notifier,
    shutdown: &CancellationToken,
) {
    let count = checks.len();
    if count > 0 {
        let tasks = if count == 1 { "task" } else { "tasks" };
        notifier.set_status(&format!("reconnecting to {count} running {tasks}"));
    }
    let all = futures::future::join_all(checks);
    tokio::select! {
        _ = tokio::time::timeout(RECOVERY_TIMEOUT, all) => {}
        () = shutdown.cancelled() => {}
    }
}

/// Shows the connection to the masters and the first obstacle as the status of the service, until `shutdown`.
async fn show_status(
    mut connection_state: watch::Receiver<ConnectionState>,
    mut condition: watch::Receiver<HostCondition>,
    notifier: Notifier,
    shutdown: CancellationToken,
) {
    loop {
        let connection = match &*connection_state.borrow_and_update() {
            ConnectionState::Registered { master } => format!("registered with {master}"),
            ConnectionState::Searching { last_error: Some(last_error) } => {
                format!("looking for a leading master: {last_error}")
            }
            ConnectionState::Searching { last_error: None } => {
                "looking for a leading master".to_owned()
            }
            ConnectionState::Fenced { message } => message.clone(),
        };
        let status = match condition.borrow_and_update().obstacles().first() {
            Some(obstacle) => format!("{}; {connection}", obstacle.reason),
            None => connection,
        };
        // Do not log the status: the important changes are logged already.
        notifier.set_status_without_log(&status);
        tokio::select! {
            changed = connection_state.changed() => if changed.is_err() { return },
            changed = condition.changed() => if changed.is_err() { return },
            () = shutdown.cancelled() => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_held_lock_means_that_another_agent_runs() {
        let message = |errno| lock_error("/w/agent.lock".into(), errno).to_string();
        assert!(message(Errno::EWOULDBLOCK).contains("another agent uses this folder"));
        assert!(message(Errno::ENOLCK).contains("/w/agent.lock: cannot be locked: "));
    }
}
