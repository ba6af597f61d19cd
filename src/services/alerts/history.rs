//! Past events, in the quorum. Each kind has a ring of its own, so that a crash loop displaces no deployments.
//!
//! `/mesoform/history` has the number of events of each kind, and `/mesoform/history/KIND/SLOT` the number and the
//! JSON of an event.

use mesoform_api::monitoring::PastEvent;
use mesoform_coordination::{CasResult, Coordination, Op, Result};
use std::collections::BTreeMap;

const KEY: &str = "/mesoform/history";
const SLOTS: u64 = 1000;
/// Events in one transaction.
const MAX_BATCH: usize = 50;

#[derive(Debug, Clone)]
pub struct History(pub Coordination);

impl History {
    /// Stores the first events of `queue`, and removes them from it.
    /// # Errors
    /// The quorum does not answer, or refuses.
    pub async fn append(&self, queue: &mut Vec<PastEvent>) -> Result<()> {
        let entry = self.0.get(KEY).await?;
        let stored = entry.as_ref().and_then(|entry| serde_json::from_slice(&entry.value).ok());
        let (mut counts, mut puts): (BTreeMap<String, u64>, _) =
            (stored.unwrap_or_default(), Vec::new());
        for event in queue.iter().take(MAX_BATCH) {
            let value =
                serde_json::to_string(&(counts.values().sum::<u64>(), event)).unwrap_or_default();
            let count = counts.entry(event.kind.clone()).or_default();
            puts.push(Op::put(format!("{KEY}/{}/{}", event.kind, *count % SLOTS), value));
            *count += 1;
        }
        let (value, length) = (serde_json::to_string(&counts).unwrap_or_default(), puts.len());
        match self.0.compare_and_swap(KEY, value.clone(), entry.as_ref(), puts).await? {
            CasResult::Conflict(found)
                if found.as_ref().is_none_or(|it| it.value != value.as_bytes()) => {}
            _ => drop(queue.drain(..length)),
        }
        Ok(())
    }

    /// Oldest first.
    /// # Errors
    /// The quorum does not answer.
    pub async fn read(&self) -> Result<Vec<PastEvent>> {
        let (entries, _) = self.0.list(&format!("{KEY}/")).await?;
        let mut events: Vec<(u64, PastEvent)> =
            entries.iter().filter_map(|it| serde_json::from_slice(&it.value).ok()).collect();
        events.sort_by_key(|(number, event)| (event.timestamp, *number));
        Ok(events.into_iter().map(|(_, event)| event).collect())
    }
}
