//! Sends and receives snapshots: one streaming call each, in chunks.

#![expect(clippy::result_large_err, reason = "the traits of openraft require these error types")]

use super::connections::Transport;
use crate::blocking::blocking;
use crate::mvcc::{MvccError, ReadTables};
use crate::raft::{Config, Raft, SnapshotMeta, Vote};
use crate::snapshot::{SnapshotData, write_records};
use crate::wire::{Envelope, PeerClient, SnapshotChunk, SnapshotResponse};
use openraft::Snapshot;
use openraft::error::{Fatal, NetworkError, StreamingError, Unreachable};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

/// Maximum number of queued chunks. In a simulation all chunks must fit; see `send_chunk`.
const QUEUE_CAPACITY: usize = if cfg!(test) { 1024 } else { 4 };
/// Longest wait for the next chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);
/// Time to send and install a snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(3600);
/// Pause before a snapshot is sent again to a voter without space for it.
const NO_SPACE_PAUSE: Duration = Duration::from_secs(5);

type SendError = StreamingError<Config, Fatal<u64>>;

/// Sends a snapshot of this voter's state machine and waits until the other voter has installed it.
/// `address` is for log messages.
pub async fn send(
    mut client: PeerClient<Transport>,
    address: &str,
    envelope: Envelope,
    vote: Vote,
    snapshot: Snapshot<Config>,
) -> Result<openraft::raft::SnapshotResponse<u64>, SendError> {
    let SnapshotData::View(view) = *snapshot.snapshot else {
        let cause = Status::internal("a received snapshot cannot be forwarded");
        return Err(Unreachable::new(&cause).into());
    };
    let meta = serde_json::to_vec(&snapshot.meta).map_err(|e| NetworkError::new(&e))?;
    let (envelope, vote) = (Some(envelope), Some(vote.into()));
    let first = SnapshotChunk { envelope, vote, meta: meta.into(), ..Default::default() };
    let (chunks, receiver) = mpsc::channel(QUEUE_CAPACITY);
    let reader_task = tokio::spawn(blocking(move || write_chunks(&view, first, &chunks)));
    let call = client.snapshot(ReceiverStream::new(receiver));
    let response = tokio::time::timeout(SNAPSHOT_TIMEOUT, call).await;
    let response =
        response.unwrap_or_else(|_| Err(Status::deadline_exceeded("the snapshot took too long")));
    // The outer errors mean that the task was cancelled or has panicked.
    if let Ok(Ok(Err(error))) = reader_task.await {
        tracing::error!(%error, "the state could not be read for a snapshot");
    }
    let response = match response {
        Ok(response) => response.into_inner(),
        Err(status) => {
            pause_if_disk_full(address, &status).await;
            return Err(Unreachable::new(&status).into());
        }
    };
    let vote = response.vote.ok_or_else(|| {
        NetworkError::new(&Status::internal("the response to the snapshot has no vote"))
    })?;
    Ok(openraft::raft::SnapshotResponse::new(vote.into()))
}

/// Waits before the next attempt if the voter's disk is full.
async fn pause_if_disk_full(address: &str, status: &Status) {
    if status.code() == Code::ResourceExhausted {
        tracing::warn!(voter = address, cause = status.message(), "a voter refuses a snapshot");
        tokio::time::sleep(NO_SPACE_PAUSE).await;
    }
}

/// Sends the state machine in chunks until its end, or until the receiver is dropped. Blocks the
/// thread.
fn write_chunks(
    view: &ReadTables,
    first: SnapshotChunk,
    chunks: &mpsc::Sender<SnapshotChunk>,
) -> Result<(), MvccError> {
    let mut is_connected = send_chunk(chunks, first);
    write_records(view, |data| {
        is_connected =
            is_connected && send_chunk(chunks, SnapshotChunk { data, ..Default::default() });
        is_connected
    })?;
    if is_connected {
        // Ignore a failure to send: the gRPC call has then ended, and reports its own error.
        send_chunk(chunks, SnapshotChunk { done: true, ..Default::default() });
    }
    Ok(())
}

/// Returns false if the receiver was dropped.
fn send_chunk(chunks: &mpsc::Sender<SnapshotChunk>, chunk: SnapshotChunk) -> bool {
    // A simulation has only one thread, which must not block; its queue is long enough.
    #[cfg(test)]
    if crate::simulation::is_running() {
        return chunks.try_send(chunk).is_ok();
    }
    chunks.blocking_send(chunk).is_ok()
}

/// Receives and installs a snapshot, of which the caller has read the first chunk.
pub async fn receive(
    raft: &Raft,
    first: SnapshotChunk,
    mut rest: Streaming<SnapshotChunk>,
) -> Result<SnapshotResponse, Status> {
    let vote: Vote = first
        .vote
        .ok_or_else(|| Status::invalid_argument("the first chunk of the snapshot has no `vote`"))?
        .into();
    let meta: SnapshotMeta = serde_json::from_slice(&first.meta)
        .map_err(|e| Status::invalid_argument(format!("the snapshot's metadata: {e}")))?;
    let raft_stopped = |e: &dyn std::fmt::Display| Status::unavailable(e.to_string());
    let mut data = raft.begin_receiving_snapshot().await.map_err(|e| raft_stopped(&e))?;
    loop {
        let next = tokio::time::timeout(CHUNK_TIMEOUT, rest.next()).await;
        let next = next.map_err(|_| Status::deadline_exceeded("the snapshot has stalled"))?;
        let chunk = next.ok_or_else(|| Status::aborted("the snapshot was interrupted"))??;
        if chunk.done {
            break;
        }
        data = write(data, chunk).await?;
    }
    data.check_space().map_err(|e| disk_full(&e))?;
    let snapshot = Snapshot { meta, snapshot: data };
    let response =
        raft.install_full_snapshot(vote, snapshot).await.map_err(|e| raft_stopped(&e))?;
    Ok(SnapshotResponse { vote: Some(response.vote.into()) })
}

async fn write(
    mut data: Box<SnapshotData>,
    chunk: SnapshotChunk,
) -> Result<Box<SnapshotData>, Status> {
    let write_result = blocking(move || data.receive(&chunk.data).map(|()| data)).await;
    let write_result = write_result.map_err(|e| Status::internal(e.to_string()))?;
    write_result.map_err(|e| disk_full(&e))
}

fn disk_full(error: &dyn std::fmt::Display) -> Status {
    Status::resource_exhausted(format!("the snapshot cannot be stored: {error}"))
}
