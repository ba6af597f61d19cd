//! Inventories of Ansible's plugin `constructed`: expressions give the hosts of earlier inventories more variables and
//! groups.

mod engine;
mod keyed_group;
mod options;

pub use engine::{Expression, ExpressionEngine, ExpressionError, RunExpressions};

use crate::decryption::decrypt;
use crate::diagnostics::Diagnostics;
use crate::draft::Draft;
use crate::hash_behaviour::HashBehaviour;
use crate::merge::VarSources;
use crate::node::Entry;
use crate::notice::NoticeKind;
use crate::reconcile::groups_so_far;
use crate::var_files::VarFiles;
use crate::vault::VaultPasswords;
use crate::{
    ExtraVars, FactCaching, Host, InventoryErrorKind, Origin, OriginSource, Value, Var, Vars, merge,
};
use indexmap::IndexMap;
use keyed_group::{KeyedGroup, safe_name};
use mesoform_value::stored::plain;
use options::{NamedExpression, Options};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Whether the option `plugin` of a file names this plugin.
pub(crate) fn is_plugin_name(plugin: &str) -> bool {
    matches!(plugin, "constructed" | "ansible.builtin.constructed")
}

/// Reads a file with options of the plugin.
pub(crate) struct Constructed<'a> {
    pub file: &'a Origin,
    /// Folders of the earlier inventories.
    pub folders: &'a [PathBuf],
    pub extra: &'a ExtraVars,
    pub vault: &'a VaultPasswords,
    pub facts: &'a FactCaching,
    pub run_expressions: Option<RunExpressions>,
    pub draft: &'a mut Draft,
    pub diagnostics: &'a mut Diagnostics,
}

/// The variables and groups that the expressions produce for one host.
#[derive(Default)]
struct Derived {
    vars: Vec<(Arc<str>, Arc<Var>)>,
    groups: Vec<DerivedGroup>,
}

struct DerivedGroup {
    name: String,
    parent: Option<String>,
    priority: Option<i64>,
    origin: Origin,
}

impl Constructed<'_> {
    pub fn read(mut self, entries: Vec<Entry>) {
        let options = Options::read(entries, self.file, self.diagnostics);
        // `None` means that groups form a cycle. `reconcile` reports it when all inventories are read.
        let Some(mut hosts) = self.hosts(&options) else { return };
        let mut failures = Failures::new();
        let mut derived = Vec::with_capacity(hosts.len());
        if let Some(run) = self.run_expressions {
            let hash_behaviour = self.draft.hash_behaviour;
            run(self.folder(), self.facts, &mut |engine| {
                let (options, failures) = (&options, &mut failures);
                let mut evaluation = Evaluation { options, engine, hash_behaviour, failures };
                derived.extend(hosts.values_mut().map(|host| evaluation.derive(host)));
            });
        }
        // There is no engine, or its thread could not start.
        if derived.len() < hosts.len() {
            let cause = "this command does not evaluate expressions".to_owned();
            self.diagnostics.error(self.file.clone(), InventoryErrorKind::Expression { cause });
        }
        for (name, derived) in hosts.keys().zip(derived) {
            self.add(name, derived);
        }
        self.report(failures, options.is_strict);
    }

    /// The hosts of the earlier inventories, with the variables that the expressions can use. Returns `None` if groups
    /// form a cycle.
    fn hosts(&self, options: &Options) -> Option<IndexMap<String, Host>> {
        let groups = groups_so_far(self.draft)?;
        let folders = if options.uses_vars_plugins { self.folders } else { &[] };
        // Ignore errors in the variable files here. They are reported when the files are read again
        // for the whole inventory.
        let mut unreported = Diagnostics::for_playbooks();
        let read =
            |folder: &PathBuf| VarFiles::read(folder, self.draft, self.vault, &mut unreported);
        let files: Vec<VarFiles> = folders.iter().map(read).collect();
        let hash_behaviour = self.draft.hash_behaviour;
        let extra = match options.uses_extra_vars {
            true => self.extra.with_hash_behaviour(hash_behaviour),
            false => ExtraVars::default(),
        };
        let sources = VarSources { hash_behaviour, files, extra };
        let mut hosts = merge::hosts(self.draft.hosts.clone(), &groups, &sources);
        // Pass no common variables, since each host already has the variables of `all`.
        decrypt(hosts.values_mut(), &mut Vars::new(), self.vault);
        Some(hosts)
    }

    /// The folder of the file, which is the base for relative paths.
    fn folder(&self) -> &Path {
        match &self.file.source {
            OriginSource::File(path) => path.parent().unwrap_or(path),
            OriginSource::CommandLine(_) => Path::new(""),
        }
    }

    fn add(&mut self, host: &str, derived: Derived) {
        let Some(id) = self.draft.hosts.get_index_of(host) else { return };
        for (name, var) in &derived.vars {
            self.draft.set_host_var(id, name, var, self.diagnostics);
        }
        for DerivedGroup { name, parent, priority, origin } in derived.groups {
            let group = self.draft.add_group(&name, Some(&origin));
            self.draft.add_host(host.to_owned(), None, group, &origin, self.diagnostics);
            if priority.is_some() {
                self.draft.groups[group].priority = priority;
            }
            if let Some(parent) = parent {
                let parent = self.draft.add_group(&parent, Some(&origin));
                self.draft.add_child(parent, group, Some(origin));
            }
        }
    }

    fn report(&mut self, failures: Failures, is_strict: bool) {
        for (origin, Failure { host, error }) in failures {
            match error {
                ExpressionError::Undefined(cause) | ExpressionError::Failed(cause) if is_strict => {
                    let cause = format!("{host}: {cause}");
                    self.diagnostics.error(origin, InventoryErrorKind::Expression { cause });
                }
                ExpressionError::Failed(cause) => {
                    self.diagnostics.notice(origin, NoticeKind::FailedExpression { host, cause });
                }
                ExpressionError::Undefined(_) => {}
            }
        }
    }
}

/// The first failure of each expression, keyed by the expression's position in the file.
type Failures = IndexMap<Origin, Failure>;

struct Failure {
    host: String,
    error: ExpressionError,
}

struct Evaluation<'a> {
    options: &'a Options,
    engine: &'a dyn ExpressionEngine,
    hash_behaviour: HashBehaviour,
    failures: &'a mut Failures,
}

impl Evaluation<'_> {
    /// Evaluates all expressions for one host.
    fn derive(&mut self, host: &mut Host) -> Derived {
        let mut derived = Derived::default();
        let Options { compose, groups, keyed_groups, .. } = self.options;
        // As in Ansible, the expressions of `compose` do not see each other's variables. Those of `groups` and
        // `keyed_groups` see all variables of `compose`.
        let expressions: Vec<_> = compose.iter().map(|it| Expression::Value(&it.code)).collect();
        let values = self.engine.evaluate(host, &expressions);
        for (NamedExpression { name, origin, .. }, value) in compose.iter().zip(values) {
            if let Some(value) = self.value_or_record_failure(host, origin, value) {
                let (name, var) =
                    (Arc::from(name.as_str()), Arc::new(Var::from_stored(value, origin.clone())));
                self.hash_behaviour.set(&mut host.vars.own, &name, &var);
                derived.vars.push((name, var));
            }
        }
        let conditions = groups.iter().map(|group| Expression::Condition(&group.code));
        let keys = keyed_groups.iter().flat_map(|group| {
            let parent = group.parent.as_deref().unwrap_or_default();
            [Expression::Value(&group.key), Expression::Text(parent)]
        });
        let expressions: Vec<_> = conditions.chain(keys).collect();
        let mut values = self.engine.evaluate(host, &expressions).into_iter();
        for NamedExpression { name, origin, .. } in groups {
            let Some(condition) = values.next() else { break };
            if self.value_or_record_failure(host, origin, condition) == Some(Value::Bool(true)) {
                let (name, origin) = (safe_name(name), origin.clone());
                derived.groups.push(DerivedGroup { name, parent: None, priority: None, origin });
            }
        }
        for group in keyed_groups {
            let (Some(key), Some(parent)) = (values.next(), values.next()) else { break };
            let found = self.keyed_groups(group, key, parent);
            derived.groups.extend(
                self.value_or_record_failure(host, &group.origin, found).into_iter().flatten(),
            );
        }
        derived
    }

    /// The groups that an entry of `keyed_groups` gives to a host, from the values of its key and its parent group.
    fn keyed_groups(
        &self,
        group: &KeyedGroup,
        key: Result<Value, ExpressionError>,
        parent: Result<Value, ExpressionError>,
    ) -> Result<Vec<DerivedGroup>, ExpressionError> {
        let key = plain(&key?);
        let names = group.names(&key, self.options.has_leading_separator);
        let names = names.map_err(ExpressionError::Failed)?;
        if names.is_empty() {
            // As in Ansible, an empty list means no groups, and an empty string is an error only with `strict`.
            return match key {
                Value::Array(_) | Value::Object(_) => Ok(Vec::new()),
                _ => Err(ExpressionError::Undefined("the key is empty".to_owned())),
            };
        }
        if names.contains(&String::new()) {
            return Err(ExpressionError::Failed("the name of the group is empty".to_owned()));
        }
        let parent = plain(&parent?).as_str().map(safe_name).filter(|name| !name.is_empty());
        let derived = |name: String| {
            let (parent, origin) = (parent.clone(), group.origin.clone());
            DerivedGroup { name, parent, priority: group.priority, origin }
        };
        Ok(names.into_iter().map(derived).collect())
    }

    /// Returns the value, or records the failure if it is the first one of this expression. A `Failed` error replaces
    /// an earlier `Undefined` error.
    fn value_or_record_failure<T>(
        &mut self,
        host: &Host,
        origin: &Origin,
        result: Result<T, ExpressionError>,
    ) -> Option<T> {
        let error = match result {
            Ok(value) => return Some(value),
            Err(error) => error,
        };
        let keeps_earlier_failure = match self.failures.get(origin) {
            Some(Failure { error: ExpressionError::Failed(_), .. }) => true,
            Some(_) => matches!(error, ExpressionError::Undefined(_)),
            None => false,
        };
        if !keeps_earlier_failure {
            let host = host.name().to_owned();
            self.failures.insert(origin.clone(), Failure { host, error });
        }
        None
    }
}
