use super::handle::Inbox;
use super::{Command, EngineHandle, Outbox, writer};
use crate::clock::Clock;
use crate::consensus::Leadership;
use crate::core::{Core, Effect, RegistryWrite, StreamId};
use bytes::Bytes;
use mesoform_mesos::recordio;
use serde::Serialize;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Maximum time between two checks of the clock.
const MAX_SLEEP: Duration = Duration::from_secs(60);

/// Runs the state machine and carries out its effects, for one term of this master as leader.
struct Engine<L> {
    core: Core,
    /// Invalidates the cached responses.
    changes: watch::Sender<()>,
    clock: Clock,
    leadership: Arc<L>,
    streams: HashMap<StreamId, Outbox>,
    writes: mpsc::UnboundedSender<RegistryWrite>,
    ended: CancellationToken,
}

/// Starts an engine. The engine stops when `ended` is cancelled, and cancels `ended` itself when
/// the leadership has ended.
pub fn start<L: Leadership>(
    core: Core,
    clock: Clock,
    leadership: Arc<L>,
    ended: CancellationToken,
) -> (EngineHandle, JoinHandle<()>) {
    let changes = watch::Sender::new(());
    let (write_errors, write_error) = watch::channel(None);
    let (handle, inbox) =
        EngineHandle::new(core.fence(), changes.subscribe(), ended.clone(), write_error);
    // The queue cannot grow without limit: the core requests one write for each change of an agent.
    let (writes, requests) = mpsc::unbounded_channel();
    let (completed_sender, completed_writes) = mpsc::unbounded_channel();
    let writer =
        writer::run(leadership.clone(), requests, completed_sender, ended.clone(), write_errors);
    let writer = tokio::spawn(writer);
    let streams = HashMap::new();
    let engine = Engine { core, changes, clock, leadership, streams, writes, ended };
    let task = async move {
        engine.run(inbox, completed_writes).await;
        // Wait until the writer has dropped its reference to the leadership: the leader loop can
        // resign only if it holds the last reference.
        let _ = writer.await;
    };
    // On a thread of its own: a busy engine would keep the runtime from renewing the lease.
    let runtime = tokio::runtime::Handle::current();
    (handle, tokio::task::spawn_blocking(move || runtime.block_on(task)))
}

impl<L: Leadership> Engine<L> {
    async fn run(
        mut self,
        mut inbox: Inbox,
        mut completed_writes: mpsc::UnboundedReceiver<RegistryWrite>,
    ) {
        let ended = self.ended.clone();
        let mut next_tick = Duration::ZERO;
        loop {
            let sleep = self.core.next_deadline().map_or(MAX_SLEEP, |at| self.clock.until(at));
            tokio::select! {
                biased;
                () = ended.cancelled() => break,
                Some(stream_id) = inbox.closed_streams.recv() => self.handle_closed_stream(stream_id),
                Some(write) = completed_writes.recv() => {
                    let effects = self.core.handle_write_done(&write, self.clock.now());
                    self.perform(effects);
                }
                Some(command) = inbox.commands.recv() => self.handle_command(command),
                () = tokio::time::sleep(sleep.min(MAX_SLEEP)) => {}
            }
            // Timers and commands must not starve each other, so after a tick the commands get as much time as it took.
            let now = self.clock.now();
            if self.core.needs_tick(now)
                && (now.since_start >= next_tick || inbox.commands.is_empty())
            {
                let effects = self.core.tick(now);
                self.perform(effects);
                next_tick = self.clock.now().since_start * 2 - now.since_start;
            }
        }
    }

    fn handle_command(&mut self, command: Command) {
        match command {
            Command::Read(read) => read(&self.core),
            Command::Apply { new_stream, change, reply } => {
                let stream_id = new_stream.as_ref().map(|(stream_id, _)| *stream_id);
                self.streams.extend(new_stream);
                let result = change(&mut self.core, self.clock.now());
                if let (Err(_), Some(stream_id)) = (&result, stream_id) {
                    self.streams.remove(&stream_id);
                }
                let outcome = match result {
                    Ok(effects) => self.perform(effects).then_some(Ok(())),
                    Err(refusal) => {
                        // The status lists some of the refused agents.
                        self.changes.send_replace(());
                        Some(Err(refusal))
                    }
                };
                // Without a reply, the caller gets `EngineError::NotLeading`.
                if let Some(outcome) = outcome {
                    let _ = reply.send(outcome);
                }
            }
        }
    }

    fn handle_closed_stream(&mut self, stream_id: StreamId) {
        self.streams.remove(&stream_id);
        let effects = self.core.handle_closed_stream(stream_id, self.clock.now());
        self.perform(effects);
    }

    /// Carries out the effects. Returns false if the leadership has ended before all were carried out.
    fn perform(&mut self, effects: Vec<Effect>) -> bool {
        if self.core.take_change() {
            self.changes.send_replace(());
        }
        // If the whole process was paused, the leadership may have expired without notice. If there
        // are no effects, the check is skipped: no harm can be done, and a lease renewal may be in
        // flight.
        if !effects.is_empty() && !self.leadership.is_current() {
            self.ended.cancel();
            return false;
        }
        let mut queue = VecDeque::from(effects);
        while let Some(effect) = queue.pop_front() {
            if self.ended.is_cancelled() {
                return false;
            }
            if let Err(stream_id) = self.perform_one(effect) {
                self.streams.remove(&stream_id);
                self.changes.send_replace(());
                queue.extend(self.core.handle_closed_stream(stream_id, self.clock.now()));
            }
        }
        true
    }

    /// Carries out one effect. The error is the id of a stream whose receiver is too slow.
    fn perform_one(&mut self, effect: Effect) -> Result<(), StreamId> {
        match effect {
            Effect::Message { stream_id, message } => self.send(stream_id, &*message),
            Effect::Event { stream_id, event } => self.send(stream_id, &*event),
            Effect::Publish { stream_id, event } => self.send(stream_id, &*event),
            Effect::Close { stream_id } => {
                self.streams.remove(&stream_id);
                Ok(())
            }
            Effect::Write(write) => {
                // Fails only if the writer has ended, after the end of the leadership.
                let _ = self.writes.send(write);
                Ok(())
            }
        }
    }

    fn send(&mut self, stream_id: StreamId, message: &impl Serialize) -> Result<(), StreamId> {
        let Some(outbox) = self.streams.get(&stream_id) else { return Ok(()) };
        let Some(record) = encode(message) else { return Ok(()) };
        outbox.push(record).map_err(|_| {
            tracing::warn!(
                stream_id = stream_id.0,
                "closing a stream: its receiver reads too slowly or has disconnected"
            );
            stream_id
        })
    }
}

fn encode(message: &impl Serialize) -> Option<Bytes> {
    match serde_json::to_vec(message) {
        Ok(json) => Some(recordio::encode(&json)),
        Err(error) => {
            tracing::error!(%error, "cannot encode a message as JSON");
            None
        }
    }
}
