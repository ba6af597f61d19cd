use crate::levels::{LevelError, LevelRange};
use mesoform_identity::IdentityError;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// Why the quorum service could not start, or why it had to exit.
#[derive(Debug, Error)]
pub enum QuorumError {
    #[error("the settings list no voter in slot {slot}, which is this voter's own slot")]
    NoSuchSlot { slot: u8 },
    #[error("{what}: {cause}")]
    Settings { what: &'static str, cause: String },
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("{}: cannot be used: {cause}", path.display())]
    DataDir { path: PathBuf, cause: String },
    #[error(
        "{}: another process uses this data directory; stop that process first (each voter needs its own directory)",
        path.display()
    )]
    Locked { path: PathBuf },
    #[error(
        "{}: contains data of the cluster `{found}`, not of `{wanted}`; use another data directory for this voter, or move the old data away",
        path.display()
    )]
    OtherCluster { path: PathBuf, found: String, wanted: String },
    #[error(
        "{}: is in format {found}, but this version of mesoform ({}) knows formats up to {known}; run the version that wrote it{}, or a later one",
        path.display(), env!("CARGO_PKG_VERSION"), in_parentheses(version)
    )]
    NewerFormat { path: PathBuf, found: u32, known: u32, version: String },
    #[error(
        "{}: is in format {found}, but this version of mesoform ({}) knows only formats from {known}; first run an intermediate version on all voters until it has upgraded the data",
        path.display(), env!("CARGO_PKG_VERSION")
    )]
    OlderFormat { path: PathBuf, found: u32, known: u32 },
    #[error(transparent)]
    Level(#[from] LevelError),
    #[error(
        "{}: is not empty, but contains no quorum data; use an empty directory for this voter",
        path.display()
    )]
    ForeignDir { path: PathBuf },
    #[error(
        "{}: this file is missing; restore it, or move the whole data directory away and run `mesoform up`: the voter then joins again under a new id and receives the data from the other voters",
        path.display()
    )]
    MissingFile { path: PathBuf },
    #[error(
        "{}: belongs to the voter {found:x}, but this data directory belongs to the voter {wanted:x}; restore the right file, or move the whole data directory away and run `mesoform up`: the voter then joins again under a new id and receives the data from the other voters",
        path.display()
    )]
    OtherOwner { path: PathBuf, found: u64, wanted: u64 },
    #[error(
        "{}: the last applied entry is {applied}, but the log lacks the entries {first} to {last}, so one of the two files is damaged or too old; restore the right file, or move the whole data directory away and run `mesoform up`: the voter then joins again under a new id and receives the data from the other voters",
        path.display()
    )]
    Gap { path: PathBuf, applied: u64, first: u64, last: u64 },
    #[error(
        "{}: the database cannot be opened: {cause}; if the file is damaged, move the whole data directory away and run `mesoform up`: the voter then joins again under a new id and receives the data from the other voters",
        path.display()
    )]
    Database { path: PathBuf, cause: String },
    #[error("the backup cannot be used: {cause}")]
    Backup { cause: String },
    #[error(
        "{}: contains the data of a voter; nothing was changed (--overwrite replaces the data and keeps a copy)",
        path.display()
    )]
    HasData { path: PathBuf },
    #[error("{}: contains no prepared data; run the whole command again", path.display())]
    NothingStaged { path: PathBuf },
    #[error(
        "{}: the data of a new quorum cannot be prepared: {cause}; nothing was changed, so solve the problem and run the command again",
        path.display()
    )]
    Staging { path: PathBuf, cause: String },
    #[error(
        "{}: cannot create a new quorum from this data: {cause}; nothing was changed; name another voter, or restore a backup",
        path.display()
    )]
    Salvage { path: PathBuf, cause: String },
    #[error("cannot listen on {address}: {cause}; is the port in use?")]
    Listen { address: SocketAddr, cause: String },
    #[error("Raft has stopped: {cause}; the service ends so that it can be restarted")]
    Raft { cause: String },
    #[error("the service on {address} has stopped: {cause}")]
    Serve { address: SocketAddr, cause: String },
}

impl QuorumError {
    /// The error for data in the format `found`, which is not in `known`. `version` is the version
    /// of mesoform that wrote the data, or empty.
    pub(crate) fn unsupported_format(
        path: &Path,
        found: u32,
        version: &str,
        known: LevelRange,
    ) -> Self {
        let path = path.to_owned();
        if found > known.newest() {
            let version = version.to_owned();
            Self::NewerFormat { path, found, known: known.newest(), version }
        } else {
            Self::OlderFormat { path, found, known: known.oldest() }
        }
    }
}

fn in_parentheses(version: &str) -> String {
    if version.is_empty() { String::new() } else { format!(" ({version})") }
}

pub type Result<T, E = QuorumError> = std::result::Result<T, E>;
