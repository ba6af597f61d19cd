use super::heartbeat::OperatorHeartbeat;
use crate::state::StateDir;
use crate::{ApplyError, Result, lock, runs};
use mesoform_plan::{LastRun, Lock};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

/// One sixth of the lock's TTL.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(Lock::RENEWAL_MS.unsigned_abs());

/// Holds the lock of the host and renews it until dropped. Without [`Self::release`], the lock then expires.
pub struct HeldLock {
    state: StateDir,
    heartbeat: Arc<OperatorHeartbeat>,
    /// The lock or, once it is lost, the error of the failed renewal.
    held: Arc<Mutex<Result<Lock>>>,
    /// Dropping the sender ends the thread.
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl HeldLock {
    /// `heartbeat` tracks the operator's messages; the lock records the time of the last one.
    pub fn take(
        state: &StateDir,
        owner: &str,
        run_id: &str,
        heartbeat: &Arc<OperatorHeartbeat>,
    ) -> Result<Self> {
        let taken = lock::take(state, owner, run_id, heartbeat.idle_time())?;
        let held = Arc::new(Mutex::new(Ok(taken)));
        let (stop, stopped) = channel();
        let (renewed_lock, state_dir, operator) = (held.clone(), state.clone(), heartbeat.clone());
        let thread = std::thread::spawn(move || {
            while stopped.recv_timeout(RENEWAL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                renew(&state_dir, &renewed_lock, &operator);
            }
        });
        let (state, heartbeat) = (state.clone(), heartbeat.clone());
        Ok(Self { state, heartbeat, held, stop: Some(stop), thread: Some(thread) })
    }

    /// Same as [`Self::take`], for changes that the host makes by itself. Fails while a job is
    /// active, since a job can outlive the lock of its session.
    pub fn take_without_operator(state: &StateDir, owner: &str, run_id: &str) -> Result<Self> {
        let held_lock = Self::take(state, owner, run_id, &OperatorHeartbeat::with_system_clock())?;
        match runs::resolve_last_run(state) {
            Ok(Some(LastRun { id, outcome: None })) => {
                held_lock.release()?;
                Err(ApplyError::JobStillRuns { id })
            }
            Ok(_) => Ok(held_lock),
            Err(error) => {
                held_lock.release()?;
                Err(error)
            }
        }
    }

    /// Renews the lock at once. Fails if another session has taken it.
    pub fn renew(&self) -> Result<Lock> {
        renew(&self.state, &self.held, &self.heartbeat);
        self.current()
    }

    /// The lock as it was last taken or renewed.
    pub fn current(&self) -> Result<Lock> {
        match &*current_lock(&self.held) {
            Ok(lock) => Ok(lock.clone()),
            Err(ApplyError::LockLost { by }) => Err(ApplyError::LockLost { by: by.clone() }),
            Err(_) => Err(ApplyError::LockLost { by: None }),
        }
    }

    pub fn release(mut self) -> Result<()> {
        self.stop_renewing();
        match &*current_lock(&self.held) {
            Ok(lock) => lock::release(&self.state, lock),
            Err(_) => Ok(()),
        }
    }

    /// Lets the lock expire instead of releasing it, because a job is still active.
    pub fn abandon(mut self) {
        self.stop_renewing();
    }

    fn stop_renewing(&mut self) {
        drop(self.stop.take());
        drop(self.thread.take().map(JoinHandle::join));
    }
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        self.stop_renewing();
    }
}

/// Renews the lock, unless it is lost. After an IO error, such as a full disk, the next renewal may succeed. All other
/// errors mean that the lock is lost.
fn renew(state: &StateDir, held: &Mutex<Result<Lock>>, heartbeat: &OperatorHeartbeat) {
    let mut held = current_lock(held);
    let Ok(lock) = &*held else { return };
    match lock::renew(state, lock, heartbeat.idle_time()) {
        Err(ApplyError::Io { .. }) => {}
        renewed => *held = renewed,
    }
}

fn current_lock(held: &Mutex<Result<Lock>>) -> MutexGuard<'_, Result<Lock>> {
    held.lock().unwrap_or_else(PoisonError::into_inner)
}
