use std::time::Duration;

use tokio::io::AsyncWriteExt;

use super::bootstrap_reply::BootstrapReply;
use super::context::{UploadContext, UploadProgress, send};
use crate::Result;
use crate::channel::Channel;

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
        let gz = self.context.artifact.compressed().await?;
        self.send_instruction(&format!("upload {}", gz.len())).await;
        send(&mut self.channel, &gz, progress).await;
        self.context.wait_until_ready(self.channel).await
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
