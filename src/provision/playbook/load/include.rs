//! Includes and imports. The files of `import_tasks` and `import_role` are read before the run.
//! `include_tasks` and `include_role` become tasks: their files are read during the run, and only
//! checked before the run. The `include` of old Ansible versions means `include_tasks` if it has a
//! loop or if its file name is not known before the run. Otherwise it means `import_tasks`.

use super::call::WrittenCall;
use super::keywords::{INHERITED, items_of, tags_of};
use super::role_entry::RoleEntry;
use super::{Builder, LoadOptions, Loader, MAX_DEPTH, is_supported};
use crate::local::replaced_plugins;
use crate::model::{Context, Vars};
use crate::template::{OMIT, is_template, unsafe_value};
use crate::words::RAW;
use crate::yaml::{Entry, Node};
use crate::{
    Action, Block, Dialect, PlaybookError, PlaybookErrors, Program, Role, SourceLocation, Step,
    Task,
};
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const ROLE_ARGUMENTS: &[&str] = &[
    "allow_duplicates",
    "apply",
    "defaults_from",
    "handlers_from",
    "name",
    "public",
    "rolespec_validate",
    "tasks_from",
    "vars_from",
];

impl Builder<'_, '_> {
    pub(super) fn read_include(
        &mut self,
        node: &Node,
        entries: &[Entry],
        context: &Context,
        mut call: WrittenCall,
    ) -> Vec<Step> {
        if call.name == "include" {
            self.loader.record_old_syntax(&call.location, "the task 'include'");
            collect_old_vars(&mut call.args);
        }
        let is_role = call.name.ends_with("_role");
        let key = if is_role { "name" } else { "file" };
        if is_role && let Some(name) = call.args.remove("role") {
            // `role` is an alias of `name`.
            call.args.entry(key).or_insert(name);
        }
        let known = if is_role { ROLE_ARGUMENTS } else { &["apply", "file", "tags", "vars"] };
        for name in call.args.keys().filter(|name| *name != RAW && !known.contains(&name.as_str()))
        {
            let WrittenCall { location, name_as_written, .. } = &call;
            self.loader.warn_once(format!(
                "{location}: {name_as_written}: '{name}' has no effect; set variables with 'vars'"
            ));
        }
        let name = call.args.get(key).or_else(|| call.args.get(RAW)).map(text_of);
        let name = name.map(|name| name.trim().to_owned()).filter(|name| !name.is_empty());
        let Some(name) = name else {
            self.loader.report(&call.location, format!("{} needs a {key}", call.name_as_written));
            return Vec::new();
        };
        let has_loop =
            entries.iter().any(|entry| entry.key == "loop" || entry.key.starts_with("with_"));
        // A name that depends on role defaults is not static, since an inventory can override them.
        let is_name_static = || {
            let play_vars: Vec<_> =
                std::iter::once(&self.program.vars).chain(&context.vars).collect();
            self.loader.render_early(&name, &play_vars).is_ok()
        };
        let is_dynamic = match call.name.as_str() {
            "include" => has_loop || !is_name_static(),
            name => name.starts_with("include_"),
        };
        if is_dynamic {
            let kind = if is_role { "include_role" } else { "include_tasks" };
            call.args.insert(key.to_owned(), name.clone().into());
            call.args.remove(RAW);
            // As in Ansible, the title of an unnamed task contains the role's name.
            let title = format!("{} : {name}", call.name_as_written);
            let mut task =
                self.build_task(node, entries, context, call, Action::Module(kind.to_owned()));
            task.name = task.name.or_else(|| is_role.then_some(title));
            task.outer = Some(Arc::new(context.clone()));
            self.check_included(&task, &name);
            return vec![self.add_task(task)];
        }
        let alternative = if is_role { "include_role" } else { "include_tasks" };
        if has_loop {
            let cause = format!(
                "{} cannot have a loop, since it is read before the run; use {alternative}",
                call.name_as_written
            );
            self.loader.report(&call.location, cause);
            return Vec::new();
        }
        let mut inner = self.inner_context(entries, node, context);
        if let Some(Value::Object(vars)) = call.args.get("vars") {
            inner.vars.push(Arc::new(vars.clone()));
        }
        // Ansible 1.9 accepted tags on the same line: `include: f.yml tags=a,b`.
        let tags = call.args.get("tags").map(text_of).unwrap_or_default();
        inner.tags.extend(tags.split(',').filter(|tag| !tag.is_empty()).map(str::to_owned));
        let of_role = self.role_magic_vars(&inner);
        let vars = [&self.early_vars(&inner)[..], &[&of_role]].concat();
        let mut rendered = self.loader.render_early(&name, &vars);
        // Arguments such as `tasks_from` can have templates, too.
        for value in call.args.values_mut().filter(|_| is_role) {
            match self.loader.early_value(value, &vars) {
                Ok(new) => *value = new,
                Err(error) => rendered = Err(error),
            }
        }
        call.args.retain(|_, value| value != OMIT);
        match rendered {
            Ok(name) if is_role => {
                let vars = node.get("vars").map(Node::value);
                self.import_role(name, &call, vars, &inner)
            }
            Ok(name) => {
                let folders = self.task_folders(&call.location, inner.role);
                self.import_tasks(&name, &folders, &call.location, &inner)
            }
            Err(error) => {
                let cause = format!(
                    "the name '{name}' must be known before the run: {error}; use {alternative}"
                );
                self.loader.report(&call.location, cause);
                Vec::new()
            }
        }
    }

    /// Reads what a task will include during the run, to find missing modules, wrong arguments and
    /// old syntax before any host changes. Other errors are reported only during the run, since an
    /// earlier task may create or download the files.
    fn check_included(&mut self, task: &Task, name: &str) {
        let SourceLocation { file, line, column } = &task.location;
        let task_location = (file.canonicalize().unwrap_or_default(), *line, *column);
        let checked = self.loader.checked_includes.as_mut();
        // Check each including task only once, since a file can include itself.
        if is_template(name) || !checked.is_some_and(|checked| checked.insert(task_location)) {
            return;
        }
        let (program, custom_modules) = (self.program.clone(), self.loader.custom_modules.clone());
        let vars_plugins = self.loader.options.python.own_plugins("vars");
        let first_error = self.loader.errors.len();
        let context = context_of_included(task, &self.program, self.loader);
        match task.action.name() {
            "include_role" => self.read_role_of_task(task, &task.args, &context),
            _ => self.read_file_of_task(task, name, &context),
        };
        self.program = program;
        // An included role might not run, so its custom modules must not replace built-in modules
        // in later tasks.
        self.loader
            .custom_modules
            .retain(|name, _| custom_modules.contains_key(name) || !is_supported(name));
        let may_be_skipped = !task.when.is_empty() || !task.is_selected || task.loop_spec.is_some();
        for error in self.loader.errors.split_off(first_error) {
            use PlaybookError::{Arguments, CustomModule, Module};
            match error {
                Arguments { .. } | Module { .. } | CustomModule { .. } if may_be_skipped => {
                    self.loader.warn_once(format!("{error}. Including this file fails"));
                }
                Arguments { .. } | Module { .. } | CustomModule { .. } => {
                    self.loader.errors.push(error)
                }
                _ => {}
            }
        }
        self.loader.refuse_new_vars_plugins(&vars_plugins, &task.location);
    }

    /// Reads the file of a task `include_tasks`.
    fn read_file_of_task(&mut self, task: &Task, name: &str, context: &Context) -> Vec<Step> {
        let mut folders = self.task_folders(&task.location, context.role);
        // As in Ansible, `include_tasks` in a subfolder of a role's tasks first looks in the role's
        // `tasks` folder.
        let including_folder = std::path::absolute(&folders[0]).unwrap_or_default();
        if context.role.is_some() && including_folder.starts_with(&folders[1]) {
            folders.swap(0, 1);
        }
        self.import_tasks(name, &folders, &task.location, context)
    }

    /// Reads the role of a task `include_role`.
    fn read_role_of_task(
        &mut self,
        task: &Task,
        args: &Map<String, Value>,
        context: &Context,
    ) -> Vec<Step> {
        let name = args.get("name").map(text_of).unwrap_or_default();
        let vars = task.own_vars().last().map(|vars| Value::Object((**vars).clone()));
        let is_public = self.loader.options.settings.explicit("DEFAULT_PRIVATE_ROLE_VARS")
            == Some(&Value::Bool(false));
        let mut entry = RoleEntry::included(name, args, task.location.clone(), vars, is_public);
        if let Some(spec) = task.loop_spec.as_ref().filter(|_| entry.may_repeat == Some(false)) {
            // The loop variable is part of the role's identity, so the role runs for each item.
            entry.keywords = json!([entry.keywords, spec.items]);
            entry.may_repeat = Some(true);
        }
        self.read_included_role(entry, context)
    }

    /// Reads the role of a task `import_role`. `vars`: the task's own variables.
    fn import_role(
        &mut self,
        name: String,
        call: &WrittenCall,
        vars: Option<Value>,
        context: &Context,
    ) -> Vec<Step> {
        let is_public = !self.loader.options.settings.is_on("DEFAULT_PRIVATE_ROLE_VARS");
        let entry = RoleEntry::included(name, &call.args, call.location.clone(), vars, is_public);
        self.read_included_role(entry, context)
    }

    /// Reads a role that a task names.
    fn read_included_role(&mut self, entry: RoleEntry, context: &Context) -> Vec<Step> {
        let parents = self.with_parents(context.role);
        let is_public = entry.is_public;
        let mut context = context.clone();
        // As in Ansible, the parameters of the including role have priority over the task's variables.
        let including = context.role.filter(|_| !self.is_legacy_dialect());
        let params = including.map(|role| Arc::clone(&self.program.roles[role].params));
        context.params.extend(params.filter(|params| !params.is_empty()));
        let Some((role, step)) = self.read_role(entry, &context, &parents) else {
            return Vec::new();
        };
        self.program.public_roles.extend(is_public.then_some(role));
        step.into_iter().collect()
    }

    /// Reads the file that a task at `location` names, from the first of these folders that has it.
    fn import_tasks(
        &mut self,
        name: &str,
        folders: &[PathBuf],
        location: &SourceLocation,
        context: &Context,
    ) -> Vec<Step> {
        match self.loader.find(name, folders, location) {
            Some(path) => self.read_task_file(&path, context, location),
            None => Vec::new(),
        }
    }

    /// The variables for rendering file and role names before the run. Later ones have priority.
    pub(super) fn early_vars<'a>(&'a self, context: &'a Context) -> Vec<&'a Vars> {
        let roles = self.with_parents(context.role);
        let roles = roles.iter().rev().filter_map(|role| self.program.role_with_vars(*role));
        let roles: Vec<&Role> = roles.map(|role| &**role).collect();
        let of_play = [&self.program.vars, &self.program.file_vars];
        let defaults = roles.iter().map(|role| &role.defaults);
        let vars = roles.iter().flat_map(|role| [&role.entry_vars, &role.vars]);
        let own = roles.last().map(|role| &role.entry_vars);
        let vars = vars.chain(own);
        defaults.chain(of_play).chain(vars).chain(&context.vars).chain(&context.params).collect()
    }

    fn role_magic_vars(&self, context: &Context) -> Vars {
        let role = context.role.and_then(|role| self.program.roles.get(role));
        let vars = role.into_iter().flat_map(|role| {
            [
                ("role_name", role.short_name().to_owned()),
                ("role_path", role.path.display().to_string()),
            ]
        });
        Arc::new(vars.map(|(name, text)| (name.to_owned(), unsafe_value(text.into()))).collect())
    }

    /// The folders that are searched for a file with tasks.
    fn task_folders(&self, location: &SourceLocation, role: Option<usize>) -> Vec<PathBuf> {
        let mut folders = vec![location.folder().to_owned()];
        let role = role.and_then(|role| self.program.roles.get(role));
        folders.extend(role.iter().flat_map(|role| [role.path.join("tasks"), role.path.clone()]));
        folders
            .extend([self.program.playbook_dir.clone(), self.program.playbook_dir.join("tasks")]);
        folders
    }

    /// Reads a file with tasks.
    pub(super) fn read_task_file(
        &mut self,
        path: &Path,
        context: &Context,
        location: &SourceLocation,
    ) -> Vec<Step> {
        if self.depth == MAX_DEPTH {
            let cause = format!("{} is included {MAX_DEPTH} times within itself", path.display());
            self.loader.report(location, cause);
            return Vec::new();
        }
        self.depth += 1;
        let node = self.loader.read_file(path);
        let steps = self.read_steps(node.as_ref(), context);
        self.depth -= 1;
        steps
    }
}

/// Moves the variables of `include: f.yml a=1 tags=x` to the argument `vars`. All arguments except
/// the file and `tags` are variables.
fn collect_old_vars(args: &mut Map<String, Value>) {
    let mut vars = Map::new();
    for key in args.keys().cloned().collect::<Vec<_>>() {
        if !matches!(key.as_str(), RAW | "file" | "tags") {
            vars.extend(args.remove(&key).map(|value| (key, value)));
        }
    }
    args.extend((!vars.is_empty()).then(|| ("vars".to_owned(), Value::Object(vars))));
}

/// Adds the tasks of a file that `include_tasks` names during the run. Returns the index of the new block, and the warnings.
///
/// # Errors
/// All errors in the file.
pub fn add_included_tasks(
    program: &mut Program,
    task: usize,
    name: &str,
    options: &LoadOptions,
) -> Result<(usize, Vec<String>), PlaybookErrors> {
    add_during_run(program, task, options, |builder, task, context| {
        builder.read_file_of_task(task, name, context)
    })
}

/// Adds a role that `include_role` names during the run. Returns the index of the new block, and the warnings.
///
/// # Errors
/// All errors in the role.
pub fn add_included_role(
    program: &mut Program,
    task: usize,
    args: &Map<String, Value>,
    options: &LoadOptions,
) -> Result<(usize, Vec<String>), PlaybookErrors> {
    add_during_run(program, task, options, |builder, task, context| {
        builder.read_role_of_task(task, args, context)
    })
}

/// Adds the steps that `read` returns to the program. Errors leave the program unchanged.
fn add_during_run(
    program: &mut Program,
    task: usize,
    options: &LoadOptions,
    read: impl FnOnce(&mut Builder<'_, '_>, &Task, &Context) -> Vec<Step>,
) -> Result<(usize, Vec<String>), PlaybookErrors> {
    // The run may have detected the old dialect.
    let dialect =
        options.dialect.or((program.dialect == Dialect::Legacy).then_some(Dialect::Legacy));
    let options = LoadOptions { dialect, ..options.clone() };
    let mut loader = Loader::new(&options);
    loader.playbook_dir = program.playbook_dir.clone();
    loader.find_custom_modules(&program.playbook_dir.join("library"));
    program.roles.iter().for_each(|role| loader.find_custom_modules(&role.path.join("library")));
    let including = Arc::clone(&program.tasks[task]);
    let context = context_of_included(&including, program, &mut loader);
    let mut builder = Builder { loader: &mut loader, program: program.clone(), depth: 0 };
    let vars_plugins = options.python.own_plugins("vars");
    let body = read(&mut builder, &including, &context);
    let block = builder.add_block(Block { body, ..Block::default() });
    let built = Program { replaced_plugins: replaced_plugins(&options), ..builder.program };
    loader.refuse_new_vars_plugins(&vars_plugins, &including.location);
    if program.dialect == Dialect::Modern {
        loader.refuse_old_syntax();
    }
    loader.fail_on_errors()?;
    *program = built;
    Ok((block, loader.warnings))
}

/// The keywords and variables that included tasks inherit from the including task.
fn context_of_included(including: &Task, program: &Program, loader: &mut Loader<'_>) -> Context {
    let mut context = including.outer.as_deref().cloned().unwrap_or_default();
    // The task's own variables are not rendered here, since they may refer to variables of the
    // included tasks.
    context.params.extend(including.own_vars().iter().cloned());
    context.including_role_vars = including_role_vars(including, program);
    apply_keywords(including, &mut context, loader);
    context
}

/// Ansible renders the tags of included tasks with the variables of the including task. For
/// `include_role`, the role of that task is also the first parent.
fn including_role_vars(including: &Task, program: &Program) -> Vars {
    let Some(role) = including.role.and_then(|role| program.roles.get(role)) else {
        return Vars::default();
    };
    let own = (including.action.name() == "include_role").then_some(&**role);
    let vars = role.magic_vars(own.into_iter().chain(role.including_roles(program)));
    Arc::new(vars.into_iter().map(|(name, value)| (name, unsafe_value(value))).collect())
}

/// Adds the keywords in the argument `apply` to the context of the included tasks.
fn apply_keywords(including: &Task, context: &mut Context, loader: &mut Loader<'_>) {
    let Some(Value::Object(keywords)) = including.args.get("apply") else { return };
    for (key, value) in keywords {
        match key.as_str() {
            "tags" => context.tags.extend(tags_of(Some(value.clone()))),
            "when" => context.when.extend(items_of(Some(value.clone()))),
            "vars" => context.vars.extend(value.as_object().map(|vars| Arc::new(vars.clone()))),
            "environment" => context.environment.extend(items_of(Some(value.clone()))),
            "notify" => context.notify = items_of(Some(value.clone())),
            "module_defaults" => {
                let defaults = value.as_object().map(|defaults| Arc::new(defaults.clone()));
                context.module_defaults.extend(defaults);
            }
            key if INHERITED.contains(&key) => {
                context.settings.insert(key.to_owned(), value.clone());
            }
            key => {
                let (location, key) = (including.location.clone(), key.to_owned());
                let error = PlaybookError::Keyword {
                    location,
                    key,
                    parent_kind: "block",
                    closest_name: None,
                };
                loader.errors.push(error);
            }
        }
    }
}
