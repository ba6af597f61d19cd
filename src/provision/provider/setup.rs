//! The user-data of hosts that set themselves up at their first boot (`mesoform_bootstrap=user-data`).
//!
//! It is the document of `mesoform render --cloud-config`, without the parts that contain secrets or depend on the
//! addresses of the hosts, which are unknown before all machines exist. `mesoform up` adds these parts over SSH.

use crate::{FleetError, Order};
use async_recursion::async_recursion as boxed;
use mesoform_artifact::{ExplicitBinaries, SearchScope};
use mesoform_cluster::{
    BinaryRef, ClusterSpec, HostPaths, PlanBuilder, RunObserver, find_artifact,
};
use mesoform_plan::Step;
use mesoform_render::{BootConfig, Compressor, Dialect, RenderContext, RenderError, document};
use mesoform_template::Templates;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Renders the user-data for a cluster's hosts.
pub(crate) struct SetupDocuments<'a> {
    spec: &'a ClusterSpec,
    templates: Templates,
    /// The binary for each architecture. The documents contain the hashes of these binaries.
    binaries: BTreeMap<String, BinaryRef>,
}

impl<'a> SetupDocuments<'a> {
    /// Finds the binaries for those of the ordered hosts that set themselves up. Returns `None` if there are none.
    ///
    /// # Errors
    /// There is no binary, or a template is not valid.
    #[boxed(?Send)]
    pub async fn for_orders(
        spec: &'a ClusterSpec,
        orders: &[&Order],
        named: &ExplicitBinaries,
        observer: &dyn RunObserver,
    ) -> Result<Option<Self>, FleetError> {
        let hosts = orders.iter().filter(|order| order.sets_itself_up);
        let hosts = hosts.filter_map(|order| spec.host(&order.host));
        let archs: BTreeSet<&str> = hosts.map(|host| host.arch.as_str()).collect();
        if archs.is_empty() {
            return Ok(None);
        }
        let url = spec.options.artifact_url.as_ref();
        let mut binaries = BTreeMap::new();
        for arch in archs {
            let found = find_artifact(arch, named, url, SearchScope::Build, observer).await;
            let binary = found.map_err(|error| FleetError::Setup(error.to_string()))?.binary;
            let (sha256, size) = (binary.sha256().to_owned(), binary.size());
            binaries.insert(arch.to_owned(), BinaryRef { sha256, size });
        }
        let templates = spec.templates().map_err(|error| FleetError::Setup(error.to_string()))?;
        Ok(Some(Self { spec, templates, binaries }))
    }

    /// Renders the user-data of a host, in at most `limit` bytes. `login` is the cloud-config with
    /// the users and SSH keys for the first login, which is merged into the user-data.
    ///
    /// # Errors
    /// The document is too large, or cannot be rendered.
    pub fn document(&self, name: &str, login: &Value, limit: usize) -> Result<String, FleetError> {
        let failed = |cause: String| FleetError::Setup(format!("{name}: {cause}"));
        let parts = || {
            let (host, url) = (self.spec.host(name)?, self.spec.options.artifact_url.as_ref()?);
            Some((host, url, self.binaries.get(&host.arch)?))
        };
        let (host, url, binary) =
            parts().ok_or_else(|| failed("mesoform_artifact_url is not set".to_owned()))?;
        let builder = PlanBuilder {
            spec: self.spec,
            templates: &self.templates,
            // The document contains no data from the CA.
            ca_pem: "",
            ca_fingerprint: "",
            credentials: None,
            etcd: None,
            secrets_key: None,
        };
        let mut plan = builder.host(host, binary).map_err(|error| failed(error.to_string()))?;
        // Leave out all files in the settings folder. The settings contain addresses, and the other
        // files come from the CA, which may not exist yet.
        let settings = HostPaths::system().etc;
        plan.steps
            .retain(|step| !matches!(step, Step::File { path, .. } if path.starts_with(&settings)));
        let url = url.at(&host.arch, &binary.sha256);
        let context = RenderContext {
            templates: &self.templates,
            compressor: &Compressor::default(),
            artifact_url: Some(&url),
            join: None,
            address: None,
            package_manager: host.package_manager,
            extra_cloud_config: Some(login),
        };
        let text = BootConfig::of(&plan, &context)
            .and_then(|boot| document(Dialect::CloudConfig, &boot, &context, Some(limit)));
        text.map_err(|error| match error {
            RenderError::TooLarge { size, largest, .. } => failed(format!(
                "the document has {size} bytes, and the provider takes {limit}; the largest parts are: {largest}; shorten \
                 mesoform_extra_files or mesoform_extra_cloud_config, or set mesoform_bootstrap=ssh"
            )),
            error => failed(error.to_string()),
        })
    }
}
