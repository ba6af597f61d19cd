//! Compares what `status`, `alerts` and the webhook report.

use super::webhook::Webhook;
use crate::site::{COMMAND_TIMEOUT, Site};
use mesoform_tests::Run;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;

pub struct Reports {
    status: Report,
    alerts: Report,
}

struct Report {
    exit_code: i32,
    /// Each entry has its kind and its text.
    problems: Vec<(String, String)>,
    warnings: Vec<(String, String)>,
}

impl Reports {
    pub fn read(site: &Site<'_>) -> Self {
        let commands = ["status", "alerts"].map(|name| site.start_mesoform(&[name, "-o", "json"]));
        let [status, alerts] = commands.map(|command| command.wait(COMMAND_TIMEOUT));
        Self { status: Report::of_status(&status), alerts: Report::of_alerts(&alerts) }
    }

    pub fn are_well(&self) -> bool {
        self.status.exit_code == 0 && self.alerts.exit_code == 0
    }

    /// The webhook may know more, since it hears late of an end.
    pub fn agree_with(&self, webhook: &Webhook) -> bool {
        // The alert about a cause stands for its effects.
        let has_heard_of = |kind: &str| {
            let causes: &[&str] = match kind {
                "restarted" => &["host", "memory"],
                "disk-space" => &["obstacle"],
                _ => &[],
            };
            webhook.has_heard_of(kind) || causes.iter().any(|cause| webhook.has_heard_of(cause))
        };
        let mut listed = self.alerts.problems.iter().chain(&self.alerts.warnings);
        kinds(&self.status.problems) == kinds(&self.alerts.problems)
            && kinds(&self.status.warnings) == kinds(&self.alerts.warnings)
            && listed.all(|(kind, _)| has_heard_of(kind))
    }

    pub fn status_says(&self, text: &str) -> bool {
        self.status.problems.iter().any(|(_, cause)| cause.contains(text))
    }
}

fn kinds(entries: &[(String, String)]) -> BTreeSet<&str> {
    entries.iter().map(|(kind, _)| kind.as_str()).collect()
}

impl Report {
    fn of_status(run: &Run) -> Self {
        let status = events(run, "status").pop().unwrap_or_default();
        let list = |name: &str| {
            let entries = status["health"][name].as_array().into_iter().flatten();
            entries.map(|entry| kind_and_text(entry, "what")).collect()
        };
        Self { exit_code: run.code, problems: list("ailments"), warnings: list("warnings") }
    }

    fn of_alerts(run: &Run) -> Self {
        let list =
            |name| events(run, name).iter().map(|entry| kind_and_text(entry, "cause")).collect();
        Self { exit_code: run.code, problems: list("problem"), warnings: list("early-warning") }
    }
}

fn events(run: &Run, name: &str) -> Vec<Value> {
    let lines = run.stdout.lines().filter_map(|line| line.parse::<Value>().ok());
    lines.filter(|line| line["event"] == name).collect()
}

fn kind_and_text(entry: &Value, text_field: &str) -> (String, String) {
    let field = |name: &str| entry[name].as_str().unwrap_or_default().to_owned();
    (field("kind"), field(text_field))
}

impl fmt::Display for Reports {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (command, report) in [("status", &self.status), ("alerts", &self.alerts)] {
            writeln!(formatter, "`{command}` exits with {}", report.exit_code)?;
            for (title, entries) in [("problem", &report.problems), ("warning", &report.warnings)] {
                for (kind, text) in entries {
                    writeln!(formatter, "  {title} [{kind}] {text}")?;
                }
            }
        }
        Ok(())
    }
}
