//! Lets systemd restart a service that hangs.
//!
//! The process switches its watchdog on itself, and systemd forgets that at each start. So no unit has `WatchdogSec=`,
//! and an older binary in the same unit gets no watchdog.

use crate::SUPERVISOR_FD;
use nix::sys::resource::{Resource, setrlimit};
use std::convert::Infallible;
use std::os::unix::net::UnixDatagram;
use std::sync::mpsc::{Receiver, TryRecvError, sync_channel};
use std::time::Duration;
use std::{fs, io, thread};
use tokio::runtime::Handle;

/// Between two probes, and between two messages to systemd.
const INTERVAL: Duration = Duration::from_secs(5);
/// systemd kills the service this long after the last message. It exceeds the units' `TimeoutStopSec=`.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The intervals without an answer after which the messages stop. They are counted instead of the time, since the host
/// may have been frozen.
const MAX_IDLE_INTERVALS: u32 = 2;
/// The same for a service that computes or waits for a CPU. An endless loop looks no different.
const MAX_BUSY_INTERVALS: u32 = 60;

/// What the other threads of this process do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Activity {
    Idle,
    Busy,
    WaitsForDisk,
}

/// Feeds the watchdog while `probe` returns, and while `runtimes` and the current one run tasks. `probe` must not wait
/// for another host, and must return also after an error. Does nothing without systemd.
pub async fn feed_watchdog<F: Future>(runtimes: &[Handle], probe: impl Fn() -> F) -> Infallible {
    let (answers, receiver) = sync_channel(1);
    match start(receiver) {
        Ok(true) => {}
        Ok(false) => std::future::pending().await,
        Err(error) => tracing::warn!(%error, "cannot start the watchdog"),
    }
    loop {
        tokio::time::sleep(INTERVAL).await;
        for runtime in runtimes.iter().chain([&Handle::current()]) {
            let _ = runtime.spawn(async {}).await;
        }
        probe().await;
        let _ = answers.try_send(());
    }
}

/// Returns whether systemd runs this process.
fn start(answers: Receiver<()>) -> io::Result<bool> {
    let Some(path) = std::env::var_os("NOTIFY_SOCKET") else { return Ok(false) };
    if std::env::var_os(SUPERVISOR_FD).is_some() {
        return Ok(false);
    }
    // Without `WatchdogSignal=`, systemd sends SIGABRT, and a core dump would contain keys.
    let _ = setrlimit(Resource::RLIMIT_CORE, 0, 0);
    // It stays open, since connections may use up the file descriptors.
    let socket = UnixDatagram::unbound()?;
    let send = move |message: &str| drop(socket.send_to(message.as_bytes(), &path));
    thread::Builder::new().name("watchdog".into()).spawn(move || feed(&answers, INTERVAL, send))?;
    Ok(true)
}

/// Has its own thread, so that neither load nor a slow disk delays a message.
fn feed(answers: &Receiver<()>, interval: Duration, send: impl Fn(&str)) {
    send(&format!("WATCHDOG_USEC={}\n", TIMEOUT.as_micros()));
    let mut silent_intervals = 0_u32;
    loop {
        thread::sleep(interval);
        silent_intervals = match answers.try_recv() {
            Ok(()) => 0,
            Err(TryRecvError::Empty) => silent_intervals.saturating_add(1),
            Err(TryRecvError::Disconnected) => return,
        };
        if is_alive(silent_intervals, Activity::of_this_process) {
            send("WATCHDOG=1\n");
        }
    }
}

fn is_alive(silent_intervals: u32, activity: impl FnOnce() -> Activity) -> bool {
    silent_intervals <= MAX_IDLE_INTERVALS
        || match activity() {
            Activity::Idle => false,
            Activity::Busy => silent_intervals <= MAX_BUSY_INTERVALS,
            // A new process would wait for the same disk.
            Activity::WaitsForDisk => true,
        }
}

impl Activity {
    fn of_this_process() -> Self {
        let Ok(threads) = fs::read_dir("/proc/self/task") else { return Self::Busy };
        let read = |thread: fs::DirEntry| fs::read_to_string(thread.path().join("stat")).ok();
        Self::of(&Vec::from_iter(threads.flatten().filter_map(read)))
    }

    /// `threads`: the file `stat` of each thread, see proc(5). The thread that reads them is running.
    fn of(threads: &[String]) -> Self {
        let states = threads.iter().filter_map(|stat| stat.rsplit_once(") ")?.1.chars().next());
        if states.clone().any(|state| state == 'D') {
            Self::WaitsForDisk
        } else if states.filter(|state| *state != 'S').count() > 1 {
            Self::Busy
        } else {
            Self::Idle
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;

    #[test]
    fn only_a_service_that_neither_answers_nor_works_is_given_up() {
        let first_without_message =
            |activity| (0..1000).find(|intervals| !is_alive(*intervals, || activity));
        assert_eq!(first_without_message(Activity::Idle), Some(3));
        assert_eq!(first_without_message(Activity::Busy), Some(61));
        assert_eq!(first_without_message(Activity::WaitsForDisk), None);
        assert!(INTERVAL * (MAX_IDLE_INTERVALS + 1) + TIMEOUT < Duration::from_secs(50));
    }

    #[test]
    fn the_states_of_threads_tell_the_activity() {
        let of = |states: &str| {
            let stat = |state| format!("7 (a) D b) {state} 1 7 7 0");
            Activity::of(&Vec::from_iter(states.chars().map(stat)))
        };
        assert_eq!(of("SRS"), Activity::Idle);
        assert_eq!(of("SRR"), Activity::Busy);
        assert_eq!(of("DRR"), Activity::WaitsForDisk);
    }

    /// A balancer that finishes its requests must not feed the watchdog of its successor.
    #[test]
    fn the_messages_end_with_the_probes() {
        let (answers, receiver) = sync_channel(1);
        answers.send(()).unwrap();
        drop(answers);
        let sent = RefCell::new(String::new());
        feed(&receiver, Duration::ZERO, |message| sent.borrow_mut().push_str(message));
        assert_eq!(sent.into_inner(), "WATCHDOG_USEC=30000000\nWATCHDOG=1\n");
    }
}
