//! Reads and validates a pod in Marathon's JSON, and derives the fields that it shares with apps.

use super::endpoint::Endpoint;
use super::{Pod, PodContainer, PodResources, PodVolume, has_duplicates, read_each};
use crate::model::read::{MAX_SECONDS, MISSING_FIELD, Object};
use crate::model::unknown_fields::warn_unknown;
use crate::model::unsupported::ROLE_WARNING;
use crate::model::{
    AppDefinition, AppId, Constraint, Container, ContainerKind, EnvValue, Network, NetworkMode,
    Problems, RunKind, SecretSource, StoredApps, UnreachableStrategy, UpgradeStrategy, validate,
};
use serde_json::Value;
use std::sync::Arc;

const FIELDS: [&str; 16] = [
    "id",
    "labels",
    "version",
    "versionInfo",
    "user",
    "environment",
    "containers",
    "secrets",
    "volumes",
    "networks",
    "scaling",
    "scheduling",
    "executorResources",
    "role",
    "linuxInfo",
    "legacySharedCgroups",
];
const SCHEDULING_FIELDS: [&str; 5] =
    ["backoff", "upgrade", "placement", "killSelection", "unreachableStrategy"];

/// The rules for apps that depend on these fields are checked for each container instead.
const CHECKED_BY_CONTAINERS: [&str; 3] = ["cmd", "healthChecks", "cpus"];

/// The starts of paths in the problems of an app, and the paths of the same settings in a pod.
const PATHS: [(&str, &str); 13] = [
    ("/env", "/environment"),
    ("/instances", "/scaling/instances"),
    ("/backoffFactor", "/scheduling/backoff/backoffFactor"),
    ("/upgradeStrategy", "/scheduling/upgrade"),
    ("/unreachableStrategy", "/scheduling/unreachableStrategy"),
    ("/constraints", "/scheduling/placement/constraints"),
    ("/acceptedResourceRoles", "/scheduling/placement/acceptedResourceRoles"),
    ("/container/volumes", "/volumes"),
    ("/container/portMappings", "/containers/endpoints"),
    ("/portDefinitions", "/containers/endpoints"),
    ("/cpus", "/containers/resources/cpus"),
    ("/mem", "/containers/resources/mem"),
    ("/disk", "/containers/resources/disk"),
];

/// Mesos allows 255 bytes. A task's id also has `.instance-`, a UUID and the number of its launch.
const MAX_ID_AND_NAME_LENGTH: usize = 200;

impl Pod {
    /// Whether a definition of unknown kind is that of a pod.
    pub fn is_pod(definition: &Value) -> bool {
        definition["containers"].as_array().is_some_and(|containers| !containers.is_empty())
    }

    /// Reads a complete pod, whose id may be relative to `group`. Also returns the warnings.
    /// # Errors
    /// All problems with their paths.
    pub fn read_with(
        value: &Value,
        group: &str,
        stored: &StoredApps,
    ) -> Result<(AppDefinition, Vec<String>), Problems> {
        let mut problems = Problems::default();
        let Some(object) = Object::new(value, "", &mut problems) else { return Err(problems) };
        crate::model::hidden::check(&object, &mut problems);
        warn_without_effect(&object, &mut problems);
        let common = read_common(&object, group, &mut problems);
        let volumes =
            read_each(&object, "volumes", &mut problems, |it, p| PodVolume::read(it, &common, p));
        let containers = read_each(&object, "containers", &mut problems, |container, problems| {
            PodContainer::read(container, &common, &volumes, problems)
        });
        let executor_resources = PodResources::of_executor(&object, &mut problems);
        let pod = Self { containers, volumes, executor_resources };
        pod.check(&common.id, &mut problems);
        pod.warn_lost_mounts(&mut problems);
        let definition = pod.into_definition(common);
        problems.extend(definition.new_violations(stored));
        let warnings = if problems.is_empty() { problems.take_warnings() } else { Vec::new() };
        problems.ok_if_empty((definition, warnings))
    }

    #[cfg(test)]
    pub fn read(value: &Value, group: &str) -> Result<(AppDefinition, Vec<String>), Problems> {
        Self::read_with(value, group, &StoredApps::default())
    }

    /// Applies the rules for apps to the definition of a pod.
    pub fn check_common(definition: &AppDefinition) -> Problems {
        validate::known_fields(definition, |field| !CHECKED_BY_CONTAINERS.contains(&field))
            .with_paths(path_in_pod)
    }

    /// The rules about several parts of a pod. Those for the names and host ports of endpoints are
    /// the same as for the ports of an app.
    fn check(&self, id: &AppId, problems: &mut Problems) {
        if self.containers.is_empty() && !problems.has_field("containers") {
            problems.add("/containers", "must not be empty");
        }
        let names = self.containers.iter().map(|container| &container.name);
        if has_duplicates(names.clone().filter(|name| !name.is_empty())) {
            problems.add("/containers", "container names must be unique");
        }
        if names.clone().any(|name| id.as_str().len() + name.len() > MAX_ID_AND_NAME_LENGTH) {
            let message = format!(
                "and the name of each container may have {MAX_ID_AND_NAME_LENGTH} characters together"
            );
            problems.add("/id", message);
        }
        let ports = self.endpoints().filter_map(|endpoint| endpoint.container_port);
        if has_duplicates(ports.filter(|port| *port != 0)) {
            problems.add("/containers", "container ports must be unique across all containers");
        }
        if has_duplicates(self.volumes.iter().map(|volume| &volume.name)) {
            problems.add("/volumes", "volume names must be unique");
        }
        for (index, volume) in self.volumes.iter().enumerate() {
            let mut mounts = self.containers.iter().flat_map(|container| &container.volume_mounts);
            if !mounts.any(|mount| mount.name == volume.name) {
                let message = "volume must be referenced by at least one container";
                problems.add(&format!("/volumes({index})"), message);
            }
        }
    }

    fn into_definition(self, mut common: AppDefinition) -> AppDefinition {
        if common.has_host_network() {
            common.port_definitions = self.endpoints().map(Endpoint::to_definition).collect();
            common.require_ports = common.port_definitions.iter().any(|it| it.port != 0);
        } else {
            let port_mappings = Some(self.endpoints().map(Endpoint::to_mapping).collect());
            common.port_definitions = Vec::new();
            common.container =
                Some(Container { port_mappings, ..Container::of(ContainerKind::Mesos) });
        }
        for volume in self.volumes.iter().filter_map(PodVolume::to_common) {
            let container =
                common.container.get_or_insert_with(|| Container::of(ContainerKind::Mesos));
            container.volumes.push(volume);
        }
        let checks = self.containers.iter().filter_map(|it| it.health_check.as_ref());
        let checks = checks.map(|check| {
            let index = self.endpoints().position(|it| check.endpoint() == Some(&it.name));
            check.to_common(index.and_then(|index| u16::try_from(index).ok()))
        });
        let health_checks = checks.collect();
        let parts = self.containers.iter().map(|container| container.resources);
        let PodResources { cpus, mem, disk } =
            PodResources::sum(parts.chain([self.executor_resources]));
        let kind = RunKind::Pod(Arc::new(self));
        AppDefinition { kind, cpus, mem, disk, health_checks, ..common }
    }
}

fn path_in_pod(path: &str) -> String {
    let renamed =
        PATHS.iter().find_map(|(app, pod)| Some(format!("{pod}{}", path.strip_prefix(app)?)));
    renamed.unwrap_or_else(|| path.to_owned())
}

fn warn_without_effect(object: &Object<'_>, problems: &mut Problems) {
    warn_unknown(object, &FIELDS, problems);
    crate::model::labels::warn_unknown(object, problems);
    warn_linux_info(object, problems);
    if object.string("role", problems).is_some_and(|role| role != "*") {
        problems.warn("/role", ROLE_WARNING);
    }
    if object.boolean("legacySharedCgroups", problems) == Some(true) {
        problems.warn("/legacySharedCgroups", "has no effect: each container has its own limits");
    }
}

pub(super) fn warn_linux_info(object: &Object<'_>, problems: &mut Problems) {
    if object.get("linuxInfo").is_some() {
        let message = "has no effect: Docker's or Podman's defaults apply";
        problems.warn(&object.path("linuxInfo"), message);
    }
}

/// Reads the settings that apps have, too.
fn read_common(object: &Object<'_>, group: &str, problems: &mut Problems) -> AppDefinition {
    let id = object.required("id", problems);
    let id = id.and_then(|id| AppId::parse_in(&id, group).map_err(|e| problems.add("/id", e)).ok());
    let networks = Network::read_all(object, problems).filter(|networks| !networks.is_empty());
    let mut pod = AppDefinition {
        user: object.string("user", problems),
        env: EnvValue::read_all(object, "environment", problems).unwrap_or_default(),
        secrets: SecretSource::read_all(object, problems).unwrap_or_default(),
        labels: object.text_map("labels", problems).unwrap_or_default(),
        networks: networks.unwrap_or_else(Network::default_list),
        ..AppDefinition::with_defaults(id.unwrap_or_else(AppId::placeholder))
    };
    if pod.networks.iter().filter(|network| network.mode == NetworkMode::Container).count() > 1 {
        problems.add("/networks", "mesoform connects a pod to one network; name only one");
    }
    let mut volumes = object.get("volumes").and_then(Value::as_array).into_iter().flatten();
    if volumes.any(|volume| volume["persistent"].is_object()) {
        pod = pod.with_resident_defaults();
    }
    if let Some(scaling) = object.object("scaling", problems) {
        warn_unknown(&scaling, &["kind", "instances"], problems);
        if scaling.string("kind", problems).is_some_and(|kind| kind != "fixed") {
            problems.add(&scaling.path("kind"), "must be 'fixed'");
        }
        let instances = scaling.integer("instances", 1_000_000, problems);
        pod.instances = instances.map_or(pod.instances, |count| count as u32);
    }
    if let Some(scheduling) = object.object("scheduling", problems) {
        read_scheduling(&scheduling, &mut pod, problems);
    }
    pod
}

fn read_scheduling(object: &Object<'_>, pod: &mut AppDefinition, problems: &mut Problems) {
    warn_unknown(object, &SCHEDULING_FIELDS, problems);
    if let Some(backoff) = object.object("backoff", problems) {
        warn_unknown(&backoff, &["backoff", "backoffFactor", "maxLaunchDelay"], problems);
        let mut seconds = |name: &str| {
            let seconds = backoff.number(name, problems)?;
            if !(0.0..=MAX_SECONDS as f64).contains(&seconds) {
                problems.add(&backoff.path(name), format!("must be from 0 to {MAX_SECONDS}"));
            } else if seconds.fract() != 0.0 {
                problems.warn(&backoff.path(name), "is rounded up to whole seconds");
            }
            Some(seconds.ceil() as u64)
        };
        pod.backoff_seconds = seconds("backoff").unwrap_or(pod.backoff_seconds);
        pod.max_launch_delay_seconds =
            seconds("maxLaunchDelay").unwrap_or(pod.max_launch_delay_seconds);
        pod.backoff_factor =
            backoff.number("backoffFactor", problems).unwrap_or(pod.backoff_factor);
    }
    if let Some(placement) = object.object("placement", problems) {
        warn_unknown(&placement, &["constraints", "acceptedResourceRoles"], problems);
        let constraints = read_each(&placement, "constraints", problems, read_constraint);
        pod.constraints = constraints.into_iter().flatten().collect();
        let roles = placement.text_list("acceptedResourceRoles", problems);
        pod.accepted_resource_roles =
            roles.filter(|roles| !roles.is_empty()).unwrap_or_else(AppDefinition::default_roles);
    }
    pod.upgrade_strategy =
        UpgradeStrategy::read(object, "upgrade", problems).unwrap_or(pod.upgrade_strategy);
    pod.unreachable_strategy =
        UnreachableStrategy::read(object, problems).unwrap_or(pod.unreachable_strategy);
    pod.kill_selection = object.choice("killSelection", problems).unwrap_or_default();
}

/// A pod's constraint is an object, where that of an app is a list.
fn read_constraint(object: &Object<'_>, problems: &mut Problems) -> Option<Constraint> {
    warn_unknown(object, &["fieldName", "operator", "value"], problems);
    let (field, value) = (object.required("fieldName", problems), object.text("value", problems));
    if object.get("operator").is_none() {
        problems.add(&object.path("operator"), MISSING_FIELD);
    }
    let operator = object.string("operator", problems)?;
    let parts: Vec<String> = [field?, operator].into_iter().chain(value).collect();
    let path = object.path("");
    Constraint::try_from(parts).map_err(|e| problems.add(path.trim_end_matches('/'), e)).ok()
}
