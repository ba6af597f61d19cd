//! The Python packages of modules: how the operator's machine packs them, and how hosts keep them.

use super::PythonModule;
use crate::error::Result;
use crate::{ModuleError, digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use tempfile::TempDir;

/// A package that no module has used for this time is removed when another one is added.
const MAX_IDLE_TIME: Duration = Duration::from_secs(7 * 24 * 3600);

/// A folder of Python files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PythonPackage {
    /// The folder as Python imports it, such as `ansible/module_utils`.
    pub path: String,
    /// Identifies the package's archive.
    pub digest: String,
}

/// The files of a [`PythonPackage`].
#[derive(Debug, Clone)]
pub struct PythonArchive {
    pub digest: String,
    /// A tar archive with gzip, in base64.
    pub content: String,
}

impl PythonArchive {
    /// Packs the source `files`, each under the name that is its key. Equal files give equal archives.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn pack(files: &BTreeMap<String, PathBuf>) -> Result<Self> {
        let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
        for (name, path) in files {
            let added = fs::read(path).and_then(|content| {
                let mut header = tar::Header::new_gnu();
                header.set_size(content.len() as u64);
                header.set_mode(0o600);
                tar.append_data(&mut header, name, content.as_slice())
            });
            added.map_err(ModuleError::io("cannot read", path))?;
        }
        let bytes = tar.into_inner().and_then(GzEncoder::finish);
        let bytes = bytes.map_err(|error| ModuleError::new(error.to_string()))?;
        let digest = digest("sha256", &bytes).unwrap_or_default();
        Ok(Self { digest, content: STANDARD.encode(bytes) })
    }
}

/// The unpacked packages of one user, each in a folder that is named after its digest. Python adds its compiled files.
pub struct Cache(PathBuf);

impl Cache {
    pub fn new(folder: PathBuf) -> Self {
        Self(folder)
    }

    /// The cache in the folder in which Ansible puts its modules, too.
    pub fn of_home(home: &str) -> Self {
        Self(Path::new(home).join(".ansible/tmp/mesoform"))
    }

    /// Creates the folder, and returns whether it can be used.
    pub fn create(&self) -> bool {
        create_private(&self.0).is_ok() && self.is_own()
    }

    /// Several users can have the same home folder, and must not run each other's code.
    fn is_own(&self) -> bool {
        let user = nix::unistd::geteuid().as_raw();
        let is_own = |folder: &Path| fs::metadata(folder).is_ok_and(|found| found.uid() == user);
        // The owner of a parent folder could replace the cache.
        self.0.ancestors().take(3).all(is_own)
    }

    pub fn has(&self, digest: &str) -> bool {
        self.is_own() && self.folder(digest).is_dir()
    }

    /// The name also has the id of this boot, since the files are not flushed, and a crash can leave them empty.
    fn folder(&self, digest: &str) -> PathBuf {
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        self.0.join(format!("{digest}-{}", boot.trim()))
    }

    /// Creates a folder with this name, or with a random one.
    pub fn temporary_folder(&self, name: Option<&str>) -> io::Result<TempDir> {
        match name {
            Some(name) => tempfile::Builder::new().prefix(name).rand_bytes(0).tempdir_in(&self.0),
            None => tempfile::tempdir_in(&self.0),
        }
    }

    /// Creates the folder `root` for Python's search path, with `start.py` and a link to each package of `module`.
    pub fn link(
        &self,
        module: &PythonModule,
        archives: &BTreeMap<String, String>,
        root: &Path,
    ) -> Result<()> {
        for PythonPackage { path, digest } in &module.packages {
            let (folder, link) = (self.folder(digest), root.join(path));
            if let Some(archive) = archives.get(digest).filter(|_| !folder.is_dir()) {
                self.add(archive, &folder).map_err(ModuleError::io("cannot write", &folder))?;
            }
            File::open(&folder)
                .and_then(|folder| folder.set_modified(SystemTime::now()))
                .and_then(|()| create_private(link.parent().unwrap_or(root)))
                .and_then(|()| symlink(&folder, &link))
                .map_err(ModuleError::io("cannot link to", &folder))?;
        }
        if !archives.is_empty() {
            self.remove_idle_packages();
        }
        let file = root.join(".start");
        fs::write(&file, include_str!("start.py"))
            .map_err(ModuleError::io("cannot write", &file))?;
        // With this file, the folder has priority over an installation of Ansible on the host.
        let file = root.join("ansible/__init__.py");
        let text = format!("__version__ = {:?}\n__author__ = \"Ansible, Inc.\"\n", module.version);
        fs::write(&file, text).map_err(ModuleError::io("cannot write", &file))
    }

    /// Unpacks an archive. `folder` appears only when it is complete.
    fn add(&self, archive: &str, folder: &Path) -> io::Result<()> {
        let bytes = STANDARD.decode(archive).map_err(io::Error::other)?;
        create_private(&self.0)?;
        let unpacked = tempfile::tempdir_in(&self.0)?;
        let mut tar = tar::Archive::new(GzDecoder::new(bytes.as_slice()));
        tar.set_preserve_mtime(false);
        tar.unpack(unpacked.path())?;
        match fs::rename(unpacked.path(), folder) {
            // Another call has added the package in the meantime.
            Err(_) if folder.is_dir() => Ok(()),
            renamed => renamed,
        }
    }

    fn remove_idle_packages(&self) {
        for entry in fs::read_dir(&self.0).into_iter().flatten().flatten() {
            let used = entry.metadata().and_then(|found| found.modified());
            if used.is_ok_and(|used| used.elapsed().is_ok_and(|idle| idle > MAX_IDLE_TIME)) {
                // The new name keeps a half-removed package from being used.
                let removed = entry.path().with_extension("removed");
                drop(fs::rename(entry.path(), &removed).and_then(|()| fs::remove_dir_all(removed)));
            }
        }
    }
}

fn create_private(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_are_kept_until_they_are_idle() {
        let home = tempfile::tempdir().unwrap();
        let path = |name: &str| home.path().join(name);
        let cache = Cache::of_home(home.path().to_str().unwrap());
        assert!(cache.create());
        let link = |text: &str, root: &str, has_archive: bool| {
            fs::write(path("source.py"), text).unwrap();
            let files = BTreeMap::from([("sub/basic.py".to_owned(), path("source.py"))]);
            let PythonArchive { digest, content } = PythonArchive::pack(&files).unwrap();
            let package = PythonPackage { path: "ansible/utils".into(), digest: digest.clone() };
            let (import_name, version) = (String::new(), "2.19".to_owned());
            let module = PythonModule { import_name, version, packages: vec![package] };
            let archives = has_archive.then(|| (digest.clone(), content)).into_iter().collect();
            cache.link(&module, &archives, &path(root)).unwrap();
            let file = path(root).join("ansible/utils/sub/basic.py");
            assert_eq!(fs::read_to_string(file).unwrap(), text);
            digest
        };
        let old = link("old", "first", true);
        assert_eq!(link("old", "second", false), old);
        let long_ago = SystemTime::now() - 2 * MAX_IDLE_TIME;
        File::open(cache.folder(&old)).unwrap().set_modified(long_ago).unwrap();
        let new = link("new", "third", true);
        assert!(cache.has(&new) && !cache.has(&old));
    }
}
