use crate::Backoff;
use std::time::Instant;

/// State of a unit.
pub(super) struct SupervisedUnit {
    pub needs: Vec<usize>,
    pub needed_by: Vec<usize>,
    pub state: State,
    /// Number of starts of the unit. The core uses it to ignore events of earlier processes.
    pub generation: u64,
    pub has_been_ready: bool,
    pub backoff: Backoff,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// Waits for its dependencies.
    Waiting,
    Starting {
        since: Instant,
    },
    Ready {
        since: Instant,
    },
    BackingOff {
        until: Instant,
    },
    /// Has received SIGTERM. With `restart`, the unit starts again after its process has ended.
    Terminating {
        kill_at: Instant,
        killed: bool,
        restart: bool,
    },
    Stopped,
}

impl SupervisedUnit {
    pub fn new(needs: &[usize], backoff: Backoff) -> Self {
        Self {
            needs: needs.to_vec(),
            needed_by: Vec::new(),
            state: State::Waiting,
            generation: 0,
            has_been_ready: false,
            backoff,
        }
    }
}

impl State {
    pub fn deadline(self) -> Option<Instant> {
        match self {
            Self::BackingOff { until } => Some(until),
            Self::Terminating { kill_at, killed: false, .. } => Some(kill_at),
            _ => None,
        }
    }
}
