use crate::DiskError;
use crate::master_connection::ConnectionError;
use mesoform_http::HttpError;
use mesoform_identity::IdentityError;
use mesoform_mesos::agent_protocol::InvalidQuorumId;
use mesoform_settings::SettingsError;
use thiserror::Error;

/// Why an agent has stopped.
#[derive(Debug, Error)]
pub enum AgentError {
    #[error("the table {table} of nftables cannot be removed: {error}")]
    Filter { table: &'static str, error: std::io::Error },
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(
        "the certificate belongs to '{found}', but the settings name this host '{wanted}'; the \
         masters would refuse it: run `mesoform up` again"
    )]
    OtherHost { found: String, wanted: String },
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The file with which the operator lets the agent accept masters of another quorum (the
    /// key-value store) contains an invalid id.
    #[error("{}: {cause}; remove the file", path.display())]
    InvalidAcceptedQuorum { path: std::path::PathBuf, cause: InvalidQuorumId },
    #[error("{}: another agent uses this folder; stop it first", path.display())]
    InUse { path: std::path::PathBuf },
    #[error("no masters are configured; list their host:port under `masters` in the settings")]
    NoMasters,
    #[error(
        "`task_user` is invalid: {cause}; create that user, or set mesoform_task_user to \
         another and run `mesoform up`"
    )]
    TaskUser { cause: String },
    #[error("cannot determine {what}: {cause}")]
    Host { what: &'static str, cause: String },
    #[error(transparent)]
    MasterConnection(#[from] ConnectionError),
    #[error(
        "a master has shut this agent down: {reason}; start it again to register as a new agent"
    )]
    ShutDown { reason: String },
    #[error("{part} ended unexpectedly; this is a bug")]
    ComponentExited { part: &'static str },
}
