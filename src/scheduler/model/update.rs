use super::normalize::normalize;
use super::read::{MAX_SECONDS, Object};
use super::unknown_fields::{self, warn_unknown};
use super::{
    AppDefinition, AppId, Artifact, Constraint, Container, EnvValue, HealthCheck, KillSelection,
    Network, NetworkMode, PortDefinition, Problems, ResourceLimits, SecretSource, Timestamp,
    UnreachableStrategy, UpgradeStrategy, container_2014, ip_address, network, unsupported,
    validate,
};
use serde_json::Value;
use std::collections::BTreeMap;

/// A change of an app. Missing fields are `None`. Fields of older versions of Marathon are
/// converted to those of 1.10.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct AppUpdate {
    pub id: Option<AppId>,
    /// Revert to this version of the app. No other field may be set.
    pub version: Option<Timestamp>,
    pub cmd: Option<String>,
    pub args: Option<Vec<String>>,
    pub user: Option<String>,
    pub instances: Option<u32>,
    pub cpus: Option<f64>,
    pub mem: Option<f64>,
    pub disk: Option<f64>,
    pub resource_limits: Option<ResourceLimits>,
    pub tty: Option<bool>,
    pub env: Option<BTreeMap<String, EnvValue>>,
    pub secrets: Option<BTreeMap<String, SecretSource>>,
    pub labels: Option<BTreeMap<String, String>>,
    pub fetch: Option<Vec<Artifact>>,
    pub container: Option<Container>,
    pub networks: Option<Vec<Network>>,
    pub port_definitions: Option<Vec<PortDefinition>>,
    pub require_ports: Option<bool>,
    pub constraints: Option<Vec<Constraint>>,
    pub accepted_resource_roles: Option<Vec<String>>,
    pub health_checks: Option<Vec<HealthCheck>>,
    pub dependencies: Option<Vec<AppId>>,
    pub backoff_seconds: Option<u64>,
    pub backoff_factor: Option<f64>,
    pub max_launch_delay_seconds: Option<u64>,
    pub upgrade_strategy: Option<UpgradeStrategy>,
    pub unreachable_strategy: Option<UnreachableStrategy>,
    pub kill_selection: Option<KillSelection>,
    pub task_kill_grace_period_seconds: Option<u64>,
    /// Warnings about fields that have no effect in any app. See also [`Self::warnings_for`].
    pub warnings: Vec<String>,
}

impl AppUpdate {
    /// Parses an app, or a part of one.
    /// # Errors
    /// All problems and unsupported features.
    pub fn read(value: &Value) -> Result<Self, Problems> {
        Self::read_in(value, "/")
    }

    /// Parses an app in a group, whose id may be relative to `group`.
    /// # Errors
    /// As for [`AppUpdate::read`].
    pub fn read_in(value: &Value, group: &str) -> Result<Self, Problems> {
        let mut problems = Problems::default();
        let Some(object) = Object::new(value, "", &mut problems) else { return Err(problems) };
        warn_unknown(&object, &unknown_fields::APP, &mut problems);
        unsupported::check(&object, &mut problems);
        let update = Self::read_fields(&object, group, &mut problems);
        if !problems.is_empty() {
            return Err(problems);
        }
        Ok(Self { warnings: problems.take_warnings(), ..update })
    }

    fn read_fields(object: &Object<'_>, group: &str, problems: &mut Problems) -> Self {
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
            env: EnvValue::read_all(object, problems),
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
            dependencies: read_dependencies(object, group, problems),
            backoff_seconds: object.integer("backoffSeconds", MAX_SECONDS, problems),
            backoff_factor: object.number("backoffFactor", problems),
            max_launch_delay_seconds: object.integer(
                "maxLaunchDelaySeconds",
                MAX_SECONDS,
                problems,
            ),
            upgrade_strategy: UpgradeStrategy::read(object, problems),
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

    /// Whether the update only contains an id and a version to revert to.
    pub fn has_only_version(&self) -> bool {
        let id_and_version = Self {
            id: self.id.clone(),
            version: self.version,
            warnings: self.warnings.clone(),
            ..Self::default()
        };
        *self == id_and_version
    }

    /// Warnings about fields that have no effect when this update is applied to `base`, which is
    /// `None` for a new app.
    pub fn warnings_for(&self, base: Option<&AppDefinition>) -> Vec<String> {
        let networks = self.networks.as_ref().or(base.map(|base| &base.networks));
        let has_host_network =
            networks.into_iter().flatten().all(|network| network.mode == NetworkMode::Host);
        let mappings = self.container.iter().flat_map(|container| &container.port_mappings);
        let mut warnings = self.warnings.clone();
        if has_host_network && mappings.flatten().next().is_some() {
            let message = "/container/portMappings: have no effect in the host's network; set \
                           'networks' with the mode container/bridge or container";
            warnings.push(message.to_owned());
        }
        warnings
    }

    /// Applies the update to `base`.
    /// # Errors
    /// The problems of the resulting app.
    pub fn apply_to(self, base: AppDefinition) -> Result<AppDefinition, Problems> {
        let warnings = self.warnings_for(Some(&base));
        // If the update sets no ports, the app keeps its current ports, unless they are defaults or
        // belong to another type of network.
        let keeps_ports =
            base.has_host_network() && base.port_definitions != PortDefinition::default_list();
        let existing_ports = keeps_ports.then(|| base.port_definitions.clone());
        let port_definitions = self.port_definitions.or(existing_ports);
        let app = AppDefinition {
            cmd: self.cmd.or(base.cmd),
            args: self.args.unwrap_or(base.args),
            user: self.user.or(base.user),
            instances: self.instances.unwrap_or(base.instances),
            cpus: self.cpus.unwrap_or(base.cpus),
            mem: self.mem.unwrap_or(base.mem),
            disk: self.disk.unwrap_or(base.disk),
            resource_limits: self.resource_limits.or(base.resource_limits),
            tty: self.tty.or(base.tty),
            env: self.env.unwrap_or(base.env),
            secrets: self.secrets.unwrap_or(base.secrets),
            labels: self.labels.unwrap_or(base.labels),
            fetch: self.fetch.unwrap_or(base.fetch),
            container: self.container.or(base.container),
            networks: self.networks.unwrap_or(base.networks),
            // Set by `normalize`.
            port_definitions: Vec::new(),
            require_ports: self.require_ports.unwrap_or(base.require_ports),
            constraints: self.constraints.unwrap_or(base.constraints),
            accepted_resource_roles: self
                .accepted_resource_roles
                .unwrap_or(base.accepted_resource_roles),
            health_checks: self.health_checks.unwrap_or(base.health_checks),
            dependencies: self.dependencies.unwrap_or(base.dependencies),
            backoff_seconds: self.backoff_seconds.unwrap_or(base.backoff_seconds),
            backoff_factor: self.backoff_factor.unwrap_or(base.backoff_factor),
            max_launch_delay_seconds: self
                .max_launch_delay_seconds
                .unwrap_or(base.max_launch_delay_seconds),
            upgrade_strategy: self.upgrade_strategy.unwrap_or(base.upgrade_strategy),
            unreachable_strategy: self.unreachable_strategy.unwrap_or(base.unreachable_strategy),
            kill_selection: self.kill_selection.unwrap_or(base.kill_selection),
            task_kill_grace_period_seconds: self
                .task_kill_grace_period_seconds
                .or(base.task_kill_grace_period_seconds),
            id: base.id,
            version: base.version,
            version_info: base.version_info,
        };
        let app = normalize(app, port_definitions);
        validate::definition(&app).with_warnings(warnings).ok_if_empty(app)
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
        old.or_else(|| Some(Container::read(&container, problems)))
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
    container.port_mappings.iter().flatten().any(super::PortMapping::takes_port_from_image)
}

fn read_id(object: &Object<'_>, group: &str, problems: &mut Problems) -> Option<AppId> {
    let text = object.string("id", problems)?;
    AppId::parse_in(&text, group).map_err(|e| problems.add("/id", e)).ok()
}

/// Reads the list `dependencies` of an app or a group. Relative paths start at `group`.
pub(super) fn read_dependencies(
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
