use std::time::{Duration, Instant};

use tokio::io::AsyncWriteExt;

use super::bootstrap_reply::BootstrapReply;
use super::context::{UploadContext, UploadProgress, send};
use crate::Result;
use crate::channel::Channel;

/// In bytes. A slow link shows with the small sample, so that it need not carry the large one.
const SMALL_SAMPLE: u64 = 128 << 10;
const LARGE_SAMPLE: u64 = 4 << 20;
const SMALL_SAMPLE_TIME: Duration = Duration::from_millis(30);
/// One core compresses the large sample in about 240 ms, which saves 60 % of its transfer. So compressing pays if the
/// transfer takes longer than this, divided by the number of cores.
const LARGE_SAMPLE_TIME: Duration = Duration::from_millis(400);
/// The same for the host, which decompresses with one core.
const DECOMPRESSION_TIME: Duration = Duration::from_millis(75);
/// A sample is repeated within both of these limits, which keep its cost low on a slow link.
const MAX_SAMPLES: usize = 4;
const MAX_SAMPLING_TIME: Duration = Duration::from_millis(800);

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
        if !artifact.is_compressed()
            && artifact.size() > LARGE_SAMPLE
            && self.has_fast_link().await?
        {
            self.send_instruction(&format!("plain {}", artifact.size())).await;
            send(&mut self.channel, artifact.open().await?, artifact.size(), progress).await;
        } else {
            let gz = artifact.compressed().await?;
            self.send_instruction(&format!("gzip {}", gz.len())).await;
            send(&mut self.channel, &gz[..], gz.len() as u64, progress).await;
        }
        self.context.wait_until_ready(self.channel).await
    }

    /// Whether compressing the binary would take longer than it saves.
    async fn has_fast_link(&mut self) -> Result<bool> {
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u32);
        Ok(self.sample_passes(SMALL_SAMPLE, SMALL_SAMPLE_TIME).await?
            && self
                .sample_passes(LARGE_SAMPLE, LARGE_SAMPLE_TIME / cores + DECOMPRESSION_TIME)
                .await?)
    }

    /// The best attempt counts: a busy machine delays some, and sshd's buffers and the TCP window grow during the first.
    async fn sample_passes(&mut self, size: u64, limit: Duration) -> Result<bool> {
        let begin = Instant::now();
        for _ in (0..MAX_SAMPLES).take_while(|_| begin.elapsed() < MAX_SAMPLING_TIME) {
            if self.send_sample(size).await? <= limit {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the time until the host has read and dropped the sample.
    async fn send_sample(&mut self, size: u64) -> Result<Duration> {
        let (file, begin) = (self.context.artifact.open().await?, Instant::now());
        self.send_instruction(&format!("skip {size}")).await;
        send(&mut self.channel, file, size, &|_, _| ()).await;
        self.context.read_reply(&mut self.channel).await?;
        Ok(begin.elapsed())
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
