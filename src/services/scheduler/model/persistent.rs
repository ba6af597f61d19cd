//! Persistent volumes in definitions. An app that has any is *resident*, as Marathon calls it.

use super::read::{MISSING_FIELD, Object};
use super::strategy::Disabled;
use super::unknown_fields::warn_unknown;
use super::{
    AppDefinition, Container, Instance, Problems, ScalingPolicy, UnreachableStrategy,
    UpgradeStrategy, Volume, VolumeMode,
};
use mesoform_api::labels::{EVERY_AGENT, VOLUME_RETENTION_SECONDS, VOLUMES_OF};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// MiB.
const MAX_SIZE: u64 = 1_000_000_000;
/// A volume's id is a file name of at most 255 bytes, of which a UUID and separators take 37.
const MAX_ID_AND_PATH: usize = 218;

/// The field `persistent` of a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Persistent {
    #[serde(rename = "type")]
    kind: DiskKind,
    /// MiB.
    pub size: u64,
    /// Marathon shows this list, which selects among disks.
    constraints: [String; 0],
}

/// Agents have only a root disk, the one of their work directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum DiskKind {
    Root,
    Path,
    Mount,
}

impl Persistent {
    pub fn of_size(size: u64) -> Self {
        Self { kind: DiskKind::Root, size, constraints: [] }
    }

    /// Reads the field `persistent` of `volume`.
    pub(super) fn read(volume: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        let object = volume.object("persistent", problems)?;
        warn_unknown(&object, &["type", "size", "maxSize", "constraints", "profileName"], problems);
        let kind = object.choice("type", problems);
        let constraints = object.list("constraints", problems);
        let disk_selectors = [
            ("type", kind.is_some_and(|kind: DiskKind| kind != DiskKind::Root)),
            ("maxSize", object.get("maxSize").is_some()),
            ("constraints", constraints.is_some_and(|list| !list.is_empty())),
            ("profileName", object.get("profileName").is_some()),
        ];
        for (name, _) in disk_selectors.into_iter().filter(|(_, is_set)| *is_set) {
            let message = "has no effect: the volume is on the disk of the agent's work directory";
            problems.warn(&object.path(name), message);
        }
        if object.get("size").is_none() {
            problems.add(&object.path("size"), MISSING_FIELD);
        }
        let size = object.integer("size", MAX_SIZE, problems)?;
        if size == 0 {
            problems.add(&object.path("size"), "must be greater than 0");
        }
        Some(Self::of_size(size))
    }
}

impl Container {
    /// The path and the size of each persistent volume.
    pub(super) fn persistent_volumes(&self) -> impl Iterator<Item = (&str, u64)> {
        self.volumes.iter().filter_map(|volume| match volume {
            Volume::Persistent { container_path, persistent, .. } => {
                Some((container_path.as_str(), persistent.size))
            }
            _ => None,
        })
    }
}

impl AppDefinition {
    /// Whether the instances have persistent volumes, and so never change their agent.
    pub fn is_resident(&self) -> bool {
        self.container.iter().flat_map(Container::persistent_volumes).next().is_some()
    }

    /// The size of each persistent volume in MiB, by its path.
    pub fn volume_sizes(&self) -> BTreeMap<&str, u64> {
        self.container.iter().flat_map(Container::persistent_volumes).collect()
    }

    /// How long the volumes are kept after the app was destroyed; `None`: until they are wiped.
    pub fn retention_seconds(&self) -> Option<u64> {
        VOLUME_RETENTION_SECONDS.get(&self.labels)
    }

    /// Whether both have persistent volumes with the same paths, whatever their sizes.
    pub fn has_same_volumes(&self, other: &Self) -> bool {
        self.volume_sizes().keys().eq(other.volume_sizes().keys())
    }

    /// This app, which mounts the volumes of `owner`, as if it had the id and the volumes of that instance.
    pub fn in_place_of(&self, owner: &Instance) -> Self {
        let mut app = Self { id: owner.app.clone(), ..self.clone() };
        app.labels.remove(VOLUMES_OF.name);
        if let Some(container) = &mut app.container {
            container.volumes.retain(|volume| !matches!(volume, Volume::Persistent { .. }));
            container.volumes.extend(owner.all_volumes().map(|volume| Volume::Persistent {
                container_path: volume.container_path.clone(),
                persistent: Persistent::of_size(volume.size),
                mode: VolumeMode::Rw,
            }));
        }
        app
    }

    /// Sets Marathon's default strategies for resident apps.
    pub(super) fn with_resident_defaults(self) -> Self {
        let upgrade_strategy =
            UpgradeStrategy { minimum_health_capacity: 0.5, maximum_over_capacity: 0.0 };
        let unreachable_strategy = UnreachableStrategy::Wait(Disabled::Disabled);
        Self { upgrade_strategy, unreachable_strategy, ..self }
    }

    /// An app can get further volumes, and can give them up by returning to those of one of its
    /// `versions`.
    /// # Errors
    /// `next` lacks a volume in any other way, so its instances would start without their data.
    pub fn check_volume_change<'a>(
        &self,
        next: &Self,
        mut versions: impl Iterator<Item = &'a Self>,
    ) -> Result<(), Problems> {
        let (sizes, next_sizes) = (self.volume_sizes(), next.volume_sizes());
        let kept = sizes.keys().filter(|path| next_sizes.contains_key(*path)).count();
        if kept == sizes.len()
            || next.shares_own_volumes()
            || kept > 0 && versions.any(|it| it.has_same_volumes(next))
        {
            return Ok(());
        }
        let paths: Vec<&str> = sizes.into_keys().collect();
        let message = format!(
            "{} must keep its persistent volumes ({}); it can get further ones, and their sizes \
             may change. To give one up, roll the update back that added it, or remove the app and \
             deploy it again",
            self.id,
            paths.join(", ")
        );
        Err(Problems::single(
            if self.is_app() { "/container/volumes" } else { "/volumes" },
            message,
        ))
    }
}

/// Warns about the field `residency`, which is deprecated in Marathon, unless it describes what
/// happens anyway.
pub(super) fn check_residency(app: &Object<'_>, problems: &mut Problems) {
    let Some(residency) = app.get("residency") else { return };
    let volumes = app.get("container").and_then(|container| container["volumes"].as_array());
    if !volumes.into_iter().flatten().any(|volume| volume["persistent"].is_object()) {
        problems.warn(&app.path("residency"), "has no effect without a persistent volume");
    } else if residency["taskLostBehavior"] == "RELAUNCH_AFTER_TIMEOUT" {
        let message = "has no effect: an instance waits for its volumes until it is wiped";
        problems.warn(&app.path("residency"), message);
    }
}

/// Warns about the writable mounts among the `volumes` of `container` that end with the sandbox.
pub(super) fn warn_lost_mounts(
    container: &Object<'_>,
    volumes: &[Volume],
    problems: &mut Problems,
) {
    let persistent = volumes.iter().filter(|volume| matches!(volume, Volume::Persistent { .. }));
    let names: Vec<&str> =
        persistent.map(Volume::container_path).filter(|path| !path.starts_with('/')).collect();
    for (index, volume) in volumes.iter().enumerate() {
        if let Volume::Host { host_path, mode: VolumeMode::Rw, .. } = volume {
            let field = format!("{}({index})/hostPath", container.path("volumes"));
            warn_if_in_sandbox(&field, host_path, &names, problems);
        }
    }
}

/// Warns if `source`, the folder of a writable mount, is relative and in no `persistent` volume.
pub(super) fn warn_if_in_sandbox(
    field: &str,
    source: &str,
    persistent: &[&str],
    problems: &mut Problems,
) {
    let path = Path::new(source.trim_start_matches("./"));
    if path.is_absolute() || persistent.iter().any(|name| path.starts_with(name)) {
        return;
    }
    let cure = match persistent.iter().min_by_key(|name| strsim::levenshtein(name, source)) {
        Some(name) => format!("did you mean the persistent volume '{name}'?"),
        None => "to keep it, replace this field by 'persistent' with a 'size' in MiB".to_owned(),
    };
    let message =
        format!("'{source}' is in the sandbox, so its data is lost at the next start; {cure}");
    problems.warn(field, &message);
}

/// Validates the persistent volumes of `app`, and the fields that they restrict.
pub(super) fn check(app: &AppDefinition, problems: &mut Problems) {
    super::labels::check(&VOLUME_RETENTION_SECONDS, app, problems);
    let mut paths = BTreeSet::new();
    let volumes = app.container.iter().flat_map(|container| &container.volumes);
    for (index, volume) in volumes.enumerate() {
        let Volume::Persistent { container_path, mode, .. } = volume else { continue };
        let field = |name: &str| format!("/container/volumes({index})/{name}");
        let defect = path_defect(app, container_path);
        let repeated = (!paths.insert(Path::new(container_path))).then_some("must be unique");
        if let Some(message) = defect.or(repeated) {
            problems.add(&field("containerPath"), message);
        }
        if *mode != VolumeMode::Rw {
            problems.add(&field("mode"), "must be RW for a persistent volume");
        }
    }
    if !app.is_resident() {
        return;
    }
    if app.runs_on_every_agent() {
        let message = "excludes persistent volumes; use a 'hostPath'";
        problems.add(&format!("/labels/{EVERY_AGENT}"), message);
    }
    if ScalingPolicy::of(app).is_preemptible {
        let message = "an app with persistent volumes cannot be preemptible, since its resources \
                       stay reserved";
        problems.add("/labels", message);
    }
    if app.upgrade_strategy.maximum_over_capacity != 0.0 {
        let message = "must be 0 for an app with persistent volumes, since an instance must stop \
                       before its successor can use them";
        problems.add("/upgradeStrategy/maximumOverCapacity", message);
    }
    if !matches!(app.unreachable_strategy, UnreachableStrategy::Wait(_)) {
        problems.add("/unreachableStrategy", "must be disabled for an app with persistent volumes");
    }
}

fn path_defect(app: &AppDefinition, path: &str) -> Option<&'static str> {
    let is_valid = if path.starts_with('/') { !path.contains(':') } else { !path.contains('/') };
    let is_plain = !path.contains(|c: char| c == '\\' || c.is_control());
    if !is_valid || !is_plain || Path::new(path).file_name().is_none() {
        return Some(
            "must be an absolute path without colons, such as /data, or the name of a folder in \
             the sandbox, without slashes",
        );
    }
    let length = app.id.as_str().len() + path.len();
    (length > MAX_ID_AND_PATH).then_some("is too long for an app with this id")
}
