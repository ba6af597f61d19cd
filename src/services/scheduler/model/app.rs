use super::scaling::other_labels;
use super::{
    AppId, Artifact, Constraint, Container, EnvValue, HealthCheck, KillSelection, Network,
    NetworkMode, PortDefinition, ReadinessCheck, ResourceLimits, RunKind, SecretSource, Timestamp,
    UnreachableStrategy, UpgradeStrategy,
};
use mesoform_api::labels::{EXPOSE, MAX_BODY_MB, TIMEOUT_SECONDS};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// When an app was last scaled or reconfigured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VersionInfo {
    pub last_scaling_at: Timestamp,
    /// The version of the configuration. Instances that were launched from another configuration
    /// version are outdated.
    pub last_config_change_at: Timestamp,
}

/// The run specification of an app, a pod or a run of a job: everything that the core needs to
/// place, launch and replace its instances. It is stored with all defaults, and with the field names
/// of Marathon's apps.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppDefinition {
    pub id: AppId,
    #[serde(default, skip_serializing_if = "is_default")]
    pub kind: RunKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cmd: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
    /// The user of the tasks; `None`: the user in the agent's settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    pub instances: u32,
    /// Cores.
    pub cpus: f64,
    /// MiB.
    pub mem: f64,
    /// MiB.
    pub disk: f64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource_limits: Option<ResourceLimits>,
    /// Whether the task's container has a terminal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tty: Option<bool>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, EnvValue>,
    /// Keyed by the names that variables, volumes and images refer to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, SecretSource>,
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fetch: Vec<Artifact>,
    /// `None`: a plain command in the host's network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<Container>,
    /// Never empty.
    #[serde(default = "Network::default_list", skip_serializing_if = "is_default_networks")]
    pub networks: Vec<Network>,
    /// Only used with the host's network. Other networks use the container's port mappings.
    pub port_definitions: Vec<PortDefinition>,
    pub require_ports: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub constraints: Vec<Constraint>,
    /// The roles of agents that may run the app; never empty. Each agent has the role `*`, and the
    /// role in its attribute `role`.
    #[serde(default = "AppDefinition::default_roles", skip_serializing_if = "is_default_roles")]
    pub accepted_resource_roles: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub health_checks: Vec<HealthCheck>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub readiness_checks: Vec<ReadinessCheck>,
    /// Apps or groups that must run before this app starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<AppId>,
    pub backoff_seconds: u64,
    pub backoff_factor: f64,
    pub max_launch_delay_seconds: u64,
    pub upgrade_strategy: UpgradeStrategy,
    #[serde(default, skip_serializing_if = "is_default")]
    pub unreachable_strategy: UnreachableStrategy,
    pub kill_selection: KillSelection,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_kill_grace_period_seconds: Option<u64>,
    pub version: Timestamp,
    pub version_info: VersionInfo,
}

impl AppDefinition {
    /// An app with Marathon's defaults.
    pub fn with_defaults(id: AppId) -> Self {
        Self {
            id,
            kind: RunKind::App,
            cmd: None,
            args: Vec::new(),
            user: None,
            instances: 1,
            cpus: 1.0,
            mem: 128.0,
            disk: 0.0,
            resource_limits: None,
            tty: None,
            env: BTreeMap::new(),
            secrets: BTreeMap::new(),
            labels: BTreeMap::new(),
            fetch: Vec::new(),
            container: None,
            networks: Network::default_list(),
            port_definitions: PortDefinition::default_list(),
            require_ports: false,
            constraints: Vec::new(),
            accepted_resource_roles: Self::default_roles(),
            health_checks: Vec::new(),
            readiness_checks: Vec::new(),
            dependencies: Vec::new(),
            backoff_seconds: 1,
            backoff_factor: 1.15,
            max_launch_delay_seconds: 300,
            upgrade_strategy: UpgradeStrategy::default(),
            unreachable_strategy: UnreachableStrategy::default(),
            kill_selection: KillSelection::default(),
            task_kill_grace_period_seconds: None,
            version: Timestamp::default(),
            version_info: VersionInfo::default(),
        }
    }

    /// The version of the configuration, which decides whether an instance is up to date.
    pub fn config_version(&self) -> Timestamp {
        self.version_info.last_config_change_at
    }

    /// Whether instances of `self` may continue to run as instances of `other`.
    pub fn same_configuration(&self, other: &Self) -> bool {
        let comparable = Self {
            instances: other.instances,
            labels: other.labels.clone(),
            version: other.version,
            version_info: other.version_info,
            ..self.clone()
        };
        comparable == *other && other_labels(&self.labels).eq(other_labels(&other.labels))
    }

    /// A hash that is equal for the [same configuration](Self::same_configuration). The instance
    /// is its salt, since variables may be secret.
    pub fn fingerprint(&self, instance: &super::InstanceId) -> String {
        self.hash_with(instance, other_labels(&self.labels).collect())
    }

    /// Also accepts the fingerprints of version 0.3, which cover the labels for routes.
    pub fn has_fingerprint(&self, instance: &super::InstanceId, fingerprint: &str) -> bool {
        let for_routes = [EXPOSE.name, MAX_BODY_MB.name, TIMEOUT_SECONDS.name];
        let for_routes = for_routes.into_iter().filter_map(|name| self.labels.get_key_value(name));
        let earlier: BTreeMap<_, _> = other_labels(&self.labels).chain(for_routes).collect();
        fingerprint == self.fingerprint(instance)
            || fingerprint == self.hash_with(instance, Vec::from_iter(earlier))
    }

    fn hash_with(&self, instance: &super::InstanceId, hashed: Vec<(&String, &String)>) -> String {
        let (instances, labels, version, version_info) = Default::default();
        let comparable = Self { instances, labels, version, version_info, ..self.clone() };
        let hash =
            Sha256::digest(serde_json::to_vec(&(instance, comparable, hashed)).unwrap_or_default());
        hash.iter().take(8).map(|byte| format!("{byte:02x}")).collect()
    }

    /// The default of `acceptedResourceRoles`. It matches all agents, since each agent has the role
    /// `*`.
    pub fn default_roles() -> Vec<String> {
        vec!["*".to_owned()]
    }

    /// Whether the app has a container image, so that only agents with a container engine can run it.
    /// A container also holds the network of a pod.
    pub fn needs_image(&self) -> bool {
        self.container.as_ref().is_some_and(|container| container.docker.is_some())
            || self.pod().is_some_and(|pod| pod.has_image() || !self.has_host_network())
    }

    /// Whether the tasks use the host's network, and with it `port_definitions`.
    pub fn has_host_network(&self) -> bool {
        self.networks.iter().all(|network| network.mode == NetworkMode::Host)
    }

    /// Whether the app only uses fields of the record format 1. Versions of mesoform that only know
    /// format 1 would drop all other fields.
    pub fn fits_format_1(&self) -> bool {
        self.container.is_none()
            && self.resource_limits.is_none()
            && self.tty.is_none()
            && self.fetch.is_empty()
            && self.secrets.is_empty()
            && self.health_checks.is_empty()
            && self.dependencies.is_empty()
            && is_default_networks(&self.networks)
            && is_default_roles(&self.accepted_resource_roles)
            && is_default(&self.unreachable_strategy)
            && self.env.values().all(|value| value.text().is_some())
    }

    /// Whether versions of mesoform that only know the record format 2 would run the specification
    /// wrongly.
    pub fn needs_format_3(&self) -> bool {
        !self.is_app()
            || self.is_resident()
            || self.has_external_volumes()
            || !self.readiness_checks.is_empty()
            || self.has_policy_labels()
    }

    /// Size of the app's record, in bytes.
    pub fn size(&self) -> usize {
        serde_json::to_vec(self).map_or(usize::MAX, |text| text.len())
    }

    /// The JSON of the API: the stored fields, and Marathon's defaults for all others.
    pub fn to_json(&self) -> Value {
        if let Some(pod) = self.pod() {
            return pod.to_json(self);
        }
        let mut value = serde_json::to_value(self).unwrap_or_default();
        let always_shown = json!({
            "acceptedResourceRoles": self.accepted_resource_roles,
            "executor": "",
            "gpus": 0,
            "healthChecks": self.health_checks,
            "networks": self.networks,
            "role": "*",
            "unreachableStrategy": self.unreachable_strategy,
        });
        if let (Some(fields), Value::Object(always_shown)) = (value.as_object_mut(), always_shown) {
            if !self.has_host_network() {
                fields.shift_remove("portDefinitions");
            }
            fields.extend(always_shown);
            if self.is_resident() {
                let residency = json!({ "relaunchEscalationTimeoutSeconds": 3600, "taskLostBehavior": "WAIT_FOREVER" });
                fields.insert("residency".to_owned(), residency);
            }
        }
        value
    }
}

fn is_default_networks(networks: &[Network]) -> bool {
    *networks == *Network::default_list()
}

fn is_default_roles(roles: &[String]) -> bool {
    *roles == *AppDefinition::default_roles()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
