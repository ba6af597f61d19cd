use crate::core::LoadError;
use crate::engine::JournalError;
use mesoform_coordination::CoordinationError;
use mesoform_gateway::GatewayError;
use mesoform_http::HttpError;
use mesoform_identity::IdentityError;
use mesoform_mesos::ClientError;
use thiserror::Error;

/// Why the scheduler has stopped.
#[derive(Debug, Error)]
pub enum SchedulerError {
    #[error("the scheduler's certificate cannot be used: {0}")]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Coordination(#[from] CoordinationError),
    #[error(transparent)]
    Content(#[from] mesoform_content::ContentError),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Gateway(#[from] GatewayError),
    #[error("cannot create the client for the leading scheduler: {0}")]
    Proxy(#[from] reqwest::Error),
    #[error("cannot create the client for the masters: {0}")]
    Masters(#[from] ClientError),
    #[error("the scheduler cannot lead: {0}")]
    Load(#[from] LoadError),
    #[error("the scheduler cannot lead: {0}")]
    Journal(#[from] JournalError),
    #[error("the API ended unexpectedly: {cause}")]
    Api { cause: String },
}
