//! The entries of `roles` and `dependencies`, and the tasks `import_role` and `include_role`.

use super::{Builder, keywords};
use crate::SourceLocation;
use crate::model::{Context, Vars};
use crate::yaml::{Node, Yaml};
use mesoform_modules::{text_of, to_bool};
use serde_json::{Map, Value, json};

/// An entry for a role in `roles` or `dependencies`.
pub(super) struct RoleEntry {
    pub name: String,
    /// Keys of the entry that are not keywords.
    pub params: Map<String, Value>,
    /// See [`crate::Role::entry_vars`].
    pub vars: Vars,
    pub files: RoleFiles,
    pub location: SourceLocation,
    /// `when`, `tags` and `vars` of the entry.
    pub keywords: Value,
    /// Whether a task `import_role` or `include_role` names the role.
    pub is_included: bool,
    /// Whether a host runs the role even if it has already run the same role with the same
    /// parameters (`allow_duplicates`). With `None`, the role's `meta/main.yml` decides.
    pub may_repeat: Option<bool>,
    /// Whether tasks outside an included role see the role's variables.
    pub is_public: bool,
}

impl RoleEntry {
    /// An entry in `roles` or `dependencies`.
    fn listed(
        name: String,
        params: Map<String, Value>,
        keywords: [Option<Value>; 3],
        location: SourceLocation,
    ) -> Self {
        Self {
            name,
            params,
            vars: Vars::default(),
            files: RoleFiles::new(&Map::new()),
            location,
            keywords: json!(keywords),
            is_included: false,
            may_repeat: None,
            is_public: false,
        }
    }

    /// The entry for a task `import_role` or `include_role` with these arguments and variables. `is_public`: whether other
    /// tasks see the variables of the role, unless the arguments say otherwise.
    pub fn included(
        name: String,
        args: &Map<String, Value>,
        location: SourceLocation,
        vars: Option<Value>,
        is_public: bool,
    ) -> Self {
        let flag = |name: &str| args.get(name).and_then(to_bool);
        let may_repeat = flag("allow_duplicates").unwrap_or(true);
        Self {
            name,
            params: Map::new(),
            vars: Vars::default(),
            files: RoleFiles::new(args),
            location,
            // The task's variables are part of the role's identity only if the role may not repeat.
            // Otherwise they are left out, so that repeated roles count as equal and share one copy
            // of their `defaults` and `vars`.
            keywords: json!(vars.filter(|_| !may_repeat)),
            is_included: true,
            may_repeat: Some(may_repeat),
            is_public: flag("public").unwrap_or(is_public),
        }
    }
}

/// The names of the role's files to load: `main`, unless `tasks_from` or a similar argument names
/// another file.
pub(super) struct RoleFiles {
    pub tasks: String,
    pub handlers: String,
    pub defaults: String,
    pub vars: String,
    /// Whether the role's arguments are validated (`rolespec_validate`).
    pub validates: bool,
}

impl RoleFiles {
    fn new(args: &Map<String, Value>) -> Self {
        let name = |key: &str| args.get(key).map_or_else(|| "main".to_owned(), text_of);
        Self {
            tasks: name("tasks_from"),
            handlers: name("handlers_from"),
            defaults: name("defaults_from"),
            vars: name("vars_from"),
            validates: args.get("rolespec_validate").and_then(to_bool).unwrap_or(true),
        }
    }
}

impl Builder<'_, '_> {
    /// Reads an entry. Also returns the context for the tasks of the role.
    pub(super) fn read_role_entry(
        &mut self,
        node: &Node,
        context: &Context,
    ) -> Option<(RoleEntry, Context)> {
        let location = node.location.clone();
        if let Some(name) = node.text() {
            // Strip the version from ansible-galaxy's `name,version` syntax.
            let name = name.split(',').next().unwrap_or(name).to_owned();
            let keywords = [None, None, None];
            return Some((
                RoleEntry::listed(name, Map::new(), keywords, location),
                context.clone(),
            ));
        }
        let Yaml::Map(entries) = &node.yaml else {
            self.loader.report_wrong_type(node, "a role", "a name or a mapping");
            return None;
        };
        let Some(name) = node.get("role").or_else(|| node.get("name")) else {
            self.loader.report(&location, "a role needs a name: role: NAME".to_owned());
            return None;
        };
        let is_param = |key: &str| {
            let lists = [keywords::INHERITED, keywords::COMMON, keywords::LEGACY];
            key != "role" && !lists.iter().any(|list| list.contains(&key))
        };
        let params = entries.iter().filter(|entry| is_param(&entry.key));
        let params = params.map(|entry| (entry.key.clone(), entry.node.value())).collect();
        let keywords = ["when", "tags", "vars"].map(|key| node.get(key).map(Node::value));
        let mut entry = RoleEntry::listed(text_of(&name.value()), params, keywords, location);
        let mut inner = self.inner_context(entries, node, context);
        if !self.is_legacy_dialect() {
            entry.vars = inner.vars.split_off(context.vars.len()).pop().unwrap_or_default();
        }
        Some((entry, inner))
    }
}
