use super::{BLOCK_BYTES, BackupInfo, MAGIC};
use crate::mvcc::{self, MvccError, ReadTables, Tables, meta};
use crate::raft::LogId;
use crate::snapshot::write_records;
use bytes::Bytes;
use sha2::{Digest, Sha256};
use std::time::{SystemTime, UNIX_EPOCH};

/// Encodes a backup of `view` in chunks until its end, or until `send` returns false.
///
/// # Errors
/// The storage failed.
pub fn write(
    view: &ReadTables,
    cluster: &str,
    cluster_id: u64,
    mut send: impl FnMut(Bytes) -> bool,
) -> mvcc::Result<()> {
    let mut out =
        DigestWriter { digest: Sha256::new(), length: 0, connected: true, send: &mut send };
    out.put(header(view, cluster, cluster_id)?);
    write_records(view, |bytes| out.put(bytes))?;
    let padding = out.length.next_multiple_of(BLOCK_BYTES) - out.length;
    out.put(Bytes::from(vec![0; usize::try_from(padding).unwrap_or_default()]));
    let digest = out.digest.finalize();
    if out.connected {
        send(Bytes::copy_from_slice(&digest));
    }
    Ok(())
}

/// Sends chunks, and computes their digest and total length.
struct DigestWriter<'s, F> {
    digest: Sha256,
    length: u64,
    /// False after `send` has returned false.
    connected: bool,
    send: &'s mut F,
}

impl<F: FnMut(Bytes) -> bool> DigestWriter<'_, F> {
    fn put(&mut self, bytes: Bytes) -> bool {
        self.digest.update(&bytes);
        self.length += bytes.len() as u64;
        self.connected = self.connected && (self.send)(bytes);
        self.connected
    }
}

fn header(view: &ReadTables, cluster: &str, cluster_id: u64) -> mvcc::Result<Bytes> {
    let applied: Option<LogId> = meta::get(view.meta(), meta::APPLIED)?;
    let info = BackupInfo {
        format: mvcc::level(view)?,
        cluster: cluster.to_owned(),
        cluster_id: format!("{cluster_id:x}"),
        revision: view.revision(),
        applied: applied.map_or(0, |id| id.index),
        created_at: SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
    };
    let json = serde_json::to_vec(&info).map_err(|e| MvccError::Damaged(e.to_string()))?;
    Ok([MAGIC, &json, b"\n"].concat().into())
}
