//! Passes plain text to the user's editor or pager.

use super::files;
use crate::exit::CommandError;
use anyhow::{Context as _, Result, bail, ensure};
use std::fs::Permissions;
use std::io::{IsTerminal as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use tokio::signal::unix::{SignalKind, signal};

/// Returns the edited text. The editor gets a copy in a private folder, which is removed with the editor's swap and
/// backup files.
pub async fn edit(file: &Path, text: &[u8]) -> Result<Vec<u8>> {
    // The editor decides what Ctrl-C means.
    let _ignored = (signal(SignalKind::interrupt())?, signal(SignalKind::quit())?);
    let (mut terminate, mut hangup) =
        (signal(SignalKind::terminate())?, signal(SignalKind::hangup())?);
    let mut builder = tempfile::Builder::new();
    builder.prefix("mesoform-vault-").permissions(Permissions::from_mode(0o700));
    // Files in /dev/shm do not survive a power cut.
    let parent = std::env::var_os("TMPDIR").unwrap_or_else(|| "/dev/shm".into());
    let folder = builder.tempdir_in(parent).or_else(|_| builder.tempdir())?;
    let copy = folder.path().join(file.file_name().context("it is not a file")?);
    mesoform_files::write_atomic(&copy, text, 0o600)?;

    let mut command = tokio::process::Command::from(program("EDITOR", "vi")?);
    let name = command.as_std().get_program().display().to_string();
    let editor = command.arg(&copy).spawn();
    let mut editor =
        editor.with_context(|| format!("cannot start {name}; set EDITOR to your editor"))?;
    let status = tokio::select! {
        status = editor.wait() => Some(status?),
        _ = terminate.recv() => None,
        _ = hangup.recv() => None,
    };
    let Some(status) = status else {
        drop(editor.kill().await);
        bail!(CommandError::Interrupted("interrupted".to_owned()));
    };
    ensure!(status.success(), "{name} ended with {status}");
    files::read(&copy).context("cannot read the edited text")
}

/// On a terminal, a pager keeps the text out of the scrollback.
pub fn show(text: &[u8]) -> Result<()> {
    if std::io::stdout().is_terminal()
        && let Ok(mut pager) = program("PAGER", "less")?.stdin(Stdio::piped()).spawn()
    {
        // The user may close the pager early.
        drop(pager.stdin.take().map(|mut input| input.write_all(text)));
        return Ok(pager.wait().map(drop)?);
    }
    files::print(text)
}

/// The command in `ANSIBLE_{variable}` or in `variable`.
fn program(variable: &str, default: &str) -> Result<Command> {
    let read = |name: &str| std::env::var(name).ok().filter(|line| !line.trim().is_empty());
    let line = read(&format!("ANSIBLE_{variable}")).or_else(|| read(variable));
    let words = shlex::split(line.as_deref().unwrap_or(default)).unwrap_or_default();
    let (name, arguments) =
        words.split_first().with_context(|| format!("{variable} is not a valid command"))?;
    let mut command = Command::new(name);
    command.args(arguments);
    Ok(command)
}
