use super::connection::{VoterConnection, await_response};
use crate::exit::Exit;
use anyhow::Context as _;
use mesoform_etcd::client::{KvClient, MaintenanceClient};
use mesoform_etcd::pb::{RangeRequest, SnapshotRequest};
use std::io::Write;
use std::time::Duration;

/// Timeout for receiving each chunk of the backup.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

/// Writes a backup of the voter's data to standard output.
pub async fn run(connection: &VoterConnection) -> anyhow::Result<Exit> {
    wait_for_acknowledged_writes(connection).await;
    let mut client = MaintenanceClient::new(connection.channel.clone());
    let mut stream = await_response(client.snapshot(SnapshotRequest {})).await?;
    let mut stdout = std::io::stdout().lock();
    loop {
        let next = tokio::time::timeout(CHUNK_TIMEOUT, stream.message()).await;
        let next = next.context("the voter stopped during the backup")?;
        match next.map_err(|status| anyhow::anyhow!("{}", status.message()))? {
            Some(chunk) => stdout.write_all(&chunk.blob).context("the output was closed")?,
            None => break,
        }
    }
    stdout.flush().context("the output was closed")?;
    Ok(Exit::Success)
}

/// Makes a linearizable read, after which the voter has all acknowledged writes. If the key-value
/// store has no leader, the read fails, and the backup contains the data that the voter currently
/// has.
async fn wait_for_acknowledged_writes(connection: &VoterConnection) {
    let mut client = KvClient::new(connection.channel.clone());
    let request = RangeRequest { key: "backup".into(), count_only: true, ..Default::default() };
    let _ = await_response(client.range(request)).await;
}
