use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, text_of};
use mesoform_value::text::to_bytes;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

/// Adds, changes or removes an option or a section of an INI file.
pub struct IniFile;

impl Module for IniFile {
    fn names(&self) -> &'static [&'static str] {
        &["ini_file"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("path").aliases(&["dest"]).required(),
                Argument::text("section").default(""),
                Argument::any("section_has_values"),
                Argument::text("option"),
                Argument::text("value"),
                Argument::list("values"),
                Argument::text("state").default("present").one_of(&["present", "absent"]),
                Argument::flag("no_extra_spaces"),
                Argument::flag("allow_no_value"),
                Argument::flag("create").default("yes"),
                Argument::flag("backup"),
                Argument::flag("exclusive").default("yes"),
                Argument::flag("modify_inactive_option").default("yes"),
                Argument::flag("ignore_spaces"),
                Argument::flag("follow"),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["value", "values"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut path = arguments.required_path("path")?;
        if arguments.flag("follow") {
            path = system.real_path(&path)?;
        }
        let old = system.read_text(&path)?;
        if old.is_none() && !arguments.flag("create") {
            let message = format!("Destination {} does not exist!", path.display());
            return Err(ModuleError::new(message).with("rc", 257));
        }
        let setting = Setting::new(arguments)?;
        let text = old.as_deref().unwrap_or_default();
        let edited = setting.edited(text);
        let (new, message) = edited.unwrap_or_else(|| (text.to_owned(), "OK"));
        let outcome =
            Outcome::new(false).with("path", path.display().to_string()).with("msg", message);
        if old.is_none() && new.is_empty() {
            return Ok(outcome);
        }
        system.make_folders(path.parent().unwrap_or(Path::new("/")), &Attributes::default())?;
        let attributes = arguments.attributes()?;
        let backup = arguments.flag("backup");
        let write_result = system.write_with_backup(&path, &to_bytes(&new), &attributes, backup)?;
        let outcome = match write_result.backup {
            Some(backup) => outcome.with("backup_file", backup.display().to_string()),
            None => outcome,
        };
        Ok(Outcome { changed: write_result.changed, ..outcome.with_diff(write_result.diff) })
    }
}

/// The section, option and values that the task describes.
struct Setting {
    section: String,
    /// Options that the section must have, each with one of its values if any are given. They select one of several
    /// sections with the same name.
    section_values: Vec<(String, Vec<String>)>,
    option: Option<String>,
    /// One line per value. `None` is a bare option without `=`.
    values: Vec<Option<String>>,
    equals: &'static str,
    is_present: bool,
    /// Whether other values of the option are removed.
    is_exclusive: bool,
    ignores_spaces: bool,
    /// Whether a commented-out line for the option may be replaced.
    replaces_comments: bool,
}

impl Setting {
    fn new(arguments: &Arguments) -> Result<Self> {
        let is_present = arguments.value("state") == "present";
        let mut values: Vec<Option<String>> =
            arguments.list("values").into_iter().chain(arguments.text("value")).map(Some).collect();
        let mut seen = BTreeSet::new();
        values.retain(|value| seen.insert(value.clone()));
        if is_present && values.is_empty() {
            if !arguments.flag("allow_no_value") {
                return Err(ModuleError::new(
                    "Parameter 'value(s)' must be defined if state=present and allow_no_value=False.",
                ));
            }
            values.push(None);
        }
        let required = arguments.any("section_has_values").and_then(Value::as_array);
        Ok(Self {
            section: arguments.value("section").trim().to_owned(),
            section_values: required.into_iter().flatten().map(required_values).collect(),
            option: arguments.text("option"),
            values,
            equals: if arguments.flag("no_extra_spaces") { "=" } else { " = " },
            is_present,
            // As in Ansible, `allow_no_value` keeps the other lines of the option.
            is_exclusive: arguments.flag("exclusive")
                && !(is_present && arguments.flag("allow_no_value")),
            ignores_spaces: arguments.flag("ignore_spaces"),
            replaces_comments: arguments.flag("modify_inactive_option"),
        })
    }

    /// Returns the edited text and Ansible's message, or `None` if nothing changes.
    fn edited(&self, text: &str) -> Option<(String, &'static str)> {
        let mut lines: Vec<String> =
            text.trim_start_matches('\u{feff}').lines().map(str::to_owned).collect();
        if lines.is_empty() {
            // As in Ansible, a new file has an empty line.
            lines.push(String::new());
        }
        let message = match (self.find_section(&lines), &self.option) {
            (None, _) if !self.is_present => return None,
            (None, option) => {
                lines.push(format!("[{}]", self.section));
                for (name, values) in
                    self.section_values.iter().filter(|(name, _)| Some(name) != option.as_ref())
                {
                    lines.extend(values.iter().map(|value| self.line(name, Some(value))));
                }
                let Some(option) = option else {
                    return Some((joined(&lines), "only section added"));
                };
                lines.extend(self.values.iter().map(|value| self.line(option, value.as_deref())));
                let required = self
                    .section_values
                    .iter()
                    .filter(|(name, _)| name == option && !self.is_exclusive);
                let others = required
                    .flat_map(|(_, values)| values)
                    .filter(|it| !self.values.iter().flatten().any(|value| value == *it));
                lines.extend(others.map(|value| self.line(option, Some(value))));
                "section and option added"
            }
            (Some(_), None) if self.is_present => return None,
            (Some(range), None) => {
                // The header is the line before the range.
                lines.drain(range.start.saturating_sub(1)..range.end);
                "section removed"
            }
            (Some(range), Some(option)) => {
                let mut section = lines[range.clone()].to_vec();
                let message = match self.is_present {
                    true => self.set_values(option, &mut section)?,
                    false => self.remove(option, &mut section)?,
                };
                lines.splice(range, section);
                message
            }
        };
        Some((joined(&lines), message))
    }

    /// The range of the section's lines, without its header.
    fn find_section(&self, lines: &[String]) -> Option<Range<usize>> {
        let headers: Vec<usize> =
            (0..lines.len()).filter(|at| lines[*at].starts_with('[')).collect();
        let end_after = |start: usize| {
            headers.iter().copied().find(|header| *header >= start).unwrap_or(lines.len())
        };
        if self.section.is_empty() {
            return Some(0..end_after(0));
        }
        let has_name = |header: &&usize| {
            let name = lines[**header].trim().trim_start_matches('[').split(']').next();
            name.map(str::trim) == Some(self.section.as_str())
        };
        let mut sections = headers.iter().filter(has_name).map(|at| at + 1..end_after(at + 1));
        sections.find(|range| {
            let section = &lines[range.clone()];
            self.section_values.iter().all(|(name, values)| {
                let mut found = section.iter().filter_map(|line| self.parse_line(name, line));
                found.any(|(_, value)| {
                    values.is_empty() || values.contains(&value.unwrap_or_default())
                })
            })
        })
    }

    /// Parses a line that has the option. Returns whether the line is active (not commented out),
    /// and the option's value. Returns `None` for other lines.
    fn parse_line(&self, option: &str, line: &str) -> Option<(bool, Option<String>)> {
        let line = line.trim_start();
        let comment = line.strip_prefix(['#', ';']);
        if comment.is_some() && !self.replaces_comments {
            return None;
        }
        let (name, value) = match comment.unwrap_or(line).split_once('=') {
            Some((name, value)) => (name, Some(value.trim().to_owned())),
            None => (comment.unwrap_or(line), None),
        };
        (name.trim() == option).then_some((comment.is_none(), value))
    }

    fn line(&self, option: &str, value: Option<&str>) -> String {
        match value {
            Some(value) => format!("{option}{}{value}", self.equals),
            None => option.to_owned(),
        }
    }

    /// Sets the option's values in a section. Lines with a wanted value stay. With `is_exclusive`,
    /// lines with other values are replaced or removed.
    fn set_values(&self, option: &str, lines: &mut Vec<String>) -> Option<&'static str> {
        let mut message = None;
        let mut missing = self.values.clone();
        let mut is_done = vec![false; lines.len()];
        for (line, is_done) in lines.iter_mut().zip(&mut is_done) {
            let Some((is_active, value)) = self.parse_line(option, line) else { continue };
            let Some(at) = missing.iter().position(|wanted| wanted.is_none() || *wanted == value)
            else {
                continue;
            };
            let wanted = missing.remove(at);
            let new = self.line(option, wanted.as_deref());
            if !is_active || wanted != value || (*line != new && !self.ignores_spaces) {
                *line = new;
                message = Some("option changed");
            }
            *is_done = true;
        }
        if self.is_exclusive {
            // A comment with only the option's name is documentation, not a commented-out
            // setting.
            let sets_option = |line: &str| {
                let found = self.parse_line(option, line);
                found.is_some_and(|(is_active, value)| is_active || value.is_some())
            };
            for (line, is_done) in lines.iter_mut().zip(&mut is_done) {
                if !*is_done && !missing.is_empty() && sets_option(line) {
                    *line = self.line(option, missing.remove(0).as_deref());
                    *is_done = true;
                    message = Some("option changed");
                }
            }
            let (length, mut is_done) = (lines.len(), is_done.into_iter());
            lines.retain(|line| is_done.next() == Some(true) || !sets_option(line));
            if lines.len() < length {
                message = Some("option changed");
            }
        }
        if !missing.is_empty() {
            let last = lines.iter().rposition(|line| {
                line.trim_start().starts_with(|first| !matches!(first, '#' | ';'))
            });
            let at = last.map_or(0, |last| last + 1);
            let new = missing.iter().map(|value| self.line(option, value.as_deref()));
            lines.splice(at..at, new.collect::<Vec<_>>());
            message = Some("option added");
        }
        message
    }

    /// Removes lines with the option from a section.
    fn remove(&self, option: &str, lines: &mut Vec<String>) -> Option<&'static str> {
        let length = lines.len();
        lines.retain(|line| match self.parse_line(option, line) {
            Some((true, value)) => !self.is_exclusive && !self.values.contains(&value),
            _ => true,
        });
        (lines.len() < length).then_some("option changed")
    }
}

/// Parses an item of `section_has_values`: `{option: name, value: x}`, or `{option: name, values: [x, y]}`.
fn required_values(item: &Value) -> (String, Vec<String>) {
    let name = item.get("option").map(text_of).unwrap_or_default();
    let several = item.get("values").and_then(Value::as_array).into_iter().flatten();
    let values = item.get("value").into_iter().chain(several);
    (name, values.map(text_of).collect())
}

fn joined(lines: &[String]) -> String {
    lines.iter().map(|line| format!("{line}\n")).collect()
}
