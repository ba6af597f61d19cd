use mesoform_endpoints::FeedError;
use mesoform_identity::IdentityError;
use std::io;
use std::process::ExitStatus;
use thiserror::Error;

/// The balancer cannot start or continue. A busy port or a bad certificate is only a warning.
#[derive(Debug, Error)]
pub enum BalancerError {
    #[error(transparent)]
    Feed(#[from] FeedError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("cannot set up TLS: {0}")]
    Tls(#[from] rustls::Error),
    #[error("cannot create the client for other balancers: {0}")]
    PeerClient(#[from] reqwest::Error),
    #[error("cannot start the threads that serve connections: {0}")]
    Threads(io::Error),
    #[error("cannot run the process that serves connections: {0}")]
    Launch(io::Error),
    #[error("the process that serves connections has ended ({0})")]
    ServerEnded(ExitStatus),
}
