use super::endpoint::Endpoint;
use super::{PodHealthCheck, PodVolume, VolumeMount, has_duplicates, read_each, read_name};
use crate::model::container::PullConfig;
use crate::model::read::{MAX_SECONDS, MISSING_FIELD, Object};
use crate::model::unknown_fields::warn_unknown;
use crate::model::{AppDefinition, Artifact, EnvValue, Problems, ResourceLimits, validate};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const FIELDS: [&str; 16] = [
    "name",
    "exec",
    "resources",
    "resourceLimits",
    "endpoints",
    "image",
    "environment",
    "user",
    "healthCheck",
    "volumeMounts",
    "artifacts",
    "labels",
    "lifecycle",
    "tty",
    "check",
    "linuxInfo",
];

/// One task of a pod. Its variables, labels and user override those of the pod.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodContainer {
    pub name: String,
    /// `None`: the command of the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exec: Option<Exec>,
    pub resources: PodResources,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource_limits: Option<ResourceLimits>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<Endpoint>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<PodImage>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, EnvValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check: Option<PodHealthCheck>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volume_mounts: Vec<VolumeMount>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub artifacts: Vec<Artifact>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifecycle: Option<Lifecycle>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tty: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Exec {
    pub command: PodCommand,
    /// Whether `argv` replaces the entry point of the image, instead of being its arguments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub override_entrypoint: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PodCommand {
    Shell(String),
    Argv(Vec<String>),
}

/// Cores, and MiB of memory and disk.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct PodResources {
    pub cpus: f64,
    pub mem: f64,
    pub disk: f64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodImage {
    kind: ImageKind,
    pub id: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub force_pull: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_config: Option<PullConfig>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum ImageKind {
    #[default]
    Docker,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Lifecycle {
    pub kill_grace_period_seconds: f64,
}

impl PodContainer {
    /// `pod` has the secrets and the networks.
    pub(super) fn read(
        object: &Object<'_>,
        pod: &AppDefinition,
        volumes: &[PodVolume],
        problems: &mut Problems,
    ) -> Self {
        warn_unknown(object, &FIELDS, problems);
        let endpoints =
            read_each(object, "endpoints", problems, |it, p| Endpoint::read(it, &pod.networks, p));
        let container = Self {
            name: read_name(object, problems),
            exec: Exec::read(object, problems),
            resources: PodResources::of_container(object, problems),
            resource_limits: ResourceLimits::read(object, problems),
            image: PodImage::read(object, pod, problems),
            environment: EnvValue::read_all(object, "environment", problems).unwrap_or_default(),
            user: object.string("user", problems),
            health_check: PodHealthCheck::read(object, &endpoints, problems),
            endpoints,
            volume_mounts: read_each(object, "volumeMounts", problems, |mount, problems| {
                VolumeMount::read(mount, volumes, problems)
            }),
            artifacts: read_each(object, "artifacts", problems, Artifact::read)
                .into_iter()
                .flatten()
                .collect(),
            labels: object.text_map("labels", problems).unwrap_or_default(),
            lifecycle: Lifecycle::read(object, problems),
            tty: object.boolean("tty", problems),
        };
        container.check(object, pod, problems);
        container
    }

    fn check(&self, object: &Object<'_>, pod: &AppDefinition, problems: &mut Problems) {
        let has_image = object.get("image").is_some();
        if object.get("exec").is_none() && !has_image {
            problems.add(&object.path("exec"), "a container needs 'exec', an 'image', or both");
        }
        if has_duplicates(self.volume_mounts.iter().map(|mount| &mount.mount_path)) {
            problems.add(&object.path("volumeMounts"), "mount paths must be unique");
        }
        if self.tty == Some(true) && !has_image {
            problems.warn(&object.path("tty"), "has no effect without an image");
        }
        if object.get("check").is_some() {
            problems.warn(&object.path("check"), "has no effect; use 'healthCheck'");
        }
        super::read::warn_linux_info(object, problems);
        let mut found = Problems::default();
        validate::user(self.user.as_deref(), has_image, &mut found);
        validate::variables(&self.environment, "/environment", &mut found);
        validate::secret_variables(&self.environment, "/environment", pod, &mut found);
        let PodResources { cpus, mem, .. } = self.resources;
        validate::limits(self.resource_limits, cpus, mem, &mut found);
        problems.add_at(object.path("").trim_end_matches('/'), found);
    }
}

impl Exec {
    fn read(container: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        let exec = container.object("exec", problems)?;
        warn_unknown(&exec, &["command", "overrideEntrypoint"], problems);
        let override_entrypoint = exec.boolean("overrideEntrypoint", problems);
        let command = PodCommand::read(&exec, problems)?;
        if override_entrypoint == Some(false) && matches!(command, PodCommand::Shell(_)) {
            let message = "has no effect: a shell command always replaces the entry point";
            problems.warn(&exec.path("overrideEntrypoint"), message);
        }
        Some(Self { command, override_entrypoint })
    }
}

impl PodCommand {
    /// Reads the field `command`.
    pub(super) fn read(parent: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        let path = parent.path("command");
        if parent.get("command").is_none() {
            problems.add(&path, MISSING_FIELD);
        }
        let object = parent.object("command", problems)?;
        let command = match (object.get("shell"), object.get("argv")) {
            (Some(_), None) => Self::Shell(object.string("shell", problems)?),
            (None, Some(_)) => Self::Argv(object.text_list("argv", problems)?),
            _ => {
                problems.add(&path, "needs exactly one of shell and argv");
                return None;
            }
        };
        let words = match &command {
            Self::Shell(line) => std::slice::from_ref(line),
            Self::Argv(words) => words.as_slice(),
        };
        if words.first().is_none_or(|first| first.trim().is_empty()) {
            problems.add(&path, "must not be empty");
        }
        if words.iter().any(|word| word.contains('\0')) {
            problems.add(&path, "must not contain a zero character");
        }
        Some(command)
    }
}

impl PodResources {
    /// Marathon's defaults.
    const OF_EXECUTOR: Self = Self { cpus: 0.1, mem: 32.0, disk: 10.0 };
    const OF_CONTAINER: Self = Self { cpus: 1.0, mem: 128.0, disk: 0.0 };

    pub(super) fn of_executor(pod: &Object<'_>, problems: &mut Problems) -> Self {
        let object = pod.object("executorResources", problems);
        object.map_or(Self::OF_EXECUTOR, |object| Self::read(&object, Self::OF_EXECUTOR, problems))
    }

    fn of_container(container: &Object<'_>, problems: &mut Problems) -> Self {
        let path = container.path("resources");
        if container.get("resources").is_none() {
            problems.add(&path, MISSING_FIELD);
        }
        let Some(object) = container.object("resources", problems) else { return Self::default() };
        let resources = Self::read(&object, Self::OF_CONTAINER, problems);
        if resources.amounts().iter().all(|(_, milli)| *milli == 0) {
            problems.add(&path, "must contain some cpus or mem");
        }
        resources
    }

    fn read(object: &Object<'_>, default: Self, problems: &mut Problems) -> Self {
        warn_unknown(object, &["cpus", "mem", "disk", "gpus"], problems);
        if object.number("gpus", problems).is_some_and(|gpus| gpus != 0.0) {
            problems.add(&object.path("gpus"), crate::model::unsupported::NO_GPUS);
        }
        let mut amount = |name: &str, default: f64| match object.number(name, problems) {
            Some(amount) if (0.0..=1e9).contains(&amount) => amount,
            Some(_) => {
                problems.add(&object.path(name), "must be from 0 to 1000000000");
                default
            }
            None => default,
        };
        Self {
            cpus: amount("cpus", default.cpus),
            mem: amount("mem", default.mem),
            disk: amount("disk", default.disk),
        }
    }

    /// Each resource by its name in Mesos, which counts in thousandths.
    pub fn amounts(self) -> [(&'static str, u64); 3] {
        [("cpus", self.cpus), ("mem", self.mem), ("disk", self.disk)]
            .map(|(name, amount)| (name, (amount * 1000.0).round() as u64))
    }

    /// Adds rounded amounts, so that the parts fit into the total exactly.
    pub(super) fn sum(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut totals = [0_u64; 3];
        for part in parts {
            for (total, (_, milli)) in totals.iter_mut().zip(part.amounts()) {
                *total = total.saturating_add(milli);
            }
        }
        let [cpus, mem, disk] = totals.map(|milli| milli as f64 / 1000.0);
        Self { cpus, mem, disk }
    }
}

impl PodImage {
    fn read(container: &Object<'_>, pod: &AppDefinition, problems: &mut Problems) -> Option<Self> {
        let image = container.object("image", problems)?;
        warn_unknown(&image, &["kind", "id", "forcePull", "pullConfig", "labels"], problems);
        if image.text_map("labels", problems).is_some_and(|labels| !labels.is_empty()) {
            problems.warn(&image.path("labels"), "have no effect");
        }
        let pull_config = image.object("pullConfig", problems);
        let secret = pull_config.and_then(|config| config.required("secret", problems));
        if secret.as_ref().is_some_and(|secret| !pod.secrets.contains_key(secret)) {
            let message = "pullConfig.secret must refer to an existing secret";
            problems.add(&image.path("pullConfig"), message);
        }
        Some(Self {
            kind: image.choice("kind", problems).unwrap_or_default(),
            id: image.required("id", problems).unwrap_or_default(),
            force_pull: image.boolean("forcePull", problems),
            pull_config: secret.map(|secret| PullConfig { secret }),
        })
    }
}

impl Lifecycle {
    fn read(container: &Object<'_>, problems: &mut Problems) -> Option<Self> {
        const GRACE: &str = "killGracePeriodSeconds";
        let lifecycle = container.object("lifecycle", problems)?;
        warn_unknown(&lifecycle, &[GRACE], problems);
        let seconds = lifecycle.number(GRACE, problems)?;
        if !(0.0..=MAX_SECONDS as f64).contains(&seconds) {
            problems.add(&lifecycle.path(GRACE), format!("must be from 0 to {MAX_SECONDS}"));
        }
        Some(Self { kill_grace_period_seconds: seconds })
    }
}
