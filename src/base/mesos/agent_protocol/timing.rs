//! Time limits that decide how soon the tasks of a dead host are replaced.

use std::time::Duration;

/// Time limit for an agent's connection to a master. It is short because a host without power never answers, and the
/// agent tries the next master only after this time.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Interval and time limit of the keep-alive probes, by which an agent detects that a master's host or process has
/// failed.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(2);
pub const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// After an election, the new leading master marks the agent on the former leader's host as unreachable if that host does
/// not answer within this time.
pub const UNRESPONSIVE_HOST_TIMEOUT: Duration = Duration::from_secs(4);
