//! The differences between two tables. A snapshot is the difference to the empty table.

use crate::{App, AppEntry, Host, Instance, Leaders, Table};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What turns one table into the next. Readers ignore fields that they do not know.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Changes {
    /// By app id. `None`: the app is removed.
    apps: BTreeMap<Arc<str>, Option<AppChanges>>,
    hosts: BTreeMap<Arc<str>, Option<Arc<Host>>>,
    leaders: Option<Leaders>,
    #[serde(skip_serializing_if = "Option::is_none")]
    is_new_cluster: Option<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct AppChanges {
    /// `None`: the definition is unchanged.
    app: Option<Arc<App>>,
    /// New and changed instances.
    instances: Vec<Arc<Instance>>,
    /// Task ids.
    removed: Vec<Arc<str>>,
}

impl Changes {
    pub fn between(old: &Table, new: &Table) -> Self {
        let changed_apps = changed(&old.apps, &new.apps).map(|(id, entry)| {
            let old = old.apps.get(id).map(|entry| &**entry);
            (id.clone(), Some(AppChanges::between(old, entry)))
        });
        let changed_hosts =
            changed(&old.hosts, &new.hosts).map(|(name, host)| (name.clone(), Some(host.clone())));
        Self {
            apps: changed_apps.chain(removed(&old.apps, &new.apps).map(|id| (id, None))).collect(),
            hosts: changed_hosts
                .chain(removed(&old.hosts, &new.hosts).map(|name| (name, None)))
                .collect(),
            leaders: (old.leaders != new.leaders).then(|| new.leaders.clone()),
            is_new_cluster: Some(new.is_new_cluster).filter(|new| *new != old.is_new_cluster),
        }
    }

    pub fn snapshot(table: &Table) -> Self {
        Self::between(&Table::default(), table)
    }

    /// The number of changed apps, instances and hosts; 0 if nothing has changed.
    pub fn count(&self) -> usize {
        let instances = self.apps.values().flatten().map(|a| a.instances.len() + a.removed.len());
        let others = self.apps.len() + self.hosts.len() + usize::from(self.leaders.is_some());
        instances.sum::<usize>() + others + usize::from(self.is_new_cluster.is_some())
    }

    pub fn apply_to(&self, table: &mut Table) {
        for (id, changes) in &self.apps {
            match changes {
                Some(changes) => {
                    changes.apply_to(Arc::make_mut(table.apps.entry(id.clone()).or_default()));
                }
                None => drop(table.apps.remove(id)),
            }
        }
        for (name, host) in &self.hosts {
            match host {
                Some(host) => table.hosts.insert(name.clone(), host.clone()),
                None => table.hosts.remove(name),
            };
        }
        if let Some(leaders) = &self.leaders {
            table.leaders = leaders.clone();
        }
        table.is_new_cluster = self.is_new_cluster.unwrap_or(table.is_new_cluster);
    }
}

impl AppChanges {
    fn between(old: Option<&AppEntry>, new: &AppEntry) -> Self {
        let none = BTreeMap::new();
        let old_instances = old.map_or(&none, |old| &old.instances);
        Self {
            app: old.is_none_or(|old| old.app != new.app).then(|| new.app.clone()),
            instances: changed(old_instances, &new.instances).map(|(_, i)| i.clone()).collect(),
            removed: removed(old_instances, &new.instances).collect(),
        }
    }

    fn apply_to(&self, entry: &mut AppEntry) {
        if let Some(app) = &self.app {
            entry.app = app.clone();
        }
        entry.instances.extend(self.instances.iter().map(|i| (i.task_id.clone(), i.clone())));
        for task_id in &self.removed {
            entry.instances.remove(task_id);
        }
    }
}

type Map<V> = BTreeMap<Arc<str>, Arc<V>>;

/// The new and changed entries. Shared entries cost little, since `Arc` compares pointers first if
/// `V` is `Eq`.
fn changed<'a, V: Eq>(
    old: &'a Map<V>,
    new: &'a Map<V>,
) -> impl Iterator<Item = (&'a Arc<str>, &'a Arc<V>)> {
    new.iter().filter(|(key, value)| old.get(*key) != Some(*value))
}

fn removed<'a, V>(old: &'a Map<V>, new: &'a Map<V>) -> impl Iterator<Item = Arc<str>> {
    old.keys().filter(|key| !new.contains_key(*key)).cloned()
}
