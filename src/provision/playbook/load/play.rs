use super::files::search;
use super::keywords::{self, items_of, tags_of};
use super::module_defaults::add_module_defaults;
use super::{Builder, Gathering, Loader, MAX_DEPTH};
use crate::local::replaced_plugins;
use crate::model::{Context, Vars};
use crate::paths::collection_of;
use crate::template::random_salt;
use crate::words;
use crate::yaml::{Entry, Node, Yaml};
use crate::{Block, Play, Program, Settings, SourceLocation, Task, VarsPrompt};
use mesoform_modules::{password_hash, text_of, to_bool};
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};
use std::sync::Arc;

impl Loader<'_> {
    /// The plays of a file, with those of the playbooks that it imports.
    pub(super) fn read_playbook(
        &mut self,
        file: &Path,
        imported_at: &SourceLocation,
        depth: usize,
    ) -> Vec<Play> {
        if depth == MAX_DEPTH {
            let cause = format!("{} imports itself", file.display());
            self.report(imported_at, cause);
            return Vec::new();
        }
        let error_count = self.errors.len();
        let Some(node) = self.read_file(file) else {
            // If `read_file` has reported no error, the file is empty.
            if self.errors.len() == error_count {
                self.report_empty(file);
            }
            return Vec::new();
        };
        let Some(items) = node.items() else {
            self.report_wrong_type(&node, "a playbook", "a list of plays");
            return Vec::new();
        };
        if items.is_empty() {
            self.report_empty(file);
        }
        let mut plays = Vec::new();
        for item in items {
            match &item.yaml {
                Yaml::Map(entries) => plays.extend(self.read_play_or_import(item, entries, depth)),
                _ => self.report_wrong_type(item, "a play", "a mapping"),
            }
        }
        plays
    }

    fn report_empty(&mut self, playbook: &Path) {
        let location = SourceLocation::new(&playbook.into(), 1, 1);
        self.report(&location, "the playbook has no plays".to_owned());
    }

    fn read_play_or_import(&mut self, node: &Node, entries: &[Entry], depth: usize) -> Vec<Play> {
        let import = [
            "import_playbook",
            "ansible.builtin.import_playbook",
            "ansible.legacy.import_playbook",
            "include",
        ];
        let import = entries.iter().find(|entry| import.contains(&entry.key.as_str()));
        let Some(import) = import else {
            return self.read_play(node, entries).into_iter().collect();
        };
        if import.key == "include" {
            self.record_old_syntax(&import.location, "the play 'include'");
        }
        let text = text_of(&import.node.value());
        let mut import_vars = words::arguments(&text).unwrap_or_default();
        let name = import_vars.remove(words::RAW).map(|name| text_of(&name)).unwrap_or_default();
        let tags = import_vars.remove("tags");
        let name = match self.render_early(name.trim(), &[&self.import_vars]) {
            Ok(name) => name,
            Err(error) => {
                let cause = format!("the name '{name}' must be known before the run: {error}");
                self.report(&import.location, cause);
                return Vec::new();
            }
        };
        let folder = node.location.folder().to_owned();
        let Some(file) = self.find_playbook(&name, folder, &import.location) else {
            return Vec::new();
        };
        import_vars.extend(self.mapping(node, "vars"));
        // The variables of the outer import have priority.
        import_vars.extend((*self.import_vars).clone());
        let mut tags = tags_of(tags);
        tags.extend(tags_of(node.get("tags").map(Node::value)));
        let import_vars = Arc::new(import_vars);
        let tags = self.render_tags(tags, &[&import_vars]);
        let when = items_of(node.get("when").map(Node::value));
        let outer_dir =
            std::mem::replace(&mut self.playbook_dir, mesoform_files::folder_of(&file).to_owned());
        let outer_vars = std::mem::replace(&mut self.import_vars, import_vars);
        self.find_extensions(&self.playbook_dir.clone());
        let mut plays = self.read_playbook(&file, &import.location, depth + 1);
        self.playbook_dir = outer_dir;
        self.import_vars = outer_vars;
        for play in &mut plays {
            self.apply_import(play, &tags, &when);
        }
        plays
    }

    /// The path of an imported playbook: a file, or `namespace.collection.playbook`.
    fn find_playbook(
        &mut self,
        name: &str,
        folder: PathBuf,
        location: &SourceLocation,
    ) -> Option<PathBuf> {
        let folders = [folder];
        let found = search(name, &folders).ok().or_else(|| self.playbook_of_collection(name));
        found.or_else(|| self.find(name, &folders, location))
    }

    /// The file of `namespace.collection.playbook`.
    pub(super) fn playbook_of_collection(&self, name: &str) -> Option<PathBuf> {
        let stem = name.strip_suffix(".yml").or_else(|| name.strip_suffix(".yaml")).unwrap_or(name);
        let (end, _) = stem.match_indices('.').nth(1).filter(|_| !name.contains('/'))?;
        let (collection, playbook) = (&stem[..end], stem[end + 1..].replace('.', "/"));
        let find = |folder: PathBuf| {
            let file = |extension| folder.join(format!("playbooks/{playbook}{extension}"));
            [&name[stem.len()..], ".yml", ".yaml"].into_iter().map(file).find(|path| path.is_file())
        };
        let folders = self.collection_folders(&self.playbook_dir);
        let found = folders.iter().find_map(|it| find(it.join(collection.replace('.', "/"))));
        found.or_else(|| find(self.options.python.find_collection(collection)?))
    }

    /// Applies the tags and conditions of an import to all tasks of the playbook.
    fn apply_import(&self, play: &mut Play, tags: &[String], when: &[Value]) {
        if tags.is_empty() && when.is_empty() {
            return;
        }
        let program = Arc::make_mut(&mut play.program);
        play.tags.extend(tags.iter().cloned());
        for task in &mut program.tasks {
            let task = Arc::make_mut(task);
            let gathers_facts = task.is_implicit && task.action.name() == "setup";
            // As in Ansible, the condition also applies to gathering facts.
            if !task.is_implicit || gathers_facts {
                task.when = when.iter().chain(&task.when).cloned().collect();
            }
            if gathers_facts {
                task.tags = tags_of_fact_gathering(&play.tags);
            } else if !task.is_implicit {
                task.tags = tags.iter().chain(&task.tags).cloned().collect();
            }
            // Implicit tasks without tags always run.
            if !task.tags.is_empty() {
                task.is_selected = self.options.tags.selects(&task.tags);
            }
        }
    }

    pub(super) fn read_play(&mut self, node: &Node, entries: &[Entry]) -> Option<Play> {
        self.check_keywords(entries, &[keywords::PLAY], "play");
        let is_empty = |hosts: &Value| match hosts {
            Value::Array(patterns) => patterns.is_empty(),
            pattern => text_of(pattern).trim().is_empty(),
        };
        let Some(hosts) = node.get("hosts").map(Node::value).filter(|hosts| !is_empty(hosts))
        else {
            self.report(&node.location, "the play needs 'hosts'".to_owned());
            return None;
        };
        let hosts_text = match &hosts {
            Value::Array(items) => items.iter().map(text_of).collect::<Vec<_>>().join(","),
            one => text_of(one),
        };
        let name =
            node.get("name").map(|name| text_of(&name.value())).filter(|name| !name.is_empty());
        let mut vars = self.mapping(node, "vars");
        vars.extend((*self.import_vars).clone());
        let vars = Arc::new(vars);
        let prompts = self.read_prompts(node.get("vars_prompt"));
        // File names can use the play's variables, except those of `vars_prompt`, which have no
        // value yet.
        let mut early_vars = Arc::clone(&vars);
        if !prompts.is_empty() {
            Arc::make_mut(&mut early_vars)
                .retain(|name, _| prompts.iter().all(|it| it.name != *name));
        }
        let items = |key: &str| items_of(node.get(key).map(Node::value));
        let (file_vars, vars_files) =
            self.read_vars_files(items("vars_files"), &early_vars, &node.location);
        let folder = std::path::absolute(&self.playbook_dir).unwrap_or_default();
        let own_collection = collection_of(&folder, "playbooks").into_iter();
        let program = Program {
            playbook_dir: self.playbook_dir.clone(),
            name: name.clone().unwrap_or_else(|| hosts_text.clone()),
            vars,
            file_vars: Arc::new(file_vars),
            collections: own_collection.chain(items("collections").iter().map(text_of)).collect(),
            replaced_plugins: replaced_plugins(self.options),
            ..Program::default()
        };
        let early_vars = [&program.vars, &program.file_vars];
        let forces_handlers = self.play_flag(node, "force_handlers", &early_vars);
        let (order, strategy) = (self.order(node, &early_vars), self.strategy(node, &early_vars));
        let tags = self.render_tags(tags_of(node.get("tags").map(Node::value)), &early_vars);
        let mut settings = self.configured_keywords();
        settings.extend(self.settings(entries));
        let mut builder = Builder { loader: self, program, depth: 0 };
        let mut context =
            Context { tags, environment: items("environment"), settings, ..Context::default() };
        let defaults = builder.loader.mapping(node, "module_defaults");
        context.module_defaults.extend((!defaults.is_empty()).then(|| Arc::new(defaults)));
        if let Some(user) = node.get("user") {
            context.settings.entry("remote_user").or_insert(user.value());
        }
        builder.read_sections(node, &context, !vars_files.is_empty());
        let program = Arc::new(builder.program);
        let value = |key: &str| node.get(key).map(Node::value).filter(|value| !value.is_null());
        Some(Play {
            name: name.unwrap_or(hosts_text),
            location: node.location.clone(),
            begins_playbook: false,
            hosts,
            serial: items("serial"),
            order,
            strategy,
            connection: value("connection").map(|connection| text_of(&connection)),
            remote_user: value("remote_user").or_else(|| value("user")),
            max_fail_percentage: value("max_fail_percentage"),
            force_handlers: forces_handlers
                .unwrap_or_else(|| self.options.settings.is_on("DEFAULT_FORCE_HANDLERS")),
            prompts,
            vars_files,
            tags: context.tags,
            program,
        })
    }

    /// The defaults of keywords that `ansible.cfg` sets.
    fn configured_keywords(&self) -> Settings {
        let names = [
            ("any_errors_fatal", "ANY_ERRORS_FATAL"),
            ("executable", "DEFAULT_EXECUTABLE"),
            ("no_log", "DEFAULT_NO_LOG"),
            ("timeout", "TASK_TIMEOUT"),
        ];
        let value = |name| self.options.settings.explicit(name).cloned();
        names
            .into_iter()
            .filter_map(|(keyword, name)| Some((keyword.to_owned(), value(name)?)))
            .collect()
    }

    /// Reads the `vars_files` that exist and whose names are known before the run, so that names of
    /// roles and files can use their variables. The other files are deferred until the facts are
    /// gathered. All files after the first deferred file are then read again, since later files
    /// have priority. Returns the variables, and the files to read during the run.
    fn read_vars_files(
        &mut self,
        files: Vec<Value>,
        early_vars: &Vars,
        location: &SourceLocation,
    ) -> (Map<String, Value>, Vec<Value>) {
        let (mut vars, mut deferred) = (Map::new(), Vec::new());
        for file in files {
            let name = file.as_str().and_then(|name| self.render_early(name, &[early_vars]).ok());
            let folders = [location.folder().join("vars"), location.folder().to_owned()];
            let path = name.as_ref().and_then(|name| search(name, &folders).ok());
            match (&name, &path) {
                (_, Some(path)) => vars.extend(self.read_vars(path)),
                (Some(name), None) => self.warnings.push(format!(
                    "{location}: '{name}' in vars_files does not exist; its variables are missing, unless an earlier \
                     play creates it"
                )),
                (None, None) => {}
            }
            if path.is_none() || !deferred.is_empty() {
                deferred.push(file);
            }
        }
        (vars, deferred)
    }

    fn read_prompts(&mut self, node: Option<&Node>) -> Vec<VarsPrompt> {
        let Some(node) = node.filter(|node| !node.is_null()) else { return Vec::new() };
        let mut prompts = Vec::new();
        // A single prompt need not be in a list.
        for item in node.items().unwrap_or(std::slice::from_ref(node)) {
            let text = |key: &str| item.get(key).map(|node| text_of(&node.value()));
            let flag = |key: &str, default: bool| {
                item.get(key).and_then(|node| to_bool(&node.value())).unwrap_or(default)
            };
            let Some(name) = text("name") else {
                self.report_wrong_type(item, "'vars_prompt'", "a list of mappings with a name");
                continue;
            };
            let (encrypt, salt) = (text("encrypt"), text("salt"));
            // Hash an empty password to check whether the algorithm is supported.
            let hashed =
                encrypt.as_ref().map(|kind| password_hash("", kind, &random_salt(kind), Some(0)));
            if let Some(Err(cause)) = hashed {
                self.report(&item.location, format!("vars_prompt '{name}': {cause}"));
            }
            prompts.push(VarsPrompt {
                prompt: text("prompt").unwrap_or_else(|| name.clone()),
                is_private: flag("private", true),
                default: text("default"),
                confirm: flag("confirm", false),
                encrypt,
                salt,
                name,
            });
        }
        prompts
    }
}

/// The tags of the task that gathers facts. As in Ansible, the facts of a play without tags are always gathered.
fn tags_of_fact_gathering(play_tags: &[String]) -> Vec<String> {
    if play_tags.is_empty() { vec!["always".to_owned()] } else { play_tags.to_vec() }
}

impl Builder<'_, '_> {
    /// Reads the sections of a play. They run in this order: facts, `pre_tasks`, handlers, roles, tasks, handlers,
    /// `post_tasks`, handlers.
    fn read_sections(&mut self, node: &Node, context: &Context, has_vars_files: bool) {
        let mut body = Vec::new();
        let early_vars = [&self.program.vars, &self.program.file_vars];
        let is_wanted = self.loader.play_flag(node, "gather_facts", &early_vars);
        let gathering = self.loader.options.gathering;
        self.program.gathers_facts_once = gathering == Gathering::Smart;
        if is_wanted.unwrap_or(gathering != Gathering::Explicit) {
            let mut args = Map::new();
            for key in ["gather_subset", "gather_timeout", "fact_path"] {
                args.extend(node.get(key).map(|node| (key.to_owned(), node.value())));
            }
            add_module_defaults(&mut args, "gather_facts", &context.module_defaults);
            let mut settings = context.settings.clone();
            // As in Ansible, each host gathers its own facts.
            settings.remove("run_once");
            let environment = context.environment.clone();
            let mut task = Task::implicit(&node.location, "Gathering Facts", "setup", args);
            if self.loader.own_module_behind("gather_facts").is_some() && !self.is_legacy_dialect()
            {
                task.action = crate::Action::Plugin("gather_facts".to_owned());
            }
            let tags = tags_of_fact_gathering(&context.tags);
            let is_selected = self.loader.options.tags.selects(&tags);
            body.push(self.add_task(Task { settings, environment, tags, is_selected, ..task }));
        }
        if has_vars_files {
            let task = Task::implicit(&node.location, "", "vars_files", Map::new());
            body.push(self.add_task(task));
        }
        let flush = |builder: &mut Self| {
            let args = Map::from_iter([(words::RAW.to_owned(), json!("flush_handlers"))]);
            builder.add_task(Task::implicit(&node.location, "", "meta", args))
        };
        let pre = self.read_steps(node.get("pre_tasks"), context);
        let of_pre_tasks = std::mem::take(&mut self.program.public_roles);
        body.extend(pre);
        body.push(flush(self));
        let (listed_roles, roles) = self.read_roles(node.get("roles"), context, &[]);
        let are_public = !self.loader.options.settings.is_on("DEFAULT_PRIVATE_ROLE_VARS");
        let mut of_roles = if are_public { listed_roles.clone() } else { Vec::new() };
        of_roles.append(&mut self.program.public_roles);
        self.program.listed_roles = listed_roles;
        body.extend(roles);
        let tasks = self.read_steps(node.get("tasks"), context);
        let of_tasks = std::mem::take(&mut self.program.public_roles);
        body.extend(tasks);
        body.push(flush(self));
        let post = self.read_steps(node.get("post_tasks"), context);
        body.extend(post);
        body.push(flush(self));
        let handlers = self.read_steps(node.get("handlers"), context);
        self.add_handlers(&handlers);
        // Ansible reads the sections in this order, and the role that it reads last has priority.
        let of_post_tasks = std::mem::take(&mut self.program.public_roles);
        self.program.public_roles = [of_roles, of_pre_tasks, of_post_tasks, of_tasks].concat();
        self.program.root = self.add_block(Block { body, ..Block::default() });
    }
}
