//! The agent's main loop: passes events to the state machine ([`Core`]), and carries out its effects.

mod clean;
mod custom;
mod effects;
mod save;

use crate::AgentError;
use crate::condition::HostCondition;
use crate::core::{Core, ExecutorEvent, Input, Now, TaskKey};
use crate::event::Event;
use crate::executor::now_ms;
use crate::executor::protocol::ExecutorRequest;
use crate::executor_api::ExecutorApi;
use crate::launcher::Launcher;
use crate::live_task::LiveTask;
use crate::master_connection::Outgoing;
use crate::memory_kills::Kill;
use crate::prepare::TaskDefaults;
use crate::privacy::Guard;
use crate::store::{AgentState, Store};
use crate::subscription::Subscriber;
use crate::view::View;
use crate::volumes;
use crate::watch::WatchContext;
use clean::EngineCleanup;
use mesoform_http::Tracked;
use mesoform_mesos::agent_protocol::{PROTOCOL, Subscribe};
use mesoform_mesos::{AgentInfo, Resources, agent_capability};
use save::{RETRY_PAUSE, Unsaved};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// What this agent announces to the masters.
const CAPABILITIES: &[&str] = &[
    agent_capability::RESERVATIONS,
    agent_capability::TASK_GROUPS,
    agent_capability::MAX_COMPLETION_TIME,
    agent_capability::CUSTOM_EXECUTORS,
];
/// Maximum number of executors that start concurrently.
const MAX_STARTS: usize = 8;
/// Interval of the clean-up.
const CLEAN_INTERVAL: Duration = Duration::from_secs(60);

pub struct AgentLoop {
    /// The state machine. `Tracked` notifies the HTTP API of each change.
    core: Tracked<Core>,
    /// The description of the agent for the masters. The attributes of `condition` are added
    /// when the agent subscribes.
    info: AgentInfo,
    store: Store,
    /// The agent's own state, as it is on the disk.
    stored: AgentState,
    defaults: TaskDefaults,
    guard: Guard,
    context: WatchContext,
    /// Channels to the Tokio tasks that watch the executors.
    executor_watches: BTreeMap<TaskKey, mpsc::Sender<ExecutorRequest>>,
    executor_api: Arc<ExecutorApi>,
    /// The connections of custom executors.
    subscribers: BTreeMap<TaskKey, Subscriber>,
    /// Whether news of a custom executor was dropped. The master then needs a new registration.
    has_dropped_notice: bool,
    /// Messages to the leading master.
    outgoing: mpsc::Sender<Outgoing>,
    /// A receiver for each recovered task. Its channel is closed when the task's executor has
    /// answered, or after one attempt to connect.
    executor_checks: Vec<oneshot::Receiver<()>>,
    /// Tasks whose folders are being removed.
    removing: BTreeSet<TaskKey>,
    engine_cleanup: EngineCleanup,
    unsaved: Unsaved,
    /// The stored reservations, for the monitor of the volumes.
    reserved: watch::Sender<Resources>,
    /// This loop sets `write_error`, and the monitor of the host all other fields.
    condition: watch::Sender<HostCondition>,
    /// Tells the monitor of the host that a container was launched.
    engine_used: Arc<AtomicBool>,
    /// The start of the core's monotonic clock.
    start_time: Instant,
    shutdown: CancellationToken,
}

/// The arguments of [`AgentLoop::new`].
pub struct AgentLoopParts {
    pub core: Tracked<Core>,
    pub info: AgentInfo,
    pub store: Store,
    pub stored: AgentState,
    pub defaults: TaskDefaults,
    pub guard: Guard,
    pub executor_api: Arc<ExecutorApi>,
    pub launcher: Arc<dyn Launcher>,
    pub content: Arc<crate::content::Provider>,
    pub condition: watch::Sender<HostCondition>,
    pub engine_used: Arc<AtomicBool>,
    pub events: mpsc::Sender<Event>,
    pub outgoing: mpsc::Sender<Outgoing>,
    pub shutdown: CancellationToken,
}

impl AgentLoop {
    pub fn new(parts: AgentLoopParts) -> Self {
        let AgentLoopParts {
            core,
            info,
            store,
            stored,
            defaults,
            guard,
            executor_api,
            launcher,
            content,
            condition,
            engine_used,
            events,
            outgoing,
            shutdown,
        } = parts;
        let starts = Arc::new(Semaphore::new(MAX_STARTS));
        let context =
            WatchContext { launcher, content, events, starts, condition: condition.subscribe() };
        Self {
            reserved: watch::Sender::new(core.reserved().clone()),
            core,
            info,
            store,
            stored,
            defaults,
            guard,
            context,
            executor_watches: BTreeMap::new(),
            executor_api,
            subscribers: BTreeMap::new(),
            has_dropped_notice: false,
            outgoing,
            executor_checks: Vec::new(),
            removing: BTreeSet::new(),
            engine_cleanup: EngineCleanup::default(),
            unsaved: Unsaved::default(),
            condition,
            engine_used,
            start_time: Instant::now(),
            shutdown,
        }
    }

    /// Connects to the executors that an earlier agent process has started. Returns a receiver for
    /// each executor. Its channel is closed when the executor has answered, or after one attempt to
    /// connect.
    pub async fn recover(&mut self) -> Result<Vec<oneshot::Receiver<()>>, AgentError> {
        self.handle_input(Input::Recovered).await?;
        Ok(std::mem::take(&mut self.executor_checks))
    }

    /// Runs until `shutdown`, or until a master shuts the agent down.
    pub async fn run(mut self, mut events: mpsc::Receiver<Event>) -> Result<(), AgentError> {
        let (paths, to_loop) = (self.store.paths.clone(), self.context.events.clone());
        tokio::spawn(volumes::monitor(paths, self.reserved.subscribe(), to_loop));
        let mut clean = tokio::time::interval(CLEAN_INTERVAL);
        clean.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut retry = tokio::time::interval(RETRY_PAUSE);
        retry.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let wake = self.core.wake_at().map(|at| self.start_time + at);
            let wake = wake.unwrap_or_else(|| Instant::now() + CLEAN_INTERVAL);
            tokio::select! {
                () = self.shutdown.cancelled() => return Ok(()),
                event = events.recv() => match event {
                    Some(event) => self.handle_event(event).await?,
                    None => return Ok(()),
                },
                () = tokio::time::sleep_until(wake) => self.handle_input(Input::Tick).await?,
                _ = retry.tick(), if self.has_disk_error() => self.retry_saves().await?,
                _ = clean.tick() => {
                    self.start_task_cleanup();
                    self.start_engine_cleanup();
                }
            }
        }
    }

    async fn handle_event(&mut self, event: Event) -> Result<(), AgentError> {
        match event {
            Event::Message(message) => self.handle_input(Input::Message(message)).await,
            Event::Disconnected => self.handle_input(Input::Disconnected).await,
            Event::Executor { key, executor_event } => {
                self.weigh_new_container(&key, &executor_event);
                if matches!(executor_event, ExecutorEvent::Running(_)) {
                    self.ask_to_reconnect(&key);
                }
                self.handle_input(Input::Executor { key, executor_event }).await
            }
            Event::Call(key, call, reply) => {
                let _ = reply.send(self.handle_call(key, call).await?);
                Ok(())
            }
            Event::Containers(found) => {
                self.remove_stale_containers(found);
                Ok(())
            }
            Event::FolderRemoved(key) => {
                self.removing.remove(&key);
                self.handle_input(Input::FolderRemoved(key)).await
            }
            Event::VolumeUsage(usage) => {
                self.core.set_volume_usage(usage);
                Ok(())
            }
            Event::BuildSubscribeRequest(reply) => {
                let _ = reply.send(self.subscribe_request());
                Ok(())
            }
            Event::LatestRuns(keys, reply) => {
                let runs = keys.iter().map(|key| self.core.latest_run(key).map_or(0, |it| it.run));
                let _ = reply.send(runs.collect());
                Ok(())
            }
            Event::LiveTasks(reply) => {
                let live = self.core.tasks().filter(|(_, it)| !it.is_ended() && !it.is_owner());
                let _ = reply.send(live.map(|(key, task)| LiveTask::of(key, task)).collect());
                Ok(())
            }
            Event::MemoryKills(reply) => {
                let kills = self.core.tasks().filter_map(|(_, task)| Kill::of(task));
                let _ = reply.send(kills.collect());
                Ok(())
            }
            Event::Unreplaced(reply) => {
                let _ = reply.send(self.core.unreplaced());
                Ok(())
            }
            Event::View(reply) => {
                let _ = reply.send(View::of(&self.core, &self.store.paths));
                Ok(())
            }
        }
    }

    /// The request with which the agent registers with a master.
    fn subscribe_request(&self) -> Subscribe {
        Subscribe {
            protocol: PROTOCOL,
            agent_id: self.core.agent_id().cloned(),
            info: AgentInfo { id: self.core.agent_id().cloned(), ..self.info.clone() },
            tasks: self.core.task_reports(),
            executors: self.core.executor_reports(),
            seen_revision: self.core.newest_leader().map_or(0, |leader| leader.revision),
            seen_quorum: self.core.newest_leader().map(|leader| leader.quorum),
            capabilities: CAPABILITIES.iter().map(|name| (*name).to_owned()).collect(),
            reserved: self.core.reserved().clone(),
        }
    }

    fn now(&self) -> Now {
        Now { monotonic: self.start_time.elapsed(), unix_seconds: now_ms() as f64 / 1e3 }
    }

    async fn handle_input(&mut self, input: Input) -> Result<(), AgentError> {
        self.remove_closed_subscribers();
        let now = self.now();
        for effect in self.core.handle(input, now) {
            self.perform(effect).await?;
        }
        Ok(())
    }
}
