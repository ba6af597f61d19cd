use crate::{ApplyError, Result};
use mesoform_files::{write_atomic, write_durable};
use mesoform_plan::paths;
use std::fs::{self, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The folder in which mesoform keeps its state on a host. Only root can write to it.
#[derive(Debug, Clone)]
pub struct StateDir {
    root: PathBuf,
}

impl StateDir {
    pub fn new(root: &Path) -> Self {
        Self { root: root.to_owned() }
    }

    /// `/var/lib/mesoform`, or that path below the root folder of a test.
    pub fn folder(&self) -> PathBuf {
        self.at(paths::STATE_DIR)
    }

    pub fn lock_file(&self) -> PathBuf {
        self.at(paths::LOCK_FILE)
    }

    pub fn runs_folder(&self) -> PathBuf {
        self.at(paths::RUNS_DIR)
    }

    pub fn last_run_file(&self) -> PathBuf {
        self.at(paths::LAST_RUN_FILE)
    }

    /// Creates the folders that a run needs before its plan is applied.
    pub fn prepare(&self) -> Result<()> {
        make_folder(&self.folder(), 0o755)?;
        make_folder(&self.runs_folder(), 0o700)?;
        make_folder(&self.at(paths::UNIT_INPUTS_DIR), 0o755)
    }

    /// Resolves an absolute path of the host against the root folder.
    pub fn at_root(&self, path: &Path) -> PathBuf {
        self.root.join(path.strip_prefix("/").unwrap_or(path))
    }

    fn at(&self, path: &str) -> PathBuf {
        self.at_root(Path::new(path))
    }
}

/// Creates a folder and its parents. An existing folder keeps its mode; a new one gets `mode`,
/// independent of the umask.
pub fn make_folder(path: &Path, mode: u32) -> Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    let created = fs::DirBuilder::new().recursive(true).mode(mode).create(path);
    created
        .and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode)))
        .map_err(ApplyError::io("create", path))
}

/// Replaces a file atomically, and flushes it to the disk.
pub fn write_file(path: &Path, text: &str, mode: u32) -> Result<()> {
    write_durable(path, text.as_bytes(), mode).map_err(ApplyError::io("write", path))
}

/// Replaces a file atomically. After a crash of the host, the file may be missing or empty.
pub fn write_unflushed(path: &Path, text: &str, mode: u32) -> Result<()> {
    write_atomic(path, text.as_bytes(), mode).map_err(ApplyError::io("write", path))
}
