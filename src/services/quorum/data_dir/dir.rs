use super::lock::LOCK;
use super::record::{self, Record};
use super::{LOG, STATE, VOTER, finish_interrupted_swap, lock, unusable};
use crate::database::Owner;
use crate::error::{QuorumError, Result};
use crate::levels::LevelRange;
use nix::fcntl::Flock;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// A voter's data directory, locked for this process.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    record: Record,
    _lock: Flock<File>,
}

impl DataDir {
    /// Opens the directory; creates it if it is missing.
    ///
    /// # Errors
    /// Another process uses the directory; the directory belongs to another cluster, holds other
    /// files or cannot be written; or its format is too new for this version.
    pub fn open(path: &Path, cluster: &str) -> Result<Self> {
        Self::open_with_levels(path, cluster, LevelRange::default())
    }

    /// Like [`Self::open`], but supports only the given levels (versions of the data format).
    ///
    /// # Errors
    /// See [`Self::open`].
    pub fn open_with_levels(path: &Path, cluster: &str, supported: LevelRange) -> Result<Self> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(unusable(path))?;
        let lock = lock(path)?;
        finish_interrupted_swap(path)?;
        let record = match record::read(path, cluster, supported)? {
            Some(record) => record,
            None => {
                refuse_foreign_files(path)?;
                record::write(path, Record::new(cluster, supported.oldest()))
                    .map_err(unusable(path))?
            }
        };
        remove_incomplete_databases(path, &record).map_err(unusable(path))?;
        refuse_missing_databases(path, &record)?;
        Ok(Self { path: path.to_owned(), record, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The path of the Raft log's database.
    pub fn log_path(&self) -> PathBuf {
        self.path.join(LOG)
    }

    /// The path of the state machine's database.
    pub fn state_path(&self) -> PathBuf {
        self.path.join(STATE)
    }

    /// The cluster name and node id that both databases must record as their owner.
    pub fn owner(&self) -> Owner {
        Owner { cluster: self.record.cluster.clone(), node_id: self.record.node_id }
    }

    pub fn node_id(&self) -> u64 {
        self.record.node_id
    }

    /// The id of the Raft cluster; 0: none yet.
    pub fn cluster_id(&self) -> u64 {
        self.record.cluster_id
    }

    /// Stores, durably, the id of the Raft cluster that this voter has joined or discovered. From then on
    /// the voter never bootstraps another cluster.
    ///
    /// # Errors
    /// `voter.json` cannot be written.
    pub fn remember_cluster(&mut self, cluster_id: u64) -> Result<()> {
        if self.record.cluster_id == cluster_id {
            return Ok(());
        }
        self.write(Record { cluster_id, ..self.record.clone() })
    }

    #[cfg(test)]
    pub fn format(&self) -> u32 {
        self.record.format
    }

    /// Stores, durably, that only versions of mesoform that support the format level `format` can
    /// read the data.
    ///
    /// # Errors
    /// `voter.json` cannot be written.
    pub fn remember_format(&mut self, format: u32) -> Result<()> {
        if self.record.format >= format {
            return Ok(());
        }
        self.write(Record { format, ..self.record.clone() })
    }

    /// Stores, durably, that both databases exist. From then on [`Self::open`] fails if a database
    /// is missing.
    ///
    /// # Errors
    /// `voter.json` cannot be written.
    pub fn mark_databases_created(&mut self) -> Result<()> {
        if self.record.databases {
            return Ok(());
        }
        self.write(Record { databases: true, ..self.record.clone() })
    }

    fn write(&mut self, record: Record) -> Result<()> {
        self.record = record::write(&self.path, record).map_err(unusable(&self.path))?;
        Ok(())
    }
}

/// Removes databases whose creation was interrupted. This is safe, since the voter votes only after
/// [`DataDir::mark_databases_created`].
fn remove_incomplete_databases(path: &Path, record: &Record) -> io::Result<()> {
    for file in [LOG, STATE].map(|name| path.join(name)) {
        if !record.has_databases() && starts_with_zeros(&file)? {
            fs::remove_file(file)?;
        }
    }
    Ok(())
}

/// Whether a database lacks its first bytes, the magic number, which redb writes last. False for a missing or
/// empty file, which redb recreates.
fn starts_with_zeros(file: &Path) -> io::Result<bool> {
    let mut start = [1; 8];
    match File::open(file).and_then(|mut file| file.read_exact(&mut start)) {
        Ok(()) => Ok(start == [0; 8]),
        Err(e) if matches!(e.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof) => {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

/// Fails if a database was lost. A voter that has lost its log or state must not vote again under
/// the same id.
fn refuse_missing_databases(path: &Path, record: &Record) -> Result<()> {
    let missing = [LOG, STATE].map(|name| path.join(name)).into_iter().find(|file| !file.exists());
    match missing {
        Some(path) if record.has_databases() => Err(QuorumError::MissingFile { path }),
        _ => Ok(()),
    }
}

/// Refuses a directory without `voter.json` unless it is empty, except for the lock file, hidden
/// files and `lost+found`.
fn refuse_foreign_files(path: &Path) -> Result<()> {
    for entry in fs::read_dir(path).map_err(unusable(path))? {
        let name = entry.map_err(unusable(path))?.file_name();
        if name == LOG || name == STATE {
            return Err(QuorumError::MissingFile { path: path.join(VOTER) });
        }
        let expected =
            name == LOCK || name == "lost+found" || name.as_encoded_bytes().starts_with(b".");
        if !expected {
            return Err(QuorumError::ForeignDir { path: path.to_owned() });
        }
    }
    Ok(())
}
