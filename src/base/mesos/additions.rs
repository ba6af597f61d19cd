//! What mesoform's scheduler adds to the container of a task.

use crate::{ContainerInfo, Extra, Volume, VolumeMode, VolumeSource};
use serde::{Deserialize, Serialize};

const FIELD: &str = "mesoform_additions";
/// An earlier agent refuses this type, so it cannot mount an empty folder instead.
const SHARED_VOLUME: &str = "MESOFORM_PERSISTENT_VOLUME";
const BORROWED_VOLUME: &str = "MESOFORM_BORROWED_VOLUME";
const HOST_HEADER: &str = "mesoform_host";

/// The attribute of an agent that names its containerizers.
pub const CONTAINERIZERS: &str = "containerizers";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Additions {
    pub names: Option<GroupNames>,
    pub fills: Vec<Fill>,
    /// Whether all users of the container can read its secrets.
    pub shares_secrets: bool,
    /// Whether an end with status 0 is final.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_end: bool,
    /// Whether only other tasks use the files in its volumes, so that these keep their owners.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_holds_volumes: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupNames {
    /// The zone in which the container looks up short names.
    pub domain: String,
    pub own: Vec<String>,
    /// The zone in which its own names have its own address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_domain: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_name: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    /// The `container_path` of a persistent volume.
    pub volume: String,
    /// A name in that volume.
    pub folder: String,
    /// An absolute path in the image, a name in the sandbox, or empty.
    pub source: String,
}

impl Fill {
    /// From `VOLUME/FOLDER=SOURCE`.
    pub fn parse(line: &str) -> Option<Self> {
        let (path, source) = line.trim().split_once('=')?;
        let (volume, folder) = path.split_once('/')?;
        Some(Self {
            volume: volume.to_owned(),
            folder: folder.to_owned(),
            source: source.to_owned(),
        })
        .filter(Self::is_valid)
    }

    pub fn is_valid(&self) -> bool {
        let is_name = |text: &str| !text.contains('/') && !matches!(text, "" | "." | "..");
        is_name(&self.volume)
            && is_name(&self.folder)
            && (self.source.is_empty() || self.source.starts_with('/') || is_name(&self.source))
    }
}

impl ContainerInfo {
    pub fn additions(&self) -> Additions {
        self.extra
            .get(FIELD)
            .and_then(|value| Additions::deserialize(value).ok())
            .unwrap_or_default()
    }

    pub fn set_additions(&mut self, additions: &Additions) {
        if *additions != Additions::default() {
            self.extra.insert(FIELD.to_owned(), serde_json::json!(additions));
        }
    }
}

impl Volume {
    /// A persistent volume of the task's role that is among the resources of another task.
    pub fn shared(role: &str, id: &str, container_path: &str) -> Self {
        let extra =
            Extra::from_iter([("role".to_owned(), role.into()), ("id".to_owned(), id.into())]);
        let source = Some(VolumeSource {
            kind: SHARED_VOLUME.to_owned(),
            secret: None,
            docker_volume: None,
            extra,
        });
        Self {
            mode: VolumeMode::Rw,
            container_path: container_path.to_owned(),
            host_path: None,
            source,
            extra: Extra::new(),
        }
    }

    /// The role and the id of a volume from [`Self::shared`] or [`Self::borrowed`].
    pub fn as_shared(&self) -> Option<(&str, &str)> {
        let source = self
            .source
            .as_ref()
            .filter(|source| source.kind == SHARED_VOLUME || self.is_borrowed())?;
        source.extra.get("role")?.as_str().zip(source.extra.get("id")?.as_str())
    }

    /// Like [`Self::shared`], but mounted at its path, as if it were the task's own.
    pub fn borrowed(role: &str, id: &str, container_path: &str) -> Self {
        let shared = Self::shared(role, id, container_path);
        let source =
            shared.source.map(|it| VolumeSource { kind: BORROWED_VOLUME.to_owned(), ..it });
        Self { source, ..shared }
    }

    pub fn is_borrowed(&self) -> bool {
        self.source.as_ref().is_some_and(|source| source.kind == BORROWED_VOLUME)
    }
}

impl crate::HttpCheck {
    /// The header `Host`, if that is not the task's address.
    pub fn host(&self) -> Option<&str> {
        self.extra.get(HOST_HEADER)?.as_str()
    }

    pub fn set_host(&mut self, host: &str) {
        self.extra.insert(HOST_HEADER.to_owned(), host.into());
    }
}
