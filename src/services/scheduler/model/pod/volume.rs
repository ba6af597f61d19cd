use super::read_name;
use crate::model::persistent::{Persistent, warn_if_in_sandbox};
use crate::model::read::Object;
use crate::model::unknown_fields::warn_unknown;
use crate::model::{AppDefinition, Problems, Volume, VolumeMode};
use serde::{Deserialize, Serialize};

/// The fields that select the kind of a volume.
const SOURCES: [&str; 3] = ["host", "secret", "persistent"];

/// A volume that the containers of a pod can mount.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PodVolume {
    pub name: String,
    /// `None`: an empty folder that belongs to one run of the instance.
    #[serde(flatten)]
    pub source: Option<PodVolumeSource>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PodVolumeSource {
    /// A path on the host. A relative one is a folder of the instance.
    Host(String),
    /// A file with the value of this secret.
    Secret(String),
    /// A folder that outlives the tasks of the instance.
    Persistent(Persistent),
}

/// Where a container sees a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VolumeMount {
    pub name: String,
    /// A relative path is in the container's sandbox.
    pub mount_path: String,
    pub read_only: bool,
}

impl super::Pod {
    /// Warns about writable volumes that end with the sandbox. A volume without a source that
    /// several containers mount is meant to exchange files.
    pub(super) fn warn_lost_mounts(&self, problems: &mut Problems) {
        let persistent = self.volumes.iter().filter(|volume| volume.to_common().is_some());
        let persistent: Vec<&str> = persistent.map(|volume| volume.name.as_str()).collect();
        for (index, volume) in self.volumes.iter().enumerate() {
            let mounts = self.containers.iter().flat_map(|container| &container.volume_mounts);
            let mounts: Vec<_> = mounts.filter(|mount| mount.name == volume.name).collect();
            let field = format!("/volumes({index})");
            match &volume.source {
                _ if mounts.iter().all(|mount| mount.read_only) => {}
                Some(PodVolumeSource::Host(path)) => {
                    warn_if_in_sandbox(&format!("{field}/host"), path, &persistent, problems);
                }
                None if mounts.len() == 1 => {
                    let message = "its data is lost at the next start; to keep it, add \
                                   'persistent' with a 'size' in MiB";
                    problems.warn(&field, message);
                }
                _ => {}
            }
        }
    }
}

impl PodVolume {
    pub(super) fn read(object: &Object<'_>, pod: &AppDefinition, problems: &mut Problems) -> Self {
        warn_unknown(object, &["name", "host", "secret", "persistent", "external"], problems);
        let mut sources = SOURCES.into_iter().filter(|name| object.get(name).is_some());
        let source = match sources.next() {
            Some("host") => read_path(object, "host", problems).map(PodVolumeSource::Host),
            Some("secret") => object.required("secret", problems).map(PodVolumeSource::Secret),
            Some(_) => Persistent::read(object, problems).map(PodVolumeSource::Persistent),
            None => None,
        };
        if let Some(second) = sources.next() {
            let message = "a volume may have only one of host, secret and persistent";
            problems.add(&object.path(second), message);
        }
        if object.get("external").is_some() {
            problems.add(&object.path("external"), "only apps can have external volumes");
        }
        if let Some(PodVolumeSource::Secret(secret)) = &source
            && !pod.secrets.contains_key(secret)
        {
            problems.add(&object.path("secret"), "volume.secret must refer to an existing secret");
        }
        Self { name: read_name(object, problems), source }
    }

    /// A persistent volume as that of an app, in the executor's sandbox.
    pub(super) fn to_common(&self) -> Option<Volume> {
        let Some(PodVolumeSource::Persistent(persistent)) = &self.source else { return None };
        let (container_path, persistent) = (self.name.clone(), persistent.clone());
        Some(Volume::Persistent { container_path, persistent, mode: VolumeMode::Rw })
    }
}

impl VolumeMount {
    pub(super) fn read(
        object: &Object<'_>,
        volumes: &[PodVolume],
        problems: &mut Problems,
    ) -> Self {
        warn_unknown(object, &["name", "mountPath", "readOnly"], problems);
        let name = object.required("name", problems);
        if name.as_ref().is_some_and(|name| volumes.iter().all(|volume| volume.name != *name)) {
            problems.add(&object.path("name"), "Referenced Volume in VolumeMount should exist");
        }
        Self {
            name: name.unwrap_or_default(),
            mount_path: read_path(object, "mountPath", problems).unwrap_or_default(),
            read_only: object.boolean("readOnly", problems).unwrap_or_default(),
        }
    }
}

fn read_path(object: &Object<'_>, name: &str, problems: &mut Problems) -> Option<String> {
    let path = object.required(name, problems)?;
    if path.contains([':', '\0']) || path.split('/').any(|part| part == "..") {
        problems.add(&object.path(name), "must not contain '..' or ':'");
    }
    Some(path)
}
