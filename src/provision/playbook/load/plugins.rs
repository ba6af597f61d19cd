//! Finds the filters, tests and lookups that are not built in, lists all that needs Python, and reports plugins that
//! do not run.

use super::files::search;
use super::{Builder, Loader};
use crate::local::search_folders;
use crate::python::PluginKind;
use crate::template::is_built_in;
use crate::yaml::{Node, UNSAFE, Yaml};
use crate::{Dialect, PlaybookError, SourceLocation, Task};
use mesoform_jinja::UsedNames;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The number of locations that a message lists.
const MAX_LOCATIONS: usize = 5;

/// A plugin with one of these names would take part in all tasks.
const NOT_REPLACEABLE: [(&str, &[&str]); 4] = [
    ("action", &["normal"]),
    ("become", &["su", "sudo"]),
    ("connection", &["local", "ssh"]),
    ("strategy", &["free", "linear"]),
];

type Plugin = (PluginKind, String);
type Locations = BTreeSet<SourceLocation>;

/// The parts of the playbooks that need Python.
#[derive(Default)]
pub(super) struct PythonUses {
    /// The plugins that templates use.
    used: BTreeMap<Plugin, Locations>,
    /// The uses of Python, by the sentence that describes them.
    notes: BTreeMap<String, Locations>,
}

impl PythonUses {
    /// One line for each use of Python, in the order of the files.
    pub fn notes(&self) -> Vec<String> {
        let mut notes: Vec<_> = self.notes.iter().map(|(text, at)| (at, text)).collect();
        notes.sort();
        notes.into_iter().map(|(locations, text)| with_locations(text, locations)).collect()
    }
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

    pub(super) fn runs_action_plugin(&mut self, location: &SourceLocation, name: &str) {
        let text = format!("the action plugin '{name}' runs in Python on this machine");
        self.python_uses.notes.entry(text).or_default().insert(location.clone());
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
        self.options.python.trust_text(text);
        let UsedNames { filters, tests, lookups } = UsedNames::of(text, is_code);
        for (kind, names) in [
            (PluginKind::Filter, filters),
            (PluginKind::Test, tests),
            (PluginKind::Lookup, lookups),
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
        self.python_uses.used.entry((kind, name)).or_default().insert(location.clone());
    }

    /// Vars plugins are selected before the run, so a role that is included later cannot add to the `known` ones.
    pub(super) fn refuse_new_vars_plugins(
        &mut self,
        known: &BTreeMap<String, PathBuf>,
        location: &SourceLocation,
    ) {
        for (name, file) in self.options.python.own_plugins("vars") {
            if !known.contains_key(&name) {
                let cure = "move it beside the playbook, or use import_role";
                self.report(
                    location,
                    format!("{} cannot run for an included role; {cure}", file.display()),
                );
            }
        }
    }

    /// Reports the plugins that Ansible would run, and mesoform does not.
    fn check_unsupported_plugins(&mut self) {
        let (python, settings) = (&self.options.python, &self.options.settings.plugins);
        let start_of = |file: &Path| SourceLocation::new(&file.into(), 1, 1);
        for file in python.own_plugins("callback").values() {
            self.warn_once(format!("{}: callback plugins do not run", file.display()));
        }
        for (kind, names) in NOT_REPLACEABLE {
            for (name, file) in python.own_plugins(kind) {
                if names.contains(&name.as_str()) {
                    let cause =
                        format!("the {kind} plugin '{name}' cannot be replaced; remove this file");
                    self.report(&start_of(&file), cause);
                }
            }
        }
        for name in &settings.jinja2_extensions {
            let cause = format!("the Jinja2 extension {name} is not supported");
            match name.strip_prefix("jinja2.ext.") {
                Some("do" | "loopcontrols") => {}
                // These only add tags and functions.
                Some(_) => self.warn_once(format!("{cause}; templates that use it fail")),
                None => {
                    let cause = format!("{cause}; remove it from jinja2_extensions");
                    self.report(&start_of(Path::new("ansible.cfg")), cause);
                }
            }
        }
    }

    /// Asks Python for the plugins that the files use. This comes last, since any role can bring plugins.
    pub(super) fn check_plugins(&mut self) {
        self.check_unsupported_plugins();
        let own = self.options.python.own_template_plugins();
        for (plugin, locations) in std::mem::take(&mut self.python_uses.used) {
            let file = own.get(&plugin).map(|file| file.display().to_string());
            let (kind, name) = plugin;
            let is_built_in = is_built_in(kind, &name);
            if is_built_in && file.is_none() {
                continue;
            }
            if is_built_in && self.options.dialect == Some(Dialect::Legacy) {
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
