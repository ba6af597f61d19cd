use crate::PkiPaths;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// How a service follows the table of endpoints, and what it announces about its host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FeedSettings {
    pub cluster: String,
    /// The name or address at which other hosts reach this host.
    pub address: String,
    /// The ports of the cluster's services on this host: `quorum`, `master`, `scheduler`, `agent`
    /// and `balancer`.
    pub services: BTreeMap<String, u16>,
    /// `host:port` of each scheduler's API (8080).
    pub schedulers: Vec<String>,
    pub pki: PkiPaths,
    /// The service's own folder. It contains the copy of the table.
    pub data_dir: PathBuf,
}
