use super::Api;
use crate::backup;
use crate::mvcc::Tables;
use mesoform_etcd::pb::{ResponseHeader, SnapshotResponse};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

/// Maximum number of queued chunks.
const QUEUE_CAPACITY: usize = 4;

impl Api {
    /// A backup of this voter's current state, in chunks; see [`backup`].
    ///
    /// # Errors
    /// The storage failed.
    pub(super) fn stream_backup(&self) -> Result<Chunks, Status> {
        let view = self.state.read()?;
        let header = Some(self.headers.at(view.revision()));
        let (cluster, id) = (self.cluster.clone(), self.headers.directory.cluster_id());
        let (chunks, receiver) = mpsc::channel(QUEUE_CAPACITY);
        tokio::task::spawn_blocking(move || {
            let write_result = backup::write(&view, &cluster, id, |blob| {
                chunks.blocking_send(Ok(chunk(header, blob))).is_ok()
            });
            if let Err(error) = write_result {
                // Sending fails if the client has disconnected, which needs no handling.
                let _ = chunks.blocking_send(Err(error.into()));
            }
        });
        Ok(ReceiverStream::new(receiver))
    }
}

pub(super) type Chunks = ReceiverStream<Result<SnapshotResponse, Status>>;

/// `remaining_bytes` is always 0, since the size is unknown until the end. Clients read the whole stream.
fn chunk(header: Option<ResponseHeader>, blob: bytes::Bytes) -> SnapshotResponse {
    SnapshotResponse { header, remaining_bytes: 0, blob }
}
