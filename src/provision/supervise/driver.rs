//! Executes the effects that [`Core`] returns, with processes, sockets and timers.

use crate::core::{Core, Effect, Input};
use crate::graph::Graph;
use crate::log::Log;
use crate::notify::NotifySockets;
use crate::process::Process;
use crate::supervisor_socket::SupervisorSocket;
use crate::{Crashes, Failure, SuperviseError, SupervisorEvent, SupervisorLock, Unit, UnitExit};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::AbortHandle;

/// How long the supervisor waits for processes that its units have left behind, such as the executors
/// of an agent.
const LEFTOVER_TIMEOUT: Duration = Duration::from_secs(10);

type Reply = oneshot::Sender<Result<(), SuperviseError>>;

#[derive(Debug)]
pub(crate) enum Command {
    Restart { unit: usize, reply: Reply },
    Stop { grace: Duration, reply: Reply },
    Crashes { reply: oneshot::Sender<Vec<Crashes>> },
}

/// Whether all units have been ready.
#[derive(Debug)]
pub(crate) enum Readiness {
    Pending,
    Ready,
    Failed(Failure),
    Stopped,
}

/// Starts a task that runs the units, and returns the channel for commands and the result of the start.
pub(crate) fn start(
    lock: SupervisorLock,
    units: Vec<Unit>,
    events: mpsc::Sender<SupervisorEvent>,
) -> Result<(mpsc::Sender<Command>, watch::Receiver<Readiness>), SuperviseError> {
    let graph = Graph::of(&units)?;
    let longest_name = units.iter().map(|unit| unit.name.len()).max().unwrap_or(0);
    let (inputs, input_receiver) = mpsc::channel(256);
    let (commands, command_receiver) = mpsc::channel(16);
    let (readiness, result) = watch::channel(Readiness::Pending);
    let backoffs: Vec<_> = units.iter().map(|unit| unit.restart).collect();
    let driver = Driver {
        core: Core::new(&graph.needs, &backoffs),
        sockets: NotifySockets::prepare(lock.directory(), longest_name)?,
        slots: units.into_iter().map(Slot::new).collect(),
        supervisor_socket: SupervisorSocket::new().map_err(SuperviseError::SupervisorSocket)?,
        inputs,
        events,
        readiness,
        stop_replies: Vec::new(),
        lock,
    };
    tokio::spawn(driver.run(command_receiver, input_receiver));
    Ok((commands, result))
}

struct Driver {
    core: Core,
    slots: Vec<Slot>,
    sockets: NotifySockets,
    supervisor_socket: SupervisorSocket,
    inputs: mpsc::Sender<Input>,
    events: mpsc::Sender<SupervisorEvent>,
    readiness: watch::Sender<Readiness>,
    /// Callers that wait for the stop.
    stop_replies: Vec<Reply>,
    lock: SupervisorLock,
}

/// A unit and its process.
struct Slot {
    unit: Unit,
    log: Arc<Log>,
    process: Option<Process>,
    listener: Option<AbortHandle>,
    /// Callers that wait for a restart.
    restart_replies: Vec<Reply>,
    crashes: Option<Crashes>,
}

impl Driver {
    async fn run(
        mut self,
        mut commands: mpsc::Receiver<Command>,
        mut inputs: mpsc::Receiver<Input>,
    ) {
        self.handle(Input::Begin);
        let mut commands_open = true;
        // Without units, the supervisor is ready immediately, and runs until it is stopped.
        while !self.core.is_stopped()
            || (self.slots.is_empty() && self.stop_replies.is_empty() && commands_open)
        {
            let deadline = self.core.deadline();
            tokio::select! {
                command = commands.recv(), if commands_open => match command {
                    Some(command) => self.handle_command(command),
                    None => {
                        commands_open = false;
                        self.handle(Input::Stop { grace: Duration::ZERO });
                    }
                },
                Some(input) = inputs.recv() => self.handle(input),
                () = sleep_until(deadline), if deadline.is_some() => self.handle(Input::Tick),
            }
        }
        self.finish(commands).await;
    }

    fn handle_command(&mut self, command: Command) {
        match command {
            Command::Restart { unit, reply } => {
                self.slots[unit].restart_replies.push(reply);
                self.slots[unit].crashes = None;
                self.handle(Input::Restart { unit });
            }
            Command::Crashes { reply } => {
                let crashes = self.slots.iter().filter_map(|slot| slot.crashes.clone());
                // Fails if the caller no longer waits.
                let _ = reply.send(crashes.collect());
            }
            Command::Stop { grace, reply } => {
                self.stop_replies.push(reply);
                self.readiness.send_if_modified(|readiness| {
                    let pending = matches!(readiness, Readiness::Pending);
                    if pending {
                        *readiness = Readiness::Stopped;
                    }
                    pending
                });
                self.handle(Input::Stop { grace });
            }
        }
    }

    fn handle(&mut self, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            for effect in self.core.handle(input, Instant::now()) {
                inputs.extend(self.perform(effect));
            }
        }
    }

    /// Executes an effect. If a process cannot be started, returns an event for its end.
    fn perform(&mut self, effect: Effect) -> Option<Input> {
        match effect {
            Effect::Spawn { unit, generation } => {
                let error = self.spawn(unit, generation).err()?;
                let exit = UnitExit::NotStarted(error.to_string());
                return Some(Input::Ended { unit, generation, exit });
            }
            Effect::Terminate { unit } => {
                self.send_event(unit, |unit| SupervisorEvent::Stopping { unit });
                self.slots[unit].process.as_ref().inspect(|process| process.terminate());
            }
            Effect::Kill { unit } => {
                self.send_event(unit, |unit| SupervisorEvent::Killing { unit });
                self.slots[unit].process.as_ref().inspect(|process| process.kill());
            }
            Effect::Status { unit, text } => {
                self.send_event(unit, |unit| SupervisorEvent::Status { unit, text });
            }
            Effect::Ready { unit, took } => {
                self.send_event(unit, |unit| SupervisorEvent::Ready { unit, took });
                self.reply_to_restarts(unit, || Ok(()));
            }
            Effect::Ended { unit, exit, restart_in } => {
                let failure = self.failure(unit, exit.clone());
                self.reply_to_restarts(unit, || Err(SuperviseError::Failed(failure.clone())));
                let crashes = &mut self.slots[unit].crashes;
                *crashes = Some(Crashes::after(crashes.take(), failure));
                self.send_event(unit, |unit| SupervisorEvent::Ended { unit, exit, restart_in });
            }
            Effect::Stopped { unit, exit } => {
                self.slots[unit].clear_process();
                self.reply_to_restarts(unit, || Err(SuperviseError::Stopped));
                self.send_event(unit, |unit| SupervisorEvent::Stopped { unit, exit });
            }
            Effect::AllReady => drop(self.readiness.send_replace(Readiness::Ready)),
            Effect::Failed { unit, exit } => {
                let failure = self.failure(unit, exit);
                self.readiness.send_replace(Readiness::Failed(failure));
            }
        }
        None
    }

    fn spawn(&mut self, unit: usize, generation: u64) -> io::Result<()> {
        let slot = &mut self.slots[unit];
        slot.clear_process();
        let name = &slot.unit.name;
        let listener = self.sockets.listen(name, unit, generation, self.inputs.clone())?;
        slot.listener = Some(listener);
        let inputs = self.inputs.clone();
        let on_end = move |exit| {
            // Fails only if the supervisor is gone.
            let _ = inputs.blocking_send(Input::Ended { unit, generation, exit });
        };
        let (notify, supervisor_fd) =
            (self.sockets.path_of(name), self.supervisor_socket.for_units());
        let log = Arc::clone(&slot.log);
        let process = Process::spawn(&slot.unit, &notify, supervisor_fd, log, on_end)?;
        let pid = process.pid();
        slot.process = Some(process);
        self.send_event(unit, |unit| SupervisorEvent::Starting { unit, pid });
        Ok(())
    }

    fn failure(&self, unit: usize, exit: UnitExit) -> Failure {
        let slot = &self.slots[unit];
        let (unit, log) = (slot.unit.name.clone(), slot.log.path().to_owned());
        Failure { unit, exit, log, tail: slot.log.last_lines() }
    }

    fn send_event(&self, unit: usize, event: impl FnOnce(String) -> SupervisorEvent) {
        // Drops the event if the receiver is full or closed.
        let _ = self.events.try_send(event(self.slots[unit].unit.name.clone()));
    }

    fn reply_to_restarts(&mut self, unit: usize, result: impl Fn() -> Result<(), SuperviseError>) {
        for reply in self.slots[unit].restart_replies.drain(..) {
            // Fails if the caller no longer waits.
            let _ = reply.send(result());
        }
    }

    /// Closes the supervisor's socket after all units have stopped, and waits for the processes
    /// that the units have left behind. These processes exit when the socket is closed.
    async fn finish(self, mut commands: mpsc::Receiver<Command>) {
        commands.close();
        let all_ended = self.supervisor_socket.close(LEFTOVER_TIMEOUT).await;
        // A caller may start the next supervisor as soon as it has the reply.
        drop(self.lock);
        for reply in self.stop_replies {
            let leftover = SuperviseError::Leftover { waited: LEFTOVER_TIMEOUT };
            let _ = reply.send(if all_ended { Ok(()) } else { Err(leftover) });
        }
    }
}

impl Slot {
    fn new(unit: Unit) -> Self {
        let log = Arc::new(Log::new(&unit.log));
        Self {
            unit,
            log,
            process: None,
            listener: None,
            restart_replies: Vec::new(),
            crashes: None,
        }
    }

    /// Drops the resources of an ended process.
    fn clear_process(&mut self) {
        self.process = None;
        if let Some(listener) = self.listener.take() {
            listener.abort();
        }
    }
}

/// Kills the process if the runtime ends before all units have stopped.
impl Drop for Slot {
    fn drop(&mut self) {
        self.process.as_ref().inspect(|process| process.kill());
    }
}

async fn sleep_until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline.into()).await,
        None => std::future::pending().await,
    }
}
