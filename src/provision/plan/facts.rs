use crate::Outcome;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

/// Facts about a host, from the probe script.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Facts {
    /// `ID` of os-release, for example `debian`.
    pub os_id: String,
    /// `VERSION_ID` of os-release, for example `12`.
    pub os_version: String,
    /// `uname -m`, for example `x86_64`.
    pub arch: String,
    /// Whether systemd is a 32-bit program, which it can also be on a 64-bit kernel.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_32_bit_userland: bool,
    /// `uname -r`.
    pub kernel: String,
    pub hostname: String,
    /// Version of systemd, if systemd is PID 1.
    pub systemd: Option<u32>,
    /// The host's time as a Unix timestamp in milliseconds.
    pub epoch_ms: i64,
    /// TCP ports in state LISTEN, on any address.
    pub listening: BTreeSet<u16>,
    /// The processes that listen on these ports, as far as known. Serialized as `holders`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(rename = "holders")]
    pub port_listeners: BTreeMap<u16, Vec<PortListener>>,
    /// Addresses of global scope.
    pub addresses: Vec<IpAddr>,
    /// The queried host names that do not resolve on the host.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unresolved: BTreeSet<String>,
    /// Free MiB for unprivileged users below `/opt` and `/var/lib`.
    pub disk_free_mib: BTreeMap<PathBuf, u64>,
    pub mem_total_mib: u64,
    pub cpus: u32,
    /// User id of the process that ran the probe script.
    pub uid: u32,
    /// The cluster that the host belongs to.
    pub cluster: Option<ClusterIdentity>,
    /// mesoform has never changed this host, and cloud-init is still at work, or about to reboot it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_first_boot: bool,
    /// The last mesoform run on this host.
    pub last_run: Option<LastRun>,
    pub lock: Option<Lock>,
}

/// A process that listens on a port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortListener {
    /// The process name, as in `/proc/PID/comm`.
    pub name: String,
    pub pid: u32,
    /// The systemd service that the process belongs to.
    pub unit: Option<String>,
}

impl fmt::Display for PortListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (pid {}", self.name, self.pid)?;
        match &self.unit {
            Some(unit) => write!(f, ", {unit})"),
            None => f.write_str(")"),
        }
    }
}

/// The content of `/etc/mesoform/cluster`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    pub name: String,
    /// SHA-256 of the CA certificate's DER, hexadecimal.
    pub fingerprint: String,
}

/// A run and its result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastRun {
    pub id: String,
    /// `None` if the run is still active or was interrupted. The probe script cannot distinguish
    /// these cases, but a `mesoform apply --session` on the host can.
    pub outcome: Option<Outcome>,
}

/// The lock on a host: `/var/lib/mesoform/lock`, one line of JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    pub owner: String,
    pub run_id: String,
    /// The id of the session that holds the lock. After a lost connection, the operator's machine
    /// opens a new session for the same run. The old session must not release the new one's lock.
    #[serde(default)]
    pub session: String,
    /// When the lock was taken: a Unix timestamp in milliseconds, by the host's clock.
    pub since_ms: i64,
    /// When the lock expires, by the host's clock.
    pub expires_ms: i64,
    /// When the session last received a message from the operator's machine, by the host's clock.
    /// Updated at each renewal of the lock. Stored as `heard_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "heard_ms")]
    pub last_message_ms: Option<i64>,
}

impl Lock {
    /// Lifetime of a lock after its last renewal, in milliseconds.
    pub const TTL_MS: i64 = 30_000;
    /// Interval at which the operator's machine sends heartbeats, in milliseconds.
    pub const HEARTBEAT_MS: i64 = 10_000;
    /// A session that receives nothing from the operator's machine for this many milliseconds ends
    /// and releases its lock.
    pub const OPERATOR_TIMEOUT_MS: i64 = 30_000;
    /// Interval at which a session renews its lock, in milliseconds.
    pub const RENEWAL_MS: i64 = 5_000;

    /// A lock that expires more than two TTLs from now was written before the clock was set back, and
    /// is invalid.
    pub fn is_valid_at(&self, now_ms: i64) -> bool {
        now_ms < self.expires_ms && self.expires_ms <= now_ms + 2 * Self::TTL_MS
    }

    /// The longest time in milliseconds until the lock is free, assuming that the operator's
    /// machine has disconnected or the session has died, and that no job is applying a plan.
    pub fn free_within_ms(&self, now_ms: i64) -> i64 {
        let session_end = self.last_message_ms.map(|received| {
            // Heartbeats after the last renewal are not recorded.
            received.saturating_add(Self::OPERATOR_TIMEOUT_MS + Self::RENEWAL_MS)
        });
        let ends = session_end.unwrap_or(self.expires_ms).max(self.expires_ms);
        ends.saturating_sub(now_ms).clamp(0, Self::OPERATOR_TIMEOUT_MS + Self::RENEWAL_MS)
    }
}
