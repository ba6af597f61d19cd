//! The lock file of this host. Only the operator who holds the lock can change the host.

use crate::state::{StateDir, write_unflushed};
use crate::{ApplyError, Result};
use mesoform_plan::Lock;
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use std::fs::File;
use std::io;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Processes hold the `flock` only while they read and replace the lock file.
const FLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the host's time as a Unix timestamp in milliseconds.
pub fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// Takes the lock of the host if it is free, or if the same `owner` holds it for the same run.
/// `idle_time`: time since the operator sent the last message.
pub fn take(state: &StateDir, owner: &str, run_id: &str, idle_time: Duration) -> Result<Lock> {
    state.prepare()?;
    let _flock = flock_folder(state)?;
    let now_ms = now_ms();
    let held = read(state)?.filter(|lock| lock.is_valid_at(now_ms));
    let is_own = held.as_ref().is_some_and(|lock| lock.owner == owner && lock.run_id == run_id);
    let since_ms = match held {
        Some(lock) if !is_own => return Err(ApplyError::LockBusy { lock, now_ms }),
        Some(lock) => lock.since_ms,
        None => now_ms,
    };
    let lock = Lock {
        owner: owner.into(),
        run_id: run_id.into(),
        session: uuid::Uuid::new_v4().to_string(),
        since_ms,
        // `with_new_expiry` sets both times.
        expires_ms: now_ms,
        last_message_ms: None,
    };
    store(state, with_new_expiry(lock, now_ms, idle_time))
}

pub fn renew(state: &StateDir, own_lock: &Lock, idle_time: Duration) -> Result<Lock> {
    let _flock = flock_folder(state)?;
    match read(state)? {
        Some(lock) if is_same_lock(&lock, own_lock) => {
            store(state, with_new_expiry(lock, now_ms(), idle_time))
        }
        other => Err(ApplyError::LockLost { by: other }),
    }
}

/// Releases the lock. Does nothing if another session holds it, or if uninstalling mesoform has
/// removed the lock file.
pub fn release(state: &StateDir, own_lock: &Lock) -> Result<()> {
    if !state.lock_file().exists() {
        return Ok(());
    }
    let _flock = flock_folder(state)?;
    if read(state)?.is_some_and(|lock| is_same_lock(&lock, own_lock)) {
        std::fs::remove_file(state.lock_file())
            .map_err(ApplyError::io("remove", state.lock_file()))?;
    }
    Ok(())
}

fn is_same_lock(one: &Lock, other: &Lock) -> bool {
    (&one.owner, &one.run_id, &one.session) == (&other.owner, &other.run_id, &other.session)
}

fn with_new_expiry(lock: Lock, now_ms: i64, idle_time: Duration) -> Lock {
    let idle_ms = i64::try_from(idle_time.as_millis()).unwrap_or(i64::MAX);
    let last_message_ms = Some(now_ms.saturating_sub(idle_ms));
    Lock { expires_ms: now_ms + Lock::TTL_MS, last_message_ms, ..lock }
}

/// Allows one process at a time to read and replace the lock file. The kernel releases the `flock`
/// when the process ends.
fn flock_folder(state: &StateDir) -> Result<Flock<File>> {
    let folder = state.folder();
    let mut file = File::open(&folder).map_err(ApplyError::io("open", &folder))?;
    let deadline = Instant::now() + FLOCK_TIMEOUT;
    loop {
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(locked) => return Ok(locked),
            Err((unlocked, Errno::EWOULDBLOCK | Errno::EINTR)) if Instant::now() < deadline => {
                file = unlocked;
                std::thread::sleep(Duration::from_millis(2));
            }
            Err((_, errno)) => return Err(ApplyError::errno("lock", &folder)(errno)),
        }
    }
}

fn read(state: &StateDir) -> Result<Option<Lock>> {
    match std::fs::read(state.lock_file()) {
        // A lock file that a crash of the host has damaged counts as no lock.
        Ok(text) => Ok(serde_json::from_slice(&text).ok()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(ApplyError::io("read", state.lock_file())(error)),
    }
}

/// Writes the lock file without fsync: after a crash of the host, no session and no job is left
/// that needs the lock.
fn store(state: &StateDir, lock: Lock) -> Result<Lock> {
    let text = serde_json::to_string(&lock)
        .map_err(|error| ApplyError::io("write", state.lock_file())(error.into()))?;
    write_unflushed(&state.lock_file(), &format!("{text}\n"), 0o644)?;
    Ok(lock)
}
