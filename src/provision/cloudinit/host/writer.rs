use super::exec::CommandExecutor;
use super::{HostReader, STATE_DIR, is_kernel_file};
use crate::accounts::Accounts;
use crate::action::FileAction;
use crate::symlinks::resolve_links;
use crate::{Action, CloudInitError, Owner, Result};
use mesoform_apply::{OwnerIds, RootFs};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const ROOT: OwnerIds = OwnerIds { uid: Some(0), gid: Some(0) };

/// Applies actions to a host.
pub trait HostWriter {
    /// # Errors
    /// The change failed.
    fn perform(&mut self, reader: &dyn HostReader, action: &Action) -> Result<()>;

    /// Flushes all written files to the disk.
    ///
    /// # Errors
    /// A file cannot be flushed.
    fn flush(&mut self) -> Result<()>;
}

/// Changes this machine.
pub struct LocalWriter {
    tree: RootFs,
    exec: CommandExecutor,
    /// Written files that are not flushed yet. They are flushed together, since separate flushes
    /// are slow.
    unflushed: BTreeSet<PathBuf>,
}

impl LocalWriter {
    /// # Errors
    /// `/` cannot be opened, or the folder for the log cannot be created.
    pub fn new() -> Result<Self> {
        let tree = RootFs::of_this_machine()?;
        // With a dummy file name, `create_parents` creates STATE_DIR itself.
        create_parents(&tree, &Path::new(STATE_DIR).join("_"), ROOT)?;
        tree.set_mode_and_owner(Path::new(STATE_DIR), 0o700, ROOT)?;
        let exec = CommandExecutor::new(Path::new(STATE_DIR).join("output.log"));
        Ok(Self { tree, exec, unflushed: BTreeSet::new() })
    }

    fn write_file(&mut self, reader: &dyn HostReader, file: &FileAction) -> Result<()> {
        let path = resolve_links(reader, &file.path)?;
        let bytes = file.new_content(reader.bytes(&path)?)?;
        if is_kernel_file(&path) {
            return std::fs::write(&path, bytes).map_err(CloudInitError::io("writing", path));
        }
        let status = reader.status(&path)?.filter(|_| file.keep_attributes);
        let owner = match &status {
            Some(status) => OwnerIds { uid: Some(status.uid), gid: Some(status.gid) },
            None => owner_ids(reader, &path, &file.owner)?,
        };
        create_parents(&self.tree, &path, if file.owns_new_folders { owner } else { ROOT })?;
        let mode = status.map_or(file.mode, |status| status.mode);
        self.tree.write_unflushed(&path, &bytes, mode, owner)?;
        self.unflushed.insert(path);
        Ok(())
    }

    fn create_folder(
        &self,
        reader: &dyn HostReader,
        path: &Path,
        mode: u32,
        owner: &Owner,
    ) -> Result<()> {
        create_parents(&self.tree, path, ROOT)?;
        Ok(self.tree.create_folder(path, mode, owner_ids(reader, path, owner)?)?)
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<()> {
        Ok(self.tree.rename(from, to)?)
    }

    fn link(&self, path: &Path, target: &Path) -> Result<()> {
        create_parents(&self.tree, path, ROOT)?;
        Ok(self.tree.link(path, target)?)
    }
}

impl HostWriter for LocalWriter {
    fn perform(&mut self, reader: &dyn HostReader, action: &Action) -> Result<()> {
        match action {
            Action::File(file) | Action::StateFile(file) => self.write_file(reader, file),
            Action::Folder { path, mode, owner, .. } => {
                self.create_folder(reader, path, *mode, owner)
            }
            Action::Note(_) => Ok(()),
            Action::Link { path, target } => self.link(path, target),
            Action::Rename { from, to } => self.rename(from, to),
            Action::Remove(path) => Ok(self.tree.remove(path)?),
            Action::Hostname(name) => {
                let failed = CloudInitError::io("setting the host name", name);
                nix::unistd::sethostname(name).map_err(|errno| failed(errno.into()))
            }
            Action::Run(command) => self.exec.run(command),
        }
    }

    fn flush(&mut self) -> Result<()> {
        Ok(self.tree.flush(&std::mem::take(&mut self.unflushed))?)
    }
}

/// Creates the missing parent folders of `path`, with mode 0755.
fn create_parents(tree: &RootFs, path: &Path, owner: OwnerIds) -> Result<()> {
    let missing: Vec<&Path> =
        path.ancestors().skip(1).take_while(|folder| !folder.exists()).collect();
    for folder in missing.into_iter().rev() {
        tree.create_folder(folder, 0o755, owner)?;
    }
    Ok(())
}

/// Resolves `owner` to ids. If the user or group is unspecified, a new file gets root, and an
/// existing file keeps its present user or group.
fn owner_ids(reader: &dyn HostReader, path: &Path, owner: &Owner) -> Result<OwnerIds> {
    let accounts = Accounts::of(reader)?;
    let existing = reader.status(path)?;
    let (uid, gid) = owner
        .owner_ids(&accounts)
        .map_err(|(kind, name)| CloudInitError::missing_owner(path, kind, &name))?;
    let id = |requested: Option<u32>, present: Option<u32>| requested.or(present).or(Some(0));
    Ok(OwnerIds {
        uid: id(uid, existing.as_ref().map(|status| status.uid)),
        gid: id(gid, existing.as_ref().map(|status| status.gid)),
    })
}
