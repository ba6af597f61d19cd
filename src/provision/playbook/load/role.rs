//! Roles, with the roles that they depend on.

use super::files::{role_file, role_vars_files};
use super::role_entry::{RoleEntry, RoleFiles};
use super::{Builder, MAX_DEPTH};
use crate::model::{Context, Vars};
use crate::yaml::Node;
use crate::{Block, Role, SourceLocation, Step, Task};
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::path::Path;
use std::sync::Arc;

impl Builder<'_, '_> {
    /// Reads the roles of a play, or those that a role depends on. Returns their indices and
    /// their tasks. `parents` becomes the [`Role::parents`] of each role.
    pub(super) fn read_roles(
        &mut self,
        node: Option<&Node>,
        context: &Context,
        parents: &[usize],
    ) -> (Vec<usize>, Vec<Step>) {
        let (mut roles, mut steps) = (Vec::new(), Vec::new());
        let Some(node) = node.filter(|node| !node.is_null()) else { return (roles, steps) };
        let Some(items) = node.items() else {
            self.loader.report_wrong_type(node, "roles", "a list");
            return (roles, steps);
        };
        for item in items {
            let Some((entry, inner)) = self.read_role_entry(item, context) else { continue };
            let Some((role, step)) = self.read_role(entry, &inner, parents) else { continue };
            roles.push(role);
            steps.extend(step);
        }
        (roles, steps)
    }

    /// Returns a role and its ancestors. They are the `parents` of each role that it includes.
    pub(super) fn with_parents(&self, role: Option<usize>) -> Vec<usize> {
        let path = |role: usize| self.program.roles.get(role).map(|role| &role.path);
        let parents = role.and_then(|role| self.program.roles.get(role)).map(|role| &role.parents);
        let mut roles: Vec<usize> = Vec::new();
        for role in role.into_iter().chain(parents.into_iter().flatten().copied()) {
            // List each role once, since a role can include itself many times.
            if !roles.iter().any(|known| path(*known) == path(role)) {
                roles.push(role);
            }
        }
        roles
    }

    /// Adds the tasks and handlers of a role, after those of the roles that it depends on. Returns
    /// the role's index and the block with its tasks, or `None` if the role has errors. The block
    /// is omitted if all hosts have already run an equal role (see [`Role::identity`]).
    pub(super) fn read_role(
        &mut self,
        entry: RoleEntry,
        context: &Context,
        parents: &[usize],
    ) -> Option<(usize, Option<Step>)> {
        let name = self.role_name(&entry, context, parents)?;
        if parents.len() > MAX_DEPTH {
            self.loader.report(&entry.location, format!("the role '{name}' depends on itself"));
            return None;
        }
        let path = self.find_role(&name, &entry.location, parents)?;
        let meta = role_file(&path.join("meta"), "main");
        let meta = meta.and_then(|file| self.loader.read_file(&file));
        let RoleEntry {
            params,
            vars: entry_vars,
            files,
            location,
            keywords,
            is_included,
            may_repeat,
            ..
        } = entry;
        let may_repeat = may_repeat.unwrap_or_else(|| {
            let allow_duplicates = meta.as_ref().and_then(|meta| meta.get("allow_duplicates"));
            let allows_duplicates = allow_duplicates.map(Node::value) == Some(json!(true));
            // Old versions of Ansible ran a role as often as a play named it.
            allows_duplicates || (self.is_legacy_dialect() && parents.is_empty())
        });
        let names = [&files.tasks, &files.handlers, &files.defaults, &files.vars];
        let identity = json!([path.display().to_string(), params, keywords, names, is_included]);
        let identity = identity.to_string();

        let roles = &self.program.roles;
        let equal_roles = (0..roles.len()).filter(|role| roles[*role].identity == identity);
        let equal_roles: Vec<usize> = equal_roles.collect();
        let original = equal_roles.first().copied();
        let parent = parents.first().and_then(|parent| roles.get(*parent));
        let parent_always_runs = parent.is_none_or(|parent| parent.always_runs);
        if let Some(original) = original.filter(|_| !may_repeat) {
            let has_run =
                parent_always_runs && equal_roles.iter().any(|role| roles[*role].always_runs);
            let depends_on_itself = equal_roles.iter().any(|role| parents.contains(role));
            if has_run || depends_on_itself {
                return Some((original, None));
            }
        }
        let always_runs = !is_included
            && parent_always_runs
            && context.when.is_empty()
            && self.loader.options.tags.selects(&context.tags);
        self.loader.find_extensions(&path);
        let mut vars = |folder: &str, name: &str| match original {
            // Only the first of several equal roles stores the variables.
            Some(_) => Arc::default(),
            None => self.role_vars(&path.join(folder), name),
        };
        let role = Role {
            name,
            defaults: vars("defaults", &files.defaults),
            vars: vars("vars", &files.vars),
            params: Arc::new(params),
            entry_vars,
            parents: parents.to_vec(),
            dependencies: Vec::new(),
            // The path is absolute, since tasks may use it from another working directory.
            path: std::path::absolute(&path).unwrap_or_else(|_| path.clone()),
            block: None,
            identity,
            may_repeat,
            always_runs,
            original,
            included_by: context.role,
        };
        self.program.roles.push(Arc::new(role));
        let role = self.program.roles.len() - 1;
        let block = self.read_role_files(role, &path, meta.as_ref(), &files, &location, context);
        Arc::make_mut(&mut self.program.roles[role]).block = Some(block);
        Some((role, Some(Step::Block(block))))
    }

    /// The name of the role in an entry, with its templates rendered. Returns `None` after
    /// reporting an error.
    fn role_name(
        &mut self,
        entry: &RoleEntry,
        context: &Context,
        parents: &[usize],
    ) -> Option<String> {
        let RoleEntry { name, location, .. } = entry;
        let of_parents = parents.iter().rev().map(|role| &self.program.roles[*role].entry_vars);
        let vars = self.early_vars(context).into_iter().chain(of_parents).chain([&entry.vars]);
        let vars: Vec<&Vars> = vars.collect();
        let cause = match self.loader.render_early(name, &vars) {
            // An empty name would resolve to the `roles` folder itself.
            Ok(rendered) if rendered.trim().is_empty() => "the role's name is empty".to_owned(),
            Ok(rendered) => return Some(rendered),
            Err(error) => format!("the role's name '{name}' must be known before the run: {error}"),
        };
        self.loader.report(location, cause);
        None
    }

    /// Reads the roles that a role depends on, its handlers and its tasks. Returns the index of the block with the
    /// tasks.
    fn read_role_files(
        &mut self,
        role: usize,
        path: &Path,
        meta: Option<&Node>,
        files: &RoleFiles,
        location: &SourceLocation,
        context: &Context,
    ) -> usize {
        let Role { name, params, parents, .. } = (*self.program.roles[role]).clone();
        let mut context = context.clone();
        if !params.is_empty() {
            // The variables of includes have priority, also those of an include around the role.
            let at = match self.is_legacy_dialect() {
                true => context.params.len(),
                false => context.role_param_count,
            };
            context.params.insert(at, params);
            context.role_param_count += 1;
        }
        let dependencies = meta.and_then(|meta| meta.get("dependencies"));
        let parents_of_dependencies = [&[role], &parents[..]].concat();
        let (dependencies, mut body) =
            self.read_roles(dependencies, &context, &parents_of_dependencies);
        let with_its_dependencies = |role: &usize| {
            let own = self.program.roles.get(*role).map(|role| role.dependencies.clone());
            [vec![*role], own.unwrap_or_default()].concat()
        };
        // The variables of the last dependency have priority.
        let dependencies = dependencies.iter().rev().flat_map(with_its_dependencies).collect();
        Arc::make_mut(&mut self.program.roles[role]).dependencies = dependencies;
        context.role = Some(role);
        if let Some(file) = role_file(&path.join("handlers"), &files.handlers) {
            let handlers = self.read_task_file(&file, &context, location);
            self.add_handlers(&handlers);
        }
        let tasks = role_file(&path.join("tasks"), &files.tasks);
        if tasks.is_none() && files.tasks != "main" {
            self.loader.report(location, format!("the role '{name}' has no tasks/{}", files.tasks));
        }
        if files.validates {
            body.extend(self.add_validation_task(path, meta, &files.tasks, &context));
        }
        if let Some(file) = tasks {
            body.extend(self.read_task_file(&file, &context, location));
        }
        self.add_block(Block { body, ..Block::default() })
    }

    /// Adds a task that validates the role's arguments, if the role has `argument_specs`.
    fn add_validation_task(
        &mut self,
        path: &Path,
        meta: Option<&Node>,
        name: &str,
        context: &Context,
    ) -> Option<Step> {
        let specs = match role_file(&path.join("meta"), "argument_specs") {
            Some(file) => self.loader.read_file(&file)?.get("argument_specs")?.clone(),
            None => meta?.get("argument_specs")?.clone(),
        };
        // As in Ansible, `tasks_from: setup.yml` does not match the entry point `setup`.
        let spec = specs.get(name)?;
        let options = spec.get("options").map(Node::value).filter(Value::is_object)?;
        let description =
            spec.get("short_description").map(|description| text_of(&description.value()));
        let description =
            description.map(|description| format!(" - {description}")).unwrap_or_default();
        let title = format!("Validating arguments against arg spec '{name}'{description}");
        let role = context.role.and_then(|role| self.program.roles.get(role));
        let context_of_role = json!({
            "type": "role",
            "name": role.map(|role| role.short_name()),
            "argument_spec_name": name,
            "path": role.map(|role| role.path.display().to_string()),
        });
        let args = Map::from_iter([
            ("argument_spec".to_owned(), options),
            ("validate_args_context".to_owned(), context_of_role),
        ]);
        let mut tags = context.tags.clone();
        tags.push("always".to_owned());
        let task = Task {
            role: context.role,
            when: context.when.clone(),
            vars: context.vars.clone(),
            params: context.params.clone(),
            is_selected: self.loader.options.tags.selects(&tags),
            settings: context.settings.clone(),
            tags,
            // Not implicit, so that the conditions and tags of an import apply to this task as to
            // the role's other tasks.
            is_implicit: false,
            ..Task::implicit(&spec.location, &title, "validate_argument_spec", args)
        };
        Some(self.add_task(task))
    }

    /// Adds handlers to the program, flattening blocks.
    pub(super) fn add_handlers(&mut self, steps: &[Step]) {
        for step in steps {
            match step {
                Step::Task(task) => self.program.handlers.push(*task),
                Step::Block(block) => {
                    let body = self.program.blocks[*block].body.clone();
                    self.add_handlers(&body);
                }
            }
        }
    }

    /// The variables in a folder of a role, such as `defaults`. `name`: the file, usually `main`.
    fn role_vars(&mut self, folder: &Path, name: &str) -> Vars {
        let files = role_vars_files(folder, name);
        Arc::new(files.iter().flat_map(|file| self.loader.read_vars(file)).collect())
    }
}
