//! Ends a run at Ctrl-C, SIGTERM or SIGHUP, and names the modules that may still run.

use crate::exit::{CommandError, print_error};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, raise, sigaction};
use std::collections::BTreeMap;
use std::ffi::c_int;
use std::io::{PipeWriter, Read as _};
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

const SIGNALS: [Signal; 3] = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP];
/// How long the last message may take. It blocks if nothing reads the output.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(2);

/// The number of the signal that has arrived, or 0.
static RECEIVED: AtomicI32 = AtomicI32::new(0);
/// Wakes the thread that ends the process. It must not wait: hosts begin the items of a loop until the connection ends.
static WAKER: OnceLock<PipeWriter> = OnceLock::new();
/// A line for each [`RunningModule`].
static RUNNING: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// The names of the notified handlers, by host.
static HANDLERS: Mutex<BTreeMap<String, Vec<String>>> = Mutex::new(BTreeMap::new());

pub fn pending_handlers() -> MutexGuard<'static, BTreeMap<String, Vec<String>>> {
    HANDLERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Records that a module runs, until it is dropped.
pub struct RunningModule(String);

impl RunningModule {
    /// Does not return after a signal.
    pub fn begin(host: &str, module: &str) -> Self {
        let line = format!("{host}: {module}");
        // Record first, so that no module can begin that the message does not name.
        running().push(line.clone());
        stop_if_signalled();
        Self(line)
    }
}

impl Drop for RunningModule {
    fn drop(&mut self) {
        // Ctrl-C also ends a ProxyCommand, and with it the connection, but not the module.
        stop_if_signalled();
        let mut running = running();
        if let Some(index) = running.iter().position(|line| *line == self.0) {
            running.swap_remove(index);
        }
    }
}

fn running() -> MutexGuard<'static, Vec<String>> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// After a signal, blocks this thread until the process ends.
pub fn stop_if_signalled() {
    // Ctrl-C also kills local commands. Their `rescue` must not begin just because no thread has taken the signal yet.
    // Unblocking delivers a pending signal to this thread.
    let signals = SigSet::from_iter(SIGNALS);
    let _ = signals.thread_block().and_then(|()| signals.thread_unblock());
    while RECEIVED.load(Ordering::SeqCst) != 0 {
        std::thread::park();
    }
}

/// Handles the signals from now on, except those that are ignored, as under `nohup`.
pub fn watch(as_json: bool) -> std::io::Result<()> {
    extern "C" fn record(signal: c_int) {
        if RECEIVED.swap(signal, Ordering::SeqCst) == 0
            && let Some(waker) = WAKER.get()
        {
            let _ = nix::unistd::write(waker, &[0]);
        }
    }
    let (mut wakeups, waker) = std::io::pipe()?;
    if WAKER.set(waker).is_err() {
        return Ok(());
    }
    std::thread::Builder::new().spawn(move || {
        while wakeups.read_exact(&mut [0]).is_ok() {
            // A child has the handler, too, until it executes its program.
            if let Ok(signal) = Signal::try_from(RECEIVED.load(Ordering::SeqCst)) {
                exit(signal, as_json);
            }
        }
    })?;
    for signal in SIGNALS {
        if matches!(set_handler(signal, SigHandler::Handler(record))?, SigHandler::SigIgn) {
            set_handler(signal, SigHandler::SigIgn)?;
        }
    }
    Ok(())
}

/// Returns the previous handler.
fn set_handler(signal: Signal, handler: SigHandler) -> nix::Result<SigHandler> {
    let action = SigAction::new(handler, SaFlags::SA_RESTART, SigSet::empty());
    // SAFETY: the only handler of this module uses atomics and `write`, which are async-signal-safe.
    unsafe { sigaction(signal, &action) }.map(|previous| previous.handler())
}

/// Ends the process by the signal itself, so that a calling shell script stops, too.
fn exit(signal: Signal, as_json: bool) -> ! {
    super::prompt::show_input();
    let mut lines = running().clone();
    lines.sort();
    let mut message = format!("interrupted by {signal}; no further task, item or handler begins");
    if !lines.is_empty() {
        message += &format!(". These modules may still run:\n  {}", lines.join("\n  "));
    }
    for (host, names) in pending_handlers().iter().filter(|(_, names)| !names.is_empty()) {
        message += &format!(
            "\n{host} has not completed these handlers, and the next play will not notify them: {}",
            names.join(", ")
        );
    }
    let (done, is_done) = std::sync::mpsc::channel();
    let print = move || done.send(print_error(&CommandError::Interrupted(message).into(), as_json));
    drop(std::thread::Builder::new().spawn(print));
    let _ = is_done.recv_timeout(MESSAGE_TIMEOUT);
    let _ = set_handler(signal, SigHandler::SigDfl).and_then(|_| raise(signal));
    // The first process of a container survives its own signals.
    std::process::exit(128 + signal as i32)
}
