//! Finds out whether the templates of a loop item depend on the earlier items, so that it cannot be rendered early.

use super::Scope;
use super::plugins::{is_built_in, is_replaced};
use crate::python::PluginKind;
use mesoform_jinja::UsedNames;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// Functions and variables that make requests, or give access to variables whose names the text does not contain.
const REQUESTING_NAMES: &[&str] = &[
    "ansible_play_batch",
    "ansible_play_hosts",
    "hostvars",
    "lookup",
    "now",
    "play_hosts",
    "q",
    "query",
    "vars",
];

/// Tests that read the files of the operator's machine, without the prefix `is_`.
const PATH_TESTS: &[&str] = &[
    "dir",
    "directory",
    "exists",
    "file",
    "link",
    "link_exists",
    "mount",
    "same_file",
    "vaulted_file",
];

/// Watches the templates of a loop item that is rendered before the earlier items have run. It sees each use, also through
/// other variables and in template files.
#[derive(Debug)]
pub struct EarlyRendering {
    /// The variable that the task registers. Each item sees the result of the previous one in it.
    registered: Option<String>,
    is_dependent: AtomicBool,
}

impl EarlyRendering {
    pub fn new(registered: Option<String>) -> Self {
        Self { registered, is_dependent: AtomicBool::new(false) }
    }

    /// Whether a template has used something that earlier items can change. Its value must then be discarded.
    pub fn is_dependent(&self) -> bool {
        self.is_dependent.load(Ordering::Relaxed)
    }
}

impl Scope {
    /// Records the use of something that earlier items can change. Returns whether the item is being rendered early.
    pub(super) fn note_dependency(&self) -> bool {
        let Some(early) = &self.context.early else { return false };
        early.is_dependent.store(true, Ordering::Relaxed);
        true
    }

    /// Calls [`Self::note_dependency`] if `is_used` holds for the registered variable.
    pub(super) fn note_variable(&self, is_used: impl FnOnce(&str) -> bool) -> bool {
        let registered = self.context.early.as_ref().and_then(|early| early.registered.as_deref());
        registered.is_some_and(is_used) && self.note_dependency()
    }

    /// Whether a condition may need a lookup, a plugin or other hosts, judged by its text and by the variables that it names.
    /// This is for conditions that cannot be evaluated yet, such as `changed_when`. Any word counts as a name.
    pub fn may_make_requests(&self, condition: &Value) -> bool {
        let (mut pending, mut seen) = (vec![condition], BTreeSet::new());
        while let Some(value) = pending.pop() {
            match value {
                Value::Array(items) => pending.extend(items),
                Value::Object(map) => pending.extend(map.values()),
                Value::String(text) if self.has_requesting_plugin(text) => return true,
                Value::String(text) => {
                    let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
                    for word in words.filter(|word| seen.insert(*word)) {
                        if REQUESTING_NAMES.contains(&word) {
                            return true;
                        }
                        if let Some((value, true)) = self.raw(word) {
                            pending.push(value);
                        }
                    }
                }
                _ => {}
            }
        }
        false
    }

    fn has_requesting_plugin(&self, text: &str) -> bool {
        let is_code = true;
        let UsedNames { filters, tests, .. } = UsedNames::of(text, is_code);
        let is_python =
            |kind, name: &str| !is_built_in(kind, name) || is_replaced(self, kind, name);
        let reads_files = |name: &str| {
            let name = name.rsplit('.').next().unwrap_or(name);
            PATH_TESTS.contains(&name.trim_start_matches("is_"))
        };
        filters.iter().any(|name| is_python(PluginKind::Filter, name))
            || tests.iter().any(|name| is_python(PluginKind::Test, name) || reads_files(name))
    }
}
