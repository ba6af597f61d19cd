//! Lets the old and the new process overlap during a restart by systemd.
//!
//! systemd starts the new main process only after the old one has ended. So the main process only
//! launches the server process, and ends at once when told to. `KillMode=process` leaves the server
//! running: it stops accepting, and finishes its requests. The listening sockets are in systemd's
//! file descriptor store, so new connections wait there for the next server.
//!
//! The watchdog, too, kills only the launcher. So a server that hangs must end by itself.

use crate::BalancerError;
use mesoform_notify::{SUPERVISOR_FD, take_kept_sockets};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use socket2::SockRef;
use std::fs::{File, TryLockError};
use std::io::{self, Read as _};
use std::net::TcpListener;
use std::os::fd::{AsRawFd as _, FromRawFd as _};
use std::path::Path;
use std::process::Stdio;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use tokio::process::{Child, Command};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Set in the server process: the descriptors of its inherited sockets, with commas between them.
const SOCKETS: &str = "MESOFORM_BALANCER_SOCKETS";
/// A server has a lock on this file while it accepts connections.
const ACCEPTING_LOCK: &str = "accepting.lock";
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long open connections may go on after the service has stopped.
const STOP_TIME: Duration = Duration::from_secs(15);
/// How long they may go on beside a newer server.
const OVERLAP_TIME: Duration = Duration::from_secs(600);
/// How long a server may take to close the port of its API, which has its own, shorter limit for open requests.
const HANG_TIME: Duration = Duration::from_secs(10);

/// The server drops it when it has closed the port of its API. If that takes too long, the process exits.
pub(crate) struct HangGuard {
    _sender: mpsc::Sender<()>,
}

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
pub(crate) fn attach(shutdown: &CancellationToken) -> (Vec<TcpListener>, HangGuard) {
    let (_sender, guard_dropped) = mpsc::channel();
    let guard = HangGuard { _sender };
    let Ok(descriptors) = std::env::var(SOCKETS) else { return (Vec::new(), guard) };
    // After SIGSTOP, the server would not notice the end of the launcher.
    let _ = set_pdeathsig(Signal::SIGCONT);
    let shutdown = shutdown.clone();
    std::thread::spawn(move || {
        let _ = io::stdin().read_to_end(&mut Vec::new());
        shutdown.cancel();
        if guard_dropped.recv_timeout(HANG_TIME) == Err(RecvTimeoutError::Timeout) {
            // No log message, since the hang may be in the logger.
            std::process::exit(1);
        }
    });
    // SAFETY: the launcher has passed these descriptors to this process, and no other code uses them.
    let take = |fd| unsafe { TcpListener::from_raw_fd(fd) };
    (descriptors.split(',').filter_map(|fd| fd.parse().ok()).map(take).collect(), guard)
}

/// Returns when the connections that are still open after `shutdown` must be aborted.
pub(crate) async fn abort_time(data_dir: &Path, shutdown: &CancellationToken) {
    let path = data_dir.join(ACCEPTING_LOCK);
    // Without the lock, the previous servers only abort their connections earlier.
    let lock = File::create(&path).and_then(|file| file.lock_shared().map(|()| file));
    shutdown.cancelled().await;
    drop(lock);
    let stopped = Instant::now();
    let mut successor_seen = stopped;
    while successor_seen.elapsed() < STOP_TIME && stopped.elapsed() < OVERLAP_TIME {
        sleep(CHECK_INTERVAL).await;
        if File::open(&path)
            .is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
        {
            successor_seen = Instant::now();
        }
    }
}
