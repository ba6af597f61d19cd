//! Changes of apps, and how they are applied.

mod parse;

pub(super) use parse::read_dependencies;

use super::normalize::normalize;
use super::{
    AppDefinition, AppId, Artifact, Constraint, Container, EnvValue, HealthCheck, KillSelection,
    Network, NetworkMode, PortDefinition, Problems, ReadinessCheck, ResourceLimits, SecretSource,
    StoredApps, Timestamp, UnreachableStrategy, UpgradeStrategy, validate,
};
use std::collections::BTreeMap;

/// How much of an app a request contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// Missing fields have their defaults.
    Complete,
    /// Missing fields may keep the values of an existing app.
    Partial,
}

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
    pub readiness_checks: Option<Vec<ReadinessCheck>>,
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
        let is_autoscaled = |app| super::ScalingPolicy::of(app).autoscaling.is_some();
        if self.scales_by_hand() && base.is_some_and(is_autoscaled) {
            let message = "/instances: another number pauses autoscaling, until `mesoform app \
                           autoscale ID --resume`";
            warnings.push(message.to_owned());
        }
        warnings
    }

    /// Whether the number of instances overrides autoscaling. In an update with labels, it is only
    /// the initial number.
    pub fn scales_by_hand(&self) -> bool {
        self.instances.is_some() && self.labels.is_none()
    }

    /// Applies the update to `base`.
    /// # Errors
    /// The problems of the resulting app.
    pub fn apply_to(self, base: AppDefinition) -> Result<AppDefinition, Problems> {
        self.apply_with(base, &StoredApps::default()).map(|(app, _)| app)
    }

    /// Like [`Self::apply_to`], for an app that may be among the `stored` ones. Also returns the warnings.
    /// # Errors
    /// The problems that the stored app does not have.
    pub fn apply_with(
        self,
        base: AppDefinition,
        stored: &StoredApps,
    ) -> Result<(AppDefinition, Vec<String>), Problems> {
        let warnings = self.warnings_for(Some(&base));
        let app = self.merge_into(base);
        let mut problems = app.new_violations(stored).with_warnings(warnings);
        if problems.is_empty() { Ok((app, problems.take_warnings())) } else { Err(problems) }
    }

    /// Validates the update of a request that is already refused for `problems`, and adds what it
    /// finds. Skips the rules that depend on a field whose value is unknown.
    pub fn with_rule_violations(self, mut problems: Problems, extent: Extent) -> Problems {
        let app = self.merge_into(AppDefinition::with_defaults(AppId::placeholder()));
        let is_known = |field: &str| extent == Extent::Complete && !problems.has_field(field);
        let violations = validate::known_fields(&app, is_known);
        problems.extend(violations);
        problems
    }

    fn merge_into(self, mut base: AppDefinition) -> AppDefinition {
        let has_volumes = self.container.iter().flat_map(Container::persistent_volumes).count() > 0;
        if has_volumes && !base.is_resident() {
            base = base.with_resident_defaults();
        }
        if self.container.iter().any(Container::has_exclusive_volume)
            && !base.has_exclusive_volume()
        {
            base.upgrade_strategy = base.clone().with_resident_defaults().upgrade_strategy;
        }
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
            readiness_checks: self.readiness_checks.unwrap_or(base.readiness_checks),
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
            kind: base.kind,
            version: base.version,
            version_info: base.version_info,
        };
        normalize(app, port_definitions)
    }
}
