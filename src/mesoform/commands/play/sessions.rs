//! Runs playbook tasks, either on this machine or in processes on remote hosts.

use super::connector::Connector;
use super::host::{HostReply, HostRequest};
use super::host_process::HostProcess;
use super::interrupt::{RunningModule, pending_handlers};
use super::transfers::Transfers;
use mesoform_backoff::Backoff;
use mesoform_modules::{Become, Call, OfferedFiles, PredictedFiles, Worker};
use mesoform_playbook::run::{Hosts, Target, Unreachable};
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
        let lost = |cause: &str| {
            Unreachable(format!(
                "the connection was lost: {cause}; the module '{module}' may have run, or may still run"
            ))
        };
        let mut slot = self.slot(target);
        let mut timeout = Duration::ZERO;
        if let Some(ended) = slot.take_if(HostProcess::has_ended) {
            ended.abandon();
            timeout = outage_timeout;
        }
        let mut process =
            slot.take().map_or_else(|| self.reconnect(target, timeout), Ok).map_err(Unreachable)?;
        let mut reconnects = 0;
        loop {
            let _running = RunningModule::begin(&target.host, &module);
            let mut reply = process.ask(&request, &files);
            let follow = HostRequest::Follow(process.position());
            let reconnects_before = reconnects;
            while let Err(cause) = reply {
                process.abandon();
                // A new process would not know the files that check mode has predicted.
                if self.check || reconnects == MAX_RECONNECTS {
                    return Err(lost(&cause));
                }
                reconnects += 1;
                process = self.reconnect(target, outage_timeout).map_err(|_| lost(&cause))?;
                reply = process.ask(&follow, &files);
            }
            let cause = match reply {
                Ok(HostReply::Result(result)) => {
                    *slot = Some(process);
                    return Ok(result);
                }
                Ok(HostReply::NotStarted) if reconnects > reconnects_before => continue,
                Ok(HostReply::Failed(cause)) => cause,
                _ => "the host sent an unexpected message".to_owned(),
            };
            process.abandon();
            return Err(lost(&cause));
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
