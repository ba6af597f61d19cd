use crate::Backoff;
use std::ffi::OsString;
use std::path::PathBuf;

pub(crate) const RESTART_BACKOFF: Backoff = Backoff::from_millis(100, 10_000);

/// A program to run, and its dependencies.
#[derive(Clone, Debug)]
pub struct Unit {
    /// Unique. Also the name of the unit's socket, so only letters, digits, `-`, `_` and `.` are
    /// allowed.
    pub name: String,
    /// The program and its arguments.
    pub command: Vec<OsString>,
    /// Environment variables of the program, in addition to those of the supervisor.
    pub env: Vec<(OsString, OsString)>,
    /// Units that must have been ready before this one starts.
    pub needs: Vec<String>,
    /// Output is appended to this file. At 16 MiB it is renamed to `<log>.1`.
    pub log: PathBuf,
    pub restart: Backoff,
}

impl Unit {
    /// A unit without dependencies and with the default restart delay.
    pub fn new(name: impl Into<String>, command: Vec<OsString>, log: impl Into<PathBuf>) -> Self {
        Self {
            name: name.into(),
            command,
            env: Vec::new(),
            needs: Vec::new(),
            log: log.into(),
            restart: RESTART_BACKOFF,
        }
    }
}
