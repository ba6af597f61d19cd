use super::{VOTER, unusable};
use crate::error::{QuorumError, Result};
use crate::levels::{FIRST, LevelRange};
use mesoform_files::write_durable;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fs;
use std::io;
use std::path::Path;

/// The content of `voter.json`.
///
/// The Raft id is random, and created with the directory. A voter that has lost its data gets another id,
/// so that it cannot vote twice in one term.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    /// The level (version of the data format, see [`crate::levels`]) that a version of mesoform
    /// must support to read the data.
    pub(super) format: u32,
    pub(super) cluster: String,
    pub(super) node_id: u64,
    /// The id of the Raft cluster that this voter has joined or discovered; 0: none.
    #[serde(default)]
    pub(super) cluster_id: u64,
    /// Whether both databases were created. If so, a missing database means lost data.
    #[serde(default)]
    pub(super) databases: bool,
    /// SHA-256 of the other fields, since a flipped bit could turn an id into another valid id.
    /// Records that the earliest versions wrote have no checksum.
    #[serde(default)]
    pub(super) checksum: Option<String>,
    /// The version of mesoform that wrote the record. Omitted in format 1, which must stay readable for
    /// the versions that support only that format.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) version: String,
}

impl Record {
    pub(super) fn new(cluster: &str, format: u32) -> Self {
        Self {
            format,
            cluster: cluster.to_owned(),
            // Avoid 0, which means "no voter" in messages between voters.
            node_id: rand::random::<u64>().max(1),
            cluster_id: 0,
            databases: false,
            checksum: None,
            version: String::new(),
        }
    }

    /// Whether the databases were created, so that this voter may have voted. The earliest versions
    /// did not write the field `databases`; in their records a cluster id implies that the
    /// databases exist.
    pub(super) fn has_databases(&self) -> bool {
        self.databases || self.cluster_id != 0
    }

    fn digest(&self) -> String {
        let Self { format, cluster, node_id, cluster_id, databases, version, .. } = self;
        let mut fields = format!("{format} {node_id} {cluster_id} {databases} {cluster}");
        if *format > FIRST {
            fields = format!("{fields} {version}");
        }
        hex::encode(Sha256::digest(fields))
    }

    fn is_damaged(&self) -> bool {
        self.checksum.as_ref().is_some_and(|checksum| *checksum != self.digest())
    }
}

/// Whether the voter with this data directory has never joined nor discovered a Raft cluster. False if
/// the record is missing or damaged.
pub(super) fn never_joined(path: &Path) -> bool {
    let json = fs::read(path.join(VOTER)).unwrap_or_default();
    serde_json::from_slice(&json)
        .is_ok_and(|record: Record| !record.is_damaged() && record.cluster_id == 0)
}

/// Reads the record in the data directory `path`; none if there is no file.
///
/// # Errors
/// The record is damaged, belongs to another cluster, or has a format that is not in `supported`.
pub(super) fn read(path: &Path, cluster: &str, supported: LevelRange) -> Result<Option<Record>> {
    let json = match fs::read(path.join(VOTER)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        json => json.map_err(unusable(path))?,
    };
    #[derive(Deserialize)]
    struct Format {
        format: u32,
        #[serde(default)]
        version: String,
    }
    let damaged = |cause: String| QuorumError::DataDir {
        path: path.to_owned(),
        cause: format!("{VOTER} is damaged: {cause}"),
    };
    // Read only the format first, since a newer format may have other fields.
    let Format { format, version } =
        serde_json::from_slice(&json).map_err(|e| damaged(e.to_string()))?;
    if !supported.contains(format) {
        return Err(QuorumError::unsupported_format(path, format, &version, supported));
    }
    let record: Record = serde_json::from_slice(&json).map_err(|e| damaged(e.to_string()))?;
    if record.is_damaged() {
        return Err(damaged("its checksum does not match".to_owned()));
    }
    if record.cluster != cluster {
        let (path, wanted) = (path.to_owned(), cluster.to_owned());
        return Err(QuorumError::OtherCluster { path, found: record.cluster, wanted });
    }
    Ok(Some(record))
}

/// Replaces the record, durably. Returns it with the checksum and the version.
pub(super) fn write(path: &Path, mut record: Record) -> io::Result<Record> {
    if record.format > FIRST {
        record.version = env!("CARGO_PKG_VERSION").to_owned();
    }
    record.checksum = Some(record.digest());
    write_durable(&path.join(VOTER), &serde_json::to_vec_pretty(&record)?, 0o600)?;
    Ok(record)
}
