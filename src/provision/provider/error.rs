use mesoform_cluster::SpecErrors;
use mesoform_identity::IdentityError;
use std::path::PathBuf;
use thiserror::Error;

/// An error of a provider's API. `remedy` tells the operator what to do. It is `None` if mesoform
/// has no advice beyond the API's own message.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProviderError {
    #[error(
        "{service} does not answer at {url}: {cause}; check the network, and the URL in the inventory"
    )]
    Unreachable { service: &'static str, url: String, cause: String },
    /// The provider may have carried out the request.
    #[error(
        "{service}: the answer to {request} was lost, but the provider may have carried it out: {cause}; \
         `mesoform hosts list` shows the machines"
    )]
    Lost { service: &'static str, request: String, cause: String },
    #[error(
        "{service} refuses the token (HTTP {status}): {cause}; set {variable} to one that may write to this project"
    )]
    Token { service: &'static str, status: u16, cause: String, variable: &'static str },
    #[error("{service}: {request}: {cause} (HTTP {status}){}", advice(*remedy))]
    Refused {
        service: &'static str,
        request: String,
        status: u16,
        cause: String,
        remedy: Option<&'static str>,
    },
    #[error(
        "{service}: the answer to {request} cannot be read: {cause}; check the API URL in the inventory"
    )]
    Malformed { service: &'static str, request: String, cause: String },
    #[error("{service} could not create all machines: {cause}{}", advice(*remedy))]
    NotCreated { service: &'static str, cause: String, remedy: Option<&'static str> },
    /// The provider accepted the request, but could not carry it out.
    #[error("{service}: {request} failed: {cause}{}", advice(*remedy))]
    Failed { service: &'static str, request: String, cause: String, remedy: Option<&'static str> },
}

fn advice(remedy: Option<&str>) -> String {
    remedy.map(|remedy| format!("; {remedy}")).unwrap_or_default()
}

impl ProviderError {
    /// Whether the requested resource, such as a machine, does not exist.
    pub fn is_missing(&self) -> bool {
        // With this error code, Hetzner reports that the route is gone, not the resource.
        matches!(self, Self::Refused { status: 404 | 410, cause, .. }
            if !cause.ends_with("(deprecated_api_endpoint)"))
    }

    /// Whether the provider may have carried out at least a part of the request.
    pub fn may_have_changed_machines(&self) -> bool {
        matches!(self, Self::Lost { .. } | Self::NotCreated { .. } | Self::Failed { .. })
    }

    /// Whether the token has no access to the requested resource, such as a machine.
    pub fn is_forbidden(&self) -> bool {
        matches!(self, Self::Token { status: 403, .. })
    }
}

/// Why the machines of a cluster cannot be found, created or changed.
#[derive(Debug, Error)]
pub enum FleetError {
    #[error(transparent)]
    Provider(#[from] ProviderError),
    #[error("{service}: no token: set {variable}, or set {file_variable} to a file with the token")]
    NoToken { service: &'static str, variable: &'static str, file_variable: String },
    #[error(transparent)]
    State(#[from] IdentityError),
    #[error("{}: {cause}; delete it if no machine of the cluster exists any more", path.display())]
    StateUnusable { path: PathBuf, cause: String },
    #[error("cannot create the HTTP client: {0}")]
    Client(String),
    #[error("cannot generate a host key: {0}")]
    HostKey(String),
    #[error(
        "{service} already has machines of a cluster {cluster:?} that was created from another folder ({hosts}); if \
         this inventory describes that cluster, run `mesoform adopt`; else choose another name with \
         mesoform_cluster_name"
    )]
    OtherCluster { service: &'static str, cluster: String, hosts: String },
    #[error(
        "the user-data of {host} has {size} bytes, and {service} takes {limit}; shorten \
         mesoform_extra_cloud_config, or name fewer keys in mesoform_authorized_keys"
    )]
    UserData { service: &'static str, host: String, size: usize, limit: usize },
    #[error(
        "the host key of {host} cannot be verified with these ssh_keys in mesoform_extra_cloud_config; {remedy}"
    )]
    ExtraHostKeys { host: String, remedy: &'static str },
    #[error(
        "mesoform_metal_termination_time of {host} has passed ({end}); set it to a time in the future, or to a duration, \
         such as 8h"
    )]
    Ended { host: String, end: jiff::Timestamp },
    #[error("{service} does not offer {subject}; set {variable} to one of: {choices}")]
    NotOffered { service: &'static str, subject: String, variable: &'static str, choices: String },
    #[error(
        "the cluster has a private network, which not all hosts can join, since {cause}; undo that, or set \
         mesoform_network=public, and delete the cluster's firewall at the provider"
    )]
    OutsidePerimeter { cause: String },
    /// The user-data with which hosts set themselves up cannot be created, so nothing was ordered.
    #[error("mesoform_bootstrap=user-data: {0}")]
    Setup(String),
    #[error(
        "{service} accepted the order, but does not list {hosts}; check the order in its web console, then run the command again"
    )]
    NotListed { service: &'static str, hosts: String },
    #[error(
        "{service} may still create machines that an interrupted run has ordered, and that cost money; run the command again \
         when `mesoform hosts list` shows them"
    )]
    StillQueued { service: &'static str },
    #[error("{host} has no machine; `mesoform hosts list` shows all machines")]
    NoMachine { host: String },
    #[error("{0}")]
    Failed(String),
    #[error(
        "{host}: its user-data has failed: {cause}; correct mesoform_extra_cloud_config if necessary, then replace the \
         machine with `mesoform up --replace-failed`"
    )]
    UserDataFailed { host: String, cause: String },
    #[error("{host}: not ready {within} s after its start: {cause}")]
    NotReady { host: String, within: u64, cause: String },
    #[error("{host}: {error}")]
    OfHost { host: String, error: Box<Self> },
    /// One error for each machine that failed.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Multiple(Vec<Self>),
}

impl FleetError {
    /// Adds the name of the host before the message.
    #[must_use]
    pub fn on_host(self, host: &str) -> Self {
        Self::OfHost { host: host.to_owned(), error: Box::new(self) }
    }

    /// Combines the results for several machines.
    ///
    /// # Errors
    /// Contains the errors of all machines.
    pub fn combine(results: impl IntoIterator<Item = Result<(), Self>>) -> Result<(), Self> {
        let mut errors: Vec<Self> = results.into_iter().filter_map(Result::err).collect();
        let Some(last) = errors.pop() else { return Ok(()) };
        if errors.is_empty() {
            return Err(last);
        }
        errors.push(last);
        Err(Self::Multiple(errors))
    }
}

/// The inventory or the environment is invalid for its providers. No request was sent.
#[derive(Debug, Error)]
pub enum FleetConfigError {
    #[error(transparent)]
    SpecErrors(#[from] SpecErrors),
    #[error(transparent)]
    Fleet(#[from] FleetError),
}
