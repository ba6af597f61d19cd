use super::{HostState, Position};
use mesoform_modules::text_of;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The result of a task on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    Ok,
    Changed,
    Skipped,
    Failed,
    Unreachable,
}

/// An event of a running host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "report", rename_all = "kebab-case")]
pub enum Report {
    /// A task is about to run.
    Begin { position: Position, title: String, is_handler: bool, path: String },
    /// The task failed and will be repeated. `left` is the number of remaining retries.
    Retry { position: Position, title: String, left: u64 },
    /// An item of the task's loop has ended.
    Item {
        position: Position,
        status: Status,
        label: Value,
        result: Map<String, Value>,
        is_shown: bool,
    },
    /// The task has ended.
    End {
        position: Position,
        status: Status,
        result: Map<String, Value>,
        /// `ignore_errors`
        is_ignored: bool,
        /// A block's `rescue` follows.
        is_rescued: bool,
        /// The items of the task's loop were reported.
        has_items: bool,
        /// The result is always printed, as for `debug`.
        is_shown: bool,
    },
    /// The task has included a file. `label`: the item, if the task has a loop.
    Included { position: Position, path: String, label: Option<Value> },
    /// A warning of the task's module.
    Warning { position: Position, text: String },
}

impl Report {
    /// The report for a host that became unreachable without a task reporting the error.
    pub fn unreachable(state: &HostState, cause: &str) -> Self {
        let message = format!("Failed to connect to the host: {cause}");
        let result = json!({ "changed": false, "msg": message, "unreachable": true });
        Self::End {
            position: state.progress.started_task.clone().unwrap_or_default(),
            status: Status::Unreachable,
            result: result.as_object().cloned().unwrap_or_default(),
            is_ignored: false,
            is_rescued: false,
            has_items: false,
            is_shown: false,
        }
    }

    pub fn position(&self) -> &Position {
        match self {
            Self::Begin { position, .. }
            | Self::Retry { position, .. }
            | Self::Item { position, .. }
            | Self::End { position, .. }
            | Self::Included { position, .. }
            | Self::Warning { position, .. } => position,
        }
    }
}

/// Removes the warnings of a module from its result. They are reported separately.
pub fn take_warnings(result: &mut Map<String, Value>) -> Vec<String> {
    let warnings = match result.shift_remove("warnings") {
        Some(Value::Array(warnings)) => warnings,
        Some(one) => vec![one],
        None => Vec::new(),
    };
    let texts = warnings.iter().map(|text| text_of(text).trim_end().to_owned());
    texts.filter(|text| !text.is_empty()).collect()
}

/// The number of tasks of a host by result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub ok: u32,
    pub changed: u32,
    pub unreachable: u32,
    pub failed: u32,
    pub skipped: u32,
    pub rescued: u32,
    pub ignored: u32,
}

/// The hosts of a run and their results.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recap(pub BTreeMap<String, Counts>);

impl Recap {
    pub fn count(&mut self, host: &str, report: &Report) {
        let counts = self.0.entry(host.to_owned()).or_default();
        let Report::End { status, result, is_ignored, is_rescued, .. } = report else {
            // As in Ansible, each included file counts, but not the task that includes it.
            counts.ok += u32::from(matches!(report, Report::Included { .. }));
            return;
        };
        let includes = |result: &Value| result.get("include").is_some();
        let items = result.get("results").and_then(Value::as_array);
        let has_included =
            result.contains_key("include") || items.is_some_and(|items| items.iter().any(includes));
        if *status == Status::Ok && has_included {
            return;
        }
        match status {
            Status::Ok => counts.ok += 1,
            Status::Changed => {
                counts.ok += 1;
                counts.changed += 1;
            }
            Status::Skipped => counts.skipped += 1,
            Status::Unreachable if *is_ignored => {
                counts.ok += 1;
                counts.ignored += 1;
            }
            Status::Unreachable => counts.unreachable += 1,
            Status::Failed if *is_ignored => {
                counts.ok += 1;
                counts.ignored += 1;
                counts.changed += u32::from(result.get("changed") == Some(&Value::Bool(true)));
            }
            Status::Failed if *is_rescued => counts.rescued += 1,
            Status::Failed => counts.failed += 1,
        }
    }
}
