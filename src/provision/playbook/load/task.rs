use super::Builder;
use super::call::{VARIABLE_PARAMS, WrittenCall};
use super::keywords::items_of;
use super::module_defaults::add_module_defaults;
use crate::model::{ACTIONS, Context, Loop, LoopControl};
use crate::python::{MissingModule, PluginKind};
use crate::template::is_template;
use crate::words::RAW;
use crate::yaml::{Entry, Node};
use crate::{Action, PlaybookError, Step, Task};
use mesoform_inventory::closest_name;
use mesoform_modules::to_bool;
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::sync::Arc;

/// The actions of `meta`.
const META: &[&str] = &[
    "clear_facts",
    "clear_host_errors",
    "end_batch",
    "end_host",
    "end_play",
    "end_role",
    "flush_handlers",
    "noop",
    "refresh_inventory",
    "reset_connection",
];

/// The valid arguments of each action that rejects unknown arguments.
const ACTION_ARGUMENTS: &[(&str, &[&str])] = &[
    ("assert", &["fail_msg", "msg", "quiet", "success_msg", "that"]),
    ("debug", &["msg", "var", "verbosity"]),
    ("fail", &["msg"]),
    ("fetch", &["dest", "fail_on_missing", "flat", "src", "validate_checksum", "validate_md5"]),
    ("group_by", &["key", "parents"]),
    (
        "include_vars",
        &[
            "depth",
            "dir",
            "extensions",
            "file",
            "files_matching",
            "hash_behaviour",
            "ignore_files",
            "ignore_unknown_extensions",
            "name",
        ],
    ),
    ("pause", &["echo", "minutes", "prompt", "seconds"]),
    (
        "reboot",
        &[
            "boot_time_command",
            "connect_timeout",
            "msg",
            "post_reboot_delay",
            "pre_reboot_delay",
            "reboot_command",
            "reboot_timeout",
            "search_paths",
            "test_command",
        ],
    ),
    ("set_stats", &["aggregate", "data", "per_host"]),
    ("wait_for_connection", &["connect_timeout", "delay", "sleep", "timeout"]),
];

impl Builder<'_, '_> {
    pub(super) fn read_task(
        &mut self,
        node: &Node,
        entries: &[Entry],
        context: &Context,
    ) -> Vec<Step> {
        let Some(call) = self.read_call(node, entries) else { return Vec::new() };
        match call.name.as_str() {
            "include" | "import_tasks" | "include_tasks" | "import_role" | "include_role" => {
                return self.read_include(node, entries, context, call);
            }
            "import_playbook" => {
                let cause =
                    "import_playbook must be on the level of plays, not in their tasks".to_owned();
                self.loader.report(&call.location, cause);
                return Vec::new();
            }
            _ => {}
        }
        let first_error = self.loader.errors.len();
        if call.name == "set_fact" {
            call.args.keys().for_each(|name| self.loader.check_variable_name(name, &call.location));
        }
        let mut searched = Cow::Borrowed(context);
        if let Some(names) = node.get("collections") {
            searched.to_mut().settings.insert("collections".to_owned(), names.value());
        }
        let action = self.resolve_action(&call, &searched);
        let task = self.build_task(node, entries, context, call, action);
        // Errors in a task do not stop the run if the task may be skipped, or if it may fail.
        let may_be_skipped = !task.when.is_empty() || !task.is_selected || may_fail(&task, context);
        if may_be_skipped {
            self.downgrade_errors_to_warnings(first_error);
        }
        self.check_action_arguments(&task, may_be_skipped);
        self.check_template_file(&task);
        if let Some(name) = &task.register {
            self.loader.check_variable_name(name, &task.location);
        }
        vec![self.add_task(task)]
    }

    pub(super) fn add_task(&mut self, task: Task) -> Step {
        self.program.tasks.push(Arc::new(task));
        Step::Task(self.program.tasks.len() - 1)
    }

    /// Finds the module or action.
    fn resolve_action(&mut self, call: &WrittenCall, context: &Context) -> Action {
        let name = call.name.clone();
        if is_template(&name) {
            return Action::Template(name);
        }
        if let Some(action) = self.overriding_action(call, context) {
            return action;
        }
        let is_builtin = call.name_as_written.starts_with("ansible.builtin.");
        match self.loader.custom_modules.get(&name).filter(|_| !is_builtin).copied() {
            Some(true) => return self.python_action(call, context),
            Some(false) => return Action::Custom(name),
            None => {}
        }
        if name == "meta" {
            self.check_meta(call);
        }
        if ACTIONS.contains(&name.as_str()) {
            return Action::Module(name);
        }
        if mesoform_modules::find(&name).is_none() {
            return self.python_action(call, context);
        }
        Action::Module(name)
    }

    /// Turns errors about modules and their arguments into warnings, starting at index
    /// `first_error`. As in Ansible, these errors do not matter if a condition or the tags skip the
    /// task, for example a task for Windows.
    fn downgrade_errors_to_warnings(&mut self, first_error: usize) {
        for error in self.loader.errors.split_off(first_error) {
            let name = match &error {
                PlaybookError::Module { name, missing, .. } if is_ansible_module(name, missing) => {
                    name
                }
                PlaybookError::CustomModule { name, .. } => name,
                PlaybookError::Arguments { .. } => {
                    self.loader.warn_once(format!("{error}. The task fails if it runs"));
                    continue;
                }
                _ => {
                    self.loader.errors.push(error);
                    continue;
                }
            };
            if self.loader.missing_modules.insert(name.clone()) {
                let warning = format!("{error}. Tasks with this module fail if they run");
                self.loader.warnings.push(warning);
            }
        }
    }

    /// Checks those arguments of a module that contain no templates. `args` includes the
    /// `module_defaults`.
    fn check_arguments(&mut self, call: &WrittenCall, action: &Action, args: &Map<String, Value>) {
        let Action::Module(name) = action else { return };
        let module = mesoform_modules::find(name).filter(|_| !ACTIONS.contains(&name.as_str()));
        let declared =
            module.iter().flat_map(|module| module.arguments().iter().copied().flatten());
        for argument in
            declared.filter(|it| it.is_ignored && args.keys().any(|name| it.has_name(name)))
        {
            let WrittenCall { location, name_as_written, .. } = call;
            self.loader.warn_once(format!(
                "{location}: {name_as_written}: '{}' has no effect",
                argument.name
            ));
        }
        // The operator's machine reads these arguments as they are written.
        for name in ["copy_links", "decrypt", "local_follow"] {
            if module.is_some() && args.get(name).and_then(Value::as_str).is_some_and(is_template) {
                let location = &call.location;
                self.loader.warn_once(format!(
                    "{location}: a template in '{name}' has no effect; write true or false"
                ));
            }
        }
        let Some(module) = module.filter(|_| !args.contains_key(VARIABLE_PARAMS)) else { return };
        for cause in self.argument_errors(call, module, args) {
            let (location, module) = (call.location.clone(), call.name_as_written.clone());
            self.loader.errors.push(PlaybookError::Arguments { location, module, cause });
        }
    }

    /// Reports unknown arguments of actions such as `debug`. Ansible 1.9 ignored them.
    fn check_action_arguments(&mut self, task: &Task, may_be_skipped: bool) {
        let Action::Module(action) = &task.action else { return };
        let Some((_, known)) = ACTION_ARGUMENTS.iter().find(|(name, _)| name == action) else {
            return;
        };
        let is_known = |name: &str| {
            known.contains(&name) || [RAW, VARIABLE_PARAMS].contains(&name) || is_template(name)
        };
        let Task { location, action_as_written, .. } = task;
        for name in task.args.keys().filter(|name| !is_known(name)) {
            let closest = closest_name(name, known.iter().copied());
            let hint = closest.map(|name| format!("; did you mean '{name}'?")).unwrap_or_default();
            if may_be_skipped || self.is_legacy_dialect() {
                self.loader.warn_once(format!(
                    "{location}: {action_as_written}: '{name}' has no effect{hint}"
                ));
            } else {
                let cause = format!("unsupported parameter for ({action}) module: {name}{hint}");
                let (location, module) = (location.clone(), action_as_written.clone());
                self.loader.errors.push(PlaybookError::Arguments { location, module, cause });
            }
        }
    }

    fn check_meta(&mut self, call: &WrittenCall) {
        let Some(text) = call.args.get(RAW).map(mesoform_modules::text_of) else { return };
        let name = text.trim();
        if is_template(name) || META.contains(&name) {
            return;
        }
        let WrittenCall { location, name_as_written, .. } = call;
        // This is an error even if the task has a condition, since the interpreter would
        // silently ignore an unknown action.
        self.loader.report(location, format!("{name_as_written}: there is no action '{name}'"));
    }

    /// Creates the task with its own and its inherited keywords.
    pub(super) fn build_task(
        &mut self,
        node: &Node,
        entries: &[Entry],
        context: &Context,
        call: WrittenCall,
        action: Action,
    ) -> Task {
        let mut inner = self.inner_context(entries, node, context);
        if call.is_local {
            inner.settings.insert("delegate_to".to_owned(), json!("localhost"));
        }
        for keyword in ["async", "poll"] {
            inner.settings.extend(node.get(keyword).map(|node| (keyword.to_owned(), node.value())));
        }
        let text = |key: &str| {
            node.get(key)
                .map(Node::value)
                .filter(|v| !v.is_null())
                .map(|v| mesoform_modules::text_of(&v))
        };
        let value = |key: &str| node.get(key).map(Node::value).filter(|value| !value.is_null());
        let condition = |key: &str| value(key).filter(|condition| *condition != json!([]));
        let mut args = call.args.clone();
        if !matches!(action, Action::Python(_) | Action::Plugin(_)) {
            add_module_defaults(&mut args, &call.name, &inner.module_defaults);
        }
        self.add_python_defaults(&mut args, &call, &action, &inner.module_defaults);
        self.remove_ignored_arguments(&call, &action, &mut args);
        self.enable_md5_in_result(&action, &mut args);
        let first_file = self.read_first_available_file(node, &mut args);
        self.check_arguments(&call, &action, &args);
        self.check_tags(&inner.tags, &node.location);
        let is_selected = self.loader.options.tags.selects(&inner.tags);
        let loop_spec = self.read_loop(node, entries).or(first_file);
        if let Some(loop_spec) = &loop_spec {
            self.find_bare_variable(&node.location, loop_spec, &inner);
        }
        Task {
            location: node.location.clone(),
            name: text("name"),
            action,
            action_as_written: call.name_as_written,
            args,
            role: inner.role,
            loop_spec,
            register: text("register"),
            changed_when: condition("changed_when"),
            failed_when: condition("failed_when"),
            until: condition("until"),
            retries: value("retries"),
            delay: value("delay"),
            notify: inner.notify,
            listen: items_of(value("listen")),
            when: inner.when,
            vars: inner.vars,
            params: inner.params,
            environment: inner.environment,
            tags: inner.tags,
            is_selected,
            settings: inner.settings,
            is_implicit: false,
            outer: None,
        }
    }

    fn read_loop(&mut self, node: &Node, entries: &[Entry]) -> Option<Loop> {
        let control = node.get("loop_control").map(|control| {
            let text =
                |key: &str| control.get(key).map(|node| mesoform_modules::text_of(&node.value()));
            LoopControl {
                loop_var: text("loop_var"),
                index_var: text("index_var"),
                label: control.get("label").map(Node::value),
                pause: control.get("pause").map(Node::value),
                extended: control.get("extended").map(Node::value).unwrap_or_default(),
                extended_allitems: control
                    .get("extended_allitems")
                    .map(Node::value)
                    .unwrap_or_default(),
                break_when: control
                    .get("break_when")
                    .map(Node::value)
                    .filter(|it| !it.is_null() && *it != json!([])),
            }
        });
        let control = control.unwrap_or_default();
        if let Some(items) = node.get("loop").filter(|items| !items.value().is_null()) {
            return Some(Loop { lookup: None, items: items.value(), control });
        }
        let entry = entries.iter().find(|entry| entry.key.starts_with("with_"))?;
        let lookup = entry.key.strip_prefix("with_").unwrap_or_default().to_owned();
        self.loader.uses_plugin(&entry.node.location, PluginKind::Lookup, lookup.clone());
        // Keep the items as written: old versions of Ansible treat a name without braces as a
        // variable if that variable is defined when the task runs.
        Some(Loop { lookup: Some(lookup), items: entry.node.value(), control })
    }
}

/// Whether the playbook goes on if the task fails.
fn may_fail(task: &Task, context: &Context) -> bool {
    let ignores =
        task.settings.get("ignore_errors").is_some_and(|value| to_bool(value) != Some(false));
    ignores || task.failed_when.is_some() || context.is_rescued
}

/// Whether `name` is, or may be, an Ansible module that mesoform lacks. Other unknown names are
/// considered typos.
fn is_ansible_module(name: &str, missing: &MissingModule) -> bool {
    match name.rsplit_once('.') {
        _ if matches!(missing, MissingModule::NoCollection(_) | MissingModule::Unusable(_)) => true,
        None | Some(("ansible.builtin" | "ansible.legacy", _)) => {
            mesoform_modules::substitute(name).is_some()
        }
        Some(_) => true,
    }
}
