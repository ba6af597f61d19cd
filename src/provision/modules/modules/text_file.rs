//! Shared code of the modules that edit lines of a file.

use crate::error::Result;
use crate::system::{FileKind, System, WriteResult, validate};
use crate::{Argument, Arguments, ModuleError, Outcome};
use mesoform_value::text::to_bytes;
use std::path::{Path, PathBuf};

/// The arguments that all line-editing modules share, in addition to the file attributes.
pub const EDIT_ARGUMENTS: &[Argument] = &[
    Argument::flag("backup"),
    Argument::text("validate"),
    crate::argument::ENCODING,
    // Ignored: symlinks are always followed. Playbooks for Ansible 2.4 and earlier set `follow`.
    Argument::flag("follow"),
];

/// Reads the file that a module edits. Returns its path with symlinks resolved, and its text if it exists.
pub fn read(arguments: &Arguments, system: &System) -> Result<(PathBuf, Option<String>)> {
    let task_path = arguments.required_path("path")?;
    let path = system.real_path(&task_path)?;
    if system.lstat(&path)?.is_some_and(|file| file.kind == FileKind::Folder) {
        let message = format!("Path {} is a directory !", task_path.display());
        return Err(ModuleError::new(message).with("rc", 256));
    }
    let text = system.read_text(&path)?;
    Ok((path, text))
}

/// Writes the edited text if it differs from the old one, and sets the attributes.
pub fn save(
    path: &Path,
    old: Option<&str>,
    new: &str,
    arguments: &Arguments,
    system: &mut System,
) -> Result<WriteResult> {
    if old != Some(new)
        && let Some(command) = arguments.text("validate")
    {
        validate(system, path, &to_bytes(new), &command)?;
    }
    let attributes = arguments.attributes()?;
    system.write_with_backup(path, &to_bytes(new), &attributes, arguments.flag("backup"))
}

/// The result of an edit. Its `msg` also mentions changed attributes.
pub fn outcome(write_result: WriteResult, message: &str) -> Outcome {
    const ATTRIBUTES: &str = "ownership, perms or SE linux context changed";
    let message = match (write_result.has_new_attributes, message) {
        (true, "") => ATTRIBUTES.to_owned(),
        (true, message) => format!("{message} and {ATTRIBUTES}"),
        (false, message) => message.to_owned(),
    };
    let outcome =
        Outcome::new(write_result.changed).with("msg", message).with_diff(write_result.diff);
    match write_result.backup {
        Some(path) => outcome.with("backup_file", path.display().to_string()),
        None => outcome,
    }
}
