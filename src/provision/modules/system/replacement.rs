//! Steps before a file is replaced: validation of the new content, diffs and backups.

use super::{Command, System, private_folder};
use crate::error::Result;
use crate::{Diff, ModuleError, split_words};
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// The largest text that `--diff` shows, in bytes, as in Ansible.
pub const MAX_DIFF: usize = 104_448;

impl System {
    /// Creates a backup next to the file, with the PID and a timestamp in its name, as in Ansible. Returns its path, or
    /// `None` in check mode or if the file does not exist.
    ///
    /// # Errors
    /// The copy cannot be written.
    pub fn back_up(&self, path: &Path) -> Result<Option<PathBuf>> {
        if self.check || !path.exists() {
            return Ok(None);
        }
        let time = jiff::ZonedDateTime::now().strftime("%Y-%m-%d@%H:%M:%S~").to_string();
        let mut number = std::process::id();
        loop {
            let backup = PathBuf::from(format!("{}.{number}.{time}", path.display()));
            match copy_to_new(path, &backup) {
                Ok(()) => return Ok(Some(backup)),
                // Several tasks can change a file within a second.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                    number = number.wrapping_add(1);
                }
                Err(error) => return Err(ModuleError::io("cannot copy", path)(error)),
            }
        }
    }
}

/// Copies a file with its mode and, if this process is root, its owner. Fails if `to` exists.
fn copy_to_new(from: &Path, to: &Path) -> io::Result<()> {
    let mut from = fs::File::open(from)?;
    let found = from.metadata()?;
    let mut copy = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(to)?;
    io::copy(&mut from, &mut copy)?;
    if nix::unistd::geteuid().is_root() {
        std::os::unix::fs::fchown(&copy, Some(found.uid()), Some(found.gid()))?;
    }
    copy.set_permissions(found.permissions())
}

/// Runs the command in the task's argument `validate`, which checks the new content of `path`
/// before the file is replaced. As in Ansible, the command does not run in check mode.
///
/// # Errors
/// The program rejects the content. The result has its exit code and outputs.
pub fn validate(system: &System, path: &Path, content: &[u8], command: &str) -> Result<()> {
    if system.check {
        return validate_file(system, None, command);
    }
    let folder = private_folder()?;
    // Some programs, such as `systemd-analyze verify`, need the extension.
    let temp_path =
        folder.path().join("content").with_extension(path.extension().unwrap_or_default());
    fs::write(&temp_path, content).map_err(ModuleError::io("cannot write", &temp_path))?;
    validate_file(system, Some(&temp_path), command)
}

/// As [`validate`], for new content in a file. Without one, checks only the form of the command.
///
/// # Errors
/// As [`validate`].
pub fn validate_file(system: &System, file: Option<&Path>, command: &str) -> Result<()> {
    if !command.contains("%s") {
        return Err(ModuleError::new(format!("validate must contain %s: {command}")));
    }
    let Some(file) = file else { return Ok(()) };
    // The path may contain spaces and quotes, so replace `%s` after splitting the command.
    let path_text = file.display().to_string();
    let words: Vec<String> =
        split_words(command)?.iter().map(|word| word.replace("%s", &path_text)).collect();
    let (program, args) =
        words.split_first().ok_or_else(|| ModuleError::new("validate is empty"))?;
    let output = system.query(&Command::new(program).args(args))?;
    if output.is_success() {
        return Ok(());
    }
    let message = format!("failed to validate: rc:{} error:{}", output.code, output.error_text());
    Err(ModuleError::new(message)
        .with("exit_status", output.code)
        .with("stdout", output.text())
        .with("stderr", output.error_text()))
}

/// The old and the new text of a file, or notices for binary and large files.
pub(super) fn diff(path: &Path, before: Option<&[u8]>, after: &[u8]) -> Diff {
    let header = |phase: &str| format!("{phase}: {}", path.display());
    let text = |bytes: &[u8]| match bytes.len() {
        0..=MAX_DIFF if bytes.contains(&0) => "(binary, not shown)\n".to_owned(),
        0..=MAX_DIFF => String::from_utf8_lossy(bytes).into_owned(),
        _ => "(larger than 104448 bytes, not shown)\n".to_owned(),
    };
    Diff {
        before: before.map(text).unwrap_or_default(),
        after: text(after),
        before_header: header("before"),
        after_header: header("after"),
    }
}
