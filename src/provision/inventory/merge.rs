//! Merges variables by Ansible's precedence.

use crate::draft::{ALL, GroupId, HostDraft};
use crate::group_data::{GroupData, Groups};
use crate::hash_behaviour::{HashBehaviour, merged};
use crate::host_vars::HostVars;
use crate::var_files::VarFiles;
use crate::{ExtraVars, Host, Vars};
use indexmap::IndexMap;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The sources of host variables other than the inventories.
#[derive(Clone, Debug)]
pub(crate) struct VarSources {
    pub hash_behaviour: HashBehaviour,
    /// The variable files of each folder, from the lowest to the highest priority.
    pub files: Vec<VarFiles>,
    pub extra: ExtraVars,
}

/// Creates the hosts, by their names. Precedence of their variables, from the lowest: `all` in the
/// inventory, other groups, `group_vars/all`, `group_vars` of other groups, the host's own
/// variables in the inventory, its `host_vars`, `-e`.
pub(crate) fn hosts(
    drafts: IndexMap<String, HostDraft>,
    groups: &Groups,
    sources: &VarSources,
) -> IndexMap<String, Host> {
    let parents = parents(groups);
    // Hosts with the same groups share the merged variables.
    let mut by_groups: HashMap<Vec<GroupId>, FromGroups> = HashMap::new();
    let create_host = |(name, host): (String, HostDraft)| {
        let HostDraft { origin, vars: inventory_vars, groups: own_groups, .. } = host;
        let shared = by_groups.get(own_groups.as_slice()).cloned().unwrap_or_else(|| {
            let shared = from_groups(&own_groups, groups, &parents, sources);
            by_groups.insert(own_groups, shared.clone());
            shared
        });
        let host = Host {
            vars: host_vars(&name, inventory_vars, shared.vars, sources),
            name,
            origin,
            own_groups: shared.own_groups,
            groups: shared.names,
            is_implicit: false,
            unrendered: Vec::new(),
        };
        (host.name.clone(), host)
    };
    drafts.into_iter().map(create_host).collect()
}

/// The variables of `all` and `-e`, which apply to every host.
pub(crate) fn common(groups: &Groups, sources: &VarSources) -> Vars {
    let all = groups.get_index(ALL).into_iter();
    let all_vars = all.flat_map(|(name, all)| {
        let from_files = sources.files.iter().filter_map(move |files| files.of_group(name));
        std::iter::once(&all.vars).chain(from_files)
    });
    sources.hash_behaviour.combined(all_vars.chain([sources.extra.vars()]))
}

/// Merges the variables of a host. `inventory_vars` holds the variables that inventories set for
/// the host itself, and `shared` holds the variables of its groups.
pub(crate) fn host_vars(
    name: &str,
    inventory_vars: Vars,
    shared: Arc<Vars>,
    sources: &VarSources,
) -> HostVars {
    let from_files = sources.files.iter().filter_map(|files| files.of_host(name));
    let extra = sources.extra.vars();
    match sources.hash_behaviour {
        HashBehaviour::Replace => {
            HostVars::new(own_vars(inventory_vars, from_files, extra), shared)
        }
        HashBehaviour::Merge => {
            let own = merged_own_vars(&inventory_vars, from_files, extra, &shared);
            HostVars::new(own, shared).with_inventory_vars(inventory_vars)
        }
    }
}

/// The host's variables from the inventory and from `host_vars` files that `-e` does not override.
fn own_vars<'a>(
    mut inventory_vars: Vars,
    files: impl Iterator<Item = &'a Vars>,
    extra: &Vars,
) -> Vars {
    files.for_each(|vars| HashBehaviour::Replace.override_vars(&mut inventory_vars, vars));
    if !extra.is_empty() {
        inventory_vars.retain(|name, _| !extra.contains_key(name));
    }
    inventory_vars
}

/// Same as [`own_vars`] for `hash_behaviour = merge`: dictionaries also have the entries of the host's groups
/// (`shared`) and of `-e`.
fn merged_own_vars<'a>(
    inventory_vars: &'a Vars,
    files: impl Iterator<Item = &'a Vars>,
    extra: &Vars,
    shared: &Vars,
) -> Vars {
    let mut own = Vars::new();
    for (name, var) in std::iter::once(inventory_vars).chain(files).flatten() {
        let lower = own.get(name).or_else(|| shared.get(name));
        let var = lower.map_or_else(|| Arc::clone(var), |lower| merged(lower, var));
        own.insert(Arc::clone(name), var);
    }
    for (name, var) in &mut own {
        if let Some(upper) = extra.get(name) {
            *var = merged(var, upper);
        }
    }
    own
}

/// The data that all hosts in the same groups share.
#[derive(Clone, Debug)]
pub(crate) struct FromGroups {
    /// Indexes of the groups that contain the hosts directly.
    pub own_groups: Arc<[GroupId]>,
    /// Names of these groups and their ancestors, sorted, without `all`.
    pub names: Arc<[String]>,
    pub vars: Arc<Vars>,
}

/// Returns `own_groups` and their ancestors, sorted from the lowest to the highest priority.
fn by_priority<'g>(
    own_groups: &[GroupId],
    groups: &'g Groups,
    parents: &[Vec<GroupId>],
) -> Vec<&'g GroupData> {
    let found =
        with_ancestors(own_groups, parents).into_iter().filter_map(|id| groups.get_index(id));
    let mut by_priority: Vec<&GroupData> = found.map(|(_, group)| group).collect();
    by_priority.sort_by(|a, b| (a.depth, a.priority, &a.name).cmp(&(b.depth, b.priority, &b.name)));
    by_priority
}

/// Merges the variables of `own_groups`, of their ancestors, and of `-e`. `parents` is the result
/// of [`parents`].
pub(crate) fn from_groups(
    own_groups: &[GroupId],
    groups: &Groups,
    parents: &[Vec<GroupId>],
    sources: &VarSources,
) -> FromGroups {
    let VarSources { hash_behaviour, files, extra } = sources;
    let (all, others): (Vec<&GroupData>, Vec<&GroupData>) =
        by_priority(own_groups, groups, parents).into_iter().partition(|group| group.name == "all");
    let from_inventories =
        |groups: &[&GroupData]| hash_behaviour.combined(groups.iter().map(|it| &it.vars));
    let from_files = |groups: &[&GroupData]| {
        let in_folder = |files: &VarFiles| {
            hash_behaviour.combined(groups.iter().filter_map(|group| files.of_group(&group.name)))
        };
        hash_behaviour.combined(&files.iter().map(in_folder).collect::<Vec<Vars>>())
    };
    // As in Ansible, the files of `all` in every folder come before those of the other groups.
    let layers =
        [from_inventories(&all), from_inventories(&others), from_files(&all), from_files(&others)];
    let vars = hash_behaviour.combined(layers.iter().chain([extra.vars()]));
    let mut names: Vec<String> = others.iter().map(|group| group.name.clone()).collect();
    names.sort();
    FromGroups { own_groups: own_groups.into(), names: names.into(), vars: Arc::new(vars) }
}

/// The parents of each group.
pub(crate) fn parents(groups: &Groups) -> Vec<Vec<GroupId>> {
    let mut parents = vec![Vec::new(); groups.len()];
    for (id, group) in groups.values().enumerate() {
        for child in &group.children {
            parents[*child].push(id);
        }
    }
    parents
}

/// The groups and their ancestors.
fn with_ancestors(groups: &[GroupId], parents: &[Vec<GroupId>]) -> BTreeSet<GroupId> {
    let mut found = BTreeSet::new();
    let mut pending: Vec<GroupId> = groups.to_vec();
    while let Some(id) = pending.pop() {
        if found.insert(id) {
            pending.extend(&parents[id]);
        }
    }
    found
}
