use crate::accounts::Accounts;
use crate::{ApplyError, Host, Result};
use mesoform_plan::paths::NEEDRESTART_FILE;
use mesoform_plan::{BinaryVersions, FileKind, Ownership, sha256_hex};
use std::path::Path;

/// Folders in which systemd looks for unit files.
const UNIT_FOLDERS: [&str; 3] =
    ["/etc/systemd/system", "/run/systemd/system", "/usr/lib/systemd/system"];

pub fn create_directory(host: &mut Host, path: &Path, wanted: &Ownership) -> Result<()> {
    let owner = Accounts::read(&host.tree)?.owner_ids(wanted)?;
    host.tree.create_folder(path, wanted.mode, owner)
}

/// Writes the file. If its content is already correct, only sets the mode and owner.
pub fn write(host: &mut Host, path: &Path, wanted: &Ownership, content: &str) -> Result<()> {
    let owner = Accounts::read(&host.tree)?.owner_ids(wanted)?;
    if hash(host, path)?.is_some_and(|hash| hash == sha256_hex(content)) {
        return host.tree.set_mode_and_owner(path, wanted.mode, owner);
    }
    schedule_unit_reload(host, path);
    host.tree.write(path, content.as_bytes(), wanted.mode, owner)
}

pub fn link(host: &mut Host, path: &Path, target: &Path) -> Result<()> {
    schedule_unit_reload(host, path);
    host.tree.link(path, target)
}

pub fn remove(host: &mut Host, path: &Path, recursive: bool) -> Result<()> {
    schedule_unit_reload(host, path);
    match recursive {
        true => host.tree.remove_recursively(path)?,
        false => host.tree.remove(path)?,
    }
    if path == Path::new(NEEDRESTART_FILE) {
        // These fail if the program is installed.
        path.ancestors().skip(1).take(2).for_each(|folder| drop(host.tree.remove(folder)));
    }
    Ok(())
}

/// Removes the folder of a version of mesoform's binary. Does nothing if `path` is not a version
/// folder in `dir`.
pub fn remove_version(host: &mut Host, dir: &Path, path: &Path) -> Result<()> {
    let name = path.file_name().and_then(|name| name.to_str());
    match (path.parent(), name) {
        (Some(parent), Some(name)) if parent == dir && BinaryVersions::is_valid_name(name) => {
            host.tree.remove_recursively(path)
        }
        _ => Ok(()),
    }
}

/// Checks the hash of the binary, which was uploaded before the plan, and sets its mode and owner.
pub fn accept_uploaded_binary(host: &mut Host, path: &Path, sha256: &str) -> Result<()> {
    let found = hash(host, path)?;
    if found.as_deref() != Some(sha256) {
        return Err(ApplyError::NotUploaded { path: path.to_owned(), found });
    }
    let wanted = Ownership::root(0o755);
    let owner = Accounts::read(&host.tree)?.owner_ids(&wanted)?;
    host.tree.set_mode_and_owner(path, wanted.mode, owner)
}

fn hash(host: &Host, path: &Path) -> Result<Option<String>> {
    let is_file = host.tree.entry(path)?.is_some_and(|entry| entry.kind == FileKind::File);
    // A file that cannot be read is replaced.
    Ok(if is_file { host.tree.sha256(path).ok() } else { None })
}

/// Requests a `daemon-reload` if `path` is in a folder with unit files.
fn schedule_unit_reload(host: &mut Host, path: &Path) {
    host.needs_reload |= UNIT_FOLDERS.iter().any(|folder| path.starts_with(folder));
}
