use crate::core::{State, View};
use crate::records::PREFIX;
use futures::StreamExt;
use mesoform_coordination::{Coordination, WatchEvent};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Delay after a failed attempt to read the records.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// A copy of the records in the key-value store, for a scheduler that does not lead. Clones share
/// the copy.
#[derive(Debug, Clone, Default)]
pub struct RecordsCopy(Arc<Mutex<Records>>);

#[derive(Debug, Default)]
struct Records {
    entries: BTreeMap<String, Vec<u8>>,
    /// Whether all records were read.
    is_complete: bool,
    /// The view of `entries`, if it was requested since the last change.
    view: Option<Arc<View>>,
}

impl RecordsCopy {
    /// Keeps the copy up to date until the future is dropped. Call [`Self::clear`] afterwards.
    pub async fn follow(&self, coordination: &Coordination) -> Infallible {
        loop {
            let (entries, position) = match coordination.list(PREFIX).await {
                Ok(listed) => listed,
                Err(error) => {
                    tracing::debug!(%error, "the records cannot be copied; trying again");
                    tokio::time::sleep(RETRY_DELAY).await;
                    continue;
                }
            };
            let entries = entries.into_iter().map(|entry| (entry.key, entry.value)).collect();
            *self.records() = Records { entries, is_complete: true, view: None };
            let mut changes = coordination.watch(PREFIX, position.next());
            while let Some(change) = changes.next().await {
                let mut records = self.records();
                records.view = None;
                match change {
                    WatchEvent::Put(entry) => drop(records.entries.insert(entry.key, entry.value)),
                    WatchEvent::Delete { key, .. } => drop(records.entries.remove(&key)),
                    WatchEvent::Compacted { .. } => break,
                }
            }
        }
    }

    pub fn clear(&self) {
        *self.records() = Records::default();
    }

    /// The view of the records. `None` if the copy is incomplete or a record is invalid.
    pub fn view(&self) -> Option<Arc<View>> {
        let mut records = self.records();
        if !records.is_complete {
            return None;
        }
        if records.view.is_none() {
            let entries = records.entries.iter();
            let state = State::load(entries.map(|(key, value)| (key.as_str(), value.as_slice())));
            records.view = Some(Arc::new(View::of_records(state.ok()?)));
        }
        records.view.clone()
    }

    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
impl RecordsCopy {
    /// Marks the copy as complete, even if it is empty.
    pub fn set_complete(&self) {
        self.records().is_complete = true;
    }
}
