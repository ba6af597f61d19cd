//! Starts this program again, even if its path is of no use: a home folder is closed to other users, or a task has
//! mounted a disk over the binary, removed it, or set `noexec`.

use crate::shell_words::quoted;
use crate::system::private_folder;
use nix::unistd::{AccessFlags, access};
use std::fs::{self, File, Metadata};
use std::io::{self, BufRead, Read as _, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Leads to the running binary whatever has happened to its path. macOS lacks it.
const RUNNING: &str = "/proc/self/exe";
/// Maximum number of bytes that a login shell may print.
const MAX_LOGIN_OUTPUT: u64 = 64 * 1024;

/// Calls `start` with a path at which the current user can execute this program, which was started as `path`.
pub(crate) fn with_executable(
    path: &Path,
    start: impl FnOnce(&Path) -> io::Result<()>,
) -> io::Result<()> {
    if running().is_none_or(|binary| leads_to(path, &binary)) {
        return start(path);
    }
    if access(RUNNING, AccessFlags::X_OK).is_ok() {
        return start(Path::new(RUNNING));
    }
    let folder = private_folder().map_err(|error| io::Error::other(error.to_string()))?;
    let copy = folder.path().join("mesoform");
    fs::copy(RUNNING, &copy)?;
    start(&copy)
}

/// How another user starts `mesoform module --calls`.
#[derive(Clone)]
pub(crate) struct Launcher {
    /// The command for the user's shell.
    pub line: String,
    /// The folder in which the command starts. A user can reach the files of an inherited working folder without access
    /// to its parents.
    pub folder: Option<PathBuf>,
    uses_script: bool,
}

impl Launcher {
    pub fn new(path: &Path) -> Self {
        let is_public = |path: &Path| fs::metadata(path).is_ok_and(|it| it.mode() & 0o001 != 0);
        let program = quoted(&path.to_string_lossy());
        let is_reachable = |it: &Metadata| leads_to(path, it) && path.ancestors().all(is_public);
        let Some(binary) = running().filter(|binary| !is_reachable(binary)) else {
            let line = format!("exec {program} module --calls");
            return Self { line, folder: None, uses_script: false };
        };
        let lines = include_str!("own_program.sh").lines().map(str::trim);
        let script: Vec<&str> = lines.filter(|line| !line.starts_with('#')).collect();
        let line = format!(
            "exec /bin/sh -c {} mesoform {program} {}:{} {} {}",
            quoted(&script.join(" ")),
            binary.dev(),
            binary.ino(),
            binary.len(),
            quoted(&std::env::current_dir().unwrap_or_else(|_| "/".into()).to_string_lossy()),
        );
        let folder = path.parent().filter(|folder| is_public(folder) && leads_to(path, &binary));
        Self { line, folder: folder.map(Path::to_owned), uses_script: true }
    }

    /// Sends the binary if the started command asks for it.
    pub fn serve(&self, output: &mut impl BufRead, input: &mut impl Write) -> io::Result<()> {
        if !self.uses_script {
            return Ok(());
        }
        let (mut text, mut output) = (Vec::new(), output.take(MAX_LOGIN_OUTPUT));
        while output.read_until(b'\n', &mut text)? > 0 {
            if text.ends_with(b"mesoform-program found\n") {
                return Ok(());
            }
            if text.ends_with(b"mesoform-program wanted\n") {
                input.write_all(b"mesoform-program\n")?;
                return io::copy(&mut File::open(RUNNING)?, input).map(drop);
            }
        }
        Err(io::ErrorKind::UnexpectedEof.into())
    }
}

fn running() -> Option<Metadata> {
    File::open(RUNNING).and_then(|file| file.metadata()).ok()
}

/// Whether executing `path` starts `binary`, and not a file that has taken its place.
fn leads_to(path: &Path, binary: &Metadata) -> bool {
    fs::metadata(path).is_ok_and(|it| (it.dev(), it.ino()) == (binary.dev(), binary.ino()))
        && access(path, AccessFlags::X_OK).is_ok()
}
