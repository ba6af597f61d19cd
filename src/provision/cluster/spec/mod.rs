//! The validated description of a cluster, from its inventory.

mod artifact_url;
mod balancer;
mod balancer_tls;
mod connection;
mod containers;
mod credential_helpers;
mod discovery;
mod dns;
mod engine;
mod error;
mod etcd;
mod extras;
mod frameworks;
mod host;
mod host_variables;
mod join_url;
mod joining;
mod keys;
mod list_items;
mod new_host;
mod notes;
mod options;
mod overlay;
mod paths;
mod privacy;
mod reader;
mod resolve;
mod roles;
mod secrets;
pub(crate) mod shared;
mod variables;
mod voters;

pub use artifact_url::ArtifactUrl;
pub use balancer::BalancerOptions;
pub use containers::{ContainerOptions, RegistryConfig};
pub use dns::DnsOptions;
pub use error::{SpecError, SpecErrors};
pub use etcd::{EtcdFiles, EtcdSpec};
pub use extras::{ExtraUnit, Extras};
pub use host::HostSpec;
pub use join_url::JoinUrl;
pub use joining::{JoinOptions, UnlistedAgents, joined_agent_lines};
pub use keys::check_keys;
pub use new_host::{NewHost, has_masters, has_member, new_host_lines};
pub use notes::ignored_settings;
pub(crate) use options::ENROLMENT_PORT;
pub use options::{Auth, Options, Ports, TASK_USER, Timing};
pub use overlay::OverlayOptions;
pub use paths::{inventory_folder, resolve_path};
pub use privacy::PrivacyOptions;
pub use resolve::{resolve, resolve_hosts, resolve_login};
pub use roles::FormerRoles;
pub use secrets::SecretsFolder;

use crate::Service;
use mesoform_template::{TemplateError, Templates};
use std::path::PathBuf;

/// A cluster and its hosts, from the inventory.
#[derive(Debug, Clone)]
pub struct ClusterSpec {
    pub name: String,
    /// All hosts with a role, in the order of the inventory, and then the agents that have joined by themselves.
    pub hosts: Vec<HostSpec>,
    /// The hosts that mesoform's first release chose for voters and schedulers, if this release
    /// chooses other hosts for the same inventory.
    pub former_roles: Option<FormerRoles>,
    pub unlisted_agents: UnlistedAgents,
    pub options: Options,
    /// An external etcd instead of the quorum (the bundled key-value store). If set, no host runs a
    /// voter (a server of the quorum).
    pub etcd: Option<EtcdSpec>,
    /// Folder with templates that override the embedded ones (`mesoform_templates`).
    pub templates: Option<PathBuf>,
    /// Docker's `config.json` with the credentials of private registries
    /// (`mesoform_registry_config`), for agents and masters. Masters send it to agents that join.
    pub registry_config: Option<RegistryConfig>,
    pub frameworks: frameworks::FrameworkOptions,
    /// Secrets that apps can refer to (`mesoform_secrets`).
    pub secrets: Option<SecretsFolder>,
    /// The operator's folder of this cluster, with the root CA, the admin credentials and the logs
    /// of runs.
    pub state_dir: PathBuf,
    pub(crate) shared: shared::SharedInventory,
}

impl ClusterSpec {
    pub fn hosts_with(&self, service: Service) -> impl Iterator<Item = &HostSpec> {
        self.hosts.iter().filter(move |h| h.runs(service))
    }

    /// The hosts with voters, sorted by [`HostSpec::slot`].
    pub fn voters(&self) -> Vec<&HostSpec> {
        let mut voters: Vec<_> = self.hosts_with(Service::Quorum).collect();
        voters.sort_by_key(|h| h.slot);
        voters
    }

    /// Number of voters that form a majority; 0 without voters.
    pub fn majority(&self) -> usize {
        match self.hosts_with(Service::Quorum).count() {
            0 => 0,
            voters => voters / 2 + 1,
        }
    }

    /// The templates of this cluster.
    ///
    /// # Errors
    /// A template of the operator is not valid.
    pub fn templates(&self) -> Result<Templates, TemplateError> {
        match &self.templates {
            Some(folder) => Templates::with_folder(folder),
            None => Templates::embedded(),
        }
    }

    pub fn host(&self, name: &str) -> Option<&HostSpec> {
        self.hosts.iter().find(|h| h.name == name)
    }
}
