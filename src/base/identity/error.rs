use crate::Role;
use jiff::Timestamp;
use std::path::PathBuf;
use thiserror::Error;

pub type Result<T> = std::result::Result<T, IdentityError>;

/// Why a key or certificate could not be created, read or trusted.
#[derive(Debug, Error)]
pub enum IdentityError {
    #[error("{}: cannot be read: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{}: cannot be written: {source}", path.display())]
    Write { path: PathBuf, source: std::io::Error },
    #[error(
        "{}: others can read this key (mode {mode:04o}); run: chmod 600 {}",
        path.display(), path.display()
    )]
    KeyOpenToOthers { path: PathBuf, mode: u32 },
    #[error(
        "this needs the key of the cluster's CA, but {} is missing; restore the key, or run this on the \
         machine that has it",
        key.display()
    )]
    KeyMissing { key: PathBuf },
    /// `input` is the path or the kind of what was read, such as "the certificate".
    #[error("{input}: {cause}")]
    Malformed { input: String, cause: String },
    #[error(
        "`{value}` cannot be a {kind}: use letters, digits, `.`, `_` and `-`, starting with a letter or digit, at most {max} characters"
    )]
    Name { kind: &'static str, value: String, max: usize },
    #[error(
        "`{value}` is not one of the roles quorum, master, scheduler, agent, operator, issuer and enroller"
    )]
    Role { value: String },
    #[error("the certificate contains no mesoform identity ({cause})")]
    NoIdentity { cause: String },
    #[error(
        "{}: this is the CA of the cluster `{found}`, not of `{wanted}`; give the clusters different \
         folders, or set mesoform_cluster_name",
        path.display()
    )]
    OtherCluster { path: PathBuf, found: String, wanted: String },
    #[error("the certificate was not signed by the CA of this cluster ({cause})")]
    Untrusted { cause: String },
    #[error("the certificate request is refused: {cause}")]
    Request { cause: String },
    #[error("{} and {} do not belong together: {cause}", certificate.display(), key.display())]
    Pair { certificate: PathBuf, key: PathBuf, cause: String },
    #[error("{}: this certificate expired on {end}; `mesoform up` renews it", path.display())]
    Expired { path: PathBuf, end: Timestamp },
    #[error("{}: this certificate expired on {end}; replace it by a valid one", path.display())]
    ExternalExpired { path: PathBuf, end: Timestamp },
    #[error(
        "{}: this certificate is valid from {begin} on, but this host's clock shows {now}; set the clock",
        path.display()
    )]
    NotYetValid { path: PathBuf, begin: Timestamp, now: Timestamp },
    #[error(
        "{}: this is the certificate of the {found} of {host} in the cluster `{cluster}`, but the \
         {wanted} of `{wanted_cluster}` needs its own; run `mesoform up` again",
        path.display()
    )]
    WrongRole {
        path: PathBuf,
        found: Role,
        host: String,
        cluster: String,
        wanted: Role,
        wanted_cluster: String,
    },
    #[error("a key or certificate cannot be created: {cause}")]
    CreationFailed { cause: String },
    #[error("TLS cannot be set up: {cause}")]
    Tls { cause: String },
}

impl IdentityError {
    pub(crate) fn creation_failed(cause: impl ToString) -> Self {
        Self::CreationFailed { cause: cause.to_string() }
    }

    pub(crate) fn tls(cause: impl ToString) -> Self {
        Self::Tls { cause: cause.to_string() }
    }

    pub(crate) fn malformed(input: impl ToString, cause: impl ToString) -> Self {
        Self::Malformed { input: input.to_string(), cause: cause.to_string() }
    }
}
