//! A cluster on this machine. It uses the same specification, plans and dependencies as other
//! clusters, but neither root nor systemd.

use crate::graph::{self, UnitDependencies};
use crate::hostplan::PlanBuilder;
use crate::{
    Auth, ClusterSpec, HostPaths, HostPlanError, OperatorDir, Service, SpecErrors, resolve,
};
use mesoform_inventory::{ExtraVars, Inventory, InventoryErrors};
use mesoform_plan::Plan;
use mesoform_settings::Scheme;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use thiserror::Error;

const NAME: &str = "local";
/// Browsers and curl resolve all names below this domain to the loopback address.
const DOMAIN: &str = "localhost";
const BALANCER_PORT: u16 = 8088;
const BALANCER_HTTPS_PORT: u16 = 8443;

/// The local cluster cannot be created.
#[derive(Debug, Error)]
pub enum LocalClusterError {
    #[error(transparent)]
    Inventory(#[from] InventoryErrors),
    #[error(transparent)]
    Spec(#[from] SpecErrors),
    #[error(transparent)]
    Plan(#[from] HostPlanError),
    #[error("the local cluster has no host")]
    Empty,
    #[error(
        "mesoform_quorum_endpoints works only with an inventory (`mesoform up -i INV`); the local \
         cluster has its own quorum"
    )]
    Etcd,
    #[error(
        "mesoform_overlay works only with an inventory (`mesoform up -i INV`); the local cluster \
         has one host"
    )]
    Overlay,
    #[error(transparent)]
    Template(#[from] mesoform_template::TemplateError),
}

/// A cluster that runs on this machine only.
#[derive(Debug, Clone)]
pub struct LocalCluster {
    pub spec: ClusterSpec,
    pub paths: HostPaths,
}

/// A service, as the supervisor starts it.
#[derive(Debug, Clone)]
pub struct LocalService {
    pub name: String,
    pub command: Vec<OsString>,
    pub needs: Vec<String>,
    pub log: PathBuf,
}

impl LocalCluster {
    /// Its hosts, as a value of `-i`.
    pub const INVENTORY: &str = "localhost,";

    /// Creates a cluster with its data in `root`. Extra variables (`-e`) set ports and resources as in
    /// other clusters.
    ///
    /// # Errors
    /// The variables are not valid.
    pub fn new(root: &Path, extra: &ExtraVars) -> Result<Self, LocalClusterError> {
        let inventory = Inventory::load(Self::INVENTORY, extra)?;
        let mut spec = resolve(&inventory)?;
        if spec.etcd.is_some() {
            return Err(LocalClusterError::Etcd);
        }
        if spec.options.overlay.is_on() {
            return Err(LocalClusterError::Overlay);
        }
        Self::use_its_credentials(&mut spec, root);
        let is_set = |name| inventory.hosts().any(|host| host.var(name).is_some());
        let balancer = &mut spec.options.balancer;
        balancer.domain.get_or_insert_with(|| DOMAIN.to_owned());
        if !is_set("mesoform_balancer_http_port") {
            balancer.http_port = BALANCER_PORT;
        }
        if let Some(tls) = balancer.tls.as_mut().filter(|_| !is_set("mesoform_balancer_https_port"))
        {
            tls.port = BALANCER_HTTPS_PORT;
        }
        if !is_set("mesoform_balancer_api_port") {
            // Any free port, since no other balancer needs it.
            balancer.api_port = 0;
        }
        // The cluster listens on 127.0.0.1 only, so there is no network traffic to encrypt. Every
        // user of the machine can use its APIs.
        spec.options.scheme = Scheme::Http;
        spec.options.auth = Auth::None;
        for host in &mut spec.hosts {
            host.address = "127.0.0.1".to_owned();
            host.services.insert(Service::Balancer);
        }
        Ok(Self { spec, paths: HostPaths::under(root) })
    }

    /// Gives `spec` the name and the CA of the local cluster in `root`.
    pub fn use_its_credentials(spec: &mut ClusterSpec, root: &Path) {
        spec.name = NAME.to_owned();
        spec.state_dir = root.join("operator");
    }

    /// Omits DNS and balancer if the cluster was started without them, by a variable or by an older
    /// version.
    #[must_use]
    pub fn as_started(mut self) -> Self {
        let has_settings =
            |service: &Service| self.paths.etc.join(format!("{service}.yml")).exists();
        for host in &mut self.spec.hosts {
            host.services.retain(|service| service.is_core() || has_settings(service));
        }
        self
    }

    /// The plan for the files of the cluster.
    ///
    /// # Errors
    /// A template fails.
    pub fn plan(&self, operator_dir: &OperatorDir) -> Result<Plan, LocalClusterError> {
        let templates = self.spec.templates()?;
        let fingerprint = operator_dir.authority.fingerprint();
        let builder = PlanBuilder {
            spec: &self.spec,
            templates: &templates,
            ca_pem: operator_dir.authority.certificate_pem(),
            ca_fingerprint: &fingerprint,
            credentials: None,
            etcd: None,
            secrets_key: operator_dir.secrets_key(),
        };
        let Some(host) = self.spec.hosts.first() else {
            return Err(LocalClusterError::Empty);
        };
        Ok(builder.local(host, &self.paths)?)
    }

    /// The services in the order of their dependencies, with their command lines.
    pub fn services(&self, executable: &Path) -> Vec<LocalService> {
        let local_service = |service: UnitDependencies| {
            let config = self.paths.etc.join(format!("{}.yml", service.name));
            let command: Vec<OsString> = vec![
                executable.into(),
                service.name.clone().into(),
                "--config".into(),
                config.into(),
            ];
            let log = self.paths.var.join("log").join(format!("{}.log", service.name));
            LocalService { name: service.name, command, needs: service.needs, log }
        };
        let runs = |unit: &UnitDependencies| {
            unit.name.parse().is_ok_and(|service| self.spec.hosts_with(service).next().is_some())
        };
        graph::service_dependencies().into_iter().filter(runs).map(local_service).collect()
    }

    /// The ports without which the cluster cannot start, each with its service and the variable that sets
    /// the port. Masters sign no certificates in a local cluster, so the enrolment port is omitted.
    pub fn ports(&self) -> impl Iterator<Item = (u16, Service, &'static str)> {
        let all = self.spec.options.ports.all().into_iter();
        all.filter(|(_, _, variable)| *variable != crate::spec::ENROLMENT_PORT)
    }
}
