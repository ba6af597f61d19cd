//! The latest requests of each app, in memory.
//!
//! The threads that serve connections only put each [`Entry`] into a queue, and drop it if that is
//! full. One task sorts the entries into the `rings` of their apps, counts them for canaries, and
//! reports `failures` in the service's log.

mod entry;
mod failures;
mod rings;

pub(crate) use entry::Entry;

use crate::metrics::Counter;
use failures::Failures;
use mesoform_api::Timestamp;
use mesoform_endpoints::Table;
use mesoform_endpoints::access_log::{CanaryQuery, LogPage, LogPosition, LogQuery, Tallies};
use rings::Rings;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// The queue holds the requests of one interval up to 650,000 requests a second.
const QUEUE_LENGTH: usize = 1 << 15;
const COLLECT_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(crate) struct AccessLog {
    queue: mpsc::Sender<Entry>,
    pub dropped: Counter,
    process: u32,
    collected: Mutex<Collected>,
}

#[derive(Debug)]
struct Collected {
    queue: mpsc::Receiver<Entry>,
    /// The value of [`AccessLog::dropped`] at the last collection.
    dropped: u64,
    rings: Rings,
    /// By app, with the version of its canary.
    canaries: HashMap<Arc<str>, (String, Tallies)>,
    failures: Failures,
}

impl Default for AccessLog {
    fn default() -> Self {
        let (sender, queue) = mpsc::channel(QUEUE_LENGTH);
        let (rings, canaries, failures) = Default::default();
        let collected = Mutex::new(Collected { queue, dropped: 0, rings, canaries, failures });
        Self { queue: sender, dropped: Counter::default(), process: rand::random(), collected }
    }
}

impl AccessLog {
    /// Never waits.
    pub fn add(&self, entry: Entry) {
        if self.queue.try_send(entry).is_err() {
            self.dropped.add(1);
        }
    }

    /// Never returns.
    pub async fn keep_collecting(&self) {
        loop {
            tokio::time::sleep(COLLECT_INTERVAL).await;
            let lines = self.collect().failures.take_due(Instant::now());
            lines.iter().for_each(|line| tracing::warn!("{line}"));
        }
    }

    /// Forgets the apps and the canaries that `table` lacks, and begins to count for new canaries.
    pub fn follow(&self, table: &Table) {
        let collected = &mut *self.collect();
        collected.rings.retain(|app| table.apps.contains_key(app));
        let mut old = std::mem::take(&mut collected.canaries);
        for (id, entry) in &table.apps {
            let Some(canary) = &entry.app.canary else { continue };
            let same = old.remove(id).filter(|(version, _)| *version == canary.version);
            let new = || (canary.version.clone(), Tallies::default());
            collected.canaries.insert(id.clone(), same.unwrap_or_else(new));
        }
    }

    /// `host` is the name of this balancer's host.
    pub fn read(&self, query: &LogQuery, host: &str) -> LogPage {
        let after = query.after.iter().find(|it| it.process == self.process);
        let rings = &self.collect().rings;
        let (records, has_gap) = rings.read(query, after.map_or(0, |it| it.number));
        LogPage {
            requests: records.iter().map(|record| record.entry.show(record.time, host)).collect(),
            end: LogPosition { process: self.process, number: rings.count() },
            has_gap,
        }
    }

    pub fn tallies(&self, query: &CanaryQuery) -> Tallies {
        let collected = self.collect();
        let found = collected.canaries.get(query.app.as_str());
        let found = found.filter(|(version, _)| *version == query.version);
        found.map(|(_, tallies)| tallies.clone()).unwrap_or_default()
    }

    /// Empties the queue.
    fn collect(&self) -> MutexGuard<'_, Collected> {
        let mut collected = self.collected.lock().unwrap_or_else(PoisonError::into_inner);
        let (now, wall) = (Instant::now(), Timestamp::now());
        for _ in 0..collected.queue.len() {
            let Ok(entry) = collected.queue.try_recv() else { break };
            let age = now.saturating_duration_since(entry.began).as_millis();
            collected.add(entry, wall.plus_millis(-i64::try_from(age).unwrap_or_default()));
        }
        let dropped = self.dropped.get();
        if std::mem::replace(&mut collected.dropped, dropped) != dropped {
            collected.rings.note_loss();
        }
        collected
    }
}

impl Collected {
    fn add(&mut self, entry: Entry, time: Timestamp) {
        if let (Some(app), Some(member)) = (&entry.app, &entry.member)
            && let Some((_, tallies)) = self.canaries.get_mut(app)
        {
            let tally = if member.is_canary { &mut tallies.canary } else { &mut tallies.stable };
            tally.record(entry.wait.unwrap_or(entry.duration), entry.has_failed);
        }
        self.failures.add(&entry);
        self.rings.add(entry, time);
    }
}
