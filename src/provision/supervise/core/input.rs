use crate::UnitExit;
use std::time::Duration;

/// An event for the state machine. Units are identified by index. The processes of a unit are
/// identified by `generation`, which counts the starts of the unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Input {
    Begin,
    /// The process of this generation sent a notification.
    Notified {
        unit: usize,
        generation: u64,
        notification: Notification,
    },
    /// The process ended or could not be started.
    Ended {
        unit: usize,
        generation: u64,
        exit: UnitExit,
    },
    Restart {
        unit: usize,
    },
    Stop {
        grace: Duration,
    },
    /// A deadline may have passed.
    Tick,
}

/// A notification of a unit (sd_notify).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Notification {
    Ready,
    Stopping,
    Status(String),
}

/// An action for the driver, or an event to report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Spawn {
        unit: usize,
        generation: u64,
    },
    Terminate {
        unit: usize,
    },
    Kill {
        unit: usize,
    },
    Status {
        unit: usize,
        text: String,
    },
    Ready {
        unit: usize,
        took: Duration,
    },
    Ended {
        unit: usize,
        exit: UnitExit,
        restart_in: Duration,
    },
    Stopped {
        unit: usize,
        /// `None`: the unit had no process.
        exit: Option<UnitExit>,
    },
    /// All units are ready. Sent at most once, and not after a failure.
    AllReady,
    /// The first unit that ended before it was ready.
    Failed {
        unit: usize,
        exit: UnitExit,
    },
}
