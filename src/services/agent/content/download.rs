use bytes::Bytes;
use http::StatusCode;
use mesoform_errors::cause;
use mesoform_oci::{BLOBS, Digest, Hasher, MAX_DOCUMENT_BYTES};
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;
use tokio::io::{AsyncWriteExt as _, BufWriter};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const READ_TIMEOUT: Duration = Duration::from_secs(20);
const BUFFER_BYTES: usize = 1 << 20;

/// The bytes that have arrived for one task.
#[derive(Default)]
pub struct Progress(AtomicU64);

impl Progress {
    pub fn bytes(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

pub struct Downloader {
    client: reqwest::Client,
    schedulers: Vec<String>,
    /// The one to ask first. Agents begin with different ones.
    preferred: AtomicUsize,
}

/// A blob as it arrives.
pub struct Blob<'a> {
    response: reqwest::Response,
    digest: Digest,
    hasher: Option<Hasher<io::Sink>>,
    progress: &'a Progress,
}

impl Downloader {
    pub fn new(schedulers: Vec<String>, tls: &rustls::ClientConfig) -> reqwest::Result<Self> {
        let client =
            mesoform_client::builder(tls, CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT).build()?;
        Ok(Self { client, schedulers, preferred: usize::from(rand::random::<u8>()).into() })
    }

    pub fn prefer_next_scheduler(&self) {
        self.preferred.fetch_add(1, Relaxed);
    }

    pub async fn open<'a>(
        &self,
        digest: Digest,
        progress: &'a Progress,
    ) -> Result<Blob<'a>, String> {
        let (first, count) = (self.preferred.load(Relaxed), self.schedulers.len());
        let mut failure = (count == 0)
            .then(|| "agent.yml lacks the key `schedulers`; add it to your template".to_owned());
        for index in first..first + count {
            let address = &self.schedulers[index % count];
            let response =
                self.client.get(format!("https://{address}{BLOBS}{digest}")).send().await;
            match response.and_then(reqwest::Response::error_for_status) {
                Ok(response) => {
                    self.preferred.store(index % count, Relaxed);
                    return Ok(Blob {
                        response,
                        digest,
                        hasher: Some(Hasher::new(io::sink())),
                        progress,
                    });
                }
                Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => {}
                Err(error) => {
                    failure = Some(format!("the scheduler at {address}: {}", cause(&error)))
                }
            }
        }
        Err(failure.unwrap_or_else(|| {
            format!(
                "no scheduler has {}; send it again with `mesoform app deploy FILE --push`",
                digest.short()
            )
        }))
    }

    /// A manifest or a configuration.
    pub async fn read(&self, digest: Digest, progress: &Progress) -> Result<Vec<u8>, String> {
        let (mut blob, mut bytes) = (self.open(digest, progress).await?, Vec::new());
        while let Some(chunk) = blob.next().await? {
            bytes.extend(chunk);
            if bytes.len() > MAX_DOCUMENT_BYTES {
                return Err(format!("{digest} is too large for a manifest or a configuration"));
            }
        }
        Ok(bytes)
    }

    pub async fn save(
        &self,
        digest: Digest,
        path: &Path,
        progress: &Progress,
    ) -> Result<(), String> {
        let failed = |error: io::Error| format!("{}: {error}", path.display());
        let mut blob = self.open(digest, progress).await?;
        let mut file = BufWriter::with_capacity(
            BUFFER_BYTES,
            tokio::fs::File::create(path).await.map_err(failed)?,
        );
        while let Some(chunk) = blob.next().await? {
            file.write_all(&chunk).await.map_err(failed)?;
        }
        file.flush().await.map_err(failed)
    }
}

impl Blob<'_> {
    /// Fails at the end if the digest differs.
    pub async fn next(&mut self) -> Result<Option<Bytes>, String> {
        let chunk = self
            .response
            .chunk()
            .await
            .map_err(|error| format!("the download was cut: {}", cause(&error)))?;
        if let (Some(chunk), Some(hasher)) = (&chunk, &mut self.hasher) {
            hasher.update(chunk);
            self.progress.0.fetch_add(chunk.len() as u64, Relaxed);
        } else if self.hasher.take().is_some_and(|hasher| hasher.finish().0 != self.digest) {
            let host = self.response.url().host_str().unwrap_or_default();
            return Err(format!(
                "the file {} in the store on {host} is damaged; delete it there",
                self.digest.hex()
            ));
        }
        Ok(chunk)
    }
}
