use crate::Compressor;
use mesoform_plan::{PackageManager, Secret};
use mesoform_template::Templates;
use serde_json::Value;
use std::net::IpAddr;

/// A token with which a host joins the cluster, and the servers that accept it.
#[derive(Debug, Clone)]
pub struct JoinTicket {
    pub token: Secret,
    /// The servers (`https://host:port`), tried in this order. They sign the host's certificates.
    pub endpoints: Vec<String>,
    /// Whether the host also gets its settings from these servers. The document then omits them.
    pub servers_send_settings: bool,
}

/// Everything besides the plan that is needed to render a document (a machine's user data).
#[derive(Clone, Copy)]
pub struct RenderContext<'a> {
    pub templates: &'a Templates,
    /// Caches compressed files, since most files are the same on several hosts.
    pub compressor: &'a Compressor,
    /// Download URL of the binary. `None` if `mesoform up` installs it.
    pub artifact_url: Option<&'a str>,
    /// How the host joins the cluster. `None` if `mesoform up` installs the certificates and
    /// credentials instead.
    pub join: Option<&'a JoinTicket>,
    /// Address of the host, if it is known. CoreOS documents replace it with a variable.
    pub address: Option<IpAddr>,
    /// Package manager of the host, which determines the package names.
    pub package_manager: PackageManager,
    /// The operator's additions to the `#cloud-config`.
    pub extra_cloud_config: Option<&'a Value>,
}
