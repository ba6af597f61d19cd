use crate::python::PluginKind;
use crate::{Dialect, SourceLocation};
use serde::Serialize;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// Variables by name. Their strings can be templates.
pub type Vars = Arc<Map<String, Value>>;

/// All plays of a run.
#[derive(Debug, Clone)]
pub struct Playbook {
    pub plays: Vec<Play>,
    pub dialect: Dialect,
    /// The first use of a syntax that only old versions of Ansible have: its location and description.
    pub old_syntax: Option<(SourceLocation, String)>,
    /// Warnings about valid but suspicious input.
    pub warnings: Vec<String>,
    /// One line for each module, argument and plugin that needs Python, with its locations.
    pub python_uses: Vec<String>,
}

/// A play: its hosts and their tasks.
#[derive(Debug, Clone)]
pub struct Play {
    pub name: String,
    pub location: SourceLocation,
    /// Whether this is the first play of a playbook that was named on the command line.
    pub begins_playbook: bool,
    /// Patterns, which may hold templates.
    pub hosts: Value,
    pub serial: Vec<Value>,
    pub order: Option<String>,
    pub strategy: Option<String>,
    pub connection: Option<String>,
    pub remote_user: Option<Value>,
    pub max_fail_percentage: Option<Value>,
    pub force_handlers: bool,
    pub prompts: Vec<VarsPrompt>,
    /// Files of variables that are read after the facts are gathered. If an entry is a list, only
    /// its first existing file is read.
    pub vars_files: Vec<Value>,
    pub tags: Vec<String>,
    pub program: Arc<Program>,
}

/// `vars_prompt`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VarsPrompt {
    pub name: String,
    pub prompt: String,
    pub is_private: bool,
    pub default: Option<String>,
    pub confirm: bool,
    /// The hash algorithm, if the variable stores a hash of the answer instead of the answer.
    pub encrypt: Option<String>,
    pub salt: Option<String>,
}

/// The tasks of a play. Blocks and tasks refer to each other by index, so that files that are
/// included during the run can be added at the end.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Program {
    pub dialect: Dialect,
    pub playbook_dir: PathBuf,
    /// The name of the play.
    pub name: String,
    /// Variables of the play.
    pub vars: Vars,
    /// Variables of those `vars_files` that exist, and whose names are known, before the run.
    pub file_vars: Vars,
    pub tasks: Vec<Arc<Task>>,
    pub blocks: Vec<Arc<Block>>,
    pub roles: Vec<Arc<Role>>,
    /// The roles of the keyword `roles`, as indices into `roles`.
    pub listed_roles: Vec<usize>,
    /// The roles whose variables all tasks see, with those of their dependencies. Later ones have priority.
    pub public_roles: Vec<usize>,
    /// The index of the outermost block.
    pub root: usize,
    /// Tasks that run when they are notified, in the order of their definition. An included handler has one entry for
    /// each inclusion.
    pub handlers: Vec<usize>,
    /// The keyword `collections`: the collections to search for roles with unqualified names.
    pub collections: Vec<String>,
    /// Hosts that have facts from earlier plays do not gather them again.
    pub gathers_facts_once: bool,
    /// The built-in filters, tests and lookups for which the operator has plugins of the same name.
    pub replaced_plugins: Arc<BTreeSet<(PluginKind, String)>>,
}

/// A block, with its tasks and inner blocks.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Block {
    pub body: Vec<Step>,
    pub rescue: Vec<Step>,
    pub always: Vec<Step>,
}

/// A task or an inner block, by its index in the [`Program`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Step {
    Task(usize),
    Block(usize),
}

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Role {
    pub name: String,
    pub path: PathBuf,
    pub defaults: Vars,
    pub vars: Vars,
    /// Parameters from the role's entry in `roles` or `dependencies`.
    pub params: Vars,
    /// The `vars` of that entry. In the legacy dialect, they are variables of the role's tasks instead.
    pub entry_vars: Vars,
    /// The index of the block with the role's tasks. `None` while the role is being loaded.
    pub block: Option<usize>,
    /// The roles that depend on this role or include it, the nearest first.
    pub parents: Vec<usize>,
    /// The role's direct and indirect dependencies. The variables of earlier entries have priority.
    pub dependencies: Vec<usize>,
    /// The role's path, parameters and keywords. Roles with the same identity are called equal. A
    /// host runs only one of them, unless `may_repeat` is set.
    pub identity: String,
    /// Hosts run the role even if an equal role has run before (`allow_duplicates`).
    pub may_repeat: bool,
    /// All hosts run the role, since no condition or tag can skip it.
    pub always_runs: bool,
    /// The first role with the same `identity`, if that is another role. Only that role stores
    /// `defaults` and `vars`, to save memory.
    pub original: Option<usize>,
    /// The role with the task that has included or imported this role, or a role that depends on it.
    pub included_by: Option<usize>,
}

impl Role {
    /// The collection of the role. As in Ansible, a role that is named by its path has none.
    pub fn collection(&self) -> Option<String> {
        crate::paths::collection_of(&self.path, "roles").filter(|_| !self.name.contains('/'))
    }

    /// The roles that have included or imported this role, the nearest first.
    pub fn including_roles<'a>(&self, program: &'a Program) -> impl Iterator<Item = &'a Self> {
        let including = |role: &Self| program.roles.get(role.included_by?).map(|it| &**it);
        std::iter::successors(including(self), move |role| including(role))
    }

    /// `role_name` and the other variables about this role and its parents.
    pub fn magic_vars<'a>(&self, parents: impl Iterator<Item = &'a Self>) -> Map<String, Value> {
        let (names, paths): (Vec<_>, Vec<_>) =
            parents.map(|role| (role.full_name(), role.path.display().to_string())).unzip();
        let mut magic = json!({
            "role_name": self.short_name(),
            "role_path": self.path.display().to_string(),
            "ansible_role_name": self.full_name(),
            "ansible_collection_name": self.collection(),
        });
        if !names.is_empty() {
            magic["ansible_parent_role_names"] = json!(names);
            magic["ansible_parent_role_paths"] = json!(paths);
        }
        magic.as_object_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The name with its collection.
    pub fn full_name(&self) -> String {
        let with_collection = |collection| format!("{collection}.{}", self.short_name());
        self.collection().map_or_else(|| self.name.clone(), with_collection)
    }

    /// The name without its collection. Roles from Galaxy, such as `author.role`, have none.
    pub fn short_name(&self) -> &str {
        let is_of_collection = self.path.iter().any(|part| part == "ansible_collections");
        let short = self.name.splitn(3, '.').nth(2);
        short.filter(|_| is_of_collection && !self.name.contains('/')).unwrap_or(&self.name)
    }
}

impl Program {
    /// The role at this index, or its `original` if that role stores the variables.
    pub fn role_with_vars(&self, role: usize) -> Option<&Arc<Role>> {
        let role = self.roles.get(role)?;
        role.original.map_or(Some(role), |original| self.roles.get(original))
    }

    /// Chooses the handler that a notification starts. `same_name` holds the indices into
    /// `handlers` of all handlers with the notified name.
    pub fn select_handler(&self, same_name: &[usize]) -> Option<usize> {
        let role = |at: &usize| {
            let task = self.handlers.get(*at).and_then(|task| self.tasks.get(*task));
            task.and_then(|task| task.role)
        };
        // Each role has its own list of handlers, and so has the play. Within a list, the first
        // handler with the name wins. If several lists contain the name, old Ansible versions use
        // the first list, and current versions the last.
        let handler_of_chosen_list = match self.dialect {
            Dialect::Legacy => same_name.first(),
            Dialect::Modern => same_name.last(),
        };
        let list = role(handler_of_chosen_list?);
        same_name.iter().copied().find(|at| role(at) == list)
    }
}

/// Keywords that tasks inherit from blocks, roles and plays. The innermost has priority.
pub type Settings = Map<String, Value>;

/// Sets a keyword. If its template may give `omit`, the inherited value is kept under the name [`outer_keyword`].
pub fn set_keyword(settings: &mut Settings, name: String, value: Value) {
    let may_be_omitted = value.as_str().is_some_and(|text| text.contains("omit"));
    if let Some(inherited) = settings.insert(name.clone(), value).filter(|_| may_be_omitted) {
        set_keyword(settings, outer_keyword(&name), inherited);
    }
}

pub fn outer_keyword(name: &str) -> String {
    format!("outer {name}")
}

#[derive(Debug, Clone, Serialize)]
pub struct Task {
    // `place` is the serialized name.
    #[serde(rename = "place")]
    pub location: SourceLocation,
    pub name: Option<String>,
    pub action: Action,
    /// The action's name as it is written in the playbook, possibly with a collection prefix.
    // `written` is the serialized name.
    #[serde(rename = "written")]
    pub action_as_written: String,
    /// The arguments, with their templates not rendered yet.
    pub args: Map<String, Value>,
    pub role: Option<usize>,
    /// The conditions of the enclosing blocks, outermost first, and then the task's own.
    pub when: Vec<Value>,
    /// The task's `loop` or `with_NAME`.
    // `looped` is the serialized name.
    #[serde(rename = "looped")]
    pub loop_spec: Option<Loop>,
    pub register: Option<String>,
    pub changed_when: Option<Value>,
    pub failed_when: Option<Value>,
    pub until: Option<Value>,
    pub retries: Option<Value>,
    pub delay: Option<Value>,
    pub notify: Vec<Value>,
    /// Notifications that start the handler, besides its name.
    pub listen: Vec<Value>,
    /// The variables of the enclosing blocks, outermost first, and then the task's own.
    pub vars: Vec<Vars>,
    /// Variables that have priority over `set_fact`: parameters of roles and of files that are included during the run.
    pub params: Vec<Vars>,
    pub environment: Vec<Value>,
    pub tags: Vec<String>,
    /// Whether `--tags` and `--skip-tags` select the task.
    pub is_selected: bool,
    /// Inherited keywords, and the task's own `async` and `poll`.
    pub settings: Settings,
    /// The loader has generated the task, for example to gather facts or to flush handlers.
    pub is_implicit: bool,
    /// Set only for `include_tasks` and `include_role`: the context around this task, which the
    /// included tasks inherit.
    pub outer: Option<Arc<Context>>,
}

/// Keywords and variables that tasks inherit from their blocks, roles and files.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Context {
    pub when: Vec<Value>,
    pub tags: Vec<String>,
    pub vars: Vec<Vars>,
    pub params: Vec<Vars>,
    /// How many leading `params` are those of roles. The rest are those of includes.
    pub role_param_count: usize,
    pub environment: Vec<Value>,
    pub settings: Settings,
    pub module_defaults: Vec<Vars>,
    /// The handlers to notify for tasks that have no `notify` of their own.
    pub notify: Vec<Value>,
    pub role: Option<usize>,
    /// The variables about the role of the nearest `include_tasks` or `include_role`, for templates in tags.
    #[serde(skip)]
    pub including_role_vars: Vars,
    /// An enclosing block has a `rescue`.
    pub is_rescued: bool,
}

/// Actions that the interpreter implements itself instead of calling a module.
pub const ACTIONS: &[&str] = &[
    "add_host",
    "assert",
    "debug",
    "fail",
    "fetch",
    "group_by",
    "include_vars",
    "meta",
    "pause",
    "reboot",
    "set_fact",
    "set_stats",
    "validate_argument_spec",
    "wait_for_connection",
];

/// The module or action of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Action {
    /// A built-in module or action, by its short name.
    Module(String),
    /// A custom module from `library/`.
    Custom(String),
    /// A module that imports Ansible's Python library: from `library/`, a collection, or ansible-core.
    Python(String),
    /// An action plugin, which runs in Python on the operator's machine.
    Plugin(String),
    /// A template that names the module when the task runs: `action: '{{ installer }} name=vim'`.
    Template(String),
}

impl Action {
    pub fn name(&self) -> &str {
        match self {
            Self::Module(name)
            | Self::Custom(name)
            | Self::Python(name)
            | Self::Plugin(name)
            | Self::Template(name) => name,
        }
    }
}

/// The loop of a task.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Loop {
    /// The lookup of `with_NAME`. `None` for `loop`.
    pub lookup: Option<String>,
    pub items: Value,
    pub control: LoopControl,
}

/// The number of leading items of `with_NAME` that are lists themselves. Old Ansible versions
/// accept a variable name without braces for each of these items, as they do for the whole value of
/// any `with_NAME`.
pub fn inner_list_count(lookup: &str) -> usize {
    match lookup {
        "flattened" | "nested" | "together" => usize::MAX,
        "subelements" => 1,
        _ => 0,
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct LoopControl {
    pub loop_var: Option<String>,
    pub index_var: Option<String>,
    pub label: Option<Value>,
    pub pause: Option<Value>,
    /// The two flags are null if they are not set.
    pub extended: Value,
    pub extended_allitems: Value,
    pub break_when: Option<Value>,
}

impl Task {
    /// A task that no file contains, such as gathering facts. An empty name is not shown.
    pub(crate) fn implicit(
        location: &SourceLocation,
        name: &str,
        action: &str,
        args: Map<String, Value>,
    ) -> Self {
        Self {
            location: location.clone(),
            name: Some(name.to_owned()),
            action: Action::Module(action.to_owned()),
            action_as_written: action.to_owned(),
            args,
            role: None,
            when: Vec::new(),
            loop_spec: None,
            register: None,
            changed_when: None,
            failed_when: None,
            until: None,
            retries: None,
            delay: None,
            notify: Vec::new(),
            listen: Vec::new(),
            vars: Vec::new(),
            params: Vec::new(),
            environment: Vec::new(),
            tags: Vec::new(),
            is_selected: true,
            settings: Map::new(),
            is_implicit: true,
            outer: None,
        }
    }

    /// Whether the task gathers the facts of a play. As in Ansible, a task with the module `setup` does not count.
    pub(crate) fn gathers_facts(&self) -> bool {
        self.action.name() == if self.is_implicit { "setup" } else { "gather_facts" }
    }

    /// Whether the task includes a file or role during the run.
    pub(crate) fn includes_during_run(&self) -> bool {
        self.outer.is_some()
    }

    /// The `vars` of an `include_tasks` or `include_role` task itself, without the variables of the
    /// enclosing blocks.
    pub fn own_vars(&self) -> &[Vars] {
        let outer = self.outer.as_ref().map_or(0, |outer| outer.vars.len());
        self.vars.get(outer..).unwrap_or_default()
    }

    /// Whether the output shows the task. Implicit tasks without a name are hidden, such as the one
    /// that reads `vars_files`.
    pub(crate) fn is_visible(&self) -> bool {
        !self.is_implicit || self.name.as_ref().is_some_and(|name| !name.is_empty())
    }

    /// The name that task lines show, before templates are rendered.
    pub fn title(&self) -> &str {
        self.name.as_deref().filter(|name| !name.is_empty()).unwrap_or(&self.action_as_written)
    }
}
