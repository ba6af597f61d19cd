use std::time::{Duration, Instant};

use tokio::io::AsyncWriteExt;

use super::bootstrap_reply::BootstrapReply;
use super::context::{UploadContext, UploadProgress, send};
use crate::Result;
use crate::channel::Channel;

/// Sizes in bytes, and the times in which they pass a link that is fast: at about 40 MB/s, compressing and unpacking
/// take longer than they save. A slow link fails with the first sample, which is small.
const SPEED_SAMPLES: [(usize, Duration); 2] =
    [(128 << 10, Duration::from_millis(40)), (4 << 20, Duration::from_millis(100))];

/// Whether a host has a binary.
#[derive(Debug)]
pub enum BinaryStatus<'a> {
    /// The host has the binary. The channel belongs to the session.
    Present(Channel),
    /// The host waits for the binary.
    Missing(WaitingHost<'a>),
}

/// A host that lacks the binary, and waits for an upload or for a URL to download it from.
#[derive(Debug)]
pub struct WaitingHost<'a> {
    pub(super) channel: Channel,
    pub(super) context: UploadContext<'a>,
}

/// Where another host serves the binary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BinaryUrl {
    /// `address:port`, with an IPv6 address in brackets.
    pub authority: String,
    pub path: String,
}

impl<'a> WaitingHost<'a> {
    /// Uploads the binary over this connection. The returned channel belongs to the session.
    pub async fn upload(mut self, progress: &UploadProgress<'_>) -> Result<Channel> {
        let artifact = self.context.artifact;
        let content = artifact.content().await?;
        let (form, bytes) = match self.has_fast_link(&content).await? {
            true => ("plain", content),
            false => ("gzip", artifact.compressed().await?),
        };
        self.send_instruction(&format!("{form} {}", bytes.len())).await;
        send(&mut self.channel, &bytes, progress).await;
        self.context.wait_until_ready(self.channel).await
    }

    /// False for content that is too small to tell.
    async fn has_fast_link(&mut self, content: &[u8]) -> Result<bool> {
        for (size, limit) in SPEED_SAMPLES {
            let (Some(sample), begin) = (content.get(..size), Instant::now()) else {
                return Ok(false);
            };
            self.send_instruction(&format!("skip {size}")).await;
            send(&mut self.channel, sample, &|_, _| ()).await;
            self.context.read_reply(&mut self.channel).await?;
            if begin.elapsed() > limit {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Makes the host download the binary from another host.
    ///
    /// # Errors
    /// The connection or the host's disk failed. A failed download is [`FetchResult::Failed`].
    pub async fn fetch(
        mut self,
        from: &BinaryUrl,
        time_limit: Duration,
    ) -> Result<FetchResult<'a>> {
        let BinaryUrl { authority, path } = from;
        self.send_instruction(&format!("fetch {authority} {path} {}", time_limit.as_secs().max(1)))
            .await;
        Ok(match self.context.read_reply(&mut self.channel).await? {
            BootstrapReply::Missing(why) => FetchResult::Failed { why, host: self },
            _ => FetchResult::Done(self.channel),
        })
    }

    /// Ignores write errors, since reading the answer reports a lost connection.
    async fn send_instruction(&mut self, instruction: &str) {
        let _ = self.channel.stdin.write_all(format!("{instruction}\n").as_bytes()).await;
        let _ = self.channel.stdin.flush().await;
    }
}

/// Result of a download.
#[derive(Debug)]
pub enum FetchResult<'a> {
    /// The host has the binary. The channel belongs to the session.
    Done(Channel),
    /// The download has failed. The host still waits for an upload or for another URL.
    Failed { why: String, host: WaitingHost<'a> },
}
