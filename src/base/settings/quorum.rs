use crate::{PkiPaths, Settings};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::PathBuf;

/// A server of the quorum (the bundled key-value store). Its Raft id is stored in its data
/// directory, not in the settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Voter {
    /// The voter's number, `zoo_id` in the inventory (1…255).
    pub slot: u8,
    /// The host's name in the inventory. `etcdctl member list` shows it as the member's name.
    pub name: String,
    /// The `host:port` at which the other voters reach this voter.
    pub peer: String,
    /// The `host:port` at which clients reach this voter.
    pub client: String,
}

/// `quorum.yml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuorumSettings {
    pub format: u32,
    /// The cluster's name. Data and voters of other clusters are refused.
    pub cluster: String,
    /// The slot of this voter.
    pub slot: u8,
    /// All voters including this one, sorted by slot.
    pub voters: Vec<Voter>,
    pub listen_client: SocketAddr,
    /// The address on which this voter listens for the other voters.
    pub listen_peer: SocketAddr,
    pub data_dir: PathBuf,
    pub pki: PkiPaths,
    /// Interval of the leader's heartbeats.
    pub heartbeat_ms: u64,
    /// A follower that receives nothing from the leader starts an election after 1 to 1.5 times this timeout.
    pub election_timeout_ms: u64,
    /// Interval of the progress notifications for watches without events. The default template of
    /// `quorum.yml` omits this key.
    #[serde(default = "QuorumSettings::default_progress_ms")]
    pub progress_ms: u64,
}

impl QuorumSettings {
    pub fn default_progress_ms() -> u64 {
        60_000
    }
}

impl Settings for QuorumSettings {}
