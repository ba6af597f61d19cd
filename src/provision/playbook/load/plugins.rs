//! Refuses playbooks that use custom filter or lookup plugins, since mesoform cannot run Python
//! plugins.

use super::Loader;
use super::files::files_below;
use crate::template::{filter_names, is_filter, lookup_names};
use crate::yaml::{Node, Yaml};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The files of Python plugins, by the names that they define.
#[derive(Default)]
pub(super) struct PythonPlugins {
    filters: BTreeMap<String, PathBuf>,
    lookups: BTreeMap<String, PathBuf>,
}

impl PythonPlugins {
    /// Adds the plugins in the folder of a playbook or role.
    pub fn add_folder(&mut self, folder: &Path) {
        let is_python = |path: &Path| path.extension().is_some_and(|extension| extension == "py");
        let files = |name: &str| files_below(&folder.join(name), 1, &is_python);
        for file in files("filter_plugins") {
            let source = std::fs::read_to_string(&file).unwrap_or_default();
            // Old playbooks have copies of filters that later became part of Ansible.
            let names = defined_filters(&source).filter(|name| !is_filter(name));
            self.filters.extend(names.map(|name| (name.to_owned(), file.clone())));
        }
        for file in files("lookup_plugins") {
            let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            self.lookups.insert(name, file);
        }
    }
}

/// The names of a plugin's filters. Takes the quoted words after `def filters` in the Python
/// source, since that method returns a dictionary of the filters by name.
fn defined_filters(source: &str) -> impl Iterator<Item = &str> {
    let (_, method) = source.split_once("def filters").unwrap_or_default();
    let is_name = |text: &&str| text.chars().all(|c| c.is_alphanumeric() || c == '_');
    method.split(['\'', '"']).filter(|text| !text.is_empty()).filter(is_name)
}

impl Loader<'_> {
    /// Reports each use of a Python plugin. `is_code` is true if the strings in `node` are
    /// expressions without `{{ }}`.
    pub(super) fn refuse_python_plugins(&mut self, node: &Node, is_code: bool) {
        if self.python_plugins.filters.is_empty() && self.python_plugins.lookups.is_empty() {
            return;
        }
        match &node.yaml {
            Yaml::Scalar(value) => {
                let text = value.as_str().unwrap_or_default();
                for name in filter_names(text, is_code) {
                    self.refuse_filter(node, &name);
                }
                for name in lookup_names(text, is_code) {
                    self.refuse_lookup(node, &name);
                }
            }
            Yaml::List(items) => {
                items.iter().for_each(|item| self.refuse_python_plugins(item, is_code));
            }
            Yaml::Map(entries) => {
                for entry in entries {
                    if let Some(name) = entry.key.strip_prefix("with_") {
                        self.refuse_lookup(&entry.node, name);
                    }
                    let is_code = super::CONDITIONS.contains(&entry.key.as_str());
                    self.refuse_python_plugins(&entry.node, is_code);
                }
            }
        }
    }

    fn refuse_filter(&mut self, node: &Node, name: &str) {
        let Some(file) = self.python_plugins.filters.get(name) else { return };
        let cause = format!(
            "the filter '{name}' is a Python plugin ({}), which mesoform cannot run; use the filters of Ansible instead",
            file.display()
        );
        self.report_unsupported(node, name, cause);
    }

    fn refuse_lookup(&mut self, node: &Node, name: &str) {
        let Some(file) = self.python_plugins.lookups.get(name) else { return };
        let cause = format!(
            "the lookup '{name}' is a Python plugin ({}), which mesoform cannot run; call a script with the lookup 'pipe'",
            file.display()
        );
        self.report_unsupported(node, name, cause);
    }

    fn report_unsupported(&mut self, node: &Node, name: &str, cause: String) {
        let (location, name) = (node.location.clone(), name.to_owned());
        self.errors.push(crate::PlaybookError::CustomModule { location, name, cause });
    }
}
