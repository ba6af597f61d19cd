use crate::call::{ATTEMPT_TIMEOUT, CALL_TIMEOUT, retry};
use crate::keys::prefix_end;
use crate::pool::Pool;
use crate::{CoordinationError, Entry, Position, Result};
use mesoform_etcd::client::KvClient;
use mesoform_etcd::pb::{RangeRequest, RangeResponse};

/// Keys per response.
const PAGE_KEYS: i64 = 500;
/// The size limit of a response. A page must fit even if each value has etcd's maximum of 1.5 MiB.
pub(crate) const MAX_RESPONSE_BYTES: usize = 1 << 30;
/// How often a listing restarts if its revision is compacted before the last page.
const MAX_RESTARTS: usize = 5;

/// See [`crate::Coordination::list`].
pub(crate) async fn list(pool: &Pool, prefix: &str) -> Result<(Vec<Entry>, Position)> {
    let mut restarts = 0;
    loop {
        match list_once(pool, prefix).await {
            // The revision of the first page was compacted away before the last page.
            Err(CoordinationError::Refused { cause, .. })
                if cause.contains("compacted") && restarts < MAX_RESTARTS =>
            {
                restarts += 1;
            }
            other => return other,
        }
    }
}

async fn list_once(pool: &Pool, prefix: &str) -> Result<(Vec<Entry>, Position)> {
    let mut entries = Vec::new();
    let mut at = Position::NOW;
    let full_prefix = pool.key(prefix);
    let mut request = RangeRequest {
        range_end: prefix_end(&full_prefix).into(),
        key: full_prefix.into(),
        limit: PAGE_KEYS,
        ..Default::default()
    };
    loop {
        let page = range(pool, "list", request.clone()).await?;
        if request.revision == 0 {
            at = position_of(&page)?;
            request.revision = at.revision;
        }
        if let Some(last) = page.kvs.last() {
            request.key = [&last.key[..], &[0]].concat().into();
        }
        let more = page.more && !page.kvs.is_empty();
        let entry = |kv| Entry::from(kv).without_prefix(pool.prefix());
        entries.extend(page.kvs.into_iter().map(entry));
        if !more {
            return Ok((entries, at));
        }
    }
}

pub(crate) async fn range(
    pool: &Pool,
    what: &'static str,
    request: RangeRequest,
) -> Result<RangeResponse> {
    // A page takes longer than a single key.
    let attempt_timeout = if request.limit == 1 { ATTEMPT_TIMEOUT } else { CALL_TIMEOUT / 2 };
    retry(pool, what, attempt_timeout, |connection| {
        let request = request.clone();
        async move {
            let client = KvClient::new(connection.channel);
            client.max_decoding_message_size(MAX_RESPONSE_BYTES).range(request).await
        }
    })
    .await
}

pub(crate) fn position_of(answer: &RangeResponse) -> Result<Position> {
    let position = answer
        .header
        .map(|header| Position { quorum_id: header.cluster_id, revision: header.revision });
    position.ok_or(CoordinationError::InvalidResponse { what: "range", cause: "it has no header" })
}
