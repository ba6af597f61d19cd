//! Finds the filters, tests and lookups that are not built in, and lists all that needs Python.

use super::files::{files_below, search};
use super::{Builder, Loader};
use crate::local::search_folders;
use crate::python::PluginKind;
use crate::template::{filter_names, is_built_in, lookup_names, test_names};
use crate::yaml::{Node, UNSAFE, Yaml};
use crate::{PlaybookError, SourceLocation, Task};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The number of locations that a message lists.
const MAX_LOCATIONS: usize = 5;

type Plugin = (PluginKind, String);
type Locations = BTreeSet<SourceLocation>;

/// The parts of the playbooks that need Python.
#[derive(Default)]
pub(super) struct PythonUses {
    /// The plugins beside playbooks and in roles, with their files.
    defined: BTreeMap<Plugin, PathBuf>,
    /// The plugins that templates use, unless they are only built in.
    used: BTreeMap<Plugin, Locations>,
    /// The uses of Python, by the sentence that describes them.
    notes: BTreeMap<String, Locations>,
}

impl PythonUses {
    /// Adds the plugins in the folder of a playbook or role.
    pub fn add_folder(&mut self, folder: &Path) {
        let is_python = |path: &Path| path.extension().is_some_and(|extension| extension == "py");
        for kind in [PluginKind::Filter, PluginKind::Test, PluginKind::Lookup] {
            for file in files_below(&folder.join(format!("{kind}_plugins")), 1, &is_python) {
                for name in defined_names(kind, &file) {
                    self.defined.insert((kind, name), file.clone());
                }
            }
        }
    }

    /// One line for each use of Python, in the order of the files.
    pub fn notes(&self) -> Vec<String> {
        let mut notes: Vec<_> = self.notes.iter().map(|(text, at)| (at, text)).collect();
        notes.sort();
        notes.into_iter().map(|(locations, text)| with_locations(text, locations)).collect()
    }
}

/// The names that a plugin's file defines. For filters and tests, takes the quoted words after `def filters` or `def
/// tests` in the source, since these methods return a dictionary by name.
fn defined_names(kind: PluginKind, file: &Path) -> Vec<String> {
    if kind == PluginKind::Lookup {
        return vec![file.file_stem().unwrap_or_default().to_string_lossy().into_owned()];
    }
    let source = std::fs::read_to_string(file).unwrap_or_default();
    let (_, method) = source.split_once(&format!("def {kind}s(")).unwrap_or_default();
    let method = method.split("def ").next().unwrap_or_default();
    let is_name = |text: &&str| text.chars().all(|c| c.is_alphanumeric() || c == '_');
    let names = method.split(['\'', '"']).filter(|text| !text.is_empty()).filter(is_name);
    names.map(str::to_owned).collect()
}

/// `a.yml:1:2: TEXT (also at a.yml:3:4, and 2 more)`
fn with_locations(text: &str, locations: &Locations) -> String {
    let mut shown = locations.iter().take(MAX_LOCATIONS).map(ToString::to_string);
    let first = shown.next().unwrap_or_default();
    let mut others: Vec<String> = shown.collect();
    if locations.len() > MAX_LOCATIONS {
        others.push(format!("and {} more", locations.len() - MAX_LOCATIONS));
    }
    match others.is_empty() {
        true => format!("{first}: {text}"),
        false => format!("{first}: {text} (also at {})", others.join(", ")),
    }
}

impl Builder<'_, '_> {
    /// Records the plugins in the file of a task `template`, if its name is known before the run.
    pub(super) fn check_template_file(&mut self, task: &Task) {
        let source = task.args.get("src").and_then(Value::as_str);
        let Some(source) = source.filter(|_| task.action.name() == "template") else { return };
        let folders = search_folders(&self.program, task, "templates");
        let Ok(path) = search(source, &folders) else { return };
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        // With other delimiters, `{{` may be text for another program.
        let has_delimiters = |text: &str| text.contains("_start_string");
        if !has_delimiters(&text) && !task.args.keys().any(|name| has_delimiters(name)) {
            let is_code = false;
            self.loader.find_plugins_in(&SourceLocation::new(&path.into(), 1, 1), &text, is_code);
        }
    }
}

impl Loader<'_> {
    /// Records that a task runs a module in Python. `what` names the module or argument.
    pub(super) fn needs_python_on_hosts(&mut self, location: &SourceLocation, what: &str) {
        let locations = self.python_uses.notes.entry(format!("{what} needs Python on the host"));
        locations.or_default().insert(location.clone());
    }

    /// Records the plugins that a file uses. `is_code` is true if the strings in `node` are expressions without `{{ }}`.
    pub(super) fn find_plugins(&mut self, node: &Node, is_code: bool) {
        match &node.yaml {
            Yaml::Scalar(value) => {
                self.find_plugins_in(&node.location, value.as_str().unwrap_or_default(), is_code);
            }
            Yaml::List(items) => items.iter().for_each(|item| self.find_plugins(item, is_code)),
            Yaml::Map(entries) => {
                for entry in entries.iter().filter(|entry| entry.key != UNSAFE) {
                    let is_code = super::CONDITIONS.contains(&entry.key.as_str());
                    self.find_plugins(&entry.node, is_code);
                }
            }
        }
    }

    /// Like [`Self::find_plugins`], for one text.
    pub(super) fn find_plugins_in(&mut self, location: &SourceLocation, text: &str, is_code: bool) {
        for (kind, names) in [
            (PluginKind::Filter, filter_names(text, is_code)),
            (PluginKind::Test, test_names(text, is_code)),
            (PluginKind::Lookup, lookup_names(text, is_code)),
        ] {
            names.into_iter().for_each(|name| self.uses_plugin(location, kind, name));
        }
    }

    pub(super) fn uses_plugin(
        &mut self,
        location: &SourceLocation,
        kind: PluginKind,
        name: String,
    ) {
        let plugin = (kind, name);
        if self.python_uses.defined.contains_key(&plugin) || !is_built_in(kind, &plugin.1) {
            self.python_uses.used.entry(plugin).or_default().insert(location.clone());
        }
    }

    /// Asks Python for the plugins that the files use. This comes last, since any role can bring plugins.
    pub(super) fn check_plugins(&mut self) {
        for (plugin, locations) in std::mem::take(&mut self.python_uses.used) {
            let file = self.python_uses.defined.get(&plugin).map(|file| file.display().to_string());
            let (kind, name) = plugin;
            if is_built_in(kind, &name) {
                // Old playbooks have copies of plugins that later became part of Ansible.
                let file = file.unwrap_or_default();
                self.warn_once(format!("{file}: mesoform runs its own {kind} '{name}' instead"));
                continue;
            }
            match (self.options.python.find_plugin(kind, &name), file) {
                (Ok(()), _) => {
                    let text = format!("the {kind} '{name}' runs in Python on this machine");
                    self.python_uses.notes.insert(text, locations);
                }
                (Err(cause), Some(file)) => {
                    let cause = format!("the {kind} '{name}' of {file} cannot run: {cause}");
                    let error = |location| PlaybookError::Other { location, cause: cause.clone() };
                    self.errors.extend(locations.into_iter().map(error));
                }
                // As in Ansible, only a template that is rendered fails.
                (Err(cause), None) => self.warn_once(with_locations(&cause, &locations)),
            }
        }
    }
}
