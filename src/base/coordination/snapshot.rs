//! Reads a backup of the whole quorum from a voter.

use crate::Result;
use crate::call::{describe_status, retry_until};
use crate::pool::Pool;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use mesoform_etcd::client::{KvClient, MaintenanceClient};
use mesoform_etcd::pb::{RangeRequest, SnapshotRequest};
use std::time::Duration;

/// Nothing waits for a backup, so a busy voter gets much time.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);
const PATIENCE: Duration = Duration::from_secs(120);
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

pub type Snapshot = BoxStream<'static, std::result::Result<Bytes, String>>;

pub(crate) async fn read(pool: &Pool) -> Result<Snapshot> {
    let chunks = retry_until(
        tokio::time::Instant::now() + PATIENCE,
        pool,
        "backup",
        ATTEMPT_TIMEOUT,
        |connection| async move {
            // After a linearizable read, the voter has all acknowledged writes.
            let read =
                RangeRequest { key: "backup".into(), count_only: true, ..Default::default() };
            KvClient::new(connection.channel.clone()).range(read).await?;
            MaintenanceClient::new(connection.channel).snapshot(SnapshotRequest {}).await
        },
    );
    let snapshot = stream::try_unfold(chunks.await?, |mut chunks| async {
        let next = tokio::time::timeout(CHUNK_TIMEOUT, chunks.message()).await;
        let next = next
            .map_err(|_| "the voter has stopped sending")?
            .map_err(|it| describe_status(&it))?;
        Ok(next.map(|chunk| (chunk.blob, chunks)))
    });
    Ok(snapshot.boxed())
}
