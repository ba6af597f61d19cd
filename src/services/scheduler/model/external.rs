//! External volumes, which a volume driver of the container engine provides (Marathon's provider `dvdi`).

use super::read::Object;
use super::scaling::ScalingPolicy;
use super::unknown_fields::warn_unknown;
use super::{AppDefinition, Container, Problems, UpgradeStrategy, Volume};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const PROVIDER: &str = "dvdi";
const OPTION_PREFIX: &str = "dvdi/";
const DRIVER: &str = "dvdi/driver";
const SHARED: &str = "dvdi/shared";
/// GiB.
const MAX_SIZE: u64 = 1_000_000_000;

/// The field `external` of a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct External {
    /// GiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    pub name: String,
    provider: String,
    options: BTreeMap<String, String>,
    /// Whether several tasks may use the volume at the same time.
    #[serde(default)]
    shared: bool,
}

impl External {
    /// Reads the field `external` of `volume`.
    pub(super) fn read(volume: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        let object = volume.object("external", problems)?;
        warn_unknown(&object, &["size", "name", "provider", "options", "shared"], problems);
        let (name, provider) =
            (object.required("name", problems), object.required("provider", problems));
        if name.as_deref().is_some_and(|name| !is_valid_name(name)) {
            let message = "must begin with a letter or a digit, and contain no colons or spaces";
            problems.add(&object.path("name"), message);
        }
        if provider.as_deref().is_some_and(|provider| provider != PROVIDER) {
            let message = "must be 'dvdi', which uses the volume drivers of Docker and Podman";
            problems.add(&object.path("provider"), message);
        }
        let options: BTreeMap<String, String> =
            object.text_map("options", problems).unwrap_or_default();
        if options.get(DRIVER).is_none_or(String::is_empty) {
            problems.add(&object.path("options"), "must name the volume driver in 'dvdi/driver'");
        }
        for name in options.keys().filter(|name| !name.starts_with(OPTION_PREFIX)) {
            problems.add(&object.path("options"), format!("'{name}' must begin with 'dvdi/'"));
        }
        let size = object.integer("size", MAX_SIZE, problems);
        if size == Some(0) {
            problems.add(&object.path("size"), "must be greater than 0");
        }
        let shared = object.boolean("shared", problems).unwrap_or_default();
        Some(Self { size, name: name?, provider: provider?, options, shared })
    }

    pub fn driver(&self) -> Option<&str> {
        self.options.get(DRIVER).map(String::as_str)
    }

    /// The options with which the driver creates the volume.
    pub fn driver_options(&self) -> BTreeMap<String, String> {
        let own =
            self.options.iter().filter(|(name, _)| ![DRIVER, SHARED].contains(&name.as_str()));
        let own = own.filter_map(|(name, value)| {
            Some((name.strip_prefix(OPTION_PREFIX)?.to_owned(), value.clone()))
        });
        self.size.map(|size| ("size".to_owned(), size.to_string())).into_iter().chain(own).collect()
    }

    fn is_shared(&self) -> bool {
        self.shared || self.options.get(SHARED).is_some_and(|value| value == "true")
    }
}

fn is_valid_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !name.contains(|c: char| c == ':' || c.is_whitespace() || c.is_control())
}

impl Container {
    fn external_volumes(&self) -> impl Iterator<Item = &External> {
        self.volumes.iter().filter_map(|volume| match volume {
            Volume::External { external, .. } => Some(external),
            _ => None,
        })
    }

    /// Whether it has an external volume that only one task may use.
    pub(super) fn has_exclusive_volume(&self) -> bool {
        self.external_volumes().any(|volume| !volume.is_shared())
    }
}

impl AppDefinition {
    pub fn has_external_volumes(&self) -> bool {
        self.container.iter().flat_map(Container::external_volumes).next().is_some()
    }

    pub fn has_exclusive_volume(&self) -> bool {
        self.container.as_ref().is_some_and(Container::has_exclusive_volume)
    }

    /// The strategy by which instances are replaced. The only writer of a volume must end before its successor starts.
    pub fn replacement_strategy(&self) -> UpgradeStrategy {
        match self.has_exclusive_volume() || self.instances <= 1 && self.shares_own_volumes() {
            true => UpgradeStrategy { minimum_health_capacity: 0.0, maximum_over_capacity: 0.0 },
            false => self.upgrade_strategy,
        }
    }
}

/// Validates the fields of `app` that its external volumes restrict.
pub(super) fn check(app: &AppDefinition, problems: &mut Problems) {
    let mut names = BTreeSet::new();
    for volume in app.container.iter().flat_map(Container::external_volumes) {
        if !names.insert(&volume.name) {
            let message = format!("must not have the external volume '{}' twice", volume.name);
            problems.add("/container/volumes", message);
        }
    }
    if !names.is_empty() && !app.needs_image() {
        let message = "can only be external with an image, since the container engine mounts them";
        problems.add("/container/volumes", message);
    }
    if !app.has_exclusive_volume() {
        return;
    }
    let reason = "for an app with an external volume that is not shared";
    if app.instances > 1 {
        problems.add("/instances", format!("must be 0 or 1 {reason}"));
    }
    if app.runs_on_every_agent() || ScalingPolicy::of(app).autoscaling.is_some_and(|it| it.max > 1)
    {
        problems.add("/labels", format!("must not ask for several instances {reason}"));
    }
    if app.upgrade_strategy.maximum_over_capacity != 0.0 {
        problems.add("/upgradeStrategy/maximumOverCapacity", format!("must be 0 {reason}"));
    }
}
