//! Reads files, and replaces them so that a failure leaves the old ones. The path `-` is standard input or output.

use anyhow::{Context as _, Result, ensure};
use std::fs::File;
use std::io::{self, IsTerminal as _, Read, Write as _};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// Maximum size of plain text in bytes. A play cannot send more with a task.
const MAX_SIZE: u64 = 256 << 20;

pub fn read(path: &Path) -> Result<Vec<u8>> {
    let is_stdin = path == Path::new("-");
    if is_stdin && io::stdin().is_terminal() {
        drop(writeln!(io::stderr(), "Reading standard input; end it with Ctrl-D."));
    }
    let mut file: Box<dyn Read> =
        if is_stdin { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut content = Vec::new();
    // A vault is a little more than four times as large as its plain text.
    file.by_ref().take(5 * MAX_SIZE + 1).read_to_end(&mut content)?;
    let limit = if content.starts_with(b"$ANSIBLE_VAULT;") { 5 * MAX_SIZE } else { MAX_SIZE };
    ensure!(content.len() as u64 <= limit, "it is too large; a vault can hold 256 MiB");
    Ok(content)
}

/// Who can read a replaced file. Only its owner can read a new one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Private,
    AsBefore,
}

/// New content that is ready to replace a file. Dropping it changes nothing.
pub enum Replacement<'a> {
    File {
        new: NamedTempFile,
        path: PathBuf,
    },
    /// Standard output, a pipe or a device.
    Stream {
        content: &'a [u8],
        path: &'a Path,
    },
}

impl<'a> Replacement<'a> {
    pub fn new(path: &'a Path, content: &'a [u8], access: Access) -> Result<Self> {
        let old = path.metadata().ok();
        if is_stdout(path) || old.as_ref().is_some_and(|old| !old.is_file()) {
            return Ok(Self::Stream { content, path });
        }
        let prepare = || -> io::Result<Self> {
            // Replacing a symlink would leave the plain text in its target.
            let path = if old.is_some() { path.canonicalize()? } else { path.to_owned() };
            let mut new = mesoform_files::create_temp_sibling(&path, 0o600)?;
            new.write_all(content)?;
            if let Some(old) = &old {
                // Only root can keep another user as the owner, and only members can keep the group.
                drop(fchown(&new, Some(old.uid()), None));
                drop(fchown(&new, None, Some(old.gid())));
                if access == Access::AsBefore {
                    new.as_file().set_permissions(old.permissions())?;
                }
            }
            new.as_file().sync_all()?;
            Ok(Self::File { new, path })
        };
        prepare().with_context(|| format!("cannot write {}", path.display()))
    }

    pub fn commit(self) -> Result<()> {
        let (result, path) = match self {
            Self::File { new, path } => (mesoform_files::persist_durable(new, &path), path),
            Self::Stream { content, path } if is_stdout(path) => return print(content),
            Self::Stream { content, path } => (std::fs::write(path, content), path.to_owned()),
        };
        result.with_context(|| format!("cannot write {}", path.display()))
    }
}

/// Writes all contents before it replaces the first file, so that a full disk does not leave files with two passwords.
pub fn replace_all(paths: &[PathBuf], contents: &[Vec<u8>], access: Access) -> Result<()> {
    let all =
        paths.iter().zip(contents).map(|(path, content)| Replacement::new(path, content, access));
    let all: Vec<_> = all.collect::<Result<_>>().context("no file was changed")?;
    all.into_iter().try_for_each(Replacement::commit)
}

pub fn print(content: &[u8]) -> Result<()> {
    match io::stdout().write_all(content).and_then(|()| io::stdout().flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result.context("cannot write to standard output"),
    }
}

fn is_stdout(path: &Path) -> bool {
    ["-", "/dev/stdout", "/dev/fd/1"].map(Path::new).contains(&path)
}
