//! Runs playbook tasks, either on this machine or in processes on remote hosts.

use super::connector::Connector;
use super::host::{HostReply, HostRequest};
use super::host_process::HostProcess;
use super::interrupt::{RunningModule, pending_handlers};
use super::journal::JournalPosition;
use super::transfers::Transfers;
use mesoform_backoff::Backoff;
use mesoform_modules::{Become, Call, OfferedFiles, OperatorFiles, PredictedFiles, Worker};
use mesoform_playbook::run::{Hosts, ItemCall, ItemResults, Target, Unreachable};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::OwnedMutexGuard;

/// Maximum number of reconnects for one request.
const MAX_RECONNECTS: u32 = 5;
/// How long a host may be away during its task, which may restart sshd or the network.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a host may take to flush its files at the end of the run.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(600);
/// The same time before a new connection. It is short, since the host may be rebooting.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// See [`Hosts::lookahead_time`].
const LOOKAHEAD_TIME: Duration = Duration::from_millis(100);

const UNEXPECTED: &str = "the host sent an unexpected message";

/// The process for a target, once a task has connected. It serves one request at a time.
type Slot = Arc<tokio::sync::Mutex<Option<HostProcess>>>;

/// The connections of a run of playbooks.
pub struct HostSessions {
    worker: Worker,
    connector: Connector,
    check: bool,
    /// `mesoform run` does not wait for the modules of interrupted plays, so that it can end them.
    pub is_ad_hoc: bool,
    /// The hosts that had a connection. A module that is abandoned later belongs to this run.
    seen: Mutex<BTreeSet<String>>,
    /// By host, and by the JSON of the target's variables.
    slots: Mutex<BTreeMap<(String, String), Slot>>,
    /// For check mode on this machine: the files as earlier tasks would have left them, by host.
    predicted: Mutex<BTreeMap<String, PredictedFiles>>,
}

impl HostSessions {
    pub fn new(connector: Connector, check: bool) -> Self {
        let worker = Worker { program: std::env::current_exe().ok(), ..Worker::default() };
        Self {
            worker,
            connector,
            check,
            is_ad_hoc: false,
            seen: Mutex::default(),
            slots: Mutex::default(),
            predicted: Mutex::default(),
        }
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
        let mut process =
            HostProcess::start(self.connector.connect(target)?, &self.connector.runtime)?;
        let is_first =
            self.seen.lock().unwrap_or_else(PoisonError::into_inner).insert(target.host.clone());
        if is_first
            && !self.check
            && !self.is_ad_hoc
            && let Err(cause) = process.wait_for_abandoned_modules(&target.host)
        {
            process.abandon();
            return Err(cause);
        }
        Ok(process)
    }

    /// Tries to connect until `timeout` has passed.
    fn reconnect(&self, target: &Target, timeout: Duration) -> Result<HostProcess, String> {
        let deadline = Instant::now() + timeout;
        let mut backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(16));
        loop {
            match self.connect(target) {
                Err(_) if Instant::now() < deadline => std::thread::sleep(backoff.next_pause()),
                result => return result,
            }
        }
    }

    /// Takes the process out of its slot, or starts one.
    fn take_process(
        &self,
        slot: &mut Option<HostProcess>,
        target: &Target,
        outage_timeout: Duration,
    ) -> Result<HostProcess, Unreachable> {
        let mut timeout = Duration::ZERO;
        if let Some(ended) = slot.take_if(HostProcess::has_ended) {
            ended.abandon();
            timeout = outage_timeout;
        }
        slot.take().map_or_else(|| self.reconnect(target, timeout), Ok).map_err(Unreachable)
    }

    /// Passes on a reply. If the connection was lost instead, a new one fetches the reply. Returns the result of the module,
    /// or `None` if it has not begun.
    fn recover(
        &self,
        mut process: HostProcess,
        mut reply: Result<HostReply, String>,
        request: &mut PendingRequest,
        files: &dyn OperatorFiles,
    ) -> Result<(HostProcess, Option<Map<String, Value>>), String> {
        while let Err(cause) = reply {
            process.abandon();
            // A new process would not know the files that check mode has predicted.
            if self.check || request.reconnects == MAX_RECONNECTS {
                return Err(cause);
            }
            request.reconnects += 1;
            process = self.reconnect(&request.target, request.outage_timeout).map_err(|_| cause)?;
            reply = process.ask(&HostRequest::Follow(request.position.clone()), files);
        }
        let cause = match reply {
            Ok(HostReply::Result(result)) => return Ok((process, Some(result))),
            Ok(HostReply::NotStarted) => return Ok((process, None)),
            Ok(HostReply::Failed(cause)) => cause,
            _ => UNEXPECTED.to_owned(),
        };
        process.abandon();
        Err(cause)
    }

    /// Runs a module on a host, at most once. If the connection is lost, a new one fetches the result, or repeats a
    /// request that did not arrive.
    fn run_remotely(
        &self,
        target: &Target,
        call: Call,
        outage_timeout: Duration,
        request: impl FnOnce(Box<Call>) -> HostRequest,
    ) -> Result<Map<String, Value>, Unreachable> {
        let files = Transfers { host: target.host.clone(), files: OfferedFiles::of_call(&call) };
        let (module, request) = (call.module.clone(), request(Box::new(call)));
        let lost = |cause: &str| Unreachable(lost_connection(&module, cause));
        let mut slot = self.slot(target);
        let mut process = self.take_process(&mut slot, target, outage_timeout)?;
        let mut reconnects = 0;
        loop {
            let _running = RunningModule::begin(&target.host, &module);
            let reply = process.ask(&request, &files);
            let (target, position) = (target.clone(), process.position());
            let mut pending = PendingRequest { target, position, outage_timeout, reconnects };
            let result;
            (process, result) =
                self.recover(process, reply, &mut pending, &files).map_err(|cause| lost(&cause))?;
            if let Some(result) = result {
                *slot = Some(process);
                return Ok(result);
            }
            if pending.reconnects == reconnects {
                process.abandon();
                return Err(lost(UNEXPECTED));
            }
            reconnects = pending.reconnects;
        }
    }

    /// Removes the password for a host that must not get it.
    fn user_for(&self, target: &Target, user: Option<Become>) -> Option<Become> {
        if self.connector.may_get_passwords(&target.host) {
            return user;
        }
        user.map(|user| Become { password: None, ..user })
    }

    fn run_locally(
        &self,
        call: Call,
        user: Option<Become>,
    ) -> (Map<String, Value>, PredictedFiles) {
        let _running = RunningModule::begin("this machine", &call.module);
        self.worker.run(call, user.as_ref())
    }
}

fn lost_connection(module: &str, cause: &str) -> String {
    format!(
        "the connection was lost: {cause}; the module '{module}' may have run, or may still run"
    )
}

/// What a new connection needs to fetch a reply.
struct PendingRequest {
    target: Target,
    position: JournalPosition,
    outage_timeout: Duration,
    reconnects: u32,
}

/// The results of [`HostRequest::Items`].
struct RunningItems<'a> {
    sessions: &'a HostSessions,
    slot: OwnedMutexGuard<Option<HostProcess>>,
    request: PendingRequest,
    module: String,
    count: usize,
    send_error: Option<String>,
    /// The process in the slot is not the one that has received the request.
    has_reconnected: bool,
    /// `None` after the last reply.
    running: Option<RunningModule>,
}

impl Iterator for RunningItems<'_> {
    type Item = Result<Map<String, Value>, Unreachable>;

    fn next(&mut self) -> Option<Self::Item> {
        let running = self.running.take()?;
        let (mut process, files) = (self.slot.take()?, OfferedFiles::default());
        let reply = match self.send_error.take() {
            Some(cause) => Err(cause),
            None if self.has_reconnected => {
                process.ask(&HostRequest::Follow(self.request.position.clone()), &files)
            }
            None => process.receive(&files),
        };
        let received = self.sessions.recover(process, reply, &mut self.request, &files);
        self.has_reconnected |= std::mem::take(&mut self.request.reconnects) > 0;
        self.request.position.item += 1;
        let is_last = self.request.position.item >= self.count;
        match received {
            Ok((process, result)) => {
                *self.slot = Some(process);
                if result.is_some() && !is_last {
                    self.running = Some(running);
                }
                result.map(Ok)
            }
            Err(cause) => {
                let others = if is_last { "" } else { ", also for the next items of the loop" };
                Some(Err(Unreachable(lost_connection(&self.module, &cause) + others)))
            }
        }
    }
}

impl Drop for RunningItems<'_> {
    /// The next request must not get the replies to this one.
    fn drop(&mut self) {
        self.for_each(drop);
    }
}

impl Hosts for HostSessions {
    fn run_task(
        &self,
        target: &Target,
        mut call: Call,
        user: Option<Become>,
        predicts: bool,
    ) -> Result<Map<String, Value>, Unreachable> {
        if !target.is_local {
            let user = self.user_for(target, user);
            let request = |call| HostRequest::Task { call, user, predicts };
            return self.run_remotely(target, call, OUTAGE_TIMEOUT, request);
        }
        let predicted = || self.predicted.lock().unwrap_or_else(PoisonError::into_inner);
        call.predicted = predicted().remove(&target.host).unwrap_or_default();
        let (result, files) = self.run_locally(call, user);
        if predicts {
            predicted().insert(target.host.clone(), files);
        }
        Ok(result)
    }

    fn run_items(&self, target: &Target, calls: Vec<ItemCall>, predicts: bool) -> ItemResults<'_> {
        let Some(module) = calls.first().map(|item| item.call.module.clone()) else {
            return Box::new(std::iter::empty());
        };
        let mut slot = self.slot(target);
        let mut process = match self.take_process(&mut slot, target, OUTAGE_TIMEOUT) {
            Ok(process) => process,
            Err(error) => return Box::new(std::iter::once(Err(error))),
        };
        let for_host = |item: ItemCall| ItemCall { user: self.user_for(target, item.user), ..item };
        let (count, calls) = (calls.len(), calls.into_iter().map(for_host).collect());
        let running = Some(RunningModule::begin(&target.host, &module));
        let send_error = process.send(&HostRequest::Items { calls, predicts }).err();
        let request = PendingRequest {
            target: target.clone(),
            position: process.position(),
            outage_timeout: OUTAGE_TIMEOUT,
            reconnects: 0,
        };
        *slot = Some(process);
        Box::new(RunningItems {
            sessions: self,
            slot,
            request,
            module,
            count,
            send_error,
            has_reconnected: false,
            running,
        })
    }

    fn lookahead_time(&self) -> Duration {
        LOOKAHEAD_TIME
    }

    fn call(
        &self,
        target: &Target,
        call: Call,
        user: Option<Become>,
    ) -> Result<Map<String, Value>, Unreachable> {
        if target.is_local {
            return Ok(self.run_locally(call, user).0);
        }
        let user = self.user_for(target, user);
        // `reboot` and `wait_for_connection` have their own time limits.
        self.run_remotely(target, call, Duration::ZERO, |call| HostRequest::Call { call, user })
    }

    fn set_pending_handlers(&self, host: &str, names: Vec<String>) {
        pending_handlers().insert(host.to_owned(), names);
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
