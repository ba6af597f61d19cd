//! Reads the module of a task and its arguments, in every syntax that Ansible accepts.

use super::{Builder, keywords};
use crate::model::ACTIONS;
use crate::template::is_template;
use crate::words::{self, RAW};
use crate::yaml::{Entry, Node, Yaml};
use crate::{PlaybookError, SourceLocation};
use mesoform_inventory::closest_name;
use serde_json::{Map, Value};

/// The internal argument that holds a template for all arguments, as in `args: '{{ options }}'`.
/// Ansible uses the same name.
pub(crate) const VARIABLE_PARAMS: &str = "_variable_params";

/// Actions that accept words other than `key=value`.
const FREE_FORM: &[&str] = &[
    "add_host",
    "group_by",
    "import_role",
    "import_tasks",
    "include",
    "include_role",
    "include_tasks",
    "include_vars",
    "meta",
    "set_fact",
];

/// A task's module, and its arguments as they are written.
pub(super) struct WrittenCall {
    pub location: SourceLocation,
    /// The module's name as it is written in the playbook.
    pub name_as_written: String,
    /// The module's name without a collection prefix such as `ansible.builtin.`.
    pub name: String,
    pub args: Map<String, Value>,
    /// Whether the task uses `local_action`.
    pub is_local: bool,
}

impl Builder<'_, '_> {
    /// Finds the module: the only key that is not a keyword, or the value of `action`.
    pub(super) fn read_call(&mut self, node: &Node, entries: &[Entry]) -> Option<WrittenCall> {
        let is_keyword = |key: &str| {
            let lists = [keywords::TASK, keywords::INHERITED, keywords::COMMON, keywords::LEGACY];
            key.starts_with("with_") || lists.iter().any(|list| list.contains(&key))
        };
        let mut found: Option<WrittenCall> = None;
        for entry in entries {
            let next = match entry.key.as_str() {
                "action" | "local_action" => self.read_action(entry)?,
                key if is_keyword(key) => continue,
                // If another key is the module, `key` is a misspelt keyword.
                key if !self.is_module(&short_name(key)) && self.has_module(entries) => {
                    let keywords =
                        keywords::TASK.iter().chain(keywords::INHERITED).chain(keywords::COMMON);
                    let closest_name = closest_name(key, keywords.copied());
                    let (location, key) = (entry.location.clone(), key.to_owned());
                    let error =
                        PlaybookError::Keyword { location, key, parent_kind: "task", closest_name };
                    self.loader.errors.push(error);
                    continue;
                }
                key => {
                    let name = short_name(key);
                    let args = self.read_arguments(&entry.node, &name)?;
                    let (location, name_as_written) = (entry.location.clone(), key.to_owned());
                    WrittenCall { location, name_as_written, name, args, is_local: false }
                }
            };
            if let Some(first) = &found {
                self.loader.errors.push(PlaybookError::TwoModules {
                    location: next.location.clone(),
                    first: first.name_as_written.clone(),
                    second: next.name_as_written.clone(),
                });
                return None;
            }
            found = Some(next);
        }
        let Some(mut call) = found else {
            self.loader.errors.push(PlaybookError::NoModule { location: node.location.clone() });
            return None;
        };
        if let Some(args) = node.get("args") {
            match args.value() {
                Value::Object(more) => {
                    for (key, value) in more {
                        call.args.entry(key).or_insert(value);
                    }
                }
                Value::String(text) if is_template(&text) => {
                    call.args.insert(VARIABLE_PARAMS.to_owned(), text.into());
                }
                Value::Null => {}
                _ => self.loader.report_wrong_type(args, "'args'", "a mapping"),
            }
        }
        Some(call)
    }

    /// Reads `action: copy src=a dest=b`, or `action: {module: copy, args: {…}}`.
    fn read_action(&mut self, entry: &Entry) -> Option<WrittenCall> {
        let is_local = entry.key == "local_action";
        let location = entry.location.clone();
        if let Some(text) = entry.node.text() {
            let (name_as_written, rest) = module_and_arguments(text);
            let name = short_name(&name_as_written);
            let args = self.parse_line(rest, &name, &location)?;
            return Some(WrittenCall { location, name_as_written, name, args, is_local });
        }
        let Value::Object(mut map) = entry.node.value() else {
            self.loader.report_wrong_type(&entry.node, "'action'", "a module with its arguments");
            return None;
        };
        let Some(Value::String(text)) = map.remove("module") else {
            self.loader.errors.push(PlaybookError::NoModule { location });
            return None;
        };
        let (name_as_written, rest) = module_and_arguments(&text);
        let name = short_name(&name_as_written);
        let mut args = self.parse_line(rest, &name, &location)?;
        if let Some(Value::Object(more)) = map.remove("args") {
            args.extend(more);
        }
        args.extend(map);
        Some(WrittenCall { location, name_as_written, name, args, is_local })
    }

    /// Reads arguments in any of their forms. `name`: the module.
    fn read_arguments(&mut self, node: &Node, name: &str) -> Option<Map<String, Value>> {
        match &node.yaml {
            Yaml::Map(_) => node.value().as_object().cloned(),
            Yaml::Scalar(Value::Null) => Some(Map::new()),
            Yaml::Scalar(Value::String(text)) => self.parse_line(text, name, &node.location),
            Yaml::Scalar(other) => {
                self.parse_line(&mesoform_modules::text_of(other), name, &node.location)
            }
            // No module accepts a list.
            Yaml::List(_) => {
                self.loader.report_wrong_type(
                    node,
                    &format!("the arguments of '{name}'"),
                    "a mapping or key=value",
                );
                None
            }
        }
    }

    /// Parses the arguments that a module has on one line.
    fn parse_line(
        &mut self,
        text: &str,
        name: &str,
        location: &SourceLocation,
    ) -> Option<Map<String, Value>> {
        if is_template(name) {
            // The line is split when the task runs, since the syntax depends on the module.
            return Some(Map::from_iter([(RAW.to_owned(), text.into())]));
        }
        let args = match split_arguments(text, name) {
            Ok(args) => args,
            Err(cause) => {
                self.loader.report(location, cause);
                return None;
            }
        };
        // An unknown module is reported separately, and may accept any arguments.
        let accepts_free_form =
            is_command(name) || FREE_FORM.contains(&name) || !self.is_module(name);
        let Some(extra) = args.get(RAW).filter(|_| !accepts_free_form) else { return Some(args) };
        let cause = format!(
            "'{}' is not key=value; put quotes around a value with blanks: key=\"a b\"",
            mesoform_modules::text_of(extra).trim()
        );
        let (location, module) = (location.clone(), name.to_owned());
        self.loader.errors.push(PlaybookError::Arguments { location, module, cause });
        None
    }

    fn has_module(&self, entries: &[Entry]) -> bool {
        entries.iter().any(|entry| {
            matches!(entry.key.as_str(), "action" | "local_action")
                || self.is_module(&short_name(&entry.key))
        })
    }

    fn is_module(&self, name: &str) -> bool {
        mesoform_modules::find(name).is_some()
            || ACTIONS.contains(&name)
            || FREE_FORM.contains(&name)
            || self.loader.custom_modules.contains_key(name)
    }
}

/// Splits the arguments that a module has on one line: `src=a dest=b`. A template that is
/// not the value of a key provides a mapping of further arguments.
///
/// # Errors
/// A quote or a template is not closed.
pub(crate) fn split_arguments(line: &str, module: &str) -> Result<Map<String, Value>, String> {
    if is_command(module) {
        return words::command_arguments(line);
    }
    let mut args = words::arguments(line)?;
    let text = args.get(RAW).and_then(Value::as_str);
    // For the other actions with free text, the text is a name, such as that of a file.
    let takes_mapping = !FREE_FORM.contains(&module) || matches!(module, "add_host" | "set_fact");
    let is_whole = |text: &str| args.len() == 1 || (text.starts_with("{{") && text.ends_with("}}"));
    let template = text.filter(|text| is_template(text) && takes_mapping && is_whole(text.trim()));
    if let Some(template) = template.map(|text| Value::from(text.trim())) {
        args.remove(RAW);
        args.insert(VARIABLE_PARAMS.to_owned(), template);
    }
    Ok(args)
}

/// Whether the module takes a command line.
fn is_command(module: &str) -> bool {
    mesoform_modules::find(module).and_then(|module| module.free_form()).is_some()
}

/// Splits the value of `action` into the module's name and its arguments. The name can be a
/// template: old playbooks use `{{ ansible_pkg_mgr }}` or `{{ ansible_service_mgr }}`.
fn module_and_arguments(text: &str) -> (String, &str) {
    let text = text.trim();
    let (name, rest) = text.split_at(end_of_first_word(text));
    let name = match name {
        template if is_template(template) && template.contains("pkg_mgr") => "package",
        template if is_template(template) && template.contains("service_mgr") => "service",
        name => name,
    };
    (name.to_owned(), rest.trim_start())
}

/// The end of the first word. Whitespace inside a template does not end it.
fn end_of_first_word(text: &str) -> usize {
    let mut end = 0;
    loop {
        let blank = text[end..].find(char::is_whitespace).map_or(text.len(), |at| end + at);
        let template = text[end..blank].find("{{").map(|at| end + at);
        match template.and_then(|begin| Some(begin + text[begin..].find("}}")? + 2)) {
            Some(end_of_template) => end = end_of_template,
            None => return blank,
        }
    }
}

/// The module's name without a collection prefix such as `ansible.builtin.`.
pub(crate) fn short_name(name: &str) -> String {
    for collection in ["ansible.builtin.", "ansible.legacy."] {
        if let Some(short) = name.strip_prefix(collection) {
            return short.to_owned();
        }
    }
    match mesoform_modules::find(name) {
        Some(_) => name.rsplit('.').next().unwrap_or(name).to_owned(),
        None => name.to_owned(),
    }
}
