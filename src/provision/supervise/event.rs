use crate::UnitExit;
use std::time::Duration;

/// Events of the units, for display.
///
/// If the receiver is too slow, events are dropped, so that it does not block the supervisor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SupervisorEvent {
    Starting {
        unit: String,
        pid: i32,
    },
    /// Status text of the unit (STATUS=).
    Status {
        unit: String,
        text: String,
    },
    Ready {
        unit: String,
        took: Duration,
    },
    /// The unit ended unexpectedly, and restarts after `restart_in`.
    Ended {
        unit: String,
        exit: UnitExit,
        restart_in: Duration,
    },
    /// The unit received the stop signal.
    Stopping {
        unit: String,
    },
    /// The unit did not stop in time.
    Killing {
        unit: String,
    },
    Stopped {
        unit: String,
        /// `None`: the unit had no process.
        exit: Option<UnitExit>,
    },
}
