//! Hosts, groups and facts that tasks add during a run: `add_host`, `group_by` and `delegate_facts`.

use crate::run::HostState;
use crate::run::facts::add_facts;
use crate::template::unsafe_value;
use crate::words::RAW;
use mesoform_inventory::{
    Addition, Group, Inventory, InventoryErrors, LOCALHOST, LoadOptions, name_and_port,
};
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The arguments of `add_host` that are not host variables.
const HOST_NAME: &[&str] = &["name", "hostname", "host", RAW];
const GROUP_NAMES: &[&str] = &["groupname", "groups", "group"];

/// Pending facts from `delegate_facts`, by target host. They are merged into the host's state before its next task.
pub type FactsByHost = BTreeMap<String, DelegatedFacts>;

/// Facts that tasks of other hosts have set for a host.
#[derive(Debug, Clone, Default)]
pub struct DelegatedFacts {
    /// From the results of modules.
    pub from_modules: Map<String, Value>,
    /// From `set_fact`. These have priority over the variables of a play.
    pub set: Map<String, Value>,
}

impl DelegatedFacts {
    pub fn add_to(self, state: &mut HostState) {
        if !self.from_modules.is_empty() {
            add_facts(Arc::make_mut(&mut state.facts), self.from_modules);
        }
        if !self.set.is_empty() {
            Arc::make_mut(&mut state.set).extend(self.set);
        }
    }
}

/// A change that a task makes to the inventory.
type Change = Box<dyn Fn(&mut Inventory) -> Result<Addition, InventoryErrors> + Send>;

/// The inventory of a run. Tasks add hosts and groups to it.
pub struct RunInventory(Mutex<State>);

struct State {
    inventory: Arc<Inventory>,
    /// See [`super::RunOptions::inventory`].
    source: Option<(LoadOptions, String)>,
    changes: Vec<Change>,
}

impl State {
    /// Replaces the inventory by one that lacks the variables of plugins and the changes of tasks, and adds these.
    fn rebuild(&mut self, mut inventory: Inventory) -> Result<(), InventoryErrors> {
        if let Some((plugins, _)) = self.inventory.vars_plugins() {
            let sources = self.source.as_ref().map(|(options, _)| &options.sources[..]);
            inventory.run_vars_plugins(plugins, sources.unwrap_or_default(), "vars_plugins")?;
        }
        self.changes.iter().try_for_each(|change| change(&mut inventory).map(drop))?;
        self.inventory = Arc::new(inventory);
        Ok(())
    }
}

impl RunInventory {
    pub fn new(inventory: Inventory, source: Option<(LoadOptions, String)>) -> Self {
        Self(Mutex::new(State { inventory: Arc::new(inventory), source, changes: Vec::new() }))
    }

    /// A snapshot of the inventory. Later additions do not change it.
    pub fn current(&self) -> Arc<Inventory> {
        Arc::clone(&self.lock().inventory)
    }

    /// Reads the inventory again, and keeps what tasks have added.
    pub fn refresh(&self) -> Result<(), InventoryErrors> {
        let mut state = self.lock();
        let Some((options, lines)) = &state.source else { return Ok(()) };
        let mut inventory = options.load(lines).map_err(|(errors, _)| errors)?;
        inventory.decrypt_values();
        inventory.read_localhost_vars()?;
        state.rebuild(inventory)
    }

    /// Runs the vars plugins again, since tasks may have changed what they read.
    pub fn repeat_vars_plugins(&self) -> Result<(), InventoryErrors> {
        let mut state = self.lock();
        let Some((_, before)) = state.inventory.vars_plugins() else { return Ok(()) };
        state.rebuild(Arc::unwrap_or_clone(before))
    }

    /// As in Ansible, each play has the `group_vars` and `host_vars` beside its own playbook.
    pub fn set_playbook_dir(&self, folder: &Path) -> Result<(), InventoryErrors> {
        let has_plugins = self.current().vars_plugins().is_some();
        let with_vars = |folder: &Path| {
            let has_vars = ["group_vars", "host_vars"].iter().any(|it| folder.join(it).is_dir());
            folder.canonicalize().ok().filter(|_| has_vars || has_plugins)
        };
        match &mut self.lock().source {
            Some((options, _))
                if options.playbook_dir.as_deref().and_then(with_vars) != with_vars(folder) =>
            {
                options.playbook_dir = Some(folder.to_owned());
            }
            _ => return Ok(()),
        }
        self.refresh()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `add_host`: adds a host with its variables and groups. As in Ansible, the task has changed something if the host,
    /// one of its variables or its membership in a group is new.
    ///
    /// # Errors
    /// The host has no name, or a variables file of the host or of one of its groups is invalid.
    pub fn add_host(&self, args: &Map<String, Value>) -> Result<Value, String> {
        let argument = |names: &[&str]| names.iter().find_map(|name| args.get(*name));
        let name = argument(HOST_NAME).map(text_of);
        let name = name.ok_or("name, host or hostname needs to be provided")?;
        let (name, port) = name_and_port(&name);
        let mut groups: Vec<String> = match argument(GROUP_NAMES) {
            Some(Value::Array(groups)) => groups.iter().map(text_of).collect(),
            Some(groups) => text_of(groups).split(',').map(|name| name.trim().to_owned()).collect(),
            None => Vec::new(),
        };
        groups.retain(|group| !group.is_empty());
        let is_var = |name: &str| !HOST_NAME.contains(&name) && !GROUP_NAMES.contains(&name);
        let vars = args.iter().filter(|(name, _)| is_var(name));
        let mut vars: Map<String, Value> =
            vars.map(|(name, value)| (name.clone(), value.clone())).collect();
        // Ansible's `add_host` also sets the old variable `ansible_ssh_port`, not `ansible_port`.
        vars.extend(port.map(|port| ("ansible_ssh_port".to_owned(), Value::from(port))));
        // The values may come from a host, so they are never rendered.
        let values = vars.iter().map(|(name, value)| (name.clone(), unsafe_value(value.clone())));
        let values: Map<String, Value> = values.collect();
        let host = json!({ "host_name": name, "groups": groups, "host_vars": vars });
        let name = name.to_owned();
        self.add(json!({ "changed": false, "add_host": host }), move |inventory| {
            inventory.add_host(&name, &values, &groups)
        })
    }

    /// `group_by`: adds a host to the group `key`, and this group to its `parents`.
    ///
    /// # Errors
    /// The group has no name, a file with its variables is invalid, or the groups would form a cycle.
    pub fn group_by(&self, host: &str, args: &Map<String, Value>) -> Result<Value, String> {
        let group_name = |value: &Value| text_of(value).replace(' ', "-");
        let key = args.get("key").or_else(|| args.get(RAW)).map(group_name);
        let key = key.ok_or("the 'key' param is required when using group_by")?;
        let parents: Vec<String> = match args.get("parents") {
            Some(Value::Array(parents)) => parents.iter().map(group_name).collect(),
            Some(parent) => vec![group_name(parent)],
            None => vec!["all".to_owned()],
        };
        let result = json!({ "changed": false, "add_group": key, "parent_groups": parents });
        let host = host.to_owned();
        self.add(result, move |inventory| {
            // A refreshed inventory can lack the host.
            match inventory.host(&host).is_some() || LOCALHOST.contains(&host.as_str()) {
                true => inventory.add_to_group(&host, &key, &parents),
                false => Ok(Addition { is_new: false, notices: Vec::new() }),
            }
        })
    }

    /// Applies `add` to the inventory, and sets `changed` and `warnings` in the task's result.
    fn add(
        &self,
        mut result: Value,
        add: impl Fn(&mut Inventory) -> Result<Addition, InventoryErrors> + Send + 'static,
    ) -> Result<Value, String> {
        let mut state = self.lock();
        let added =
            add(Arc::make_mut(&mut state.inventory)).map_err(|errors| errors.to_string())?;
        state.changes.push(Box::new(add));
        result["changed"] = added.is_new.into();
        if !added.notices.is_empty() {
            result["warnings"] = added.notices.iter().map(ToString::to_string).collect();
        }
        Ok(result)
    }
}

/// The groups of an inventory, with the names of their hosts.
pub fn groups_of(inventory: &Inventory) -> Map<String, Value> {
    let names =
        |group: Group<'_>| -> Value { group.hosts().iter().map(|host| host.name()).collect() };
    inventory.groups().map(|group| (group.name().to_owned(), names(group))).collect()
}
