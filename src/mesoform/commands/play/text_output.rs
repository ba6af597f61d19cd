//! Prints the events of a run like `ansible-playbook`.

use super::yaml_result::yaml;
use crate::render::{Style, printable};
use mesoform_modules::{JsonStyle, text_of};
use mesoform_playbook::python_text;
use mesoform_playbook::run::{Counts, Event, Position, Recap, Report, RunOptions, Status};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The minimum width of a line, and the width without a terminal.
const MIN_WIDTH: usize = 79;

/// The path of an included file, and the item of the loop that includes it (empty without a loop).
type IncludedFile = [String; 2];

/// Formats the events of a run.
pub struct TextOutput {
    style: Style,
    width: usize,
    verbosity: u8,
    diff: bool,
    shows_skipped: bool,
    prints_yaml: bool,
    /// Without `shows_skipped`, the title of a task waits here for its first line.
    title: String,
    /// The position of each host in the order of the play.
    host_positions: BTreeMap<String, usize>,
    /// The task whose title was printed last.
    task: Option<Position>,
    /// The hosts that have included files during this task, and the files.
    included: Vec<(String, IncludedFile)>,
}

impl TextOutput {
    pub fn new(style: Style, options: &RunOptions) -> Self {
        let width = crate::render::width()
            .map_or(MIN_WIDTH, |width| MIN_WIDTH.max(width.saturating_sub(1)));
        let settings = &options.load.settings;
        Self {
            style,
            width,
            verbosity: options.verbosity,
            diff: options.diff,
            shows_skipped: settings.is_on("DISPLAY_SKIPPED_HOSTS"),
            prints_yaml: settings.prints_yaml,
            title: String::new(),
            host_positions: BTreeMap::new(),
            task: None,
            included: Vec::new(),
        }
    }

    /// The text to print for an event. It may be empty.
    pub fn lines(&mut self, event: &Event<'_>) -> String {
        // As in Ansible, there is one line for all hosts that include a file, after the task has ended on all hosts.
        let included = match self.belongs_to_current_task(event) {
            true => String::new(),
            false => self.included_text(),
        };
        if !included.is_empty() {
            self.included.clear();
        }
        printable_with_colours(&(included + &self.text(event)))
    }

    fn belongs_to_current_task(&self, event: &Event<'_>) -> bool {
        match event {
            Event::Report { report, .. } => self.task.as_ref() == Some(report.position()),
            _ => false,
        }
    }

    fn text(&mut self, event: &Event<'_>) -> String {
        match event {
            Event::Play { name, hosts } => {
                self.task = None;
                let positions = hosts.iter().enumerate().map(|(at, host)| (host.clone(), at));
                self.host_positions = positions.collect();
                self.banner(&if name.is_empty() {
                    "PLAY".to_owned()
                } else {
                    format!("PLAY [{name}]")
                })
            }
            Event::NoHosts => format!("{}\n", self.style.skipped("skipping: no hosts matched")),
            Event::NoHostsLeft => self.banner("NO MORE HOSTS LEFT"),
            Event::Note { text } => format!("{text}\n"),
            Event::Warning { text } => self.warning(text),
            Event::Report { host, report } => {
                let text = self.report_text(host, report);
                match report {
                    _ if self.shows_skipped => return text,
                    Report::Begin { .. } if text.is_empty() => {}
                    Report::Begin { .. } => self.title = text,
                    Report::Item { status: Status::Skipped, .. }
                    | Report::End { status: Status::Skipped, .. } => {}
                    _ => return std::mem::take(&mut self.title) + &text,
                }
                String::new()
            }
        }
    }

    /// A line for each included file, with its hosts in the order of the play.
    fn included_text(&self) -> String {
        let mut included = self.included.clone();
        included.sort_by_key(|(host, _)| self.host_positions.get(host).copied());
        let mut lines: Vec<(IncludedFile, Vec<String>)> = Vec::new();
        for (host, file) in included {
            // A loop can have equal items.
            let line =
                lines.iter_mut().find(|(known, hosts)| *known == file && !hosts.contains(&host));
            match line {
                Some((_, hosts)) => hosts.push(host),
                None => lines.push((file, vec![host])),
            }
        }
        let line = |([path, item], hosts): &(IncludedFile, Vec<String>)| {
            let item = if item.is_empty() { String::new() } else { format!(" => (item={item})") };
            let text = format!("included: {} for {}{item}", printable(path), hosts.join(", "));
            self.style.skipped(&text) + "\n"
        };
        lines.iter().map(line).collect()
    }

    fn warning(&self, text: &str) -> String {
        format!("{}\n", self.style.warning(&format!("[WARNING]: {}", printable(text))))
    }

    fn banner(&self, title: &str) -> String {
        let count = self.width.saturating_sub(title.chars().count()).max(3);
        format!("\n{title} {}\n", "*".repeat(count))
    }

    fn report_text(&mut self, host: &str, report: &Report) -> String {
        match report {
            Report::Begin { position, title, is_handler, path } => {
                if self.task.as_ref() == Some(position) {
                    return String::new();
                }
                self.task = Some(position.clone());
                let kind = if *is_handler { "RUNNING HANDLER" } else { "TASK" };
                let path =
                    if self.verbosity > 1 { format!("task path: {path}\n") } else { String::new() };
                format!("{}{path}", self.banner(&format!("{kind} [{}]", printable(title))))
            }
            Report::Retry { title, left, .. } => {
                let title = printable(title);
                let text = format!("FAILED - RETRYING: [{host}]: {title} ({left} retries left).");
                format!("{}\n", self.style.retry(&text))
            }
            Report::Item { status, label, result, is_shown, .. } => {
                self.item_text(host, *status, label, result, *is_shown)
            }
            Report::Included { path, label, .. } => {
                let item = label.as_ref().map(label_text).unwrap_or_default();
                self.included.push((host.to_owned(), [path.clone(), item]));
                String::new()
            }
            Report::Warning { text, .. } => self.warning(text),
            Report::End { status, result, is_ignored, has_items, is_shown, .. } => {
                let mut text = self.end_text(host, *status, result, *has_items, *is_shown);
                if *is_ignored {
                    text.push_str(&format!("{}\n", self.style.skipped("...ignoring")));
                }
                text
            }
        }
    }

    fn item_text(
        &self,
        host: &str,
        status: Status,
        label: &Value,
        result: &Map<String, Value>,
        is_shown: bool,
    ) -> String {
        let host = host_label(host, result);
        let item = label_text(label);
        let result_suffix = self.result_suffix(status, result, is_shown);
        let line = match status {
            Status::Ok => self.style.good(&format!("ok: [{host}] => (item={item}){result_suffix}")),
            Status::Changed => {
                self.style.changed(&format!("changed: [{host}] => (item={item}){result_suffix}"))
            }
            Status::Skipped => {
                self.style.skipped(&format!("skipping: [{host}] => (item={item}) {result_suffix}"))
            }
            Status::Failed | Status::Unreachable => {
                let result_text = self.result_text(result, false);
                self.style.failed(&format!("failed: [{host}] (item={item}) => {result_text}"))
            }
        };
        format!("{}{line}\n", self.diffs(result))
    }

    fn end_text(
        &self,
        host: &str,
        status: Status,
        result: &Map<String, Value>,
        has_items: bool,
        is_shown: bool,
    ) -> String {
        // Included files and loop items are printed on separate lines.
        if result.contains_key("include") || (has_items && status != Status::Skipped) {
            return String::new();
        }
        let host = host_label(host, result);
        let result_suffix = self.result_suffix(status, result, is_shown);
        let line = match status {
            Status::Ok => self.style.good(&format!("ok: [{host}]{result_suffix}")),
            Status::Changed => self.style.changed(&format!("changed: [{host}]{result_suffix}")),
            Status::Skipped => self.style.skipped(&format!("skipping: [{host}]{result_suffix}")),
            Status::Failed => self.style.failed(&format!(
                "fatal: [{host}]: FAILED! => {}",
                self.result_text(result, is_shown)
            )),
            Status::Unreachable => self.style.bad(&format!(
                "fatal: [{host}]: UNREACHABLE! => {}",
                self.result_text(result, false)
            )),
        };
        format!("{}{line}\n", self.diffs(result))
    }

    /// The ` => {…}` suffix of a task's line. Printed with `-v`, and for tasks such as `debug` that were not skipped.
    fn result_suffix(&self, status: Status, result: &Map<String, Value>, is_shown: bool) -> String {
        // As in Ansible, gathered facts are not printed.
        let is_verbose = self.verbosity > 0 && !result.contains_key("_ansible_verbose_override");
        match is_verbose || (is_shown && status != Status::Skipped) {
            true => format!(" => {}", self.result_text(result, is_shown)),
            false => String::new(),
        }
    }

    /// `is_shown`: the result is that of a task such as `debug`, which is always printed.
    fn result_text(&self, result: &Map<String, Value>, is_shown: bool) -> String {
        let mut visible_fields = result.clone();
        let hidden = ["diff", "failed", "skipped"];
        visible_fields
            .retain(|name, _| !name.starts_with("_ansible") && !hidden.contains(&name.as_str()));
        if is_shown {
            // Show only the message or the variable that `debug` prints.
            let is_assertion = visible_fields.contains_key("assertion");
            let is_message = visible_fields.contains_key("msg") && !is_assertion;
            let hidden = ["changed", "ansible_loop_var"];
            visible_fields.retain(|name, _| match is_message {
                true => name == "msg",
                false => is_assertion || !hidden.contains(&name.as_str()),
            });
        }
        if self.prints_yaml {
            visible_fields.retain(|name, _| {
                !name.strip_suffix("_lines").is_some_and(|text| result.contains_key(text))
            });
            return yaml(&Value::Object(visible_fields), 4);
        }
        let indent = (is_shown || self.verbosity > 2).then_some(4);
        JsonStyle { indent, is_sorted: true, keeps_unicode: true }
            .write(&Value::Object(visible_fields))
    }

    fn diffs(&self, result: &Map<String, Value>) -> String {
        if self.diff { diff_text(self.style, result) } else { String::new() }
    }

    pub fn recap(&self, recap: &Recap) -> String {
        let mut text = self.included_text() + &self.banner("PLAY RECAP");
        for (host, counts) in &recap.0 {
            text.push_str(&self.recap_line(host, counts));
        }
        text + "\n"
    }

    fn recap_line(&self, host: &str, counts: &Counts) -> String {
        let style = self.style;
        let host = format!("{host:<26}");
        let host = match (counts.failed + counts.unreachable, counts.changed) {
            (0, 0) => style.good(&host),
            (0, _) => style.changed(&host),
            _ => style.failed(&host),
        };
        type Paint = fn(Style, &str) -> String;
        let fields: [(&str, u32, Paint); 7] = [
            ("ok", counts.ok, Style::good),
            ("changed", counts.changed, Style::changed),
            ("unreachable", counts.unreachable, Style::bad),
            ("failed", counts.failed, Style::failed),
            ("skipped", counts.skipped, Style::skipped),
            ("rescued", counts.rescued, Style::good),
            ("ignored", counts.ignored, Style::warning),
        ];
        let field = |(name, number, paint): (&str, u32, Paint)| {
            let text = format!("{name}={number:<4}");
            if number == 0 { text } else { paint(style, &text) }
        };
        format!("{host} : {}\n", fields.map(field).join(" "))
    }
}

/// The changes of files in a result.
pub fn diff_text(style: Style, result: &Map<String, Value>) -> String {
    // Custom modules can return a single diff instead of a list.
    let diffs = result.get("diff");
    let diffs =
        diffs.map(|diffs| diffs.as_array().map_or(std::slice::from_ref(diffs), Vec::as_slice));
    let mut text = String::new();
    for diff in diffs.into_iter().flatten() {
        if let Some(prepared) = diff.get("prepared") {
            text.push_str(printable(&text_of(prepared)).trim_end_matches('\n'));
            text.push('\n');
        }
        // Modules in Python can return objects, which are compared line by line.
        let part = |name: &str| match diff.get(name) {
            Some(value @ Value::Object(_)) => {
                JsonStyle { indent: Some(4), is_sorted: true, keeps_unicode: true }.write(value)
                    + "\n"
            }
            Some(text) => text_of(text),
            None => name.strip_suffix("_header").unwrap_or_default().to_owned(),
        };
        let (before, after) = (part("before"), part("after"));
        if before == after {
            continue;
        }
        let diff = mesoform_plan::Diff { old: before, new: after };
        let unified = diff.unified_with_header(&part("before_header"), &part("after_header"));
        text.push_str(&style.unindented_diff(&printable(&unified)));
        text.push('\n');
    }
    text
}

/// `host`, or `host -> other` for a task that is delegated.
fn host_label(host: &str, result: &Map<String, Value>) -> String {
    let delegated =
        result.get("_ansible_delegated_vars").and_then(|vars| vars.get("ansible_delegated_host"));
    match delegated {
        Some(other) => format!("{host} -> {}", text_of(other)),
        None => host.to_owned(),
    }
}

/// The label of a loop item. Removes control characters, since the label can come from a host.
fn label_text(label: &Value) -> String {
    printable(&python_text(label))
}

/// Like `printable`, but keeps ESC. Task results are printed as JSON, which escapes control
/// characters, so each remaining ESC starts a colour code.
fn printable_with_colours(text: &str) -> String {
    text.split('\x1b')
        .enumerate()
        .map(|(index, part)| {
            let part = printable(part);
            if index == 0 { part } else { format!("\x1b{part}") }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::ColorChoice;

    #[test]
    fn included_files_name_their_hosts_in_the_order_of_the_play() {
        let mut output =
            TextOutput::new(Style::of_stdout(ColorChoice::Never), &RunOptions::default());
        let hosts = ["b".to_owned(), "a".to_owned()];
        output.text(&Event::Play { name: "", hosts: &hosts });
        for (host, path, label) in
            [("a", "x", None), ("a", "y", Some(1)), ("b", "y", Some(1)), ("b", "y", Some(2))]
        {
            let (path, label) = (path.to_owned(), label.map(Value::from));
            let report = Report::Included { position: vec![1], path, label };
            assert_eq!(output.text(&Event::Report { host, report: &report }), "");
        }
        let expected =
            "included: y for b, a => (item=1)\nincluded: y for b => (item=2)\nincluded: x for a\n";
        assert_eq!(output.included_text(), expected);
    }
}
