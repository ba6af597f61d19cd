//! The variables of a host that are known before its tasks run.

use super::Run;
use crate::Play;
use crate::model::Vars;
use crate::python::default_ansible_version;
use crate::run::variables::VARS_FILES;
use crate::template::{MANAGED, OMIT};
use mesoform_files::{folder_of, normalize};
use mesoform_inventory::{Host, Inventory, LOCALHOST, short_name};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// The internal variable that holds `ansible_play_hosts` and similar lists, from which failed hosts
/// are removed.
pub(super) const HOSTS_OF_PLAY: &str = "__mesoform_hosts_of_play";

/// The special variables that do not depend on a play or host. `hostvars` has them, too.
pub(super) const VARS_OF_RUN: &[&str] = &[
    "ansible_check_mode",
    "ansible_config_file",
    "ansible_diff_mode",
    "ansible_forks",
    "ansible_inventory_sources",
    "ansible_limit",
    "ansible_run_tags",
    "ansible_skip_tags",
    "ansible_verbosity",
    "ansible_version",
    "playbook_dir",
];

/// `group_names`: the groups of a host without `all`, sorted.
pub(super) fn group_names(inventory: &Inventory, host: &str) -> Value {
    inventory.host(host).into_iter().flat_map(Host::groups).collect()
}

/// The variable that Ansible sets for the implicit `localhost`, which is in no inventory.
pub(super) fn implicit_localhost_var(host: &str) -> Option<(String, Value)> {
    let is_localhost = LOCALHOST.contains(&host);
    is_localhost.then(|| ("ansible_connection".to_owned(), "local".into()))
}

/// The variables of a host in the inventory, and those that `add_host` has set.
pub(super) fn inventory_vars(inventory: &Inventory, host: &str) -> Vars {
    let found = inventory.host(host);
    let mut vars = Map::new();
    match found {
        Some(host) => {
            vars.extend(host.vars().map(|(name, var)| (name.to_owned(), var.stored().clone())));
        }
        // `localhost`, or a host that only `delegate_to` names: as in Ansible, the variables of `all` apply.
        None => {
            let common = inventory.common_vars();
            vars.extend(common.map(|(name, var)| (name.to_owned(), var.stored().clone())));
            vars.extend(inventory.localhost_vars().iter().filter(|_| host == "localhost").cloned());
        }
    }
    if found.is_none_or(Host::is_implicit) {
        vars.extend(implicit_localhost_var(host));
    }
    Arc::new(vars)
}

/// `inventory_hostname` and other names that Ansible defines for each host.
pub(super) fn magic(inventory: &Inventory, host: &str) -> Map<String, Value> {
    let mut magic = json!({
        "inventory_hostname": host,
        "inventory_hostname_short": short_name(host),
        "group_names": group_names(inventory, host),
    });
    if let Some(host) = inventory.host(host).filter(|host| !host.is_implicit()) {
        magic["inventory_dir"] = host.inventory_file().map(folder_of).map(absolute).into();
        magic["inventory_file"] = host.inventory_file().map(absolute).into();
    }
    magic.as_object_mut().map(std::mem::take).unwrap_or_default()
}

impl Run<'_> {
    /// `groups` and other names that Ansible defines with the same values for all hosts of a batch.
    pub(super) fn shared_magic(
        &self,
        play: &Play,
        groups: &Map<String, Value>,
        batch: &[String],
        play_hosts: &[String],
    ) -> Map<String, Value> {
        let active: Vec<&String> =
            play_hosts.iter().filter(|host| !self.failed.contains(*host)).collect();
        let roles = &play.program.roles;
        let dependencies = roles.iter().flat_map(|role| role.dependencies.iter().copied());
        let dependencies: BTreeSet<usize> = dependencies.collect();
        let listed = &play.program.listed_roles;
        let imported =
            (0..roles.len()).filter(|role| !listed.contains(role) && !dependencies.contains(role));
        let name = |role: usize| roles[role].full_name();
        let own_roles: Vec<String> = listed.iter().copied().chain(imported).map(name).collect();
        let dependencies: BTreeSet<String> = dependencies.into_iter().map(name).collect();
        let all_roles: BTreeSet<_> = own_roles.iter().chain(&dependencies).collect();
        let tags = &self.options.load.tags;
        let playbook_dir = &play.program.playbook_dir;
        let playbook_dir = playbook_dir.canonicalize().unwrap_or_else(|_| playbook_dir.clone());
        let config_file = self.options.config_file.as_deref().map(absolute);
        let is_path = |source: &String| !source.contains(',');
        let sources = self.options.inventory_sources.iter();
        let sources: Vec<String> = sources
            .map(|text| if is_path(text) { absolute(Path::new(text)) } else { text.clone() })
            .collect();
        let mut magic = json!({
            "playbook_dir": playbook_dir.display().to_string(),
            "groups": groups,
            "omit": OMIT,
            HOSTS_OF_PLAY: { "ansible_play_batch": batch, "ansible_play_hosts": active, "play_hosts": batch },
            "ansible_play_hosts_all": play_hosts,
            "ansible_play_name": self.keywords(play, &self.inventory.current()).name(),
            "ansible_config_file": config_file,
            "ansible_inventory_sources": sources,
            MANAGED: self.options.managed_text,
            "ansible_dependent_role_names": dependencies,
            "ansible_play_role_names": own_roles,
            "role_names": own_roles,
            "ansible_role_names": all_roles,
            "ansible_check_mode": self.options.check,
            "ansible_diff_mode": self.options.diff,
            "ansible_verbosity": self.options.verbosity,
            // Without `--forks`, report Ansible's default, although mesoform runs all hosts at
            // once.
            "ansible_forks": self.options.forks.unwrap_or(5),
            "ansible_run_tags": if tags.only.is_empty() { json!(["all"]) } else { json!(tags.only) },
            "ansible_skip_tags": tags.skip,
            "ansible_version": default_ansible_version(),
            VARS_FILES: play.vars_files,
        });
        if let Some(pattern) = &self.options.limit_pattern {
            magic["ansible_limit"] = json!(pattern);
        }
        magic.as_object_mut().map(std::mem::take).unwrap_or_default()
    }
}

/// Returns the absolute path. The file need not exist.
fn absolute(path: &Path) -> String {
    let path = std::path::absolute(path).map_or_else(|_| path.to_owned(), |it| normalize(&it));
    path.display().to_string()
}
