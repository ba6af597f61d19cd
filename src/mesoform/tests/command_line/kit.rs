//! Calls `mesoform` like a user, in a temporary folder.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Exit code after an error that occurred before any host was changed.
pub const REFUSED: i32 = 1;
/// Exit code if a host failed.
pub const HOST_FAILED: i32 = 2;
/// Exit code if a host could not be reached.
pub const UNREACHABLE: i32 = 4;
/// Exit code for a command line that is not valid.
pub const USAGE: i32 = 5;

/// Exit code and output of a command.
#[derive(Debug)]
pub struct CommandOutput {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

/// A folder with an inventory.
pub struct Folder(tempfile::TempDir);

impl Folder {
    pub fn empty() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub fn with_inventory(inventory: &str) -> Self {
        let folder = Self::empty();
        folder.write("hosts.ini", inventory.as_bytes());
        folder
    }

    /// Runs `mesoform` with the arguments in `line`.
    pub fn call(&self, line: &str) -> CommandOutput {
        CommandOutput::of(&mut command(self.0.path(), line))
    }

    /// A folder with an inventory and files that look like static binaries.
    pub fn with_binaries(inventory: &str) -> Self {
        let folder = Self::with_inventory(inventory);
        for (arch, machine) in [("x86_64", 62_u8), ("aarch64", 183)] {
            let mut elf = vec![0_u8; 64];
            elf[..7].copy_from_slice(b"\x7fELF\x02\x01\x01");
            // The type (executable), architecture and version, and the sizes of the headers.
            (elf[16], elf[18], elf[20], elf[52], elf[54], elf[58]) = (2, machine, 1, 64, 56, 64);
            let name = format!("mesoform-{}-{arch}-unknown-linux-musl", env!("CARGO_PKG_VERSION"));
            folder.write(&name, &elf);
        }
        folder
    }

    /// Builds a `mesoform` command that looks for the binaries for hosts in this folder.
    pub fn command(&self, line: &str) -> Command {
        let mut command = command(self.path(), line);
        command.env("MESOFORM_DIST", self.path());
        command
    }

    /// Same as [`Self::call`], but `mesoform` looks for the binaries for hosts in this folder.
    pub fn call_with_binaries(&self, line: &str) -> CommandOutput {
        CommandOutput::of(&mut self.command(line))
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Puts `mesoform` into the folder, as `cargo install` would: outside of a checkout, and without other files.
    pub fn install_program(&self) -> PathBuf {
        let (built, installed) = (env!("CARGO_BIN_EXE_mesoform"), self.path().join("mesoform"));
        // Prefer a hard link: a fresh copy fails with ETXTBSY if another test's child inherited its descriptor.
        if std::fs::hard_link(built, &installed).is_err() {
            std::fs::copy(built, &installed).unwrap();
        }
        installed
    }

    /// Runs a command whose output pipe is closed, and returns the exit code.
    pub fn call_with_closed_stdout(&self, line: &str) -> i32 {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = command(self.0.path(), line);
        command.stdout(writer).stderr(Stdio::null()).status().unwrap().code().unwrap()
    }

    pub fn write(&self, name: &str, content: &[u8]) {
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Names of the files in the folder.
    pub fn names(&self) -> Vec<String> {
        let entries = std::fs::read_dir(self.0.path()).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    }
}

impl CommandOutput {
    pub fn of(command: &mut Command) -> Self {
        let output = command.output().unwrap();
        Self {
            code: output.status.code().unwrap(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// Checks the exit code.
    #[track_caller]
    pub fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{self:?}");
        self
    }

    /// Looks at both streams.
    #[track_caller]
    pub fn expect_text(self, text: &str) -> Self {
        assert!(
            self.stdout.contains(text) || self.stderr.contains(text),
            "{text:?} is not in {self:?}"
        );
        self
    }

    /// The JSON objects in standard output, which all must be events.
    pub fn events(&self) -> Vec<serde_json::Value> {
        let object = |line: &str| {
            let value: serde_json::Value = serde_json::from_str(line).unwrap();
            assert!(value["event"].is_string(), "{line}");
            value
        };
        self.stdout.lines().map(object).collect()
    }
}

/// Runs `mesoform` in a folder without an inventory.
pub fn mesoform(line: &str) -> CommandOutput {
    Folder::empty().call(line)
}

fn command(folder: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mesoform"));
    // Prevents `mesoform` from building a binary for hosts.
    command.env("MESOFORM_DIST", "/nowhere");
    command.args(line.split_whitespace()).current_dir(folder).stdin(Stdio::null());
    // Ignores a cluster that the user of this machine may have.
    command.env("XDG_STATE_HOME", folder.join("state"));
    command.env("XDG_CACHE_HOME", folder.join("cache"));
    for variable in ["MESOFORM_INVENTORY", "MESOFORM_URL", "COLUMNS", "NO_COLOR", "CLICOLOR_FORCE"]
    {
        command.env_remove(variable);
    }
    command
}
