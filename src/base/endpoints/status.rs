//! The state of a follower, which `mesoform report` reads from a socket in the service's folder.

use mesoform_api::monitoring::Problem;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};

const SOCKET: &str = "status.sock";
const MAX_BYTES: u64 = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(1);

/// The state of a service that follows the table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedStatus {
    /// `host:port` of the scheduler from which the service gets its table.
    pub scheduler: Option<String>,
    /// Why there is no such scheduler.
    pub error: Option<String>,
    /// Whether the service has a table, which may be the copy from its disk.
    pub has_table: bool,
    pub apps: usize,
    pub instances: usize,
    /// For older command lines: the service's own problems, as `cause; cure`.
    pub warnings: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Problem>,
    /// Whether `findings` contains the `warnings`. False for older services.
    pub has_typed_findings: bool,
}

impl FeedStatus {
    /// Asks the service whose folder is `data_dir`. The caller limits the time.
    ///
    /// # Errors
    /// The service does not run, or its answer is invalid.
    pub async fn query(data_dir: &Path) -> io::Result<Self> {
        let (folder, mut json) = (File::open(data_dir)?, Vec::new());
        let stream = UnixStream::connect(short_path(&folder)).await?;
        stream.take(MAX_BYTES).read_to_end(&mut json).await?;
        Ok(serde_json::from_slice(&json)?)
    }
}

/// Replaces the socket of an earlier process.
pub(crate) fn listen(data_dir: &Path) -> io::Result<UnixListener> {
    let folder = File::open(data_dir)?;
    let _ = std::fs::remove_file(short_path(&folder));
    UnixListener::bind(short_path(&folder))
}

/// Writes the status to each connection. Never returns.
pub(crate) async fn serve(listener: UnixListener, status: impl Fn() -> FeedStatus) {
    loop {
        match listener.accept().await {
            Ok((mut stream, _)) => {
                let json = serde_json::to_vec(&status()).unwrap_or_default();
                let _ = tokio::time::timeout(TIMEOUT, stream.write_all(&json)).await;
            }
            // The process has no free file descriptor.
            Err(_) => tokio::time::sleep(TIMEOUT).await,
        }
    }
}

/// The path of a socket may have only 107 bytes, and that of the folder may be longer.
fn short_path(folder: &File) -> PathBuf {
    format!("/proc/self/fd/{}/{SOCKET}", folder.as_raw_fd()).into()
}
