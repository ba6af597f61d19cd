//! What Ansible's action plugin does before its module `unarchive` runs.

use crate::error::Result;
use crate::system::expand_path;
use crate::{ModuleError, Outcome, System, text_of};
use serde_json::{Map, Value};
use std::io::Write as _;
use tempfile::NamedTempFile;

/// The result of a call whose file `creates` exists.
pub fn skipped(arguments: &Map<String, Value>, system: &System) -> Option<Outcome> {
    let path = arguments.get("creates").map(text_of).filter(|path| !path.is_empty())?;
    let exists = expand_path(&path, &system.home).exists();
    exists.then(|| Outcome::skipped(&format!("skipped, since {path} exists")))
}

/// Stores an archive of the operator's machine on the host, and makes it the argument `src`.
pub fn store_archive(
    arguments: &mut Map<String, Value>,
    system: &System,
) -> Result<Option<NamedTempFile>> {
    let Some(archive) = system.attachments.first() else { return Ok(None) };
    let fail = || ModuleError::io("cannot store the archive in", "/var/tmp");
    let mut file = NamedTempFile::new_in("/var/tmp").map_err(fail())?;
    match &archive.streamed {
        Some(streamed) => system.copy_streamed(streamed, &mut file)?,
        None => file.write_all(archive.content.as_deref().unwrap_or_default()).map_err(fail())?,
    }
    arguments.insert("src".to_owned(), file.path().display().to_string().into());
    Ok(Some(file))
}
