//! Reads a change of an app from the JSON of a request.

use super::{AppUpdate, Extent};
use crate::model::read::{MAX_SECONDS, MISSING_FIELD, Object};
use crate::model::unknown_fields::{self, warn_unknown};
use crate::model::{
    AppId, Artifact, Constraint, Container, EnvValue, HealthCheck, Network, PortDefinition,
    PortMapping, Problems, ReadinessCheck, ResourceLimits, SecretSource, UnreachableStrategy,
    UpgradeStrategy, container_2014, ip_address, labels, network, unsupported,
};
use mesoform_api::labels::VOLUMES_OF;
use serde_json::Value;

impl AppUpdate {
    /// Parses a change of an app.
    /// # Errors
    /// All problems and unsupported features.
    pub fn read(value: &Value) -> Result<Self, Problems> {
        let mut problems = Problems::default();
        let Some(object) = Object::new(value, "", &mut problems) else { return Err(problems) };
        let update = Self::read_object(&object, "/", &mut problems);
        if !problems.is_empty() {
            return Err(update.with_rule_violations(problems, Extent::Partial));
        }
        Ok(Self { warnings: problems.take_warnings(), ..update })
    }

    /// Parses an app that must contain its id. The id may be relative to `group`.
    /// # Errors
    /// As for [`AppUpdate::read`].
    pub fn read_with_id(
        value: &Value,
        group: &str,
        extent: Extent,
    ) -> Result<(AppId, Self), Problems> {
        let mut problems = Problems::default();
        let Some(object) = Object::new(value, "", &mut problems) else { return Err(problems) };
        if object.get("id").is_none() {
            problems.add("/id", MISSING_FIELD);
        }
        let update = Self::read_object(&object, group, &mut problems);
        match update.id.clone().filter(|_| problems.is_empty()) {
            Some(id) => Ok((id, Self { warnings: problems.take_warnings(), ..update })),
            None => Err(update.with_rule_violations(problems, extent)),
        }
    }

    fn read_object(object: &Object<'_>, group: &str, problems: &mut Problems) -> Self {
        crate::model::hidden::check(object, problems);
        warn_unknown(object, &unknown_fields::APP, problems);
        unsupported::check(object, problems);
        labels::warn_unknown(object, problems);
        let port_definitions = PortDefinition::read_all(object, problems);
        let (container, networks) = read_container(object, port_definitions.as_deref(), problems);
        let has_marathon_0_6_container = container.as_ref().is_some_and(is_from_marathon_0_6);
        Self {
            id: read_id(object, group, problems),
            // A client that sends a `GET` response back does not want to revert to the version in
            // that response.
            version: object.parsed("version", problems).filter(|_| !is_response(object)),
            cmd: object.string("cmd", problems),
            args: object.text_list("args", problems),
            user: object.string("user", problems),
            instances: object.integer("instances", 1_000_000, problems).map(|n| n as u32),
            cpus: object.number("cpus", problems),
            mem: object.number("mem", problems),
            disk: object.number("disk", problems),
            resource_limits: ResourceLimits::read(object, problems),
            tty: object.boolean("tty", problems),
            env: EnvValue::read_all(object, "env", problems),
            secrets: SecretSource::read_all(object, problems),
            labels: object.text_map("labels", problems),
            fetch: Artifact::read_all(object, problems),
            container,
            networks,
            // In the format of Marathon 0.6, the ports were already converted to port mappings.
            port_definitions: port_definitions.filter(|_| !has_marathon_0_6_container),
            require_ports: object.boolean("requirePorts", problems),
            constraints: Constraint::read_all(object, problems),
            accepted_resource_roles: object.text_list("acceptedResourceRoles", problems),
            health_checks: HealthCheck::read_list(object, problems),
            readiness_checks: ReadinessCheck::read_list(object, problems),
            dependencies: read_dependencies(object, group, problems),
            backoff_seconds: object.integer("backoffSeconds", MAX_SECONDS, problems),
            backoff_factor: object.number("backoffFactor", problems),
            max_launch_delay_seconds: object.integer(
                "maxLaunchDelaySeconds",
                MAX_SECONDS,
                problems,
            ),
            upgrade_strategy: UpgradeStrategy::read(object, "upgradeStrategy", problems),
            unreachable_strategy: UnreachableStrategy::read(object, problems),
            kill_selection: object.choice("killSelection", problems),
            task_kill_grace_period_seconds: object.integer(
                "taskKillGracePeriodSeconds",
                MAX_SECONDS,
                problems,
            ),
            warnings: Vec::new(),
        }
    }
}

/// Reads the container and the networks from the fields of any version of Marathon.
fn read_container(
    object: &Object<'_>,
    ports: Option<&[PortDefinition]>,
    problems: &mut Problems,
) -> (Option<Container>, Option<Vec<Network>>) {
    let requested = object.object("container", problems).and_then(|container| {
        let old = container_2014::read(&container, ports, problems);
        old.or_else(|| {
            Some(Container::read(
                &container,
                object.get("labels").is_some_and(|it| it.get(VOLUMES_OF.name).is_some()),
                problems,
            ))
        })
    });
    let (mut container, docker_network) =
        requested.map_or((None, None), |r| (Some(r.container), r.network));
    let ip = ip_address::read(object, &mut container, problems);
    if ip.is_some() && ports.is_some_and(|ports| !ports.is_empty()) {
        problems.add("/", "cannot specify both an IP address and port");
    }
    let networks = Network::read_all(object, problems);
    let networks = network::requested(networks, docker_network, ip, problems);
    (container, networks)
}

/// Whether `object` is a response of the API. Responses of Marathon before 0.11 contain no
/// `versionInfo`.
fn is_response(object: &Object<'_>) -> bool {
    ["versionInfo", "tasksRunning"].iter().any(|name| object.get(name).is_some())
}

/// Whether the container was in the format of Marathon 0.6 ([`container_2014`]).
fn is_from_marathon_0_6(container: &Container) -> bool {
    container.port_mappings.iter().flatten().any(PortMapping::takes_port_from_image)
}

fn read_id(object: &Object<'_>, group: &str, problems: &mut Problems) -> Option<AppId> {
    let text = object.string("id", problems)?;
    AppId::parse_in(&text, group).map_err(|e| problems.add("/id", e)).ok()
}

/// Reads the list `dependencies` of an app or a group. Relative paths start at `group`.
pub fn read_dependencies(
    object: &Object<'_>,
    group: &str,
    problems: &mut Problems,
) -> Option<Vec<AppId>> {
    let list = object.text_list("dependencies", problems)?;
    let mut dependencies = Vec::new();
    for (index, text) in list.iter().enumerate() {
        match AppId::parse_in(text, group) {
            Ok(id) if dependencies.contains(&id) => {}
            Ok(id) => dependencies.push(id),
            Err(e) => problems.add(&format!("{}({index})", object.path("dependencies")), e),
        }
    }
    Some(dependencies)
}
