use crate::Change;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A failure on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The path, unit or command that failed.
    pub place: String,
    pub cause: String,
    /// What the operator can do about the failure; may be empty. Serialized as `cure`.
    #[serde(rename = "cure")]
    pub remedy: String,
    /// Details, for example the last journal lines of a unit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<String>,
}

impl Failure {
    pub fn new(
        place: impl Into<String>,
        cause: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self { place: place.into(), cause: cause.into(), remedy: remedy.into(), lines: Vec::new() }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.cause)?;
        if !self.remedy.is_empty() {
            write!(f, "; {}", self.remedy)?;
        }
        for line in &self.lines {
            write!(f, "\n    {line}")?;
        }
        Ok(())
    }
}

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub enum Outcome {
    Done {
        changed: usize,
    },
    /// A step failed. The changes before it were made.
    Failed {
        changed: usize,
        step: Option<usize>,
        failure: Failure,
    },
    /// The process that applies the changes was killed, or the host went down. The next run makes the
    /// remaining changes.
    Interrupted {
        changed: usize,
    },
}

/// Progress that a host reports during a run. The `serde` names are part of the session protocol
/// and of the event logs that hosts store for each run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum Event {
    /// `changes`: the number of changes that the run will make.
    #[serde(rename = "began")]
    RunStarted { run_id: String, changes: usize },
    #[serde(rename = "doing")]
    ChangeStarted { change: Change },
    #[serde(rename = "did")]
    ChangeDone { change: Change },
    /// The last line printed by the command that makes the current change.
    Progress { text: String },
    /// A unit changed its state or its status text.
    Unit { unit: String, active: String, status: String },
    /// Information for the operator that does not stop the run.
    Note { text: String },
    #[serde(rename = "ended")]
    RunEnded { run_id: String, outcome: Outcome },
}
