//! Lets the old and the new process overlap during a restart by systemd.
//!
//! systemd starts the new main process only after the old one has ended. So the main process only
//! launches the server process, and ends at once when told to. `KillMode=process` leaves the server
//! running: it stops accepting, and finishes its requests. The listening sockets are in systemd's
//! file descriptor store, so new connections wait there for the next server.

use crate::BalancerError;
use mesoform_notify::{SUPERVISOR_FD, take_kept_sockets};
use socket2::SockRef;
use std::io::{self, Read as _};
use std::net::TcpListener;
use std::os::fd::{AsRawFd as _, FromRawFd as _};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Set in the server process: the descriptors of its inherited sockets, with commas between them.
const SOCKETS: &str = "MESOFORM_BALANCER_SOCKETS";
/// A file with the id of the newest server process.
const NEWEST_SERVER: &str = "server.pid";
/// How long open connections may go on after the service has stopped.
const STOP_TIME: Duration = Duration::from_secs(15);
/// How much longer they may go on if a new server runs.
const OVERLAP_TIME: Duration = Duration::from_secs(600);

/// Whether this is the main process of a unit of systemd.
pub(crate) fn is_launcher() -> bool {
    let is_set = |name| std::env::var_os(name).is_some();
    is_set("NOTIFY_SOCKET") && !is_set(SUPERVISOR_FD) && !is_set(SOCKETS)
}

/// Runs this program again as the server. The end of its standard input tells it to stop.
pub(crate) async fn launch(shutdown: CancellationToken) -> Result<(), BalancerError> {
    let mut server = spawn_server().map_err(BalancerError::Launch)?;
    // `wait` would close it.
    let _input = server.stdin.take();
    match shutdown.run_until_cancelled(server.wait()).await {
        Some(status) => Err(status.map_or_else(BalancerError::Launch, BalancerError::ServerEnded)),
        None => Ok(()),
    }
}

fn spawn_server() -> io::Result<Child> {
    let sockets = take_kept_sockets();
    let mut descriptors = Vec::new();
    for socket in sockets.values() {
        SockRef::from(socket).set_cloexec(false)?;
        descriptors.push(socket.as_raw_fd().to_string());
    }
    let mut args = std::env::args_os();
    // The program's name selects the service.
    let mut command = Command::new(std::env::current_exe()?);
    command.arg0(args.next().unwrap_or_default()).args(args);
    command.env(SOCKETS, descriptors.join(",")).stdin(Stdio::piped()).spawn()
}

/// In a launched server, returns the inherited sockets, and cancels `shutdown` when the launcher
/// ends. Must be called only once.
pub(crate) fn attach(shutdown: &CancellationToken) -> Vec<TcpListener> {
    let Ok(descriptors) = std::env::var(SOCKETS) else { return Vec::new() };
    let shutdown = shutdown.clone();
    std::thread::spawn(move || {
        let _ = io::stdin().read_to_end(&mut Vec::new());
        shutdown.cancel();
    });
    // SAFETY: the launcher has passed these descriptors to this process, and no other code uses them.
    let take = |fd| unsafe { TcpListener::from_raw_fd(fd) };
    descriptors.split(',').filter_map(|fd| fd.parse().ok()).map(take).collect()
}

/// Returns when the connections that are still open after `shutdown` must be aborted.
pub(crate) async fn abort_time(data_dir: &Path, shutdown: &CancellationToken) {
    let (path, own_id) = (data_dir.join(NEWEST_SERVER), std::process::id().to_string());
    // Without the file, the previous server only aborts its connections earlier.
    let _ = std::fs::write(&path, &own_id);
    shutdown.cancelled().await;
    sleep(STOP_TIME).await;
    if std::fs::read_to_string(&path).is_ok_and(|newest| newest != own_id) {
        sleep(OVERLAP_TIME).await;
    }
}
