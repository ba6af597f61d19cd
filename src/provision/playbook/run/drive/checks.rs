//! Stops a run whose tasks would see other variables than under Ansible.

use super::{Run, RunOptions};
use crate::run::HostState;
use crate::run::facts::are_gathered;
use crate::template::is_template;
use crate::{Play, Task};
use mesoform_inventory::{FactCaching, Inventory};
use serde_json::json;
use std::collections::BTreeSet;

impl Run<'_> {
    /// Checks a new or changed inventory before `hosts` run a task, and reads the cached facts of its hosts.
    pub(super) fn accept_inventory<'h>(
        &self,
        mut hosts: impl Iterator<Item = &'h String>,
    ) -> Result<(), String> {
        let inventory = self.inventory.current();
        hosts.try_for_each(|host| inventory.check_var_files(host))?;
        check_group_names(&inventory, self.options)?;
        self.cache.load(inventory.hosts().map(|host| host.name()).chain(["localhost"]))
    }

    /// Checks that `hostvars` has all variables of a host.
    pub(super) fn check_host_vars(&self, host: &str, state: &HostState) -> Result<(), String> {
        self.inventory.current().check_var_files(host)?;
        match &self.options.load.settings.fact_caching {
            FactCaching::Unsupported(plugin) if !are_gathered(&state.facts) => Err(needs_cache(
                plugin,
                &format!("a task reads hostvars of {host}, which has gathered no facts"),
            )),
            _ => Ok(()),
        }
    }
}

/// Refuses a play that may depend on an unsupported fact cache. `gathered` has the hosts of earlier plays that gather facts.
pub(super) fn check_use_of_cache(
    play: &Play,
    hosts: Vec<String>,
    gathered: &mut BTreeSet<String>,
    options: &RunOptions,
) -> Result<(), String> {
    let FactCaching::Unsupported(plugin) = &options.load.settings.fact_caching else {
        return Ok(());
    };
    let tasks = || play.program.tasks.iter().filter(|task| task.is_selected);
    if tasks().any(|task| task.gathers_facts()) {
        gathered.extend(hosts.iter().cloned());
    }
    let reason = match &options.limit {
        _ if hosts.is_empty() => return Ok(()),
        _ if tasks().any(|task| task.args.contains_key("cacheable")) => "sets cacheable facts",
        _ if !tasks().any(|task| may_read_facts(task)) => return Ok(()),
        Some(_) => "gathers no facts of the hosts outside --limit",
        None if hosts.iter().any(|host| !gathered.contains(host)) => "gathers no facts",
        None => return Ok(()),
    };
    Err(needs_cache(plugin, &format!("{}: the play {reason}", play.location)))
}

fn may_read_facts(task: &Task) -> bool {
    let mut conditions =
        task.when.iter().chain(&task.until).chain(&task.changed_when).chain(&task.failed_when);
    conditions.next().is_some()
        || task.includes_during_run()
        || matches!(task.action.name(), "assert" | "debug" | "template")
        || is_template(&json!(task).to_string())
}

fn needs_cache(plugin: &str, reason: &str) -> String {
    format!(
        "{reason}, and the fact cache {plugin} is not supported; set fact_caching = jsonfile, or run without a cache: \
         ANSIBLE_CACHE_PLUGIN=memory"
    )
}

/// Refuses groups that Ansible would rename.
fn check_group_names(inventory: &Inventory, options: &RunOptions) -> Result<(), String> {
    let setting = options.load.settings.explicit("TRANSFORM_INVALID_GROUP_CHARS");
    if setting.is_none_or(|value| value != "always" && value != "silently") {
        return Ok(());
    }
    let is_invalid = |name: &&str| {
        name.starts_with(char::is_numeric)
            || name.contains(|c: char| !c.is_alphanumeric() && c != '_')
    };
    inventory.groups().map(|group| group.name()).find(is_invalid).map_or(Ok(()), |name| {
        Err(format!(
            "mesoform does not rename the group '{name}' for force_valid_group_names; use letters, digits and underscores in \
             its name"
        ))
    })
}
