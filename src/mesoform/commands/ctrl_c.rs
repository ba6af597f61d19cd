//! Makes sure that Ctrl-C ends a command at any moment.
//!
//! Once a step has waited for Ctrl-C, the signal no longer ends the process by itself. So this module notices a Ctrl-C that
//! comes while no step waits for one.

use std::io;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, watch};

/// Each step that waits has a receiver.
static PRESSED: LazyLock<watch::Sender<()>> = LazyLock::new(watch::Sender::default);
static UNHANDLED: Notify = Notify::const_new();
static IS_LISTENING: AtomicBool = AtomicBool::new(false);
static ENDS_ITSELF: AtomicBool = AtomicBool::new(false);

/// Waits for Ctrl-C. The caller then ends the command, and may clean up first.
pub async fn ctrl_c() -> io::Result<()> {
    let mut pressed = PRESSED.subscribe();
    if !IS_LISTENING.swap(true, Ordering::Relaxed) {
        let mut signals = signal(SignalKind::interrupt())?;
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                let is_handled = PRESSED.send(()).is_ok();
                // A later signal must not end the cleanup after the first one.
                if !ENDS_ITSELF.swap(true, Ordering::Relaxed) && !is_handled {
                    UNHANDLED.notify_one();
                }
            }
        });
    }
    pressed.changed().await.map_err(io::Error::other)
}

/// For a command that handles each SIGINT from now on.
pub fn leave_to_command() {
    ENDS_ITSELF.store(true, Ordering::Relaxed);
}

/// Waits for a Ctrl-C that no step has waited for.
pub async fn unhandled() {
    UNHANDLED.notified().await;
}
