use axum::body::Bytes;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The limit is at least this many times the size of the newest body. Otherwise, if two clients
/// read different versions of a response larger than the limit, each new request would make the
/// server abort the other client's response.
const MIN_BODIES: usize = 4;

/// The large response bodies that all connections of a server are sending. Above the limit,
/// the oldest bodies are dropped, which aborts their responses. A body that many
/// connections send counts once.
#[derive(Debug)]
pub(crate) struct PendingResponses {
    limit: usize,
    bodies: Mutex<Bodies>,
}

#[derive(Debug, Default)]
struct Bodies {
    bytes: usize,
    /// By id, which increases: the oldest body comes first.
    pending: BTreeMap<u64, PendingBody>,
    /// The id of each body, by address and length: clones of a [`Bytes`] have the same address and
    /// length.
    ids: HashMap<BodyKey, u64>,
    next_id: u64,
}

/// Address and length.
type BodyKey = (usize, usize);

/// A body that at least one connection has not sent completely.
#[derive(Debug)]
struct PendingBody {
    body: SharedBody,
    key: BodyKey,
    readers: usize,
}

/// `None` after the body was dropped because the limit was exceeded.
type SharedBody = Arc<Mutex<Option<Bytes>>>;

/// A body that one connection sends, and the number of bytes that it has sent.
#[derive(Debug)]
pub(crate) struct BufferedBody {
    pending_responses: Arc<PendingResponses>,
    id: u64,
    body: SharedBody,
    sent: usize,
    length: usize,
}

impl PendingResponses {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, bodies: Mutex::default() })
    }

    pub(crate) fn add(self: &Arc<Self>, body: Bytes) -> BufferedBody {
        let length = body.len();
        let (id, body) = lock(&self.bodies).add(body, self.limit);
        BufferedBody { pending_responses: self.clone(), id, body, sent: 0, length }
    }
}

impl Bodies {
    fn add(&mut self, body: Bytes, limit: usize) -> (u64, SharedBody) {
        let key = (body.as_ptr().addr(), body.len());
        if let Some(id) = self.ids.get(&key).copied()
            && let Some(pending) = self.pending.get_mut(&id)
        {
            pending.readers += 1;
            return (id, pending.body.clone());
        }
        let id = self.next_id;
        self.next_id += 1;
        self.bytes += body.len();
        let limit = limit.max(body.len().saturating_mul(MIN_BODIES));
        let body = Arc::new(Mutex::new(Some(body)));
        self.ids.insert(key, id);
        self.pending.insert(id, PendingBody { body: body.clone(), key, readers: 1 });
        while self.bytes > limit
            && let Some((_, oldest)) = self.pending.pop_first()
        {
            tracing::debug!(
                readers = oldest.readers,
                "aborted the oldest response: its clients read too slowly"
            );
            self.drop_body(&oldest);
        }
        (id, body)
    }

    fn drop_body(&mut self, pending: &PendingBody) {
        self.ids.remove(&pending.key);
        self.bytes -= pending.key.1;
        *lock(&pending.body) = None;
    }

    fn release(&mut self, id: u64) {
        let Some(pending) = self.pending.get_mut(&id) else { return };
        pending.readers -= 1;
        if pending.readers == 0
            && let Some(pending) = self.pending.remove(&id)
        {
            self.drop_body(&pending);
        }
    }
}

impl BufferedBody {
    /// The next bytes, at most `max`; `None` if the body was dropped because of the limit. The
    /// bytes are copied, since a slice would keep the whole body in memory.
    pub(crate) fn take(&mut self, max: usize) -> Option<Bytes> {
        let body = lock(&self.body).clone()?;
        let end = self.length.min(self.sent + max);
        let chunk = Bytes::copy_from_slice(body.get(self.sent..end)?);
        self.sent = end;
        Some(chunk)
    }

    pub(crate) fn remaining(&self) -> usize {
        self.length - self.sent
    }
}

impl Drop for BufferedBody {
    fn drop(&mut self) {
        lock(&self.pending_responses.bodies).release(self.id);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // No code panics while it holds one of these locks.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(bytes: usize) -> Bytes {
        Bytes::from(vec![b'x'; bytes])
    }

    fn bytes(pending_responses: &PendingResponses) -> usize {
        lock(&pending_responses.bodies).bytes
    }

    #[test]
    fn a_body_with_many_readers_counts_once() {
        let pending_responses = PendingResponses::new(100);
        let shared = body(90);
        let mut readers: Vec<BufferedBody> =
            (0..1000).map(|_| pending_responses.add(shared.clone())).collect();
        assert_eq!(bytes(&pending_responses), 90);
        assert!(readers.iter_mut().all(|reader| reader.take(50).is_some()));
        assert_eq!(readers[0].take(50).unwrap().len(), 40);
        assert_eq!(readers[0].remaining(), 0);
        readers.clear();
        assert_eq!(bytes(&pending_responses), 0);
        assert!(shared.is_unique());
    }

    #[test]
    fn above_the_limit_the_oldest_response_is_dropped() {
        let pending_responses = PendingResponses::new(100);
        let mut responses = [30, 20, 10, 20].map(|bytes| pending_responses.add(body(bytes)));
        assert!(responses.iter_mut().all(|response| response.take(1).is_some()));
        let mut newest = pending_responses.add(body(25));
        let alive = responses.each_mut().map(|response| response.take(1).is_some());
        assert_eq!((alive, bytes(&pending_responses)), ([false, true, true, true], 75));
        assert!(newest.take(1).is_some());
        drop((responses, newest));
        assert_eq!(bytes(&pending_responses), 0);
    }

    #[test]
    fn a_few_versions_of_a_large_response_fit() {
        let pending_responses = PendingResponses::new(10);
        let mut responses = [100; 5].map(|bytes| pending_responses.add(body(bytes)));
        let alive = responses.each_mut().map(|response| response.take(1).is_some());
        assert_eq!(alive, [false, true, true, true, true]);
    }
}
