//! The container engine of agents, and the credentials of private registries.

use super::HostContext;
use super::accounts::Accounts;
use crate::{HostPaths, HostSpec, Service};
use mesoform_identity::REGISTRY_CONFIG;
use mesoform_plan::{ContainerEngine, Ownership, Step, paths, sha256_hex, wants_link};
use mesoform_settings::Launcher;
use std::path::{Path, PathBuf};

/// Installs a container engine if the host has none. The engine's settings are written first, since
/// Debian packages start their services during installation.
pub(super) fn steps(host: &HostSpec) -> Vec<Step> {
    let Some(registries) = &host.engine else { return Vec::new() };
    let mut steps = remove_packages_unit();
    steps.extend([
        Step::EngineSettings { registries: registries.clone() },
        Step::Packages {
            names: ContainerEngine::packages(),
            unless: ContainerEngine::programs().map(Path::to_owned).collect(),
        },
        Step::Engine { settings: !registries.is_empty() },
    ]);
    steps
}

/// Removes the unit that installs packages at the first boot, which would conflict with `up`.
fn remove_packages_unit() -> Vec<Step> {
    vec![
        Step::UnitAbsent { name: paths::PACKAGES_UNIT.to_owned() },
        Step::Absent { path: wants_link(paths::PACKAGES_UNIT), recursive: false },
    ]
}

/// Removes everything that only mesoform uses. Keeps the engine and its packages, since other
/// software may use them.
pub(super) fn remove_mesoform_files() -> Vec<Step> {
    let mut steps = remove_packages_unit();
    // Removes only Podman's settings file. Docker's file may hold settings that mesoform did not
    // write.
    let settings = ContainerEngine::Podman.settings_file().map(Path::to_owned);
    steps.extend(settings.map(|path| Step::Absent { path, recursive: false }));
    steps
}

/// Path of the registry credentials of `service`.
pub(super) fn registry_config(paths: &HostPaths, service: Service) -> PathBuf {
    paths.pki.join(format!("{service}-registries.json"))
}

impl HostContext<'_> {
    /// Path of the registry credentials for the agent, if there are any. A cluster on one machine
    /// uses the operator's file.
    pub(super) fn registry_config(&self) -> Option<PathBuf> {
        let config = self.spec.registry_config.as_ref()?;
        Some(match self.launcher {
            Launcher::Systemd => registry_config(self.host_paths, Service::Agent),
            Launcher::Process => config.path.clone(),
        })
    }
}

/// Registry credentials for the agent, and for masters, which send them to joining agents.
pub(super) fn credentials(host_context: &HostContext, accounts: Accounts) -> Vec<Step> {
    let services = [Service::Agent, Service::Master].into_iter();
    let services = services.filter(|service| host_context.host.runs(*service));
    let file = |service: Service| {
        let path = registry_config(host_context.host_paths, service);
        match &host_context.spec.registry_config {
            Some(config) => Step::Credential {
                path,
                ownership: Ownership::new(
                    accounts.user_of(service),
                    accounts.user_of(service),
                    0o600,
                ),
                name: REGISTRY_CONFIG.into(),
                sha256: sha256_hex(config.content.expose()),
            },
            None => Step::Absent { path, recursive: false },
        }
    };
    services.map(file).collect()
}
