use super::Api;
use super::access::{ReadSize, check_may_write};
use super::errors::as_client_error;
use crate::etcd_errors::STOPPED;
use crate::mvcc::{ReadTables, range};
use bytes::Bytes;
use mesoform_etcd::pb::{
    KeyValue, LeaseGrantRequest, RangeRequest, ResponseHeader, SortOrder, SortTarget,
};
use tonic::{Request, Status};

/// The TTL of leases for clients that provide none, like in etcd's client library.
const SESSION_TTL_SECS: i64 = 60;

/// Methods that the Election and the Lock service share. Each candidate creates a key below a
/// common prefix, and waits until no older key is left. The keys with this prefix are called the
/// queue.
impl Api {
    /// Returns `lease`, or grants a new lease if `lease` is 0.
    pub(super) async fn use_or_grant_lease(&self, lease: i64) -> Result<i64, Status> {
        if lease != 0 {
            return Ok(lease);
        }
        let granted = self.grant(LeaseGrantRequest { ttl: SESSION_TTL_SECS, id: 0 }).await;
        Ok(granted.map_err(as_client_error)?.id)
    }

    /// The key that the client with `lease` has in the queue `name`. The format is etcd's.
    pub(super) fn session_key(name: &Bytes, lease: i64) -> Bytes {
        let sign = if lease < 0 { "-" } else { "" };
        let suffix = format!("/{sign}{:x}", lease.unsigned_abs());
        [name.as_ref(), suffix.as_bytes()].concat().into()
    }

    /// Waits until no key in the queue has a lower create revision than `own_revision`.
    pub(super) async fn wait_until_first(
        &self,
        name: &Bytes,
        own_revision: i64,
    ) -> Result<(), Status> {
        loop {
            let request = RangeRequest {
                max_create_revision: own_revision - 1,
                sort_order: SortOrder::Descend as i32,
                ..queue_request(name)
            };
            match self.read_first(request).await? {
                (None, _) => return Ok(()),
                (Some(older), _) => self.wait_until_deleted(&older).await?,
            }
        }
    }

    /// Checks with a linearizable read that `key` still has this create revision, and returns the
    /// response header of that read. `None` if the key was deleted.
    pub(super) async fn header_if_exists(
        &self,
        key: &Bytes,
        create_revision: i64,
    ) -> Result<Option<ResponseHeader>, Status> {
        let request = RangeRequest { key: key.clone(), ..Default::default() };
        let (found, revision) = self.read_first(request).await?;
        let exists = found.is_some_and(|kv| kv.create_revision == create_revision);
        Ok(exists.then(|| self.headers.at(revision)))
    }

    /// Returns the oldest key in the queue, whose owner leads or has the lock, and the revision of
    /// the read.
    pub(super) async fn oldest_key(&self, name: &Bytes) -> Result<(Option<KeyValue>, i64), Status> {
        self.read_first(oldest_key_request(name)).await
    }

    /// A linearizable read. Returns the first key that the request finds, and the revision of the read.
    async fn read_first(&self, request: RangeRequest) -> Result<(Option<KeyValue>, i64), Status> {
        self.read_index.wait().await?;
        let found = self.read(ReadSize::Unbounded, move |tables| range(tables, &request)).await?;
        let revision = found.header.map_or(0, |header| header.revision);
        Ok((found.kvs.into_iter().next(), revision))
    }

    async fn wait_until_deleted(&self, older: &KeyValue) -> Result<(), Status> {
        let mut newest_revision = self.event_buffer.newest_revision();
        loop {
            newest_revision.borrow_and_update();
            let (key, created) = (older.key.clone(), older.create_revision);
            let exists = self
                .read(ReadSize::Small, move |tables| still_exists(tables, key, created))
                .await?;
            if !exists {
                return Ok(());
            }
            tokio::select! {
                changed = newest_revision.changed() => {
                    changed.map_err(|_| Status::unavailable(STOPPED))?;
                }
                () = self.stop_token.cancelled() => return Err(Status::unavailable(STOPPED)),
            }
        }
    }

    /// Checks that the caller may write, and that there is a leader if the call requires one.
    pub(super) fn accept_write<T>(&self, request: Request<T>) -> Result<T, Status> {
        check_may_write(&request)?;
        self.check_required_leader(&request)?;
        Ok(request.into_inner())
    }
}

fn still_exists(tables: &ReadTables, key: Bytes, created: i64) -> crate::mvcc::Result<bool> {
    let found = range(tables, &RangeRequest { key, ..Default::default() })?;
    Ok(found.kvs.first().is_some_and(|kv| kv.create_revision == created))
}

/// A request for the oldest key in the queue.
pub(super) fn oldest_key_request(name: &Bytes) -> RangeRequest {
    RangeRequest { sort_order: SortOrder::Ascend as i32, ..queue_request(name) }
}

/// A request that sorts the queue's keys by create revision, and returns only the first key.
fn queue_request(name: &Bytes) -> RangeRequest {
    RangeRequest {
        key: [name.as_ref(), b"/"].concat().into(),
        // The character after `/`.
        range_end: [name.as_ref(), b"0"].concat().into(),
        limit: 1,
        sort_target: SortTarget::Create as i32,
        ..Default::default()
    }
}
