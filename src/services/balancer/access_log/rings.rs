//! Keeps the last entries of each app. Its failures, and the refusals of clients, each have a ring of
//! their own, so that a busy app does not lose them within a second.

use super::Entry;
use mesoform_api::Timestamp;
use mesoform_api::requests::MAX_REQUESTS;
use mesoform_endpoints::access_log::LogQuery;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The entries of all apps together, with about 250 bytes each.
const CAPACITY: usize = 50_000;
/// With very many apps, this outranks [`CAPACITY`].
const MIN_PER_APP: usize = 25;
/// One in this many entries of an app is reserved for failures, and as many for refusals.
const ERROR_SHARE: usize = 10;

#[derive(Debug, Default)]
pub(super) struct Rings {
    /// The failures, the refusals, and the other entries. `None`: requests for no app.
    by_app: BTreeMap<Option<Arc<str>>, [Ring; 3]>,
    count: u64,
    /// The number of the last entry after which some were dropped.
    last_loss: Option<u64>,
}

#[derive(Debug, Default)]
struct Ring {
    records: VecDeque<Record>,
    last_removed: u64,
}

#[derive(Debug)]
pub(super) struct Record {
    number: u64,
    pub time: Timestamp,
    pub entry: Entry,
}

impl Rings {
    pub fn add(&mut self, entry: Entry, time: Timestamp) {
        if !self.by_app.contains_key(&entry.app) {
            self.by_app.insert(entry.app.clone(), Default::default());
            let lengths = self.lengths();
            let rings = self.by_app.values_mut().flat_map(|rings| rings.iter_mut().zip(lengths));
            rings.for_each(|(ring, length)| ring.shrink_to(length));
        }
        let kind = if entry.has_failed { 0 } else { 1 + usize::from(entry.cause.is_none()) };
        let lengths = self.lengths();
        let Some(rings) = self.by_app.get_mut(&entry.app) else { return };
        self.count += 1;
        rings[kind].keep_last(lengths[kind] - 1);
        rings[kind].records.push_back(Record { number: self.count, time, entry });
    }

    fn lengths(&self) -> [usize; 3] {
        let per_app = (CAPACITY / self.by_app.len().max(1)).clamp(MIN_PER_APP, MAX_REQUESTS);
        let errors = per_app / ERROR_SHARE;
        [errors, errors, per_app - 2 * errors]
    }

    pub fn count(&self) -> u64 {
        self.count
    }

    pub fn note_loss(&mut self) {
        self.count += 1;
        self.last_loss = Some(self.count);
    }

    pub fn retain(&mut self, exists: impl Fn(&str) -> bool) {
        self.by_app.retain(|app, _| app.as_deref().is_none_or(&exists));
    }

    /// The last records with numbers above `after`, and whether any of those are missing.
    pub fn read(&self, query: &LogQuery, after: u64) -> (Vec<&Record>, bool) {
        let is_selected = |app: &Option<Arc<str>>| {
            let rest = app.as_deref().and_then(|app| app.strip_prefix(&query.path));
            query.path == "/" || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let kinds = if query.only_errors { 2 } else { 3 };
        let selected = self.by_app.iter().filter(|(app, _)| is_selected(app));
        let (mut records, mut has_gap) = (Vec::new(), self.last_loss > Some(after));
        for ring in selected.flat_map(|(_, rings)| &rings[..kinds]) {
            records.extend(ring.records.iter().rev().take_while(|record| record.number > after));
            has_gap |= ring.last_removed > after;
        }
        records.sort_unstable_by_key(|record| record.number);
        has_gap |= records.drain(..records.len().saturating_sub(query.tail)).count() > 0;
        (records, has_gap)
    }
}

impl Ring {
    fn keep_last(&mut self, length: usize) {
        while self.records.len() > length {
            self.last_removed = self.records.pop_front().map_or(0, |record| record.number);
        }
    }

    fn shrink_to(&mut self, length: usize) {
        self.keep_last(length);
        self.records.shrink_to(2 * length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Instant;

    fn add(rings: &mut Rings, app: &str, count: usize, has_failed: bool) {
        for _ in 0..count {
            let mut entry = Entry::new([127, 0, 0, 1].into(), Instant::now());
            (entry.app, entry.has_failed) = (Some(app.into()), has_failed);
            rings.add(entry, Timestamp::default());
        }
    }

    fn read(rings: &Rings, path: &str, only_errors: bool, after: u64) -> (usize, bool) {
        let query =
            LogQuery { path: path.into(), tail: usize::MAX, only_errors, after: Vec::new() };
        let (records, has_gap) = rings.read(&query, after);
        (records.len(), has_gap)
    }

    #[test]
    fn a_flood_displaces_neither_errors_nor_other_apps() {
        let mut rings = Rings::default();
        add(&mut rings, "/shop/quiet", 3, false);
        add(&mut rings, "/shopping", 2, true);
        add(&mut rings, "/shopping", 20_000, false);
        assert_eq!(read(&rings, "/shop", false, 0), (3, false));
        assert_eq!(read(&rings, "/shopping", true, 0), (2, false));
        assert_eq!(read(&rings, "/shopping", false, 0), (4002, true));
        assert_eq!(read(&rings, "/", false, rings.count() - 10), (10, false));
    }

    #[test]
    fn refusals_displace_no_failure() {
        let mut rings = Rings::default();
        add(&mut rings, "/web", 1, true);
        for _ in 0..2000 {
            let mut entry = Entry::new([127, 0, 0, 1].into(), Instant::now());
            (entry.app, entry.cause) = (Some("/web".into()), Some("No password.".into()));
            rings.add(entry, Timestamp::default());
        }
        assert_eq!(read(&rings, "/web", true, 0).0, 501);
    }

    #[test]
    fn all_apps_together_have_a_limit() {
        let mut rings = Rings::default();
        (0..40).for_each(|app| add(&mut rings, &format!("/app{app}"), 2500, false));
        assert_eq!(read(&rings, "/", false, 0).0, CAPACITY - 2 * CAPACITY / ERROR_SHARE);
    }
}
