use crate::network::Network;
use crate::nspawn::{self, Nspawn};
use crate::vagrant::{self, Vagrant};
use crate::{Backend, BackendKind, Machine, MachineError, SavedOptions, inventory};
use mesoform_files::write_atomic;
use nix::fcntl::{Flock, FlockArg};
use nix::unistd::{AccessFlags, access};
use sha2::{Digest, Sha256};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

const VAGRANTFILE: &str = include_str!("../../../vagrant/Vagrantfile");

/// The folder `vagrant/` with the state of the machines.
///
/// | file | content |
/// |---|---|
/// | `Vagrantfile` | defines the machines; written if it is missing |
/// | `machines.json` | options from the command line |
/// | `hosts.ini`, `ssh_config` | addresses and keys of the machines |
/// | `documents/` | boot documents (user data) and the binary for new virtual machines |
/// | `.mesoform/` | credentials of the cluster |
/// | `.vagrant/`, `.nspawn/` | data of the backends |
#[derive(Debug, Clone)]
pub struct Folder {
    path: PathBuf,
}

/// Prevents other calls of `mesoform vagrant` from using the folder until this lock is dropped.
#[derive(Debug)]
pub struct FolderLock {
    _lock: Flock<File>,
}

impl Folder {
    /// `vagrant/` in `current`, or `current` itself if it has the Vagrantfile of mesoform.
    pub fn at(current: &Path) -> Self {
        let first_line = VAGRANTFILE.lines().next().unwrap_or_default();
        let vagrantfile = fs::read_to_string(current.join("Vagrantfile"));
        let is_from_mesoform = vagrantfile.is_ok_and(|text| text.starts_with(first_line));
        Self { path: if is_from_mesoform { current.to_owned() } else { current.join("vagrant") } }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn exists(&self) -> bool {
        self.path.is_dir()
    }

    /// The inventory for `-i` of other commands.
    pub fn inventory(&self) -> PathBuf {
        self.path.join("hosts.ini")
    }

    pub fn ssh_config(&self) -> PathBuf {
        self.path.join("ssh_config")
    }

    /// Locks the folder, and creates it if it is missing.
    ///
    /// # Errors
    /// Another process has locked it, or it cannot be created.
    pub fn lock(&self) -> Result<FolderLock, MachineError> {
        let folder_error = |cause: String| MachineError::Folder { path: self.path.clone(), cause };
        fs::create_dir_all(&self.path).map_err(|error| folder_error(error.to_string()))?;
        access(&self.path, AccessFlags::W_OK)
            .map_err(|errno| folder_error(errno.desc().to_owned()))?;
        let folder = File::open(&self.path).map_err(MachineError::file(&self.path))?;
        match Flock::lock(folder, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => Ok(FolderLock { _lock: lock }),
            Err(_) => Err(MachineError::Busy(self.path.clone())),
        }
    }

    /// Writes the Vagrantfile, unless the user has changed it, and saves the options.
    ///
    /// # Errors
    /// A file cannot be written, or `new` changes an option that is fixed while machines exist.
    pub fn prepare(&self, new: SavedOptions) -> Result<(), MachineError> {
        let saved = self.options()?;
        // If the existing machines were created without `--provider`, Vagrant has chosen their
        // provider. That provider is only compared with the new options, and is not saved.
        let provider = saved.provider.clone().or_else(|| vagrant::provider(&self.path));
        let current_options = SavedOptions { provider, ..saved.clone() };
        let provider = new.provider.clone().or(saved.provider);
        let mut options = current_options.updated(new, self.has_machines())?;
        options.provider = provider;
        match options.backend() {
            BackendKind::Vagrant => self.write_vagrantfile()?,
            BackendKind::Nspawn if options.network.is_none() => {
                options.network = Some(Network::choose()?);
            }
            BackendKind::Nspawn => {}
        }
        let text = serde_json::to_string_pretty(&options).unwrap_or_default() + "\n";
        self.write("machines.json", &text)
    }

    /// Reads the saved options.
    ///
    /// # Errors
    /// `machines.json` cannot be read, or contains invalid options.
    pub fn options(&self) -> Result<SavedOptions, MachineError> {
        let path = self.path.join("machines.json");
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(SavedOptions::default()),
            Err(error) => return Err(MachineError::file(path)(error)),
        };
        let options = serde_json::from_str(&text).map_err(|error| error.to_string());
        options.and_then(SavedOptions::validated).map_err(|cause| {
            let remedy = match self.has_machines() {
                // With default options, the existing machines could not be found and removed.
                true => "correct the file; it describes the existing machines",
                false => "correct the file, or delete it to use the defaults",
            };
            MachineError::File { path, cause: format!("{cause}; {remedy}") }
        })
    }

    /// # Errors
    /// As [`Self::options`].
    pub fn backend(&self) -> Result<Box<dyn Backend>, MachineError> {
        let options = self.options()?;
        Ok(match options.backend() {
            BackendKind::Vagrant => Box::new(Vagrant::new(&self.path, options)),
            BackendKind::Nspawn => Box::new(Nspawn::new(&self.path, options)),
        })
    }

    /// # Errors
    /// The file cannot be written.
    pub fn write_inventory(&self, machines: &[Machine]) -> Result<(), MachineError> {
        let options = self.options()?;
        let is_possible = match options.backend() {
            BackendKind::Vagrant => true,
            // Containers may have no route to a package archive, so their image must contain the engine.
            BackendKind::Nspawn => Nspawn::new(&self.path, options.clone()).has_engine(),
        };
        let has_engine = is_possible && options.engine == Some(true);
        let text = inventory::text(machines, &self.ssh_config(), &options, has_engine);
        self.write("hosts.ini", &text)
    }

    /// # Errors
    /// The file cannot be written.
    pub fn write_ssh_config(&self, text: &str) -> Result<(), MachineError> {
        self.write("ssh_config", text)
    }

    /// Removes the credentials of a cluster whose machines no longer exist.
    ///
    /// # Errors
    /// The credentials cannot be removed.
    pub fn remove_credentials(&self) -> Result<(), MachineError> {
        remove(&self.path.join(".mesoform").join(inventory::CLUSTER))?;
        // This fails if other clusters still have credentials in the folder.
        let _ = fs::remove_dir(self.path.join(".mesoform"));
        Ok(())
    }

    /// Removes the files of mesoform after the machines were removed. Keeps a Vagrantfile that the user has changed.
    ///
    /// # Errors
    /// A file cannot be removed.
    pub fn clear(&self) -> Result<(), MachineError> {
        self.remove_credentials()?;
        let files = ["hosts.ini", "ssh_config", "documents", "machines.json"];
        files.iter().try_for_each(|name| remove(&self.path.join(name)))?;
        if self.saved_hash().is_some_and(|saved| saved == self.vagrantfile_hash()) {
            remove(&self.path.join("Vagrantfile"))?;
            remove(&self.hash_file())?;
        }
        let _ = fs::remove_dir(&self.path);
        Ok(())
    }

    /// Whether machines exist, including those that `vagrant up` has created.
    pub fn has_machines(&self) -> bool {
        self.path.join(".nspawn").exists() || !vagrant::created_machines(&self.path).is_empty()
    }

    /// # Errors
    /// This user cannot use the machines.
    pub fn check_user(&self) -> Result<(), MachineError> {
        match self.options()?.backend() {
            BackendKind::Vagrant => Ok(()),
            BackendKind::Nspawn => nspawn::require_root(),
        }
    }

    /// Writes the Vagrantfile if it is missing, or replaces an unmodified one from an older version.
    fn write_vagrantfile(&self) -> Result<(), MachineError> {
        let exists = self.path.join("Vagrantfile").exists();
        if exists && self.saved_hash().is_none_or(|it| it != self.vagrantfile_hash()) {
            return Ok(());
        }
        self.write("Vagrantfile", VAGRANTFILE)?;
        fs::write(self.hash_file(), hash(VAGRANTFILE.as_bytes()))
            .map_err(MachineError::file(self.hash_file()))
    }

    /// The file with the hash of the Vagrantfile that mesoform wrote. A different hash shows that
    /// the user has changed the Vagrantfile.
    fn hash_file(&self) -> PathBuf {
        self.path.join(".Vagrantfile.sha256")
    }

    fn saved_hash(&self) -> Option<String> {
        fs::read_to_string(self.hash_file()).ok()
    }

    fn vagrantfile_hash(&self) -> String {
        hash(&fs::read(self.path.join("Vagrantfile")).unwrap_or_default())
    }

    /// Replaces the file atomically if its content changes.
    fn write(&self, name: &str, text: &str) -> Result<(), MachineError> {
        let path = self.path.join(name);
        if fs::read(&path).is_ok_and(|old| old == text.as_bytes()) {
            return Ok(());
        }
        write_atomic(&path, text.as_bytes(), 0o644).map_err(MachineError::file(path))
    }
}

fn hash(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

fn remove(path: &Path) -> Result<(), MachineError> {
    let result = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match result {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(MachineError::file(path)(error)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder() -> (tempfile::TempDir, Folder) {
        let current = tempfile::tempdir().unwrap();
        let folder = Folder::at(current.path());
        (current, folder)
    }

    #[test]
    fn changed_vagrantfile_is_not_replaced() {
        let (_current, folder) = folder();
        let _lock = folder.lock().unwrap();
        folder.prepare(SavedOptions::default()).unwrap();
        let file = folder.path().join("Vagrantfile");
        assert_eq!(fs::read_to_string(&file).unwrap(), VAGRANTFILE);
        assert_eq!(Folder::at(folder.path()).path(), folder.path(), "called in the folder itself");

        let changed = format!("{VAGRANTFILE}# mine\n");
        fs::write(&file, &changed).unwrap();
        folder.prepare(SavedOptions::default()).unwrap();
        folder.clear().unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), changed);
    }

    #[test]
    fn unchanged_vagrantfile_of_an_older_version_is_replaced() {
        let (_current, folder) = folder();
        let _lock = folder.lock().unwrap();
        let file = folder.path().join("Vagrantfile");
        fs::write(&file, "older").unwrap();
        fs::write(folder.hash_file(), hash(b"older")).unwrap();
        folder.prepare(SavedOptions::default()).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), VAGRANTFILE);
    }

    #[test]
    fn machines_keep_their_provider() {
        let (_current, folder) = folder();
        let _lock = folder.lock().unwrap();
        assert!(!folder.has_machines());
        let machine = folder.path().join(".vagrant/machines/node1/libvirt");
        fs::create_dir_all(&machine).unwrap();
        fs::write(machine.join("id"), "5324e460").unwrap();
        assert!(folder.has_machines());
        let with_provider = |name: &str| SavedOptions {
            provider: Some(name.to_owned()),
            ..SavedOptions::default()
        };
        let error = folder.prepare(with_provider("qemu")).unwrap_err().to_string();
        assert!(error.contains("present value: libvirt"), "{error}");
        folder.prepare(with_provider("libvirt")).unwrap();
    }

    #[test]
    fn saved_options_have_the_same_limits_as_the_command_line() {
        let (_current, folder) = folder();
        let _lock = folder.lock().unwrap();
        for (options, cause) in [
            (r#"{"count": 0}"#, "count is 0, not 1 to 200"),
            (r#"{"count": 201}"#, "count is 201, not 1 to 200"),
            (r#"{"memory": 255}"#, "memory is 255, but each machine needs at least 256 MiB"),
            (r#"{"cpus": 0}"#, "cpus is 0, but each machine needs at least one"),
        ] {
            fs::write(folder.path().join("machines.json"), options).unwrap();
            let error = folder.options().unwrap_err().to_string();
            let expected = format!("machines.json: {cause}; correct the file");
            assert!(error.contains(&expected), "{error}");
        }
        fs::create_dir(folder.path().join(".nspawn")).unwrap();
        let error = folder.options().unwrap_err().to_string();
        assert!(!error.contains("delete"), "the machines need the file: {error}");
        let minimum = r#"{"count": 1, "memory": 256, "cpus": 1}"#;
        fs::write(folder.path().join("machines.json"), minimum).unwrap();
        assert_eq!(folder.options().unwrap().count, Some(1));
    }

    #[test]
    fn cleared_folder_is_removed() {
        let (_current, folder) = folder();
        let _lock = folder.lock().unwrap();
        assert!(matches!(folder.lock(), Err(MachineError::Busy(_))));
        folder.prepare(SavedOptions { count: Some(5), ..SavedOptions::default() }).unwrap();
        assert_eq!(folder.options().unwrap().count, Some(5));
        folder.write_inventory(&[]).unwrap();
        folder.write_ssh_config("").unwrap();
        fs::create_dir_all(folder.path().join(".mesoform/vagrant")).unwrap();
        folder.clear().unwrap();
        assert!(!folder.exists());
    }
}
