use crate::UnitExit;
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::time::Duration;
use thiserror::Error;

#[derive(Debug, Error)]
pub enum SuperviseError {
    #[error(
        "{} is already in use by {}, or use another folder",
        directory.display(), owner_and_remedy(*pid)
    )]
    Running { directory: PathBuf, pid: Option<i32> },
    #[error("the units form a dependency cycle: {}; remove one of these dependencies", path.join(" > "))]
    Cycle { path: Vec<String> },
    #[error("the unit '{unit}' needs '{need}', which is not a unit")]
    UnknownDependency { unit: String, need: String },
    #[error("two units have the name '{name}'")]
    DuplicateName { name: String },
    #[error("'{name}' is not a valid unit name; use letters, digits, -, _ and .")]
    Name { name: String },
    #[error("the unit '{name}' has no command")]
    NoCommand { name: String },
    #[error("there is no unit '{name}'; the units are: {}", known.join(", "))]
    UnknownUnit { name: String, known: Vec<String> },
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error("cannot create the socket pair with which units detect the end of the supervisor: {0}")]
    SupervisorSocket(io::Error),
    #[error("{0}")]
    Failed(Failure),
    #[error("the supervisor is stopping or has stopped")]
    Stopped,
    #[error(
        "processes of the units are still running after {} s; find them with `ps -eo \
         pid,ppid,args`", waited.as_secs()
    )]
    Leftover { waited: Duration },
}

/// A unit that ended before it was ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub unit: String,
    pub exit: UnitExit,
    pub log: PathBuf,
    /// The last lines of the unit's output.
    pub tail: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} before it was ready", self.unit, self.exit)?;
        if self.tail.is_empty() {
            return write!(f, "; it wrote nothing to {}", self.log.display());
        }
        write!(f, "; the end of its output in {}:", self.log.display())?;
        self.tail.iter().try_for_each(|line| write!(f, "\n  {line}"))
    }
}

fn owner_and_remedy(pid: Option<i32>) -> String {
    match pid {
        Some(pid) => {
            format!(
                "the process {pid}; stop it first (with Ctrl-C in its terminal, or `kill {pid}`)"
            )
        }
        // The process holds the lock, but has not written its id yet.
        None => "a process that has just started; stop it first".to_owned(),
    }
}
