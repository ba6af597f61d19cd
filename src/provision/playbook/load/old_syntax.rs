//! Recognises playbooks for old versions of Ansible by expressions that current versions refuse, or
//! read as plain text. Also removes arguments that only old versions accept, and adds arguments
//! that were enabled by default in old versions.

use super::call::WrittenCall;
use super::{Builder, CONDITIONS, Loader};
use crate::model::{Context, LoopControl, inner_list_count};
use crate::template::{is_template, old_filter};
use crate::yaml::{Node, Yaml};
use crate::{Action, Dialect, Loop, SourceLocation, Task};
use serde_json::{Map, Value};
use std::sync::Arc;

/// The `with_*` lookups that iterate over a list or dictionary. Others, such as `with_fileglob`,
/// take plain strings, so a string there does not indicate a variable without braces.
const VALUE_LOOKUPS: &[&str] = &[
    "dict",
    "flattened",
    "indexed_items",
    "items",
    "nested",
    "random_choice",
    "subelements",
    "together",
];

/// Variables that each host has.
const COMMON_VARIABLES: &[&str] = &["group_names", "groups", "hostvars", "play_hosts"];

/// Arguments that Ansible 1.9 to 2.7 accepted for all modules that write files. Modules that did
/// not use them ignored them.
const FILE_ARGUMENTS: &[&str] = &[
    "backup",
    "content",
    "delimiter",
    "directory_mode",
    "follow",
    "force",
    "regexp",
    "remote_src",
    "src",
];

impl Loader<'_> {
    /// Reports Jinja2 tests that are used as filters, such as `result|failed`. `is_code` is true if
    /// the strings in `node` are expressions without `{{ }}`.
    pub(super) fn find_old_filters(&mut self, node: &Node, is_code: bool) {
        match &node.yaml {
            Yaml::Scalar(value) => {
                let filter = value.as_str().and_then(|text| old_filter(text, is_code));
                let Some(name) = filter else { return };
                let location = &node.location;
                match self.options.dialect {
                    Some(Dialect::Modern) => self.record_old_syntax(location, &format!("the filter '{name}'")),
                    Some(Dialect::Legacy) => {}
                    // Current playbooks have such filters in tasks that never run.
                    None => self.warn_once(format!(
                        "{location}: Ansible 2.9 removed the filter '{name}'; write 'is {name}', or use --dialect legacy for a playbook of that time"
                    )),
                }
            }
            Yaml::List(items) => items.iter().for_each(|item| self.find_old_filters(item, is_code)),
            Yaml::Map(entries) => {
                for entry in entries {
                    self.find_old_filters(&entry.node, CONDITIONS.contains(&entry.key.as_str()));
                }
            }
        }
    }
}

impl Builder<'_, '_> {
    /// Whether the playbook is for old versions of Ansible. False while the dialect is being detected.
    pub(super) fn is_legacy_dialect(&self) -> bool {
        // Files that are included during the run belong to a program whose dialect is known.
        let dialects = [self.loader.options.dialect, Some(self.program.dialect)];
        dialects.contains(&Some(Dialect::Legacy))
    }

    /// Removes arguments that old versions ignored, and warns of them.
    pub(super) fn remove_ignored_arguments(
        &mut self,
        call: &WrittenCall,
        action: &Action,
        args: &mut Map<String, Value>,
    ) {
        let Action::Module(name) = action else { return };
        let module = mesoform_modules::find(name).filter(|_| self.is_legacy_dialect());
        let Some(module) = module else { return };
        let has = |name: &str| {
            let mut known = module.arguments().iter().copied().flatten();
            known.any(|argument| argument.has_name(name))
        };
        // The argument `seuser` identifies the modules that write files.
        if !has("seuser") {
            return;
        }
        for name in FILE_ARGUMENTS.iter().copied() {
            if !has(name) && args.shift_remove(name).is_some() {
                let WrittenCall { location, name_as_written, .. } = call;
                self.loader
                    .warn_once(format!("{location}: {name_as_written}: '{name}' has no effect"));
            }
        }
    }

    /// Adds the argument for the MD5 sum, which `stat` returned by default until Ansible 2.4.
    pub(super) fn enable_md5_in_result(&self, action: &Action, args: &mut Map<String, Value>) {
        let is_stat = matches!(action, Action::Module(name) if name == "stat");
        if is_stat && self.is_legacy_dialect() {
            args.entry("get_md5").or_insert(Value::Bool(true));
        }
    }

    /// The loop for the keyword `first_available_file` of Ansible 1.9, which names the source of `copy` and `template`.
    pub(super) fn read_first_available_file(
        &mut self,
        task: &Node,
        args: &mut Map<String, Value>,
    ) -> Option<Loop> {
        let files = task.get("first_available_file")?;
        self.loader.record_old_syntax(&files.location, "'first_available_file'");
        args.insert("src".to_owned(), "{{ item }}".into());
        let lookup = Some("first_found".to_owned());
        Some(Loop { lookup, items: files.value(), control: LoopControl::default() })
    }

    /// Records a loop that names a variable without braces. Current versions of Ansible treat the name as a string.
    pub(super) fn find_bare_variable(
        &mut self,
        location: &SourceLocation,
        loop_spec: &Loop,
        context: &Context,
    ) {
        let Some(lookup) = loop_spec.lookup.as_deref() else { return };
        if self.loader.options.dialect == Some(Dialect::Modern) || !VALUE_LOOKUPS.contains(&lookup)
        {
            return;
        }
        let texts = match &loop_spec.items {
            Value::Array(items) => &items[..items.len().min(inner_list_count(lookup))],
            one => std::slice::from_ref(one),
        };
        let mut names = texts.iter().filter_map(Value::as_str).filter(|text| !is_template(text));
        if names.any(|name| self.may_be_set(name, context)) {
            let what = format!("a variable without braces in 'with_{lookup}'");
            self.loader.record_old_syntax(location, &what);
        }
    }

    /// Whether the first name in a path such as `result.stdout_lines` may be a defined variable
    /// when the task runs.
    fn may_be_set(&self, path: &str, context: &Context) -> bool {
        let name = path.split(['.', '[']).next().unwrap_or_default();
        let is_set_by = |task: &Arc<Task>| match task.action.name() {
            // These tasks read their files during the run, so they may set any variable.
            "include_vars" | "vars_files" => true,
            "set_fact" if task.args.contains_key(name) => true,
            _ => task.register.as_deref() == Some(name),
        };
        let options = self.loader.options;
        let role_vars = self.program.roles.iter().flat_map(|role| [&role.defaults, &role.vars]);
        let vars = self.early_vars(context).into_iter().chain([&options.extra_vars]);
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_');
        is_name
            && (name.starts_with("ansible_")
                || COMMON_VARIABLES.contains(&name)
                || options.inventory_names.contains(name)
                || vars.chain(role_vars).any(|vars| vars.contains_key(name))
                || self.program.tasks.iter().any(is_set_by))
    }
}
