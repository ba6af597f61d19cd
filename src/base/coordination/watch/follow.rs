use super::WatchEvent;
use super::cursor::{Cursor, Step};
use crate::call::{ATTEMPT_TIMEOUT, describe_status};
use crate::keys::prefix_end;
use crate::list::{MAX_RESPONSE_BYTES, position_of, range};
use crate::pool::{Pool, VoterConnection};
use crate::{Position, Result, request_stream};
use mesoform_backoff::Backoff;
use mesoform_etcd::client::WatchClient;
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{RangeRequest, WatchRequest, WatchResponse};
use std::sync::Arc;
use tokio::sync::mpsc::{Sender, channel};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt};
use tokio_util::sync::DropGuard;
use tonic::{Request, Status, Streaming, metadata::MetadataValue};

/// Maximum number of events that are queued for a slow reader.
const QUEUE_CAPACITY: usize = 256;
const BACKOFF: Backoff = Backoff::from_millis(20, 1000);

/// See [`crate::Coordination::watch`].
pub(crate) fn watch(
    pool: &Arc<Pool>,
    prefix: &str,
    from: Position,
) -> impl Stream<Item = WatchEvent> + Send + Unpin + use<> {
    let full_prefix = pool.key(prefix);
    let cursor = Cursor::new(full_prefix.as_bytes().to_vec(), prefix_end(&full_prefix), from);
    let key_prefix = pool.prefix().to_owned();
    spawn(pool.clone(), cursor).map(move |event| event.without_prefix(&key_prefix))
}

fn spawn(pool: Arc<Pool>, cursor: Cursor) -> ReceiverStream<WatchEvent> {
    let (events, receiver) = channel(QUEUE_CAPACITY);
    tokio::spawn(async move {
        let sender = events.clone();
        tokio::select! {
            () = sender.closed() => {}
            () = watch_any_voter(&pool, cursor, events) => {}
        }
    });
    ReceiverStream::new(receiver)
}

/// Runs the watch until it ends. After a failure, continues at the next voter (server of the
/// key-value store).
async fn watch_any_voter(pool: &Pool, mut cursor: Cursor, events: Sender<WatchEvent>) {
    let mut backoff = BACKOFF;
    loop {
        let connection = pool.connection();
        match read_events(pool, &connection, &mut cursor, &events).await {
            StreamEnd::Complete => return,
            StreamEnd::Interrupted(cause) => {
                backoff.reset();
                pool.switch_voter(&connection, &cause);
            }
            StreamEnd::Failed(cause) => pool.switch_voter(&connection, &cause),
            StreamEnd::VoterSwitched => backoff.reset(),
        }
        sleep(backoff.next_pause()).await;
    }
}

/// Why the stream of a voter ended.
enum StreamEnd {
    /// The watch has ended, or its receiver was dropped.
    Complete,
    /// The stream failed after at least one response.
    Interrupted(String),
    /// The voter did not answer, or cancelled the watch.
    Failed(String),
    /// Another call has switched to another voter.
    VoterSwitched,
}

async fn read_events(
    pool: &Pool,
    connection: &VoterConnection,
    cursor: &mut Cursor,
    events: &Sender<WatchEvent>,
) -> StreamEnd {
    let (mut answers, _open) = match timeout(
        pool.patience.adapt(ATTEMPT_TIMEOUT),
        open_stream(connection, cursor),
    )
    .await
    {
        Ok(Ok(stream)) => stream,
        Ok(Err(status)) => return StreamEnd::Failed(describe_status(&status)),
        Err(_) => return StreamEnd::Failed("the voter does not answer".into()),
    };
    loop {
        // Switch voters only while waiting for a response: `cursor.handle` moves the cursor past the
        // events of a response, so all of them must be sent first.
        let answer = tokio::select! {
            answer = answers.next() => answer,
            () = pool.wait_until_replaced(connection) => return StreamEnd::VoterSwitched,
        };
        let answer = match answer {
            Some(Ok(answer)) => answer,
            Some(Err(status)) => return StreamEnd::Interrupted(describe_status(&status)),
            None => return StreamEnd::Interrupted("the voter has ended the watch".into()),
        };
        let (delivered, ended) = match cursor.handle(answer) {
            Step::Deliver(delivered) => (delivered, false),
            Step::End(last) => (vec![last], true),
            Step::Reopen(cause) => return StreamEnd::Failed(cause),
        };
        for event in delivered {
            if events.send(event).await.is_err() {
                return StreamEnd::Complete;
            }
        }
        if ended {
            return StreamEnd::Complete;
        }
    }
}

async fn open_stream(
    connection: &VoterConnection,
    cursor: &Cursor,
) -> std::result::Result<(Streaming<WatchResponse>, DropGuard), Status> {
    let create = RequestUnion::CreateRequest(cursor.request());
    let first = WatchRequest { request_union: Some(create) };
    // The stream of requests must stay open, since its end would end the watch.
    let (requests, open) = request_stream::open_with(first);
    let mut request = Request::new(requests);
    // With this header, the voter ends the watch when it has no leader.
    request.metadata_mut().insert("hasleader", MetadataValue::from_static("true"));
    let client = WatchClient::new(connection.channel.clone());
    let answers = client.max_decoding_message_size(MAX_RESPONSE_BYTES).watch(request).await?;
    Ok((answers.into_inner(), open))
}

/// Waits until `key` (with its prefix) was deleted at `from` or later. A key that was restored into
/// another quorum counts as deleted.
pub(crate) async fn wait_until_deleted(
    pool: &Arc<Pool>,
    key: Vec<u8>,
    from: Position,
) -> Result<()> {
    let mut events = spawn(pool.clone(), Cursor::new(key.clone(), Vec::new(), from));
    loop {
        match events.next().await {
            Some(WatchEvent::Put(_)) => {}
            Some(WatchEvent::Delete { .. }) => return Ok(()),
            // The deletion may be among the compacted events.
            Some(WatchEvent::Compacted { .. }) | None => {
                let found = find_key(pool, &key).await?;
                let Some(position) = found.filter(|found| found.may_share_quorum_with(from)) else {
                    return Ok(());
                };
                let cursor = Cursor::new(key.clone(), Vec::new(), position.next());
                events = spawn(pool.clone(), cursor);
            }
        }
    }
}

/// Reads `key`. Returns the position of the read if the key exists.
async fn find_key(pool: &Pool, key: &[u8]) -> Result<Option<Position>> {
    let key = key.to_vec().into();
    let request = RangeRequest { key, limit: 1, keys_only: true, ..Default::default() };
    let answer = range(pool, "watch", request).await?;
    let position = position_of(&answer)?;
    Ok((!answer.kvs.is_empty()).then_some(position))
}
