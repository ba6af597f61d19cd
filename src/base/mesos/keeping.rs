//! How mesoform's scheduler asks an agent to keep the instance of an app alive while no scheduler answers.

use crate::{TaskInfo, reason};
use serde_json::Value;

const FIELD: &str = "mesoform_may_overlap";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keeping {
    /// The instance may run beside its replacement.
    MayOverlap,
    Unique,
}

impl Keeping {
    /// With the state RUNNING: the task ends when the scheduler acknowledges this update.
    pub const ASKS_TO_END: &str = reason::EXECUTOR_TERMINATED;
    /// With the state RUNNING: the task had crashed, and its agent has restarted it.
    pub const RESTARTED: &str = reason::COMMAND_EXECUTOR_FAILED;

    /// `None` for jobs, migrations, and the tasks of other frameworks.
    pub fn of(task: &TaskInfo) -> Option<Self> {
        Some(if task.extra.get(FIELD)?.as_bool()? { Self::MayOverlap } else { Self::Unique })
    }

    /// An entry of [`TaskInfo::extra`].
    pub fn field(self) -> (String, Value) {
        (FIELD.to_owned(), (self == Self::MayOverlap).into())
    }
}
