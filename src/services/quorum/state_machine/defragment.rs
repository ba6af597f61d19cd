//! Defragments the state machine's database while it is in use.
//!
//! 1. The state machine is copied into a new file. Entries that are applied meanwhile are recorded.
//! 2. The recorded entries are applied to the copy in several rounds. Writes are blocked only
//!    during the last round.
//! 3. The new file replaces the old one. Readers that are still active continue in the old file.
//!
//! If the process is killed, the file at the database's usual path is complete, and the next start
//! removes an unfinished copy.

use super::State;
use super::defrag_copy::DefragCopy;
use crate::blocking::blocking;
use crate::disk_space::{Headroom, SpaceError};
use crate::mvcc::MvccError;
use redb::Database;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

/// Maximum number of rounds in which recorded entries are applied to the copy while writes
/// continue.
const CATCH_UP_ROUNDS: usize = 8;
/// Maximum number of checks whether readers still use the old file. Its space is freed when the
/// last reader ends.
const READER_CHECKS: usize = 200;
const READER_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Why the database was not defragmented. Its data are unchanged.
#[derive(Debug, Error)]
pub enum DefragmentError {
    #[error(transparent)]
    NoSpace(#[from] SpaceError),
    #[error(
        "too much was written during the defragmentation; try again when there are fewer writes"
    )]
    TooManyWrites,
    #[error("a snapshot has replaced the state during the defragmentation; try again")]
    Replaced,
    #[error("the service is shutting down")]
    ShuttingDown,
    #[error("the copy differs from the original, which stays in use")]
    Different,
    #[error("the new file cannot be written: {0}")]
    File(#[from] io::Error),
    #[error(transparent)]
    Storage(#[from] MvccError),
}

type Result<T, E = DefragmentError> = std::result::Result<T, E>;

/// Defragments the state machine's database. The work continues if the returned future is dropped.
///
/// # Errors
/// See [`DefragmentError`].
pub async fn defragment(
    state: Arc<State>,
    headroom: Headroom,
    stop_token: CancellationToken,
) -> Result<()> {
    let exclusive = state.defragmenting.clone().lock_owned().await;
    let task = tokio::spawn(async move {
        let _exclusive = exclusive;
        Defragmentation { state, headroom, stop_token }.run().await
    });
    task.await.unwrap_or_else(|e| Err(io::Error::other(e).into()))
}

impl State {
    pub fn is_being_defragmented(&self) -> bool {
        self.defragmenting.try_lock().is_err()
    }
}

struct Defragmentation {
    state: Arc<State>,
    headroom: Headroom,
    stop_token: CancellationToken,
}

impl Defragmentation {
    async fn run(self) -> Result<()> {
        let size_before = self.state.size();
        let mut copy = self.copy_state().await?;
        for _ in 0..CATCH_UP_ROUNDS {
            let was_behind;
            (copy, was_behind) = self.run_blocking(move || copy.catch_up()).await?;
            if !was_behind {
                break;
            }
        }
        let write_lock = self.state.write_lock.clone().lock_owned().await;
        let old = self.run_blocking(move || {
            let _lock = write_lock;
            copy.replace_original()
        });
        wait_for_readers(old.await?).await;
        let size_after = self.state.size();
        if size_after < size_before {
            tracing::info!(
                from = size_before,
                to = size_after,
                "defragmented the state's database (sizes in bytes)"
            );
        }
        Ok(())
    }

    /// Copies the current state, and starts to record the entries that are applied after it.
    async fn copy_state(&self) -> Result<DefragCopy> {
        let (state, space) = (self.state.clone(), self.headroom.clone());
        let copy = self.run_blocking(move || {
            space.check(state.measure_in_use()?)?;
            DefragCopy::create(state)
        });
        let copy = copy.await?;
        let view = {
            let _lock = self.state.write_lock.lock().await;
            copy.start_recording()?
        };
        let (stop_token, space) = (self.stop_token.clone(), self.headroom.clone());
        let copy_task = self.run_blocking(move || {
            copy.copy(&view, || {
                check_running(&stop_token)?;
                Ok(space.check(0)?)
            })
        });
        copy_task.await
    }

    /// Runs `work` on a thread that may block.
    async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let stop_token = self.stop_token.clone();
        let done = blocking(move || {
            check_running(&stop_token)?;
            work()
        });
        // This fails only if `work` panicked.
        done.await.unwrap_or_else(|e| Err(io::Error::other(e).into()))
    }
}

fn check_running(stop_token: &CancellationToken) -> Result<()> {
    if stop_token.is_cancelled() { Err(DefragmentError::ShuttingDown) } else { Ok(()) }
}

/// Waits until no reader uses the old file, at most two seconds.
async fn wait_for_readers(old: Arc<Database>) {
    for _ in 0..READER_CHECKS {
        if Arc::strong_count(&old) == 1 {
            break;
        }
        tokio::time::sleep(READER_CHECK_INTERVAL).await;
    }
    // Closing the file may block. An error has no effect, since the file is not used any more.
    let _ = blocking(move || drop(old)).await;
}
