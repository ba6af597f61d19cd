//! Persistent volumes.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct VolumeList {
    pub volumes: Vec<Volume>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Volume {
    pub id: String,
    pub app: String,
    pub instance: String,
    pub container_path: String,
    #[serde(rename = "sizeMiB")]
    pub size_mib: u64,
    pub host: String,
    pub agent_id: String,
    /// Null while its instance is stopped.
    pub task: Option<String>,
    pub state: VolumeState,
    pub delete_at: Option<Timestamp>,
    /// The time for which the volume is kept after its app is removed. Null: until it is wiped.
    pub retention_seconds: Option<u64>,
    #[serde(default)]
    pub app_exists: bool,
    /// The time of its last good backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Timestamp"))]
    pub backed_up_at: Option<Timestamp>,
    /// For the copies of a move or an import.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "CopyHistory"))]
    pub history: Option<CopyHistory>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct CopyHistory {
    /// Where its data came from; null for the first volumes of an instance.
    pub origin: Option<String>,
    pub created_at: Option<Timestamp>,
    /// When another copy has taken its place.
    pub left_at: Option<Timestamp>,
    /// Its host did not answer then, so it may have later writes.
    pub may_have_run_on: bool,
    /// The objects of its dump that could not be created, with the causes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
}

/// A volume without data. It keeps a service of Compose on the host whose address its clients know.
pub const ANCHOR: &str = "open-ports";
pub const ANCHOR_MIB: u64 = 1;
/// The start of the name of a volume without data that keeps a service of Compose on the host at whose path it writes.
const FOR_HOST_PATH: &str = "host.";
/// The shared volumes of a Compose project belong to an app with this name.
pub const HOLDER: &str = "shared-volumes";
/// The start of the name of a volume that `app deploy` adds for a `VOLUME` of the image.
pub const OF_IMAGE: &str = "image.";

impl Volume {
    pub fn is_anchor(&self) -> bool {
        self.container_path == ANCHOR && self.size_mib == ANCHOR_MIB
    }

    /// See [`host_path_of`].
    pub fn host_path(&self) -> Option<String> {
        host_path_of(&self.container_path, self.size_mib)
    }

    /// False for copies that no instance will ever use.
    pub fn is_current(&self) -> bool {
        !matches!(self.state, VolumeState::Copying | VolumeState::Replaced | VolumeState::Deleting)
    }
}

/// The path of the host that a volume stands for. Such a volume is empty, so a copy of it saves nothing.
pub fn host_path_of(volume: &str, size_mib: u64) -> Option<String> {
    let name = volume.strip_prefix(FOR_HOST_PATH).filter(|_| size_mib == ANCHOR_MIB)?;
    Some(format!("/{}", name.replace('+', "/")))
}

/// The end of the id of an instance, which stays the same when its volumes are moved or imported.
pub fn lineage(instance: &str) -> &str {
    instance.rsplit('-').next().unwrap_or(instance)
}

names! {
    /// A volume is `unknown` if its agent has it, but the scheduler has no record of it.
    VolumeState {
        Creating = "creating",
        InUse = "in-use",
        Stopped = "stopped",
        /// Its app no longer mounts it.
        Unused = "unused",
        /// It has lost its app.
        Retained = "retained",
        Missing = "missing",
        Deleting = "deleting",
        /// A move or an import fills it.
        Copying = "copying",
        /// The old copy of a move or an import.
        Replaced = "replaced",
        /// Its instance has not read its dump completely.
        Loading = "loading",
    }
}

/// Has `agents` with their `reserved` resources in Mesos' format, and the `usage` of their volumes.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Reservations(
    #[cfg_attr(test, schemars(with = "serde_json::Map<String, serde_json::Value>"))]
    pub  mesoform_mesos::ReservationList,
);
