use super::held_lock::HeldLock;
use super::input::{Incoming, Input};
use super::launch::JobLauncher;
use super::output::Output;
use crate::runs::RunFolder;
use crate::state::StateDir;
use crate::undo::Undo;
use crate::{ApplyError, Machine, Result, runs};
use mesoform_plan::{
    HEARTBEATS_SINCE, Lock, PROTOCOL, Plan, Reply, Request, Secret, SigningRequest,
};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// After the connection has ended, a session waits at most this long for its job.
const JOB_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A run that waits until the operator has signed its certificates. Its keys exist only in memory.
pub struct PendingRun {
    pub(super) run_id: String,
    pub(super) plan: Plan,
    pub(super) secrets: BTreeMap<String, Secret>,
    /// The requests for the certificates, each with its private key.
    pub(super) requests: Vec<(SigningRequest, Secret)>,
}

/// A session with one operator.
pub struct Session {
    pub(super) machine: Box<dyn Machine>,
    pub(super) state: StateDir,
    pub(super) launcher: Box<dyn JobLauncher>,
    pub(super) input: Input,
    pub(super) output: Output,
    pub(super) held_lock: Option<HeldLock>,
    pub(super) pending_run: Option<PendingRun>,
    /// Reverts the last plan that had changes.
    pub(super) undo: Option<Undo>,
    /// The runs whose systemd units still have to be removed.
    pub(super) ended_runs: Vec<RunFolder>,
}

impl Session {
    pub fn new(
        machine: Box<dyn Machine>,
        state: StateDir,
        launcher: Box<dyn JobLauncher>,
        input: Input,
        output: Output,
    ) -> Self {
        Self {
            machine,
            state,
            launcher,
            input,
            output,
            held_lock: None,
            pending_run: None,
            undo: None,
            ended_runs: Vec::new(),
        }
    }

    /// Answers requests until the connection ends.
    pub fn serve(mut self) -> Result<()> {
        let result = self.answer_all();
        self.release_lock();
        // Remove the units after the lock is released: systemd may take a while, and the next run
        // should not have to wait.
        self.ended_runs.iter().for_each(|run| self.launcher.remove_unit(run));
        result
    }

    fn answer_all(&mut self) -> Result<()> {
        let mut hello_received = false;
        loop {
            let line = match self.input.next() {
                Incoming::Line(line) => line,
                Incoming::TooLong => {
                    return self.refuse(protocol_error("a request line is too long"));
                }
                Incoming::End => return Ok(()),
            };
            let request: Request = match serde_json::from_slice(&line) {
                Ok(request) => request,
                Err(error) => {
                    self.refuse(protocol_error(&format!("this is not a valid request: {error}")))?;
                    continue;
                }
            };
            hello_received |= matches!(request, Request::Hello { .. });
            if !hello_received {
                return self.refuse(protocol_error("the first request must be hello"));
            }
            match self.answer(request) {
                Ok(reply) => self.output.send(&reply)?,
                Err(error) => self.refuse(error)?,
            }
        }
    }

    fn answer(&mut self, request: Request) -> Result<Reply> {
        match request {
            Request::Hello { protocol } => self.hello(protocol),
            Request::Observe { query } => {
                let observed = Box::new(self.machine.observe(&query)?);
                Ok(Reply::Observed { observed })
            }
            Request::Apply { run_id, plan, secrets } => self.apply(run_id, plan, secrets),
            Request::Undo { run_id } => self.undo_last_plan(run_id),
            Request::Document { run_id, document } => self.apply_document(&run_id, &document),
            Request::Certificates { run_id, chains } => {
                self.apply_with_certificates(&run_id, chains)
            }
            Request::Follow { run_id, offset } => {
                let run = RunFolder::of(&self.state, &run_id)?;
                self.follow(&run, offset)
            }
            Request::Start { units, restart, deadline_ms } => {
                self.start(&units, restart, Duration::from_millis(deadline_ms))
            }
            Request::Stop { units, deadline_ms } => {
                self.stop(units, Duration::from_millis(deadline_ms))
            }
            Request::Journal { unit, lines } => {
                let lines = self.machine.journal(&unit, lines)?;
                Ok(Reply::Journal { unit, lines })
            }
            Request::TakeLock { owner, run_id } => self.take_lock(&owner, &run_id),
            Request::RenewLock => Ok(Reply::Locked { lock: self.require_lock()? }),
            Request::ReleaseLock => self.unlock(),
            Request::Report => Ok(Reply::Reported { report: self.launcher.report()? }),
            // [`Input`] handles heartbeats.
            Request::Heartbeat => Err(protocol_error("a heartbeat is not a request")),
        }
    }

    fn hello(&self, protocol: u32) -> Result<Reply> {
        if protocol == 0 {
            return Err(ApplyError::Protocol { cause: "protocol 0 does not exist".to_owned() });
        }
        let protocol = protocol.min(PROTOCOL);
        if protocol >= HEARTBEATS_SINCE {
            self.input.heartbeat().expect_heartbeats();
        }
        Ok(Reply::Hello {
            protocol,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            last_run: runs::recorded_last_run(&self.state),
        })
    }

    fn take_lock(&mut self, owner: &str, run_id: &str) -> Result<Reply> {
        // Release the old lock first. Otherwise its renewal thread would renew the new lock, too.
        if let Some(old) = self.held_lock.take() {
            old.release()?;
        }
        let held_lock = HeldLock::take(&self.state, owner, run_id, self.input.heartbeat())?;
        // If a play has several names for this host, another session of the same run may already have taken over.
        let lock = held_lock.current()?;
        self.held_lock = Some(held_lock);
        Ok(Reply::Locked { lock })
    }

    fn unlock(&mut self) -> Result<Reply> {
        if let Some(held_lock) = self.held_lock.take() {
            held_lock.release()?;
        }
        Ok(Reply::Released)
    }

    /// Renews the lock. Requests that change the host call this first.
    pub(super) fn require_lock(&self) -> Result<Lock> {
        self.held_lock.as_ref().ok_or(ApplyError::NoLock)?.renew()
    }

    /// Sends an error as the reply. Fails only if the connection was closed.
    fn refuse(&mut self, error: ApplyError) -> Result<()> {
        let reply = match error {
            ApplyError::Closed => return Err(ApplyError::Closed),
            ApplyError::LockBusy { lock, now_ms } => {
                Reply::Busy { lock, now_ms, has_active_job: runs::is_job_running(&self.state) }
            }
            other => Reply::Failed { failure: other.failure() },
        };
        self.output.send(&reply)
    }

    /// Releases the lock after the end of the connection.
    ///
    /// Does nothing if the session has lost the lock: the last run may belong to another session, whose job is about to
    /// start. If a job is active, the session holds the lock until the job ends, so that no other run starts in the
    /// meantime. After [`JOB_TIMEOUT`], the session lets the host's lock expire, and only the job's
    /// own lock prevents other runs.
    fn release_lock(&mut self) {
        let Some(held_lock) = self.held_lock.take().filter(|lock| lock.renew().is_ok()) else {
            return;
        };
        let since = Instant::now();
        while self.is_job_running() && since.elapsed() < JOB_TIMEOUT {
            std::thread::sleep(POLL_INTERVAL);
        }
        if self.is_job_running() {
            held_lock.abandon();
        } else if let Err(error) = held_lock.release() {
            tracing::warn!(%error, "the lock remains until it expires");
        }
    }

    /// Whether the job of the last run is active. Records a killed job as interrupted.
    fn is_job_running(&self) -> bool {
        runs::resolve_last_run(&self.state)
            .is_ok_and(|run| run.is_some_and(|run| run.outcome.is_none()))
    }
}

fn protocol_error(cause: &str) -> ApplyError {
    ApplyError::Protocol { cause: cause.to_owned() }
}
