//! The executor's main loop: handles children, clients, signals and the pipe to the agent's supervisor.

use super::background::Background;
use super::client::Client;
use super::events::{self, Ended, Event, EventSender, Events, Health, Started};
use super::lifecycle::{Effect, Input, Lifecycle};
use super::oom::MemoryWatch;
use super::output::Output;
use super::protocol::{ExecutorMessage, ExecutorRequest, Troubles};
use super::runtime::{self, Runtime};
use super::session::Sessions;
use super::signals::{SignalKind, Signals};
use super::{
    ExecutorError, Exit, Outcome, Program, SUPERVISOR_FD, TaskFile, exit, fetch, health, reap_one,
    socket,
};
use crate::disk;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::mem::ManuallyDrop;
use std::net::IpAddr;
use std::os::fd::{AsFd as _, FromRawFd as _, OwnedFd};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::AbortHandle;

/// Maximum number of connected clients. Further connections are closed at once.
const MAX_CLIENTS: usize = 8;
/// Maximum time to wait for events, in milliseconds. After that, the loop waits again.
const MAX_POLL_MS: u128 = 60_000;

/// The executor's state. [`ExecutorLoop::run`] is the main loop.
pub struct ExecutorLoop {
    /// The task's folder.
    dir: PathBuf,
    task: Arc<TaskFile>,
    lifecycle: Lifecycle,
    start_time: Instant,
    signals: Signals,
    listener: UnixListener,
    sessions: Option<Sessions>,
    /// The pipe (one end of a socket pair) to mesoform's own supervisor, if that supervisor started
    /// the agent. The pipe stays open until this process ends, since the supervisor waits for the
    /// pipe to close to know that all processes have ended.
    supervisor_pipe: Option<ManuallyDrop<OwnedFd>>,
    supervisor_ended: bool,
    clients: Vec<Client>,
    background: Background,
    events: Events,
    /// Sends to `events`. Each background task gets a clone of this sender.
    event_sender: EventSender,
    /// Fetches files before the task starts. A kill aborts it.
    preparation: Option<AbortHandle>,
    checks: Vec<AbortHandle>,
    /// Detects that the task runs out of memory.
    memory_watch: Option<MemoryWatch>,
    runtime: Box<dyn Runtime>,
    /// The task's open output streams.
    outputs: Vec<Output>,
    /// Failed attempts to record the exit.
    recording_failures: u32,
    /// The task's present state, which new clients get first.
    last_message: Option<ExecutorMessage>,
    stopping: bool,
    troubles: Troubles,
    /// The end before a restart that has not succeeded yet.
    last_crash: Option<String>,
    /// The task's own address in its last run.
    last_address: Option<IpAddr>,
}

impl ExecutorLoop {
    pub fn new(dir: &Path, task: TaskFile) -> Result<Self, ExecutorError> {
        let task = Arc::new(task);
        // Block the signals before any other thread starts, since threads inherit the signal mask.
        let signals = Signals::block()?;
        let (event_sender, events) =
            events::channel().map_err(|source| ExecutorError::EventQueue { source })?;
        Ok(Self {
            dir: dir.to_owned(),
            lifecycle: Lifecycle::of(&task),
            start_time: Instant::now(),
            signals,
            listener: socket::listen(&task.socket)?,
            sessions: Sessions::listen(dir, task.clone(), event_sender.clone()),
            supervisor_pipe: supervisor_pipe()?.map(ManuallyDrop::new),
            supervisor_ended: false,
            clients: Vec::new(),
            background: Background::default(),
            events,
            preparation: None,
            checks: Vec::new(),
            memory_watch: None,
            runtime: runtime::of(&task, &event_sender),
            event_sender,
            outputs: Vec::new(),
            recording_failures: 0,
            last_message: None,
            stopping: false,
            troubles: Troubles::default(),
            last_crash: None,
            last_address: None,
            task,
        })
    }

    pub fn run(mut self) -> Result<(), ExecutorError> {
        self.prepare();
        self.update_lifecycle();
        while !self.stopping {
            self.handle_ready()?;
            self.reap();
            self.update_lifecycle();
        }
        let _ = std::fs::remove_file(&self.task.socket);
        Ok(())
    }

    /// Handles expired timers, and checks whether all clients have acknowledged the exit.
    fn update_lifecycle(&mut self) {
        if self.clients.is_empty() {
            self.handle(Input::AgentLeft);
        }
        self.handle(Input::Tick);
        if self.runtime.is_clean() {
            self.handle(Input::Clean);
        }
        self.report_troubles();
        // The lifecycle ignores this input until the exit is recorded.
        if self.runtime.is_clean() && self.clients.iter().all(|client| client.acknowledged) {
            self.handle(Input::AllAcknowledged);
        }
    }

    fn report_troubles(&mut self) {
        self.troubles.reason_to_end = self.lifecycle.reason_to_end().map(str::to_owned);
        if let Some(ExecutorMessage::Running { troubles, .. }) = &mut self.last_message
            && **troubles != self.troubles
        {
            **troubles = self.troubles.clone();
            self.send_last_message();
        }
    }

    /// Clients still have the old address, since nobody can tell them a new one. It may be taken by now, so only the
    /// first attempt asks for it.
    fn restart(&mut self, cause: String) {
        tracing::warn!(task = self.task.task, cause, "no scheduler answers; restarting the task");
        self.last_crash.get_or_insert(cause);
        match self.runtime.restart(&mut self.background, self.last_address.take()) {
            Ok(Some(started)) => self.handle_started(started),
            Ok(None) => {}
            Err(message) => self.handle_failed_start(message),
        }
    }

    /// Fetches the task's files, if it has any, and then starts the task.
    fn prepare(&mut self) {
        if self.task.uris.is_empty() {
            return self.start();
        }
        let work = fetch::run(self.task.clone(), self.event_sender.clone());
        match self.background.spawn(work) {
            Ok(work) => self.preparation = Some(work),
            Err(error) => {
                self.handle_failed_start(format!("the executor cannot start a thread: {error}"))
            }
        }
    }

    fn start(&mut self) {
        if self.task.container.is_none() {
            self.memory_watch = MemoryWatch::of_this_process();
        }
        match self.runtime.start(&mut self.background) {
            Ok(result) => {
                self.outputs = result.outputs;
                if let Some(started) = result.started {
                    self.handle_started(started);
                }
            }
            Err(message) => self.handle_failed_start(message),
        }
    }

    fn handle_failed_start(&mut self, message: String) {
        let ended = Ended { outcome: Outcome::NotStarted, message, reason: None };
        self.handle(Input::Ended(ended));
    }

    fn handle_started(&mut self, mut started: Started) {
        self.last_address = started.addresses.first().copied();
        if let Some(last_crash) = self.last_crash.take() {
            self.troubles = Troubles {
                restarts: self.troubles.restarts + 1,
                last_crash,
                ..Troubles::default()
            };
        }
        if let Some(network) = &self.task.network {
            started.addresses.clone_from(&network.addresses);
        }
        if let Some(container) = &self.task.container {
            self.memory_watch = MemoryWatch::of_container(started.pid, container.memory_limit());
        }
        if let Some(check) = self.task.health_check.clone() {
            let work =
                health::run(check, started.clone(), self.dir.clone(), self.event_sender.clone());
            self.start_check(work);
        }
        if let Some(check) = self.task.check.clone() {
            self.start_check(super::check::run(check, started.clone(), self.event_sender.clone()));
        }
        self.broadcast(ExecutorMessage::Running {
            pid: started.pid,
            started_ms: exit::now_ms(),
            addresses: started.addresses,
            healthy: None,
            health_message: None,
            check_status: None,
            troubles: self.troubles.clone().into(),
        });
    }

    fn start_check(&mut self, work: impl Future<Output = ()> + Send + 'static) {
        match self.background.spawn(work) {
            Ok(work) => self.checks.push(work),
            Err(error) => tracing::warn!(%error, "the task runs without its checks"),
        }
    }

    fn update_health(&mut self, health: Health) {
        let Some(ExecutorMessage::Running { healthy, health_message, .. }) = &mut self.last_message
        else {
            return;
        };
        *healthy = Some(health.healthy);
        *health_message = Some(health.message);
        self.send_last_message();
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            // Ignore late progress messages once the task has started or ended.
            Event::Progress(message) => {
                if matches!(self.last_message, None | Some(ExecutorMessage::Preparing { .. })) {
                    self.broadcast(ExecutorMessage::Preparing { message });
                }
            }
            Event::Prepared(result) => {
                let was_killed = self.preparation.take().is_none();
                match result {
                    _ if was_killed => {}
                    Ok(()) => self.start(),
                    Err(message) => self.handle_failed_start(message),
                }
            }
            Event::Started(started) => self.handle_started(started),
            Event::Ending => self.handle(Input::Ending),
            Event::Ended(ended) => {
                let memory_watch = self.memory_watch.as_mut();
                // Handle the failure before `Input::Ended`, so that the exit records its reason.
                if let Some(failure) = memory_watch.and_then(|watch| watch.explain_end(&ended)) {
                    self.handle(Input::Fail { failure, grace: Duration::ZERO });
                }
                self.handle(Input::Ended(ended));
            }
            Event::Checked(status) => {
                if let Some(ExecutorMessage::Running { check_status, .. }) = &mut self.last_message
                {
                    *check_status = Some(status.into());
                    self.send_last_message();
                }
            }
            Event::Unfit(failure) => self
                .handle(Input::Unfit { failure, grace: Duration::from_millis(self.task.grace_ms) }),
            Event::Unchecked(cause) => self.troubles.unchecked = cause,
            Event::Health(health) => self.update_health(health),
            Event::Fail { failure, grace } => self.handle(Input::Fail { failure, grace }),
            Event::Execute(execute) => self.runtime.execute(execute),
            Event::Spawn(spawn) => self.runtime.spawn(spawn),
            Event::CommandTimedOut => self.runtime.kill_timed_out_commands(),
            // This event only wakes the main loop, which then sees that the runtime has cleaned up.
            Event::ContainerRemoved => {}
        }
    }

    /// Waits for signals, events, clients, output or a timer, and handles them.
    fn handle_ready(&mut self) -> Result<(), ExecutorError> {
        let ready = self.poll()?;
        let mut child_ended = false;
        while let Some(signal) = self.signals.next() {
            match signal {
                SignalKind::ChildEnded => child_ended = true,
                SignalKind::Terminate => {
                    let grace = Duration::from_millis(self.task.grace_ms);
                    self.handle(Input::Terminate { grace });
                }
            }
        }
        if ready.supervisor_ended {
            self.supervisor_ended = true;
            self.handle(Input::SupervisorEnded);
        }
        let memory_watch = self.memory_watch.as_mut();
        if let Some(failure) = memory_watch.and_then(|watch| watch.check(ready.memory, child_ended))
        {
            self.handle(Input::Fail { failure, grace: Duration::ZERO });
        }
        self.read_clients(&ready.clients);
        self.copy_output(&ready.outputs);
        while let Some(event) = self.events.next() {
            self.handle_event(event);
        }
        while let Ok((stream, _)) = self.listener.accept() {
            self.accept_client(stream);
        }
        if let Some(sessions) = &self.sessions {
            sessions.accept(&mut self.background);
        }
        Ok(())
    }

    fn poll(&self) -> Result<Ready, ExecutorError> {
        let flags = PollFlags::POLLIN;
        let mut fds = vec![
            PollFd::new(self.signals.as_fd(), flags),
            PollFd::new(self.listener.as_fd(), flags),
            PollFd::new(self.events.as_fd(), flags),
        ];
        fds.extend(self.sessions.as_ref().map(|sessions| PollFd::new(sessions.as_fd(), flags)));
        // `handle_ready` always reads these.
        let always_read = fds.len();
        let clients = self.clients.iter().map(|c| PollFd::new(c.as_fd(), flags));
        fds.extend(clients);
        fds.extend(self.outputs.iter().map(|output| PollFd::new(output.as_fd(), flags)));
        let supervisor_pipe = self.supervisor_pipe.as_ref().filter(|_| !self.supervisor_ended);
        let polls_supervisor = supervisor_pipe.is_some();
        fds.extend(supervisor_pipe.map(|fd| PollFd::new(fd.as_fd(), flags)));
        fds.extend(self.memory_watch.as_ref().and_then(MemoryWatch::poll_fd));
        match poll(&mut fds, self.poll_timeout()) {
            Ok(_) | Err(nix::errno::Errno::EINTR) => {}
            Err(source) => {
                return Err(ExecutorError::SystemCall { action: "wait for events", source });
            }
        }
        let mut ready = fds.iter().map(|fd| fd.any().unwrap_or(false)).skip(always_read);
        let clients = ready.by_ref().take(self.clients.len()).collect();
        let outputs = ready.by_ref().take(self.outputs.len()).collect();
        let supervisor_ready = polls_supervisor && ready.next().unwrap_or(false);
        let memory = ready.next().unwrap_or(false);
        Ok(Ready {
            clients,
            outputs,
            supervisor_ended: supervisor_ready && self.has_supervisor_ended(),
            memory,
        })
    }

    /// Whether the supervisor has closed its end of the pipe. Data in the pipe is ignored.
    fn has_supervisor_ended(&self) -> bool {
        let Some(fd) = &self.supervisor_pipe else { return false };
        !matches!(nix::unistd::read(&**fd, &mut [0; 64]), Ok(1..) | Err(nix::errno::Errno::EAGAIN))
    }

    fn poll_timeout(&self) -> PollTimeout {
        let now = self.start_time.elapsed();
        let until_tick = self.lifecycle.wake_at().map(|at| at.saturating_sub(now));
        let until_memory_check = self.memory_watch.as_ref().and_then(MemoryWatch::wake_in);
        let Some(remaining) = until_tick.into_iter().chain(until_memory_check).min() else {
            return PollTimeout::NONE;
        };
        // Rounded up, so that the timer has expired after the wait.
        let remaining_ms = remaining.as_millis() + 1;
        PollTimeout::try_from(remaining_ms.min(MAX_POLL_MS)).unwrap_or(PollTimeout::MAX)
    }

    fn accept_client(&mut self, stream: std::os::unix::net::UnixStream) {
        if self.clients.len() >= MAX_CLIENTS {
            return;
        }
        let Ok(mut client) = Client::new(stream) else { return };
        let sent = self.last_message.as_ref().map_or(Ok(()), |message| client.send(message));
        if sent.is_ok() {
            self.clients.push(client);
            self.handle(Input::AgentConnected);
        }
    }

    fn read_clients(&mut self, ready: &[bool]) {
        let mut requests = Vec::new();
        let mut ready = ready.iter();
        self.clients.retain_mut(|client| {
            if !ready.next().copied().unwrap_or(false) {
                return true;
            }
            let received = client.read();
            client.acknowledged |= received.contains(&ExecutorRequest::Acknowledge);
            requests.extend(received);
            !client.is_closed
        });
        for request in requests {
            self.handle(match request {
                ExecutorRequest::Kill { grace_ms } => {
                    Input::Kill { grace: Duration::from_millis(grace_ms) }
                }
                ExecutorRequest::Keep { restart } => Input::Keep(restart),
                ExecutorRequest::PermitEnd => Input::PermitEnd,
                ExecutorRequest::Acknowledge | ExecutorRequest::Unknown => continue,
            });
        }
    }

    fn copy_output(&mut self, ready: &[bool]) {
        for (output, _) in self.outputs.iter_mut().zip(ready).filter(|(_, ready)| **ready) {
            output.copy_chunk();
        }
        self.outputs.retain(|output| !output.has_ended());
    }

    /// Reaps all children that have ended, including orphaned processes of the task.
    fn reap(&mut self) {
        while let Some((pid, outcome)) = reap_one() {
            self.runtime.child_ended(pid, outcome);
        }
        if let Some(outcome) = self.runtime.take_outcome() {
            let message = match self.task.program {
                Program::Shell(_) => outcome.describe_shell(),
                Program::Argv { .. } => outcome.describe(),
            };
            self.handle(Input::Ended(Ended { outcome, message, reason: None }));
        }
    }

    fn handle(&mut self, input: Input) {
        let effects = self.lifecycle.handle(input, self.start_time.elapsed());
        for effect in effects {
            self.perform(effect);
        }
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Terminate => self.terminate(),
            Effect::Kill => self.runtime.kill(),
            Effect::CleanUp => {
                self.checks.drain(..).for_each(|check| check.abort());
                self.runtime.clean_up();
            }
            Effect::Record(exit) => self.record(&exit),
            Effect::Report(exit) => self.broadcast(ExecutorMessage::Exited(exit)),
            Effect::Restart(cause) => self.restart(cause),
            Effect::Stop => self.stopping = true,
        }
    }

    fn terminate(&mut self) {
        match self.preparation.take() {
            Some(preparation) => {
                preparation.abort();
                self.handle_failed_start("killed before it was started".into());
            }
            None => self.runtime.terminate(),
        }
    }

    /// Records the exit after all output was written.
    fn record(&mut self, exit: &Exit) {
        self.outputs.drain(..).for_each(|mut output| output.copy_rest());
        // A lost container may still run. The agent needs the task file to remove it, and then erases the secrets.
        if exit.outcome != Outcome::Lost {
            super::remove_secrets(&self.dir);
        }
        let written = disk::write_durably(&Exit::path(&self.dir), exit);
        match written {
            // If the folder was removed, the exit is not needed.
            Err(error) if self.dir.exists() => {
                if self.recording_failures == 0 {
                    tracing::warn!(task = self.task.task, %error, "cannot record the exit; retrying");
                }
                self.recording_failures += 1;
                self.handle(Input::RecordingFailed);
            }
            _ => {
                if self.recording_failures > 0 {
                    let failures = self.recording_failures;
                    tracing::info!(task = self.task.task, failures, "the exit is recorded");
                }
                self.handle(Input::Recorded);
            }
        }
    }

    fn broadcast(&mut self, message: ExecutorMessage) {
        self.last_message = Some(message);
        self.send_last_message();
    }

    fn send_last_message(&mut self) {
        let Some(message) = &self.last_message else { return };
        self.clients.retain_mut(|client| client.send(message).is_ok());
    }
}

/// Which file descriptors are ready: a value for each client and each output, in their order.
struct Ready {
    clients: Vec<bool>,
    outputs: Vec<bool>,
    supervisor_ended: bool,
    memory: bool,
}

/// The pipe on which EOF signals that the supervisor has ended; `None` without a supervisor.
fn supervisor_pipe() -> Result<Option<OwnedFd>, ExecutorError> {
    let Ok(value) = std::env::var(SUPERVISOR_FD) else { return Ok(None) };
    let fd: Option<i32> = value.parse().ok().filter(|fd| *fd > 2);
    let Some(fd) = fd else { return Err(ExecutorError::InvalidSupervisorFd { value }) };
    // SAFETY: the variable contains a descriptor for this process, which nothing else uses.
    let owned = unsafe { OwnedFd::from_raw_fd(fd) };
    if nix::fcntl::fcntl(&owned, nix::fcntl::FcntlArg::F_GETFD).is_err() {
        std::mem::forget(owned);
        return Err(ExecutorError::InvalidSupervisorFd { value });
    }
    Ok(Some(owned))
}
