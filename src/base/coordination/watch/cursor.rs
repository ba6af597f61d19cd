use super::WatchEvent;
use crate::Position;
use mesoform_etcd::pb::{WatchCreateRequest, WatchResponse};

/// The position of a watch, from which it can continue at any voter (server of the store).
#[derive(Debug, Clone)]
pub(crate) struct Cursor {
    key: Vec<u8>,
    range_end: Vec<u8>,
    /// The next revision to deliver; 0: unknown until the first response.
    next: i64,
    /// The id of the quorum (the key-value store) that the revisions belong to; 0: unknown until
    /// the first response.
    quorum_id: u64,
}

/// What to do after a response.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Deliver these events and continue.
    Deliver(Vec<WatchEvent>),
    /// Deliver this event and end the watch.
    End(WatchEvent),
    /// The voter has cancelled the watch for this reason: start it again, perhaps at another voter.
    Reopen(String),
}

impl Cursor {
    /// Creates a cursor for the keys from `key` to `range_end`, or only `key` if `range_end` is
    /// empty.
    pub(crate) fn new(key: Vec<u8>, range_end: Vec<u8>, from: Position) -> Self {
        Self { key, range_end, next: from.revision.max(0), quorum_id: from.quorum_id }
    }

    /// The request that continues the watch.
    pub(crate) fn request(&self) -> WatchCreateRequest {
        WatchCreateRequest {
            key: self.key.clone().into(),
            range_end: self.range_end.clone().into(),
            start_revision: self.next,
            progress_notify: true,
            ..Default::default()
        }
    }

    /// Handles a response.
    pub(crate) fn handle(&mut self, answer: WatchResponse) -> Step {
        if answer.compact_revision > 0 {
            return Step::End(WatchEvent::Compacted { revision: answer.compact_revision });
        }
        if answer.canceled {
            return Step::Reopen(answer.cancel_reason);
        }
        let revision = answer.header.map_or(0, |header| header.revision);
        if self.check_for_new_quorum(&answer) {
            return Step::End(WatchEvent::Compacted { revision });
        }
        if answer.created {
            // Record the start revision, so that no event is missed if the connection fails before
            // the first event.
            if self.next == 0 {
                self.next = revision + 1;
            }
            return Step::Deliver(Vec::new());
        }
        let no_events = answer.events.is_empty();
        let delivered = self.new_events(answer);
        if no_events {
            // A progress notification: all events up to the header's revision were sent.
            self.next = self.next.max(revision + 1);
        }
        Step::Deliver(delivered)
    }

    /// Remembers the first quorum id, and returns whether the response has a different one. The revisions of a new
    /// quorum are lower, so the watch would miss events until they reach `next`. The caller must list the keys again.
    fn check_for_new_quorum(&mut self, answer: &WatchResponse) -> bool {
        let quorum_id = answer.header.map_or(0, |header| header.cluster_id);
        if self.quorum_id == 0 {
            self.quorum_id = quorum_id;
        }
        quorum_id != 0 && quorum_id != self.quorum_id
    }

    /// The events that were not delivered yet. All events of a revision are in one response, since the request
    /// does not ask for fragments.
    fn new_events(&mut self, answer: WatchResponse) -> Vec<WatchEvent> {
        let first = self.next;
        let mut delivered = Vec::with_capacity(answer.events.len());
        for (revision, event) in answer.events.into_iter().filter_map(WatchEvent::read) {
            if revision >= first {
                self.next = self.next.max(revision + 1);
                delivered.push(event);
            }
        }
        delivered
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_etcd::pb::{Event, EventType, KeyValue, ResponseHeader};
    use proptest::prelude::*;

    fn from(revision: i64) -> Position {
        Position { quorum_id: 0, revision }
    }

    fn header(revision: i64) -> Option<ResponseHeader> {
        Some(ResponseHeader { revision, ..Default::default() })
    }

    /// Deletes the key `a` if `key` is 0, and otherwise puts one of the keys after it.
    fn change(revision: i64, key: u8) -> Event {
        let kv =
            KeyValue { key: vec![b'a' + key].into(), mod_revision: revision, ..Default::default() };
        let kind = if key == 0 { EventType::Delete } else { EventType::Put };
        Event { r#type: kind.into(), kv: Some(kv), prev_kv: None }
    }

    fn created(revision: i64) -> WatchResponse {
        WatchResponse { header: header(revision), created: true, ..Default::default() }
    }

    /// The changed keys of each revision.
    fn history() -> impl Strategy<Value = Vec<Vec<u8>>> {
        proptest::collection::vec(proptest::collection::btree_set(0_u8..4, 1..4), 1..30)
            .prop_map(|all| all.into_iter().map(|keys| keys.into_iter().collect()).collect())
    }

    /// A voter's responses for the revisions from `from` to `upto`, with `batch` revisions in each.
    fn answers(history: &[Vec<u8>], from: i64, upto: usize, batch: usize) -> Vec<WatchResponse> {
        let from = usize::try_from(from).unwrap().max(1);
        let revisions: Vec<usize> = (from..=upto).collect();
        let events = |revision: &usize| -> Vec<Event> {
            let keys = &history[*revision - 1];
            keys.iter().map(|key| change(*revision as i64, *key)).collect()
        };
        revisions
            .chunks(batch)
            .map(|chunk| WatchResponse {
                header: header(upto as i64),
                events: chunk.iter().flat_map(events).collect(),
                ..Default::default()
            })
            .collect()
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

        /// The stream breaks several times, and each voter may lag behind the previous one. Each of the `breaks` has the
        /// number of revisions in a response, the number of responses before the stream breaks, the voter's last
        /// revision, and whether the voter ignores the requested start.
        #[test]
        fn all_events_are_delivered_once_in_order(
            history in history(),
            breaks in proptest::collection::vec((1_usize..4, 0_usize..6, 0_usize..30, any::<bool>()), 0..12),
        ) {
            let mut cursor = Cursor::new(b"a".to_vec(), b"z".to_vec(), from(1));
            let mut delivered_events = Vec::new();
            let complete = (1, usize::MAX, history.len(), false);
            for (batch, received, upto, ignores_start) in breaks.into_iter().chain([complete]) {
                let upto = upto.min(history.len());
                // The voter may also send earlier revisions than requested.
                let from = if ignores_start { 1 } else { cursor.request().start_revision };
                cursor.handle(created(upto as i64));
                for answer in answers(&history, from, upto, batch).into_iter().take(received) {
                    match cursor.handle(answer) {
                        Step::Deliver(events) => delivered_events.extend(events),
                        other => prop_assert!(false, "{other:?}"),
                    }
                }
            }
            let all: Vec<WatchEvent> = history
                .iter()
                .enumerate()
                .flat_map(|(at, keys)| keys.iter().map(move |key| change(at as i64 + 1, *key)))
                .filter_map(|event| WatchEvent::read(event).map(|(_, event)| event))
                .collect();
            prop_assert_eq!(delivered_events, all);
        }
    }

    #[test]
    fn watch_from_now_keeps_its_start_after_reconnect() {
        let mut cursor = Cursor::new(b"a".to_vec(), Vec::new(), Position::NOW);
        assert_eq!(cursor.request().start_revision, 0);
        cursor.handle(created(7));
        assert_eq!(cursor.request().start_revision, 8);
        cursor.handle(created(9));
        assert_eq!(cursor.request().start_revision, 8);
    }

    #[test]
    fn watch_ends_when_the_cluster_id_changes() {
        let response_of = |cluster_id, revision| WatchResponse {
            header: Some(ResponseHeader { cluster_id, revision, ..Default::default() }),
            created: true,
            ..Default::default()
        };
        let mut cursor = Cursor::new(b"a".to_vec(), Vec::new(), from(90));
        assert_eq!(cursor.handle(response_of(7, 100)), Step::Deliver(Vec::new()));
        assert_eq!(
            cursor.handle(response_of(7, 80)),
            Step::Deliver(Vec::new()),
            "the response of an outdated voter is ignored"
        );
        assert_eq!(
            cursor.handle(response_of(0, 0)),
            Step::Deliver(Vec::new()),
            "the voter does not know its cluster yet"
        );
        assert_eq!(
            cursor.handle(response_of(8, 3)),
            Step::End(WatchEvent::Compacted { revision: 3 })
        );
        // The watch resumes from a listing in the quorum 7, but the quorum 8 answers.
        let listed = Position { quorum_id: 7, revision: 90 };
        let mut resumed = Cursor::new(b"a".to_vec(), Vec::new(), listed.next());
        assert_eq!(
            resumed.handle(response_of(8, 100)),
            Step::End(WatchEvent::Compacted { revision: 100 })
        );
    }

    #[test]
    fn progress_moves_the_cursor_and_compaction_ends_it() {
        let mut cursor = Cursor::new(b"a".to_vec(), Vec::new(), from(3));
        cursor.handle(WatchResponse { header: header(10), ..Default::default() });
        assert_eq!(cursor.request().start_revision, 11);
        let cancelled = WatchResponse {
            canceled: true,
            cancel_reason: "etcdserver: no leader".into(),
            ..Default::default()
        };
        assert_eq!(cursor.handle(cancelled), Step::Reopen("etcdserver: no leader".into()));
        let compacted =
            WatchResponse { canceled: true, compact_revision: 20, ..Default::default() };
        assert_eq!(cursor.handle(compacted), Step::End(WatchEvent::Compacted { revision: 20 }));
    }
}
