//! The keywords of plays, blocks and tasks.

use super::Loader;
use crate::template::is_template;
use crate::yaml::{Entry, Node};
use crate::{PlaybookError, Settings};
use mesoform_inventory::closest_name;
use mesoform_modules::{text_of, to_bool};
use serde_json::{Map, Value, json};

/// Keywords that tasks inherit from plays, blocks and roles.
pub const INHERITED: &[&str] = &[
    "any_errors_fatal",
    "become",
    "become_exe",
    "become_flags",
    "become_method",
    "become_user",
    "check_mode",
    "collections",
    "connection",
    "debugger",
    "delegate_facts",
    "delegate_to",
    "diff",
    "ignore_errors",
    "ignore_unreachable",
    "no_log",
    "port",
    "remote_user",
    "run_once",
    "throttle",
    "timeout",
];

/// Keywords that mesoform accepts, but ignores with a warning.
const IGNORED: &[&str] = &["debugger"];

/// Keywords that are valid on plays, blocks and tasks, in addition to `INHERITED`.
pub const COMMON: &[&str] = &["environment", "module_defaults", "name", "tags", "vars", "when"];

/// Keywords that are valid on tasks, in addition to `INHERITED` and `COMMON`.
pub const TASK: &[&str] = &[
    "action",
    "args",
    "async",
    "changed_when",
    "delay",
    "failed_when",
    "first_available_file",
    "listen",
    "local_action",
    "loop",
    "loop_control",
    "notify",
    "poll",
    "register",
    "retries",
    "until",
];

/// Keywords that are valid on blocks, in addition to `INHERITED` and `COMMON`.
pub const BLOCK: &[&str] = &["always", "block", "notify", "rescue"];

/// Keywords that are valid on plays, in addition to `INHERITED` and `COMMON`.
pub const PLAY: &[&str] = &[
    "fact_path",
    "force_handlers",
    "gather_facts",
    "gather_subset",
    "gather_timeout",
    "handlers",
    "hosts",
    "max_fail_percentage",
    "order",
    "post_tasks",
    "pre_tasks",
    "roles",
    "serial",
    "strategy",
    "tasks",
    "user",
    "validate_argspec",
    "vars_files",
    "vars_prompt",
];

/// Keywords that were removed from Ansible. Only the legacy dialect accepts them.
pub const LEGACY: &[&str] = &[
    "accelerate",
    "accelerate_ipv6",
    "accelerate_port",
    "always_run",
    "static",
    "su",
    "su_pass",
    "su_user",
    "sudo",
    "sudo_pass",
    "sudo_user",
];

impl Loader<'_> {
    /// Reports an error for each unknown keyword. `lists` has the keywords that are specific to `parent_kind`, which is
    /// `play` or `block`.
    pub(super) fn check_keywords(
        &mut self,
        entries: &[Entry],
        lists: &[&[&str]],
        parent_kind: &'static str,
    ) {
        let valid_keywords = || {
            lists.iter().chain([&INHERITED, &COMMON, &LEGACY]).flat_map(|list| list.iter().copied())
        };
        for entry in entries.iter().filter(|entry| !valid_keywords().any(|name| name == entry.key))
        {
            let closest_name = closest_name(&entry.key, valid_keywords());
            let (location, key) = (entry.location.clone(), entry.key.clone());
            self.errors.push(PlaybookError::Keyword { location, key, parent_kind, closest_name });
        }
    }

    /// Collects the keywords that tasks inherit. Translates legacy keywords, for example `sudo` to `become`.
    pub(super) fn settings(&mut self, entries: &[Entry]) -> Settings {
        let mut settings = Settings::new();
        for entry in entries {
            let value = entry.node.value();
            if IGNORED.contains(&entry.key.as_str()) && to_bool(&value) != Some(false) {
                self.warn_once(format!("{}: '{}' has no effect", entry.location, entry.key));
            }
            if INHERITED.contains(&entry.key.as_str()) {
                settings.insert(entry.key.clone(), value);
                continue;
            }
            if LEGACY.contains(&entry.key.as_str()) {
                self.record_old_syntax(&entry.location, &format!("'{}'", entry.key));
            }
            match entry.key.as_str() {
                // `always_run: yes` means `check_mode: no`. `always_run: no` is the default, and sets nothing.
                "always_run" if to_bool(&value) == Some(true) => {
                    settings.insert("check_mode".into(), json!(false));
                }
                method @ ("sudo" | "su") => {
                    settings.insert("become_method".into(), method.into());
                    settings.insert("become".into(), value);
                }
                // `sudo_user` implies `sudo`.
                key @ ("sudo_user" | "su_user") => {
                    let method = key.trim_end_matches("_user");
                    settings.insert("become_method".into(), method.into());
                    settings.entry("become").or_insert(json!(true));
                    settings.insert("become_user".into(), value);
                }
                _ => {}
            }
        }
        settings
    }

    /// The value of a keyword such as `vars`: a mapping, or the list of mappings that old versions accepted.
    pub(super) fn mapping(&mut self, parent: &Node, key: &str) -> Map<String, Value> {
        let Some(node) = parent.get(key).filter(|node| !node.is_null()) else { return Map::new() };
        if key == "vars" {
            for entry in node.entries().unwrap_or_default() {
                self.check_variable_name(&entry.key, &entry.location);
            }
        }
        match node.value() {
            // A string with a YAML tag such as `!unsafe` also converts to a JSON object, but is not a mapping.
            Value::Object(map) if node.entries().is_some() => map,
            Value::Array(maps) if maps.iter().all(Value::is_object) => {
                maps.iter().filter_map(Value::as_object).flat_map(Map::clone).collect()
            }
            _ => {
                self.report_wrong_type(node, &format!("'{key}'"), "a mapping");
                Map::new()
            }
        }
    }
}

/// The items of a list. Any other value is a list of one item, and null is an empty list.
pub fn items_of(value: Option<Value>) -> Vec<Value> {
    match value {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::Array(items)) => items,
        Some(one) => vec![one],
    }
}

/// The value of `tags`: a list, or a comma-separated string.
pub fn tags_of(value: Option<Value>) -> Vec<String> {
    let tags = |item: Value| match item {
        Value::Array(_) => tags_of(Some(item)),
        Value::String(text) if is_template(&text) => vec![text],
        one => text_of(&one).split(',').map(|tag| tag.trim().to_owned()).collect(),
    };
    items_of(value).into_iter().flat_map(tags).collect()
}
