use super::watcher::Watcher;
use crate::mvcc::Interval;
use bytes::Bytes;
use mesoform_etcd::pb::WatchCreateRequest;
use std::collections::BTreeMap;

/// The id in responses that belong to no watcher.
pub const NO_WATCH_ID: i64 = -1;
/// Largest number of watchers on one stream.
const MAX_WATCHERS: usize = 65_536;

/// The watchers of one stream.
#[derive(Default)]
pub struct Watchers {
    pub by_id: BTreeMap<i64, Watcher>,
    next_id: i64,
}

impl Watchers {
    /// Adds a watcher for the events from `next_revision` on, and returns its id.
    ///
    /// # Errors
    /// etcd's `cancel_reason` for the client.
    pub fn create(
        &mut self,
        request: &WatchCreateRequest,
        next_revision: i64,
    ) -> Result<i64, &'static str> {
        // Like in etcd, an empty key means the smallest possible key.
        let smallest = Bytes::from_static(&[0]);
        let key = if request.key.is_empty() { &smallest } else { &request.key };
        let interval = Interval::new(key, &request.range_end);
        if interval.is_empty() {
            return Err("mvcc: watcher range is empty");
        }
        if self.by_id.len() >= MAX_WATCHERS {
            return Err("etcdserver: too many watches on one stream");
        }
        let id = self.choose_id(request.watch_id)?;
        self.by_id.insert(id, Watcher::new(id, interval, next_revision, request));
        Ok(id)
    }

    fn choose_id(&mut self, wanted: i64) -> Result<i64, &'static str> {
        if wanted != 0 {
            let taken = self.by_id.contains_key(&wanted);
            return if taken {
                Err("mvcc: duplicate watch ID provided on the WatchStream")
            } else {
                Ok(wanted)
            };
        }
        while self.by_id.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        Ok(self.next_id - 1)
    }
}
