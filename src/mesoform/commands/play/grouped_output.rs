//! Prints the results of a task like the command `ansible`, but once for all hosts with an equal result.

use super::text_output::diff_text;
use crate::render::{Style, print_result, printable};
use mesoform_modules::{JsonStyle, text_of};
use mesoform_playbook::run::{Event, Position, Report, Status};
use serde_json::{Map, Value};
use std::collections::HashMap;
use std::io::Write as _;

/// What is printed for a host, without its name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Shown {
    diff: String,
    /// The text after the names of the hosts, in colour.
    result: String,
}

pub struct GroupedOutput {
    style: Style,
    /// The module runs a command, whose output is shown as text.
    is_command: bool,
    shows_diffs: bool,
    /// The hosts in the order of the play.
    hosts: Vec<String>,
    /// The task whose results are collected. `include_role` brings several.
    task: Position,
    results: HashMap<String, Shown>,
}

impl GroupedOutput {
    pub fn new(style: Style, is_command: bool, shows_diffs: bool) -> Self {
        let (hosts, task, results) = Default::default();
        Self { style, is_command, shows_diffs, hosts, task, results }
    }

    pub fn print(&mut self, event: &Event<'_>) {
        let warn = |text: &str| drop(writeln!(std::io::stderr(), "[WARNING]: {}", printable(text)));
        match event {
            Event::Play { hosts, .. } => self.hosts = hosts.to_vec(),
            Event::NoHosts => warn("no hosts matched, nothing to do"),
            Event::Note { text } => drop(writeln!(std::io::stderr(), "{}", printable(text))),
            Event::Warning { text } => warn(text),
            Event::Report { report: Report::Warning { text, .. }, .. } => warn(text),
            Event::Report {
                host,
                report: Report::End { position, status, result, is_shown, .. },
            } if !result.contains_key("include") => {
                if self.results.contains_key(*host) || *position > self.task {
                    // Ignore errors such as a broken pipe.
                    drop(print_result(&self.take_text()));
                }
                self.task.clone_from(position);
                self.results.insert((*host).to_owned(), self.shown(*status, result, *is_shown));
            }
            Event::Report { .. } | Event::NoHostsLeft => {}
        }
    }

    /// The collected results, in the order of their first hosts.
    pub fn take_text(&mut self) -> String {
        let mut groups: Vec<(Shown, Vec<&str>)> = Vec::new();
        for host in &self.hosts {
            let Some(shown) = self.results.remove(host) else { continue };
            match groups.iter_mut().find(|(known, _)| *known == shown) {
                Some((_, hosts)) => hosts.push(host),
                None => groups.push((shown, vec![host])),
            }
        }
        let text = |(Shown { diff, result }, hosts): &(Shown, Vec<&str>)| {
            format!("{diff}{} | {result}\n", self.style.strong(&printable(&hosts.join(", "))))
        };
        groups.iter().map(text).collect()
    }

    /// `is_debug`: the task only prints a message or a variable.
    fn shown(&self, status: Status, result: &Map<String, Value>, is_debug: bool) -> Shown {
        type Paint = fn(Style, &str) -> String;
        let (word, paint): (&str, Paint) = match status {
            Status::Ok => ("SUCCESS", Style::good),
            Status::Changed => ("CHANGED", Style::changed),
            Status::Skipped => ("SKIPPED", Style::skipped),
            Status::Failed => ("FAILED!", Style::failed),
            Status::Unreachable => ("UNREACHABLE!", Style::bad),
        };
        let is_text = self.is_command && !result.contains_key("ansible_job_id");
        let (heading, body) = match status {
            Status::Skipped => (word.to_owned(), String::new()),
            Status::Ok | Status::Changed | Status::Failed if is_text => {
                let code = result.get("rc").map_or_else(|| "-1".to_owned(), text_of);
                let parts = ["stdout", "stderr", "msg"].map(|name| result.get(name).map(text_of));
                let parts = parts.iter().flatten().map(|text| text.trim_end_matches(['\r', '\n']));
                let lines = parts.filter(|text| !text.is_empty()).map(|text| format!("\n{text}"));
                (format!("{} | rc={code} >>", word.trim_end_matches('!')), lines.collect())
            }
            _ => (format!("{word} =>"), format!(" {}", json_text(result, is_debug))),
        };
        let diff = if self.shows_diffs { diff_text(self.style, result) } else { String::new() };
        Shown { diff, result: paint(self.style, &printable(&heading)) + &printable(&body) }
    }
}

fn json_text(result: &Map<String, Value>, is_debug: bool) -> String {
    let mut fields = result.clone();
    fields.retain(|name, _| match name.as_str() {
        "diff" | "failed" | "skipped" => false,
        "changed" => !is_debug,
        name => !name.starts_with("_ansible"),
    });
    JsonStyle { indent: Some(4), is_sorted: true, keeps_unicode: true }.write(&fields.into())
}
