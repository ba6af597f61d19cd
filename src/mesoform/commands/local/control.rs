//! The socket on which `mesoform restart` asks the running `mesoform up` to restart a service. The
//! request is a line with the name of the service. The reply follows when the service is ready:
//! `null`, or the error as a JSON string. `mesoform status` sends the line `report` instead, and
//! receives a [`SupervisorReport`].

use super::supervisor_report::SupervisorReport;
use anyhow::{Context as _, bail};
use futures::StreamExt as _;
use mesoform_cluster::Service;
use mesoform_supervise::Handle;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};

const SOCKET: &str = "control.sock";
const REPORT: &str = "report";
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_CLIENTS: usize = 8;
const MAX_REQUEST_BYTES: u64 = 64;
const MAX_REPLY_BYTES: u64 = 1 << 20;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a failed `accept`, which may fail again at once.
const ACCEPT_DELAY: Duration = Duration::from_millis(100);

/// Creates the socket. The caller holds the lock of `data_dir`, so an existing one is unused.
pub fn listen(data_dir: &Path) -> anyhow::Result<UnixListener> {
    let path = data_dir.join(SOCKET);
    let _ = std::fs::remove_file(&path);
    File::open(data_dir)
        .and_then(|folder| UnixListener::bind(short_path(&folder)))
        .with_context(|| format!("cannot create the socket {}", path.display()))
}

/// Answers requests until it is dropped.
pub async fn serve(listener: &UnixListener, supervisor: &Handle) {
    let accept = || async {
        let accepted = listener.accept().await;
        if accepted.is_err() {
            tokio::time::sleep(ACCEPT_DELAY).await;
        }
        accepted.ok()
    };
    let clients = futures::stream::repeat(()).filter_map(|()| accept());
    clients
        .for_each_concurrent(MAX_CLIENTS, |(client, _)| async {
            // An error means that the client has gone.
            let _ = answer(client, supervisor).await;
        })
        .await;
}

async fn answer(mut client: UnixStream, supervisor: &Handle) -> io::Result<()> {
    let user = client.peer_cred()?.uid();
    if user != 0 && user != nix::unistd::geteuid().as_raw() {
        return Ok(());
    }
    let (reader, mut writer) = client.split();
    let (mut reader, mut name) = (BufReader::new(reader.take(MAX_REQUEST_BYTES)), String::new());
    tokio::time::timeout(REQUEST_TIMEOUT, reader.read_line(&mut name)).await??;
    if name.trim() == REPORT {
        let report = SupervisorReport::of(supervisor).await;
        return writer.write_all(&serde_json::to_vec(&report)?).await;
    }
    let error = tokio::select! {
        result = supervisor.restart(name.trim()) => result.err().map(|error| error.to_string()),
        // The client has the time-out, and then closes the connection.
        _ = reader.read_u8() => return Ok(()),
    };
    writer.write_all(&serde_json::to_vec(&error)?).await
}

/// Connects to the cluster in `data_dir`.
pub async fn connect(data_dir: &Path) -> io::Result<UnixStream> {
    let folder = File::open(data_dir)?;
    UnixStream::connect(short_path(&folder)).await
}

/// Restarts a service, and waits until it is ready, without a time limit.
pub async fn restart(mut connection: UnixStream, service: Service) -> anyhow::Result<()> {
    const STOPPED: &str = "`mesoform up` has stopped, or belongs to another user";
    connection.write_all(format!("{service}\n").as_bytes()).await.context(STOPPED)?;
    let mut reply = Vec::new();
    connection.take(MAX_REPLY_BYTES).read_to_end(&mut reply).await.context(STOPPED)?;
    match serde_json::from_slice::<Option<String>>(&reply) {
        Ok(None) => Ok(()),
        Ok(Some(error)) => bail!(error),
        Err(_) => bail!(STOPPED),
    }
}

/// `None` if `mesoform up` takes no requests: it is starting, or is an older version.
pub async fn supervisor_report(data_dir: &Path) -> Option<SupervisorReport> {
    let request = async {
        let (mut connection, mut reply) = (connect(data_dir).await.ok()?, Vec::new());
        connection.write_all(format!("{REPORT}\n").as_bytes()).await.ok()?;
        connection.take(MAX_REPLY_BYTES).read_to_end(&mut reply).await.ok()?;
        serde_json::from_slice(&reply).ok()
    };
    tokio::time::timeout(REPORT_TIMEOUT, request).await.ok()?
}

/// The path of a socket may have only 107 bytes, and that of the data folder may be longer.
fn short_path(folder: &File) -> PathBuf {
    format!("/proc/self/fd/{}/{SOCKET}", folder.as_raw_fd()).into()
}
