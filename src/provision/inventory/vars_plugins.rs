//! Adds the variables of Ansible's vars plugins to an inventory.

use crate::diagnostics::Diagnostics;
use crate::group_data::GroupData;
use crate::var_files::{VarFiles, VarsPlugins};
use crate::{
    Inventory, InventoryError, InventoryErrorKind, InventoryErrors, Origin, Source, Vars, merge,
};
use serde_json::{Map, Value, json};
use std::sync::Arc;

/// The plugin that reads `group_vars` and `host_vars`, as this crate does.
const BUILT_IN: &str = "ansible.builtin.host_group_vars";

impl Inventory {
    /// Runs each plugin for each folder that can have `group_vars`. Hosts and groups that are added later get their
    /// variables, too. `sources` are the values of `-i`. Errors that concern all plugins name `first_plugin`.
    ///
    /// # Errors
    /// A plugin cannot be loaded, or has failed.
    pub fn run_vars_plugins(
        &mut self,
        plugins: Arc<dyn VarsPlugins>,
        sources: &[String],
        first_plugin: &str,
    ) -> Result<(), InventoryErrors> {
        let error = |cause| InventoryError {
            origin: Origin::option(first_plugin),
            kind: InventoryErrorKind::VarsPlugins { cause },
        };
        let before = Arc::new(self.clone());
        let [at_inventory, at_task] = plugins.start(self.for_plugins()).map_err(error)?;
        let groups: Vec<&str> = self.groups.keys().map(String::as_str).collect();
        let hosts: Vec<&str> = self.hosts.keys().map(String::as_str).collect();
        let folders = std::mem::take(&mut self.sources.files);
        // The hosts already have the variables of their files.
        if !at_inventory.iter().chain(&at_task).any(|name| name == BUILT_IN)
            && folders.iter().any(|files| hosts.iter().any(|host| files.of_host(host).is_some()))
        {
            let cause = "host_vars is always read; add host_group_vars to vars_plugins_enabled";
            return Err(error(cause.to_owned()).into());
        }
        let (mut diagnostics, mut early) = (Diagnostics::default(), Vec::new());
        for files in &folders {
            let mut read = |name: &String| match name.as_str() {
                BUILT_IN => files.clone(),
                name => files.of_plugin(&plugins, name, &groups, &hosts, &mut diagnostics),
            };
            if sources.iter().any(|source| Source::of(source).folder() == Some(files.folder())) {
                early.extend(at_inventory.iter().map(&mut read));
            }
            self.sources.files.extend(at_task.iter().map(read));
        }
        diagnostics.into_result()?;
        self.vars_plugins = Some((plugins, before));
        self.merge_again(&early);
        self.decrypt_values();
        self.read_localhost_vars()
    }

    /// What [`Self::run_vars_plugins`] was called with, and the inventory before that call.
    pub fn vars_plugins(&self) -> Option<(Arc<dyn VarsPlugins>, Arc<Self>)> {
        self.vars_plugins.clone()
    }

    /// `early` has the variables of the stage `inventory`, which count as those of the inventory itself.
    fn merge_again(&mut self, early: &[VarFiles]) {
        let behaviour = self.sources.hash_behaviour;
        for (name, group) in &mut self.groups {
            let added = early.iter().filter_map(|files| files.of_group(name));
            added.for_each(|vars| behaviour.override_vars(&mut group.vars, vars));
        }
        self.group_vars_cache.clear();
        self.common = merge::common(&self.groups, &self.sources);
        for id in 0..self.hosts.len() {
            let host = &self.hosts[id];
            let added = early.iter().filter_map(|files| files.of_host(&host.name));
            let vars = behaviour.combined([host.vars.inventory_vars()].into_iter().chain(added));
            self.merge_vars(id, vars);
        }
    }

    fn for_plugins(&self) -> Value {
        let values = |vars: &Vars| -> Value {
            vars.iter().map(|(name, var)| (&**name, var.stored().clone())).collect()
        };
        let group = |group: &GroupData| {
            let children: Vec<_> = group.children.iter().map(|id| &self.groups[*id].name).collect();
            let hosts: Vec<_> = group.hosts.iter().map(|id| &self.hosts[*id].name).collect();
            let group_json =
                json!({ "vars": values(&group.vars), "children": children, "hosts": hosts });
            (group.name.clone(), group_json)
        };
        let hosts =
            self.hosts.values().map(|it| (it.name.clone(), values(it.vars.inventory_vars())));
        json!({ "groups": Map::from_iter(self.groups.values().map(group)), "hosts": Map::from_iter(hosts) })
    }
}
