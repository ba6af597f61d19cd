//! Runs playbook tasks, either on this machine or in processes on remote hosts.

use super::connector::Connector;
use super::host::{HostReply, HostRequest};
use super::host_process::HostProcess;
use super::journal::JournalPosition;
use super::transfers::Transfers;
use mesoform_modules::{Become, Call, OfferedFiles, PredictedFiles, Worker};
use mesoform_playbook::run::{
    HostLink, Hosts, LocalRunner, ModuleResult, ModuleRunner, RemoteRunner, Segment, SegmentUpdate,
    Target, Unreachable,
};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;

/// Maximum number of reconnects while receiving the replies to one request.
const MAX_RECONNECTS: u32 = 5;
/// How long a host may take to flush its files at the end of the run.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(600);
/// The same time before a new connection. It is short, since the host may be rebooting.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The process for a target, once a task has connected. It serves one request at a time.
type Slot = Arc<tokio::sync::Mutex<Option<HostProcess>>>;

/// The connections of a run of playbooks.
pub struct HostSessions {
    worker: Worker,
    connector: Connector,
    check: bool,
    /// By host, and by the JSON of the target's variables.
    slots: Mutex<BTreeMap<(String, String), Slot>>,
    /// For check mode on this machine: the files as earlier tasks would have left them, by host.
    predicted: Mutex<BTreeMap<String, Arc<Mutex<PredictedFiles>>>>,
}

/// A request whose replies have not all arrived.
struct Exchange {
    target: Target,
    process: OwnedMutexGuard<Option<HostProcess>>,
    position: JournalPosition,
    transfers: Transfers,
    reconnects: u32,
    is_complete: bool,
}

impl Drop for Exchange {
    /// Drops the process if replies are still due, since the next request would read them as its own.
    fn drop(&mut self) {
        if let Some(process) = self.process.take_if(|_| !self.is_complete) {
            process.abandon();
        }
    }
}

impl HostSessions {
    pub fn new(connector: Connector, check: bool) -> Self {
        let worker = Worker { program: std::env::current_exe().ok(), ..Worker::default() };
        Self { worker, connector, check, slots: Mutex::default(), predicted: Mutex::default() }
    }

    /// Ends all connections. Returns an error for each host that could not write its files to its disk.
    pub fn close(self) -> Vec<String> {
        let slots = self.slots.into_inner().unwrap_or_else(PoisonError::into_inner);
        std::thread::scope(|scope| {
            let close = |((host, _), slot): ((String, String), Slot)| {
                let work = move || {
                    let cause = slot.blocking_lock().take()?.close(FLUSH_TIMEOUT)?;
                    Some(format!("{host}: {cause}; check the disk of the host"))
                };
                std::thread::Builder::new().spawn_scoped(scope, work).ok()
            };
            let threads: Vec<_> = slots.into_iter().filter_map(close).collect();
            threads.into_iter().filter_map(|thread| thread.join().ok()?).collect()
        })
    }

    fn slot(&self, target: &Target) -> OwnedMutexGuard<Option<HostProcess>> {
        let key = (target.host.clone(), Value::Object(target.vars.clone()).to_string());
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        let slot = Arc::clone(slots.entry(key).or_default());
        drop(slots);
        slot.blocking_lock_owned()
    }

    fn connect(&self, target: &Target) -> Result<HostProcess, String> {
        HostProcess::start(self.connector.connect(target)?, &self.connector.runtime)
    }

    /// Sends the request that `request` builds. Connects first if there is no connection, or if it has ended.
    fn send(
        &self,
        target: &Target,
        files: OfferedFiles,
        request: impl FnOnce(&mut HostProcess) -> HostRequest,
    ) -> Result<Exchange, Unreachable> {
        let mut slot = self.slot(target);
        if let Some(ended) = slot.take_if(HostProcess::has_ended) {
            ended.abandon();
        }
        let mut process =
            slot.take().map_or_else(|| self.connect(target), Ok).map_err(Unreachable)?;
        let request = request(&mut process);
        let position = match process.send(&request) {
            Ok(position) => position,
            Err(cause) => {
                process.abandon();
                return Err(Unreachable(cause));
            }
        };
        *slot = Some(process);
        let (target, transfers) = (target.clone(), Transfers { host: target.host.clone(), files });
        Ok(Exchange {
            target,
            process: slot,
            position,
            transfers,
            reconnects: 0,
            is_complete: false,
        })
    }

    /// Waits for the next reply. If the connection is lost, the host continues its tasks, and a new connection receives
    /// their results.
    fn receive(&self, exchange: &mut Exchange) -> Result<HostReply, Unreachable> {
        let lost = |cause: &str| Unreachable(format!("the connection was lost: {cause}"));
        loop {
            let process = exchange.process.as_mut().ok_or_else(|| lost("it was closed"))?;
            let cause = match process.receive(&exchange.transfers) {
                Ok(HostReply::Failed(cause)) => return Err(lost(&cause)),
                Ok(reply) => {
                    exchange.is_complete = !matches!(reply, HostReply::Module(_));
                    exchange.position.results += 1;
                    return Ok(reply);
                }
                Err(cause) => cause,
            };
            exchange.process.take().into_iter().for_each(HostProcess::abandon);
            // A new process would not know the files that check mode has predicted.
            if self.check || exchange.reconnects == MAX_RECONNECTS {
                return Err(lost(&cause));
            }
            exchange.reconnects += 1;
            let process = self.connect(&exchange.target).map_err(|_| lost(&cause))?;
            let follow = HostRequest::Follow(exchange.position.clone());
            exchange.process.insert(process).send(&follow).map_err(|_| lost(&cause))?;
        }
    }
}

impl Hosts for HostSessions {
    fn runner(&self, host: &str, is_local: bool) -> Box<dyn ModuleRunner + '_> {
        if !is_local {
            return Box::new(RemoteRunner::new(Link { sessions: self, exchange: None }));
        }
        let mut predicted = self.predicted.lock().unwrap_or_else(PoisonError::into_inner);
        let predicted = Arc::clone(predicted.entry(host.to_owned()).or_default());
        Box::new(LocalRunner { worker: &self.worker, predicted })
    }

    fn call(
        &self,
        target: &Target,
        call: Call,
        user: Option<Become>,
    ) -> Result<Map<String, Value>, Unreachable> {
        if target.is_local {
            return Ok(self.worker.run(call, user.as_ref()).0);
        }
        let files = OfferedFiles::of_call(&call);
        let request = HostRequest::Call { call: Box::new(call), user };
        match self.receive(&mut self.send(target, files, |_| request)?)? {
            HostReply::Result(result) => Ok(result),
            _ => Err(unexpected_reply()),
        }
    }

    fn disconnect(&self, target: &Target) {
        if let Some(process) = self.slot(target).take() {
            process.close(DISCONNECT_TIMEOUT);
        }
    }

    fn login(&self, host: &str) -> Option<String> {
        self.connector.login(host)
    }
}

fn unexpected_reply() -> Unreachable {
    Unreachable("the host sent an unexpected message".to_owned())
}

/// Sends segments (consecutive tasks that a host can run on its own) for one host of a play.
struct Link<'a> {
    sessions: &'a HostSessions,
    exchange: Option<Exchange>,
}

impl HostLink for Link<'_> {
    fn start(&mut self, target: &Target, segment: &Segment) -> Result<(), Unreachable> {
        // Releases the process.
        self.exchange = None;
        let files = OfferedFiles::readable(segment.answers.streamed_paths());
        self.exchange = Some(self.sessions.send(target, files, |process| {
            let old = process.last_segment.replace(segment.clone());
            let update = Box::new(SegmentUpdate::between(old.as_ref(), segment.clone()));
            HostRequest::Segment { update, target: target.clone() }
        })?);
        Ok(())
    }

    fn receive(&mut self) -> Result<Option<ModuleResult>, Unreachable> {
        let Some(mut exchange) = self.exchange.take() else { return Ok(None) };
        match self.sessions.receive(&mut exchange)? {
            HostReply::Module(result) => {
                self.exchange = Some(exchange);
                Ok(Some(result))
            }
            HostReply::End => Ok(None),
            _ => Err(unexpected_reply()),
        }
    }
}
