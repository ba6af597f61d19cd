//! Decides when the kill of an instance may go to the master. Does no IO.

use super::DrainLimits;
use super::balancers::Balancers;
use crate::core::TaskRef;
use crate::model::{AppId, InstanceId};
use mesoform_endpoints::{Health, Position, Table};
use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;
use tokio::time::Instant;

/// The kills of instances that may still have requests, by task id.
#[derive(Debug, Default)]
pub struct HeldKills(BTreeMap<String, HeldKill>);

#[derive(Debug)]
struct HeldKill {
    task: TaskRef,
    /// The id of the instance in the table, which for a pod is that of its first task.
    id_in_table: Arc<str>,
    app: AppId,
    earliest: Instant,
    latest: Instant,
    /// A table in which the instance gets no new requests. The engine sends a kill before the view
    /// that marks the instance.
    withdrawn_at: Option<Position>,
}

impl HeldKills {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Holds the kill of `task`, or returns it if there is nothing to wait for.
    pub fn hold(
        &mut self,
        task: TaskRef,
        table: &Table,
        balancers: &Balancers,
        now: Instant,
    ) -> Option<TaskRef> {
        // The core repeats its kills.
        if self.0.contains_key(&task.task_id) {
            return None;
        }
        let Some((id, app)) = InstanceId::of_task(&task.task_id) else { return Some(task) };
        let Some(entry) = table.apps.get(app.as_str()) else { return Some(task) };
        let mut from_id = entry.instances.range::<str, _>((Included(id.as_str()), Unbounded));
        let found = from_id.next().filter(|(task_id, _)| task_id.starts_with(id.as_str()));
        let Some((id_in_table, instance)) = found else { return Some(task) };
        let DrainLimits { delay, timeout, .. } = DrainLimits::of(&entry.app.labels);
        // An unhealthy instance may hang, and its requests would delay its replacement.
        if instance.health == Health::Unhealthy
            || (delay.is_zero() && !balancers.exist(now) && entry.app.service.is_none())
        {
            return Some(task);
        }
        let (earliest, latest) = (now + delay, now + delay.max(timeout));
        let id_in_table = id_in_table.clone();
        let held = HeldKill { task, id_in_table, app, earliest, latest, withdrawn_at: None };
        self.0.insert(held.task.task_id.clone(), held);
        None
    }

    /// Removes and returns the kills that need not wait any longer.
    pub fn take_due(&mut self, table: &Table, balancers: &Balancers, now: Instant) -> Vec<TaskRef> {
        let mut due = Vec::new();
        self.0.retain(|_, held| {
            let is_due = held.is_due(table, balancers, now);
            due.extend(is_due.then(|| held.task.clone()));
            !is_due
        });
        due
    }
}

impl HeldKill {
    fn is_due(&mut self, table: &Table, balancers: &Balancers, now: Instant) -> bool {
        let task_id = &*self.id_in_table;
        let entry = table.apps.get(self.app.as_str());
        let instance = entry.and_then(|entry| entry.instances.get(task_id));
        // The last instance of an app is published as unhealthy only once it is being killed.
        if instance.is_some_and(|it| it.health == Health::Unhealthy) {
            return true;
        }
        if instance.is_none_or(|i| i.is_draining) {
            self.withdrawn_at.get_or_insert(table.position);
        }
        let has_address = entry.is_some_and(|entry| entry.app.service.is_some());
        let is_released = self.withdrawn_at.is_some_and(|at| {
            balancers.have_released(task_id, at, now)
                && (!has_address || balancers.have_agents_reached(at, now))
        });
        if !is_released && now >= self.latest {
            tracing::warn!(task_id, "killing an instance that a balancer has not released in time");
        }
        now >= if is_released { self.earliest } else { self.latest }
    }
}
