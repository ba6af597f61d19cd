use super::batch::{Batch, pack};
use super::{CommandError, CommandRequest, Store, journal};
use crate::core::{CommandResult, Core, Effect, Input, Now, Op, Output, Probe, Refusal, View};
use crate::model::Timestamp;
use mesoform_coordination::WriteError;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Maximum number of inputs that are handled before they are committed together.
const MAX_INPUTS: usize = 256;

/// The channels for inputs.
#[derive(Debug)]
pub struct Inbox {
    pub commands: mpsc::Receiver<CommandRequest>,
    pub inputs: mpsc::Receiver<Input>,
}

/// Why an engine stopped.
#[derive(Debug)]
pub enum StopCause {
    /// The engine was asked to stop.
    Requested,
    /// A write failed. The core's state in memory has changes that may not be stored, so the state
    /// must be loaded again.
    WriteFailed(WriteError),
    /// The leadership has expired, so another scheduler may lead.
    Deposed,
}

/// Runs a [`Core`] with a [`Store`].
#[derive(Debug)]
pub struct Engine<S> {
    core: Core,
    store: S,
    started_at: Instant,
    inbox: Inbox,
    calls: mpsc::Sender<Effect>,
    probes: mpsc::Sender<Probe>,
    view: watch::Sender<Arc<View>>,
    /// The callers that wait for a result, by the id of their command.
    waiting: HashMap<u64, Caller>,
    /// The id of the last command.
    last_command: u64,
}

#[derive(Debug)]
struct Caller {
    reply: oneshot::Sender<Result<CommandResult, CommandError>>,
    /// The view right after the command, without later changes.
    view: Arc<View>,
}

impl<S: Store> Engine<S> {
    /// The engine sends effects for the master to `calls`, health checks to `probes`, and the data
    /// for the API to `view`. The channel `probes` must have a capacity of `MAX_PROBES`.
    pub fn new(
        create_core: impl FnOnce(Now) -> Core,
        store: S,
        inbox: Inbox,
        calls: mpsc::Sender<Effect>,
        probes: mpsc::Sender<Probe>,
        view: watch::Sender<Arc<View>>,
    ) -> Self {
        let started_at = Instant::now();
        let core = create_core(now(started_at));
        view.send_replace(Arc::new(core.view(now(started_at))));
        let waiting = HashMap::new();
        Self { core, store, started_at, inbox, calls, probes, view, waiting, last_command: 0 }
    }

    /// Runs until `stop`, until a write fails, or until the leadership has expired. All waiting
    /// callers get a result. Returns the store and the reason for stopping.
    pub async fn run(mut self, stop: CancellationToken) -> (S, StopCause) {
        loop {
            let Some(first) = self.next(&stop).await else {
                return (self.store, StopCause::Requested);
            };
            let mut outputs = vec![self.handle(first)];
            while outputs.len() < MAX_INPUTS
                && let Some(more) = self.try_next()
            {
                outputs.push(self.handle(more));
            }
            if let Err(cause) = self.carry_out(pack(outputs)).await {
                return (self.store, cause);
            }
        }
    }

    /// Waits for the next command, input or timer. `None`: the engine must stop.
    async fn next(&mut self, stop: &CancellationToken) -> Option<Received> {
        let wake = self.core.next_wake().map(|elapsed| self.started_at + elapsed);
        let wake = async {
            match wake {
                Some(at) => tokio::time::sleep_until(at).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => None,
            request = self.inbox.commands.recv() => request.map(Received::CommandRequest),
            input = self.inbox.inputs.recv() => input.map(Received::Input),
            () = wake => Some(Received::Input(Input::Wake)),
        }
    }

    /// The next command or input, if one is waiting.
    fn try_next(&mut self) -> Option<Received> {
        let request = self.inbox.commands.try_recv().ok().map(Received::CommandRequest);
        request.or_else(|| self.inbox.inputs.try_recv().ok().map(Received::Input))
    }

    fn handle(&mut self, received: Received) -> Output {
        let now = now(self.started_at);
        let CommandRequest { command, source, reply } = match received {
            Received::Input(input) => return self.core.handle(input, now),
            Received::CommandRequest(request) => request,
        };
        self.last_command += 1;
        let id = self.last_command;
        let output = self.core.handle(Input::Command { id, command, source }, now);
        let view = Arc::new(self.core.view(now));
        self.waiting.insert(id, Caller { reply, view });
        output
    }

    /// Commits each batch and carries out its effects. Responses are sent last, when the view
    /// contains the changes.
    async fn carry_out(&mut self, batches: Vec<Batch>) -> Result<(), StopCause> {
        let mut answers = Vec::new();
        // The commands that are at least partly committed.
        let mut partly_committed = BTreeSet::new();
        for mut batch in batches {
            let (journaled, ops) = (std::mem::take(&mut batch.journaled), batch.take_ops());
            if let Err(cause) = self.commit(journaled, ops).await {
                // Publish the view as it was right after the last committed command. The core's
                // current view also contains changes that were not committed.
                let last_answered = answers.last().and_then(|(id, _)| self.waiting.get(id));
                if let Some(caller) = last_answered {
                    self.view.send_replace(caller.view.clone());
                }
                self.answer(answers);
                self.fail_all(&cause, &partly_committed);
                return Err(cause);
            }
            partly_committed.append(&mut batch.commands);
            for effect in batch.effects {
                match effect {
                    Effect::Reply { id, answer } => answers.push((id, answer)),
                    Effect::Probe(probe) => drop(self.probes.send(probe).await),
                    call => self.send_call(call).await,
                }
            }
        }
        self.view.send_replace(Arc::new(self.core.view(now(self.started_at))));
        self.answer(answers);
        Ok(())
    }

    /// Writes `journaled` through the journal, or `ops` in one transaction.
    async fn commit(&self, journaled: Vec<Op>, ops: Vec<Op>) -> Result<(), StopCause> {
        if !journaled.is_empty() {
            return journal::write(&self.store, journaled).await.map_err(StopCause::WriteFailed);
        }
        if ops.is_empty() {
            // Nothing is written, so the key-value store cannot fence off a deposed leader.
            // Instead, the local clock decides whether this scheduler may still send calls to the
            // master.
            return if self.store.is_current() { Ok(()) } else { Err(StopCause::Deposed) };
        }
        self.store.write(ops).await.map_err(StopCause::WriteFailed)
    }

    /// Passes a call to the task that maintains the connection to the master.
    async fn send_call(&self, effect: Effect) {
        if self.calls.send(effect).await.is_err() {
            tracing::debug!("dropped a call, since the connection to the master has ended");
        }
    }

    fn answer(&mut self, answers: Vec<(u64, Result<CommandResult, Refusal>)>) {
        for (id, answer) in answers {
            if let Some(caller) = self.waiting.remove(&id) {
                // The receiver is dropped if the request was cancelled.
                let _ = caller.reply.send(answer.map_err(CommandError::Refused));
            }
        }
    }

    /// Sends an error to all waiting callers. `partly_committed` holds the ids of commands that are partly committed.
    fn fail_all(&mut self, stop_cause: &StopCause, partly_committed: &BTreeSet<u64>) {
        for (id, caller) in self.waiting.drain() {
            let failure = match stop_cause {
                StopCause::WriteFailed(WriteError::Unknown { cause }) => {
                    CommandError::Unknown(cause.clone())
                }
                StopCause::WriteFailed(error) => {
                    CommandError::NotCommitted(write_error_message(error))
                }
                StopCause::Requested | StopCause::Deposed => {
                    CommandError::NotCommitted("this scheduler does not lead any more".to_owned())
                }
            };
            let failure = match failure {
                CommandError::NotCommitted(cause) if partly_committed.contains(&id) => {
                    CommandError::Unknown(format!(
                        "the command's changes were only partly committed: {cause}"
                    ))
                }
                other => other,
            };
            let _ = caller.reply.send(Err(failure));
        }
    }
}

/// The message for users about a failed write.
pub fn write_error_message(error: &WriteError) -> String {
    match error {
        WriteError::Unavailable { cause } | WriteError::Unknown { cause } => {
            format!("the quorum accepts no changes at the moment; running tasks continue ({cause})")
        }
        other => other.to_string(),
    }
}

/// A message from the [`Inbox`], or an expired timer.
enum Received {
    CommandRequest(CommandRequest),
    Input(Input),
}

fn now(started_at: Instant) -> Now {
    let monotonic: Duration = started_at.elapsed();
    Now { wall: Timestamp::now(), monotonic }
}
