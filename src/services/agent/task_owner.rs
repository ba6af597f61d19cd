//! The app or job to which a task belongs.

use crate::gc::series;
use mesoform_mesos::TaskInfo;
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OwnerKind {
    App,
    Job,
    /// Of another framework.
    Task,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    pub id: String,
    kind: OwnerKind,
    pub has_limit: bool,
}

impl Owner {
    pub fn of(task: &TaskInfo) -> Self {
        let has_limit = task.limits.get("mem").is_none_or(|limit| limit.amount().is_some());
        Self::new(task.task_id.as_str(), has_limit)
    }

    pub fn new(task_id: &str, has_limit: bool) -> Self {
        let path = series(task_id);
        let (kind, id) = match path.strip_prefix("JOB_") {
            Some(job) => (OwnerKind::Job, job.to_owned()),
            None if path.is_empty() => (OwnerKind::Task, task_id.to_owned()),
            None => (OwnerKind::App, format!("/{}", path.replace('_', "/"))),
        };
        Self { id, kind, has_limit }
    }

    pub fn app(&self) -> Option<&str> {
        (self.kind == OwnerKind::App).then_some(&self.id)
    }

    /// Where its memory limit is set.
    pub fn setting(&self) -> &'static str {
        match self.kind {
            OwnerKind::App => "`mem_limit` in its Compose file, or `mem` in its app file",
            OwnerKind::Job => "`mem` in its job file",
            OwnerKind::Task => "`mem` in its framework",
        }
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            OwnerKind::App => "app",
            OwnerKind::Job => "job",
            OwnerKind::Task => "task",
        };
        write!(formatter, "the {kind} {}", self.id)
    }
}
