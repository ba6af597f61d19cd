//! Creates a plan for each host of a cluster. All knowledge about the files and units of a host is
//! in this module.

mod acceptance;
mod accounts;
pub(crate) mod balancer;
mod dns;
mod engine;
pub(crate) mod etcd;
mod extras;
pub(crate) mod frameworks;
mod layout;
mod needrestart;
mod offers;
mod overlay;
mod removal;
mod renewal;
mod secrets;
mod service_removal;
mod services;
mod settings;

pub use acceptance::trusted_quorum_plan;
pub(crate) use removal::certificate_removal;
pub use removal::removal_plan;
pub(crate) use service_removal::{
    installation_files, retained_quorum_data, service_removal_plan, stop_plan,
};
pub(crate) use settings::HostContext;

use crate::{ClusterSpec, EtcdFiles, HostPaths, HostPlanError, HostSpec, Service};
use accounts::Accounts;
use mesoform_identity::Secret;
use mesoform_plan::{Plan, Step};
use mesoform_settings::Launcher;
use mesoform_template::Templates;

/// Number of unused versions of the binary that stay on a host, for a downgrade.
const SPARE_VERSIONS: usize = 2;

/// The binary for a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BinaryRef {
    /// Hex-encoded.
    pub sha256: String,
    /// In bytes.
    pub size: u64,
}

/// A plan that only installs `binary`.
pub(crate) fn binary_plan(spec: &ClusterSpec, host: &HostSpec, binary: &BinaryRef) -> Plan {
    let path = HostPaths::system().binary(&binary.sha256);
    let step = Step::Binary { path, sha256: binary.sha256.clone(), size: binary.size };
    Plan::new(&spec.name, &host.name, vec![step])
}

/// Creates the plans for the hosts of a cluster.
pub struct PlanBuilder<'a> {
    pub spec: &'a ClusterSpec,
    pub templates: &'a Templates,
    /// Certificate of the root CA in PEM format; `ca_fingerprint` is its SHA-256.
    pub ca_pem: &'a str,
    pub ca_fingerprint: &'a str,
    /// The accepted credentials of the HTTP APIs. The plan contains only their hash.
    pub credentials: Option<&'a str>,
    /// Files for TLS to an external etcd. `None` without TLS, or if only units are needed.
    pub etcd: Option<&'a EtcdFiles>,
    /// For the schedulers. The plan contains only its hash.
    pub secrets_key: Option<Secret>,
}

impl PlanBuilder<'_> {
    /// The plan of `host`, which runs `binary` under systemd.
    ///
    /// # Errors
    /// A template fails, or renders settings that the service cannot read.
    pub fn host(&self, host: &HostSpec, binary: &BinaryRef) -> Result<Plan, HostPlanError> {
        let paths = HostPaths::system();
        let host_context = HostContext {
            spec: self.spec,
            host,
            host_paths: &paths,
            bind: settings::all_addresses(host),
            launcher: Launcher::Systemd,
        };
        let accounts = Accounts::PerService;
        let mut steps = accounts::users(host, &paths, &self.spec.options.task_user);
        steps.extend(layout::directories(host, &paths, accounts));
        steps.extend(layout::remove_staged_restore(host, &paths));
        steps.extend(layout::binary(host, &paths, binary));
        steps.extend(layout::identity(self, &host_context, accounts));
        steps.extend(etcd::steps(self, &host_context, accounts));
        steps.extend(engine::credentials(&host_context, accounts));
        steps.extend(secrets::steps(&host_context, accounts));
        for service in &host.services {
            steps.extend(services::settings(self, &host_context, *service, accounts)?);
            steps.extend(services::further_steps(self, &host_context, *service, accounts)?);
        }
        steps.extend(host.extras.files.iter().cloned());
        steps.extend(engine::steps(host));
        // `mesoform render` omits this removal, since its user data installs the first-boot units.
        steps.extend(layout::remove_first_boot_units());
        steps.extend(extras::units(self, &host_context, accounts)?);
        steps.extend(renewal::steps(self, &host_context, accounts)?);
        let (dir, links) = (paths.opt.join("versions"), paths.bin.clone());
        steps.push(Step::Versions { dir, links, unused_to_keep: SPARE_VERSIONS });
        Ok(self.plan(host, steps))
    }

    /// Only the units of `host`, for restarts.
    ///
    /// # Errors
    /// Same as [`PlanBuilder::host`].
    pub fn units(&self, host: &HostSpec) -> Result<Plan, HostPlanError> {
        let no_binary = BinaryRef { sha256: String::new(), size: 0 };
        let mut plan = self.host(host, &no_binary)?;
        plan.steps.retain(|step| matches!(step, Step::Unit { .. }));
        Ok(plan)
    }

    /// The plan of a cluster on this machine: no users or units, and all files below `paths`.
    ///
    /// # Errors
    /// Same as [`PlanBuilder::host`].
    pub fn local(&self, host: &HostSpec, paths: &HostPaths) -> Result<Plan, HostPlanError> {
        let host_context = HostContext {
            spec: self.spec,
            host,
            host_paths: paths,
            bind: std::net::IpAddr::from([127, 0, 0, 1]),
            launcher: Launcher::Process,
        };
        let accounts = Accounts::CurrentUser;
        let mut steps = layout::directories(host, paths, accounts);
        steps.extend(layout::identity(self, &host_context, accounts));
        for service in &host.services {
            steps.extend(services::settings(self, &host_context, *service, accounts)?);
        }
        steps.extend(balancer::steps(self, &host_context, accounts)?);
        // The settings files tell `status` which services the cluster has.
        let switched_off = Service::ALL.into_iter().filter(|service| !host.runs(*service));
        steps.extend(switched_off.map(|service| Step::Absent {
            path: paths.etc.join(format!("{service}.yml")),
            recursive: false,
        }));
        Ok(self.plan(host, steps))
    }

    fn plan(&self, host: &HostSpec, steps: Vec<Step>) -> Plan {
        Plan::new(&self.spec.name, &host.name, steps)
    }
}
