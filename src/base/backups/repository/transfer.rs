//! Uploads and downloads single files of any size, in constant memory.

use super::Repository;

use crate::client::STALL_TIMEOUT;
use crate::encryption::encrypt;
use crate::storage::{PATIENCE, describe};
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore};
use std::io::{self, Write};
use std::sync::Arc;
use tokio::io::AsyncWriteExt as _;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};
use tokio_util::io::SyncIoBridge;

/// S3 takes 10,000 parts, so a file has at most 312 GiB.
const PART_BYTES: usize = 32 << 20;
const PIPE_BYTES: usize = 1 << 20;
/// How often a download may break off without a further byte.
const MAX_BREAKS: usize = 20;

impl Repository {
    /// Encrypts what `fill` writes on a blocking thread. The file appears only if it is complete.
    pub async fn write(
        &self,
        file: &str,
        recipient: &str,
        fill: impl FnOnce(&mut dyn Write) -> io::Result<u64> + Send + 'static,
    ) -> io::Result<u64> {
        let mut upload = BufWriter::with_capacity(self.store.clone(), file.into(), PART_BYTES)
            .with_max_concurrency(2);
        // The upload panics if it is written after an error, as a dropped buffer would do. So a pipe is between them.
        let ((reader, writer), file, recipient) =
            (tokio::io::duplex(PIPE_BYTES), file.to_owned(), recipient.to_owned());
        let encrypting =
            spawn_blocking(move || encrypt(&file, &recipient, fill, SyncIoBridge::new(writer)));
        let copied = tokio::io::copy_buf(
            &mut tokio::io::BufReader::with_capacity(PIPE_BYTES, reader),
            &mut upload,
        )
        .await;
        match copied.map_err(describe).and(encrypting.await?) {
            Ok(bytes) => upload.shutdown().await.map(|()| bytes).map_err(describe),
            Err(error) => {
                let _ = timeout(STALL_TIMEOUT, upload.abort()).await;
                Err(error)
            }
        }
    }

    /// The file as it is stored. After a break or a stall, the download continues at its last byte.
    pub fn download(&self, file: &str) -> BoxStream<'static, io::Result<Bytes>> {
        let download =
            Download { store: self.store.clone(), path: file.into(), offset: 0, chunks: None };
        stream::try_unfold(download, |mut it| async {
            Ok(it.next().await?.map(|chunk| (chunk, it)))
        })
        .fuse()
        .boxed()
    }
}

struct Download {
    store: Arc<dyn ObjectStore>,
    path: Path,
    offset: u64,
    chunks: Option<BoxStream<'static, object_store::Result<Bytes>>>,
}

impl Download {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let (began, mut breaks) = (Instant::now(), 0);
        loop {
            let mut chunks = match self.chunks.take() {
                Some(chunks) => chunks,
                None => {
                    let range = (self.offset > 0).then_some(GetRange::Offset(self.offset));
                    self.store
                        .get_opts(&self.path, GetOptions { range, ..GetOptions::default() })
                        .await
                        .map_err(describe)?
                        .into_stream()
                }
            };
            let error = match timeout(STALL_TIMEOUT, chunks.next()).await {
                Ok(None) => return Ok(None),
                Ok(Some(Ok(chunk))) => {
                    (self.offset, self.chunks) = (self.offset + chunk.len() as u64, Some(chunks));
                    return Ok(Some(chunk));
                }
                Ok(Some(Err(error))) => describe(error),
                Err(_) => io::Error::other("the download makes no progress"),
            };
            breaks += 1;
            if breaks > MAX_BREAKS || began.elapsed() > PATIENCE {
                return Err(error);
            }
        }
    }
}
