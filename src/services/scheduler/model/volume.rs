use super::Problems;
use super::external::External;
use super::persistent::Persistent;
use super::read::{MISSING_FIELD, Object};
use serde::{Deserialize, Serialize};

/// Whether tasks may write to a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum VolumeMode {
    Rw,
    Ro,
}

/// A volume of a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
pub enum Volume {
    /// A path on the host. Relative paths are in the sandbox.
    Host { container_path: String, host_path: String, mode: VolumeMode },
    /// A file that contains the value of a secret.
    Secret { container_path: String, secret: String },
    /// A folder whose data outlives the task. A relative path is in the sandbox.
    Persistent { container_path: String, persistent: Persistent, mode: VolumeMode },
    /// A volume of the container engine.
    External { container_path: String, external: External, mode: VolumeMode },
}

impl Volume {
    pub fn container_path(&self) -> &str {
        match self {
            Self::Host { container_path, .. }
            | Self::Secret { container_path, .. }
            | Self::External { container_path, .. }
            | Self::Persistent { container_path, .. } => container_path,
        }
    }

    /// Reads the list `volumes` of a container.
    pub(super) fn read_all(container: &Object<'_>, problems: &mut Problems) -> Option<Vec<Self>> {
        let list = container.objects("volumes", problems)?;
        Some(list.iter().filter_map(|volume| Self::read(volume, problems)).collect())
    }

    fn read(object: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        let container_path = object.required("containerPath", problems);
        if object.get("secret").is_some() {
            let secret = object.required("secret", problems)?;
            return Some(Self::Secret { container_path: container_path?, secret });
        }
        if object.get("mode").is_none() && object.get("persistent").is_none() {
            problems.add(&object.path("mode"), MISSING_FIELD);
        }
        if object.get("external").is_some() {
            let has_host_path = object.get("hostPath").is_some_and(|path| path != "");
            if has_host_path || object.get("persistent").is_some() {
                problems.add(
                    &object.path("external"),
                    "must not be set with 'hostPath' or 'persistent'",
                );
            }
            let (external, mode) =
                (External::read(object, problems), object.choice("mode", problems));
            return Some(Self::External {
                container_path: container_path?,
                external: external?,
                mode: mode?,
            });
        }
        if object.get("persistent").is_some() {
            if object.get("hostPath").is_some_and(|path| path != "") {
                problems.add(&object.path("hostPath"), "must not be set for a persistent volume");
            }
            let persistent = Persistent::read(object, problems);
            let mode = object.choice("mode", problems).unwrap_or(VolumeMode::Rw);
            return Some(Self::Persistent {
                container_path: container_path?,
                persistent: persistent?,
                mode,
            });
        }
        let host_path = object.required("hostPath", problems);
        let mode = object.choice("mode", problems)?;
        Some(Self::Host { container_path: container_path?, host_path: host_path?, mode })
    }
}
