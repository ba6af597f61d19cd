//! The counts that constraints need, so that a check does not visit the instances of an app.

use super::offer::decimal;
use crate::model::{AppDefinition, Constraint, Instance};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

#[derive(Debug, Default)]
pub struct Placed {
    pub count: usize,
    per_host: HashMap<String, usize>,
    /// One for each constraint of the app; empty without instances.
    pub groups: Vec<Groups>,
}

/// The instances by their value for the field of a constraint.
#[derive(Debug, Default)]
pub struct Groups {
    sizes: HashMap<Option<String>, usize>,
    /// The number of groups of each size.
    by_size: BTreeMap<usize, usize>,
    /// The value of the first instance.
    first: Option<String>,
}

impl Placed {
    pub fn of<'a>(
        app: &AppDefinition,
        instances: impl IntoIterator<Item = &'a Arc<Instance>>,
    ) -> Self {
        let mut placed = Self::default();
        instances.into_iter().for_each(|instance| placed.add(app, instance));
        placed
    }

    pub fn add(&mut self, app: &AppDefinition, instance: &Instance) {
        self.count += 1;
        *self.per_host.entry(instance.host.clone()).or_default() += 1;
        self.groups.resize_with(app.constraints.len(), Groups::default);
        for (groups, Constraint { field, .. }) in self.groups.iter_mut().zip(&app.constraints) {
            groups.add(instance.field(field).map(group_name));
        }
    }

    pub fn on_host(&self, host: &str) -> usize {
        self.per_host.get(host).copied().unwrap_or(0)
    }
}

impl Groups {
    fn add(&mut self, value: Option<String>) {
        if self.sizes.is_empty() {
            self.first.clone_from(&value);
        }
        let size = self.sizes.entry(value).or_default();
        if let Some(groups @ 2..) = self.by_size.remove(size) {
            self.by_size.insert(*size, groups - 1);
        }
        *size += 1;
        *self.by_size.entry(*size).or_default() += 1;
    }

    pub fn count(&self) -> usize {
        self.sizes.len()
    }

    pub fn size(&self, value: &str) -> usize {
        self.sizes.get(&Some(group_name(value))).copied().unwrap_or(0)
    }

    pub fn is_first(&self, value: &str) -> bool {
        self.first == Some(group_name(value))
    }

    pub fn smallest(&self) -> usize {
        self.by_size.keys().next().copied().unwrap_or(0)
    }

    /// The number of instances beyond the first `share` of each group.
    pub fn beyond(&self, share: usize) -> usize {
        self.by_size.range(share..).map(|(size, groups)| (size - share) * groups).sum()
    }
}

/// Instances that 0.2.0 has placed have the attribute `22.10` where their agent offers `22.1`.
fn group_name(value: &str) -> String {
    let is_fraction = value.contains('.') && value.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    value.parse().ok().filter(|_| is_fraction).map_or_else(|| value.to_owned(), decimal)
}
