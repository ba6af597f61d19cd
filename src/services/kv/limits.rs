//! The limits that keep apps from starving the cluster's own state. `docs/mesos/key-value-store.md` lists
//! them.

use std::time::Duration;

pub const MAX_KEY_BYTES: usize = 1024;
/// As in Consul.
pub const MAX_VALUE_BYTES: usize = 512 << 10;
pub const MAX_KEYS: usize = 50_000;
/// Of all keys and values together. Each scheduler has them in memory.
pub const MAX_TOTAL_BYTES: usize = 32 << 20;

/// A long-term rate, and the time's worth of it that can be used at once.
#[derive(Debug, Clone, Copy)]
pub struct Rate {
    pub per_second: u32,
    pub burst: Duration,
}

// The following limits are those of one client at one scheduler. All clients together get twice as much.

/// The requests in progress, which includes blocking reads. Each may occupy a connection.
pub const MAX_OPEN_REQUESTS: usize = 512;
pub const WRITES: Rate = Rate { per_second: 100, burst: Duration::from_secs(5) };
/// The quorum keeps each old value for an hour, so this rate bounds the growth of its disks.
pub const WRITTEN_BYTES: Rate = Rate { per_second: 16 << 10, burst: Duration::from_secs(512) };
pub const READS: Rate = Rate { per_second: 2000, burst: Duration::from_secs(2) };
pub const READ_BYTES: Rate = Rate { per_second: 16 << 20, burst: Duration::from_secs(4) };
/// A request above a rate waits for at most this time, and is refused otherwise.
pub const MAX_DELAY: Duration = Duration::from_secs(2);
