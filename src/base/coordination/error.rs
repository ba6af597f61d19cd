use mesoform_identity::IdentityError;
use thiserror::Error;

pub type Result<T> = std::result::Result<T, CoordinationError>;

/// Why a request to the quorum (the key-value store) failed.
#[derive(Debug, Error)]
pub enum CoordinationError {
    #[error("`{endpoint}` is not a valid endpoint of the quorum ({cause}); write host:port")]
    InvalidEndpoint { endpoint: String, cause: &'static str },
    #[error("no endpoint of the quorum is configured; set quorum.endpoints")]
    NoEndpoints,
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(
        "the quorum is not available ({what}: {cause}); it needs a majority of its voters, with free disk \
         space: see `mesoform status`"
    )]
    Unavailable { what: &'static str, cause: String },
    #[error(
        "{endpoint} is an etcd {found}, and mesoform needs {wanted} or later; upgrade it, or set \
         mesoform_quorum_endpoints to another one"
    )]
    TooOld { endpoint: String, found: String, wanted: &'static str },
    #[error(
        "the keys below {keys} in this etcd belong to {owner}, not to {this_cluster}; set mesoform_quorum_prefix to \
         another prefix for this cluster, or, if the other cluster no longer exists, delete its keys with \
         `etcdctl del --prefix {keys}`"
    )]
    OwnedByOther { keys: String, owner: String, this_cluster: String },
    #[error("the quorum refuses the request ({what}: {cause})")]
    Refused { what: &'static str, cause: String },
    #[error("the quorum's response is invalid ({what}: {cause})")]
    InvalidResponse { what: &'static str, cause: &'static str },
}
