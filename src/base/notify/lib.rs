//! Reports a service's state to its service manager: systemd, or mesoform's supervisor. Does nothing without the
//! variable `NOTIFY_SOCKET`.

mod restarts;
mod sockets;
mod watchdog;

pub use restarts::recent_restarts;
pub use sockets::{forget_socket, keep_socket, take_kept_sockets};
pub use watchdog::feed_watchdog;

use sd_notify::NotifyState;
use std::sync::{Arc, Mutex, PoisonError};

/// The environment variable with the number of a file descriptor that mesoform's supervisor passes
/// to each unit. Reading from the descriptor returns EOF once the supervisor exits or closes it.
/// The name of the variable must not change, since executors of earlier versions use it, too.
pub const SUPERVISOR_FD: &str = "MESOFORM_LIFELINE_FD";

/// Sends the states `READY`, `STATUS` and `STOPPING`. Clones share the last status.
#[derive(Debug, Clone, Default)]
pub struct Notifier {
    last_status: Arc<Mutex<String>>,
}

impl Notifier {
    /// Reports that the service has started. Must be called once.
    pub fn ready(&self) {
        notify(NotifyState::Ready);
    }

    /// Reports in one line what the service does or waits for, and logs it. Ignores a repeated text.
    pub fn set_status(&self, text: &str) {
        if self.set_status_without_log(text) {
            tracing::info!("{text}");
        }
    }

    /// Like [`Self::set_status`], but does not log. Returns whether the text has changed.
    pub fn set_status_without_log(&self, text: &str) -> bool {
        let mut last_status = self.last_status.lock().unwrap_or_else(PoisonError::into_inner);
        let changed = *last_status != text;
        if changed {
            notify(NotifyState::Status(text));
            text.clone_into(&mut last_status);
        }
        changed
    }

    /// Reports that the service is shutting down.
    pub fn stopping(&self) {
        notify(NotifyState::Stopping);
    }
}

fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::debug!(%error, "the service manager could not be notified");
    }
}
