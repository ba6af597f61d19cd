//! The follower's side of the feed: applies updates to its table. Does no IO.

use crate::protocol::Update;
use crate::{AppEntry, Health, Instance, Table};
use std::sync::Arc;

/// Returns the table after `update`, or `None` if the update is for another position.
pub(crate) fn apply(old: &Table, update: &Update) -> Option<Table> {
    let mut table = match update.from {
        Some(position) if position == old.position => old.clone(),
        Some(_) => return None,
        None => Table::default(),
    };
    update.steps.iter().for_each(|step| step.apply_to(&mut table));
    table.position = update.to;
    if update.is_learning {
        keep_what_the_leader_lacks(old, &mut table);
    }
    if update.from.is_none() {
        share_unchanged_apps(old, &mut table);
    }
    Some(table)
}

/// Hosts and results of health checks exist only in the leader's memory. A new leader learns them
/// within seconds; without this function, all names and routes would be empty in that time.
fn keep_what_the_leader_lacks(old: &Table, table: &mut Table) {
    for (id, entry) in &mut table.apps {
        if let Some(old_entry) = old.apps.get(id).filter(|old| !Arc::ptr_eq(old, entry)) {
            keep_health(old_entry, Arc::make_mut(entry));
        }
    }
    for (name, host) in &old.hosts {
        table.hosts.entry(name.clone()).or_insert_with(|| host.clone());
    }
    table.leaders.master = table.leaders.master.take().or_else(|| old.leaders.master.clone());
}

fn keep_health(old: &AppEntry, entry: &mut AppEntry) {
    let pending = entry.instances.values_mut().filter(|i| i.health == Health::Pending);
    for instance in pending {
        if let Some(known) = old.instances.get(&instance.task_id) {
            *instance = Arc::new(Instance { health: known.health, ..Instance::clone(instance) });
        }
    }
}

fn share_unchanged_apps(old: &Table, table: &mut Table) {
    for (id, entry) in &mut table.apps {
        if let Some(same) = old.apps.get(id).filter(|old| **old == *entry) {
            *entry = same.clone();
        }
    }
}
