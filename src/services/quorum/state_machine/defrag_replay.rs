use super::entries::DecodedEntries;
use super::{DefragmentError, State};
use std::sync::{MutexGuard, PoisonError};

/// Memory limit for the recorded entries. A defragmentation fails if more is written while it copies.
const MAX_BYTES: usize = 64 * 1024 * 1024;

/// The log entries that were applied since a defragmentation has started its copy. Applying them to
/// the copy gives the same results, since a result depends only on the state machine and the entry.
#[derive(Default)]
pub struct DefragReplay {
    batches: Vec<DecodedEntries>,
    bytes: usize,
    loss_reason: Option<LossReason>,
}

/// Why the recorded entries were discarded.
#[derive(Clone, Copy)]
enum LossReason {
    TooManyWrites,
    /// A snapshot has replaced the state machine.
    Replaced,
}

impl DefragReplay {
    fn check(&self) -> Result<(), DefragmentError> {
        match self.loss_reason {
            None => Ok(()),
            Some(LossReason::TooManyWrites) => Err(DefragmentError::TooManyWrites),
            Some(LossReason::Replaced) => Err(DefragmentError::Replaced),
        }
    }
}

impl State {
    fn replay_buffer(&self) -> MutexGuard<'_, Option<DefragReplay>> {
        self.replay_buffer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts to record all applied entries.
    pub(super) fn start_recording(&self) {
        *self.replay_buffer() = Some(DefragReplay::default());
    }

    pub(super) fn stop_recording(&self) {
        *self.replay_buffer() = None;
    }

    /// Records applied entries if a defragmentation needs them.
    pub(super) fn record_for_defragmentation(&self, decoded: DecodedEntries) {
        let mut replay = self.replay_buffer();
        let Some(replay) = replay.as_mut().filter(|replay| replay.loss_reason.is_none()) else {
            return;
        };
        replay.bytes += decoded.memory_size();
        replay.batches.push(decoded);
        if replay.bytes > MAX_BYTES {
            *replay = DefragReplay {
                loss_reason: Some(LossReason::TooManyWrites),
                ..DefragReplay::default()
            };
        }
    }

    /// Must be called when a snapshot has replaced the state machine.
    pub(super) fn mark_replaced(&self) {
        if let Some(replay) = self.replay_buffer().as_mut() {
            *replay =
                DefragReplay { loss_reason: Some(LossReason::Replaced), ..DefragReplay::default() };
        }
    }

    /// Checks that the recorded entries are complete.
    ///
    /// # Errors
    /// Too much was written, or the state machine was replaced.
    pub(super) fn check_recording(&self) -> Result<(), DefragmentError> {
        self.replay_buffer().as_ref().map_or(Ok(()), DefragReplay::check)
    }

    /// Returns the entries that were recorded since the last call.
    ///
    /// # Errors
    /// See [`Self::check_recording`].
    pub(super) fn take_recorded(&self) -> Result<Vec<DecodedEntries>, DefragmentError> {
        let mut replay = self.replay_buffer();
        let Some(replay) = replay.as_mut() else { return Ok(Vec::new()) };
        // Check and take under the same lock, so that entries cannot be discarded unnoticed in
        // between.
        replay.check()?;
        replay.bytes = 0;
        Ok(std::mem::take(&mut replay.batches))
    }
}
