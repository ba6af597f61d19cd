//! The files by which a port of an app gets into the tunnels before it opens. Otherwise, a client that waits for the
//! port would connect in plain text, and keep that connection.
//!
//! The agent and the balancer list the ports that they use. The overlay service lists those that it has taken over.

use mesoform_subnets::AppPorts;
use std::collections::BTreeSet;
use std::time::Duration;

pub const OF_AGENT: &str = "/run/mesoform/task-ports.json";
pub const OF_BALANCER: &str = "/run/mesoform/balancer/ports.json";
/// Exists only if the network is encrypted.
pub const ENCRYPTED: &str = "/run/mesoform/overlay/ports.json";
/// A running overlay service takes over a port much sooner.
pub const MAX_WAIT: Duration = Duration::from_secs(20);

pub fn read(file: &str) -> Option<AppPorts> {
    serde_json::from_slice(&std::fs::read(file).ok()?).ok()
}

/// A failure matters only with encryption, where it shows as a port that may not open.
pub fn announce(file: &str, tcp: &BTreeSet<u16>, udp: &BTreeSet<u16>) {
    let ports = AppPorts::of(tcp, udp);
    if read(file).unwrap_or_default() != ports
        && let Ok(json) = serde_json::to_vec(&ports)
    {
        let _ = mesoform_files::write_atomic(file.as_ref(), &json, 0o644);
    }
}

pub fn may_open(tcp: &BTreeSet<u16>, udp: &BTreeSet<u16>) -> bool {
    read(ENCRYPTED).is_none_or(|all| all.contains(&AppPorts::of(tcp, udp)))
}
