use crate::{DiscoverySettings, HttpSettings, PkiPaths, QuorumClientSettings, Settings};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// `scheduler.yml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SchedulerSettings {
    pub format: u32,
    pub cluster: String,
    pub hostname: String,
    /// The Marathon API (8080).
    pub http: HttpSettings,
    /// `host:port` of each master's port for agents and schedulers of the cluster (5055).
    pub masters: Vec<String>,
    pub quorum: QuorumClientSettings,
    pub pki: PkiPaths,
    /// Time for which the masters keep the tasks of a disconnected scheduler.
    pub failover_timeout_ms: u64,
    /// Time after which a leading scheduler that does not answer loses the leadership.
    pub leadership_ttl_ms: u64,
    /// The folder with the secrets of apps, one file each. The scheduler's user must be able to read them.
    #[serde(default = "default_secrets")]
    pub secrets: PathBuf,
    #[serde(default)]
    pub discovery: DiscoverySettings,
    /// `None`: the scheduler stores no images, files and secrets.
    #[serde(default)]
    pub store: Option<StoreSettings>,
}

/// Where a scheduler keeps images, files, and the keys of secrets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoreSettings {
    pub dir: PathBuf,
    pub limit_mib: u64,
    /// `host:port` of the other schedulers.
    pub peers: Vec<String>,
    /// The file with the key for new secrets.
    pub secrets_key: PathBuf,
}

fn default_secrets() -> PathBuf {
    SchedulerSettings::SECRETS.into()
}

impl SchedulerSettings {
    /// The default of `secrets`.
    pub const SECRETS: &str = "/etc/mesoform/secrets";

    /// Has `yes` or `no`, once an inventory has set `mesoform_safeguards`. As a file of its own, it stays when an
    /// inventory omits the variable, and changes without a restart.
    pub const SAFEGUARDS_FILE: &str = "safeguards";

    /// Has the name of the operator's inventory, for the commands in the cures of alerts.
    pub const INVENTORY_FILE: &str = "inventory-name";

    pub fn inventory_file(&self) -> Option<PathBuf> {
        Some(self.safeguards_file()?.with_file_name(Self::INVENTORY_FILE))
    }

    /// It is beside the folder of the certificates.
    pub fn safeguards_file(&self) -> Option<PathBuf> {
        Some(self.pki.ca.parent()?.with_file_name(Self::SAFEGUARDS_FILE))
    }
}

impl Settings for SchedulerSettings {}

impl StoreSettings {
    /// Beside `secrets_key`: the keys from before `mesoform rotate`, one on each line. A restore writes it.
    pub const FORMER_KEYS_FILE: &str = "scheduler-former-secrets.key";
}
