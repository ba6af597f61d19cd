//! What each role holds. A role such as `a/b` also counts for `a`, and for the root, whose name is empty.

use super::amounts::Amounts;
use mesoform_mesos::Resources;
use mesoform_sharedmap::SharedMap;

pub const ROOT: &str = "";

/// [`Amounts::add`] or [`Amounts::subtract`].
pub type Change = fn(&mut Amounts, &Resources);

#[derive(Debug, Clone, Default)]
pub struct Usage {
    /// The tasks and offers of the role itself.
    pub own: Amounts,
    /// The tasks and offers of the role and its descendants.
    pub allocated: Amounts,
    pub reserved: Amounts,
    /// What counts for quota: `reserved`, and the unreserved part of `allocated`.
    pub charged: Amounts,
}

/// Only the roles that hold anything.
#[derive(Debug, Clone, Default)]
pub struct Roles(pub SharedMap<String, Usage>);

impl Roles {
    pub fn change_allocated(&mut self, role: &str, resources: &Resources, change: Change) {
        let unreserved = resources.has_reservations().then(|| resources.unreserved());
        self.update(role, |name, usage| {
            change(&mut usage.allocated, resources);
            change(&mut usage.charged, unreserved.as_ref().unwrap_or(resources));
            if name == role {
                change(&mut usage.own, resources);
            }
        });
    }

    /// Counts the reservations among an agent's resources.
    pub fn change_reserved(&mut self, resources: &Resources, change: Change) {
        for (role, part) in resources.by_role() {
            self.update(role, |_, usage| {
                change(&mut usage.reserved, &part);
                change(&mut usage.charged, &part);
            });
        }
    }

    pub fn charged(&self, role: &str, resource: &str) -> u64 {
        self.0.get(role).map_or(0, |usage| usage.charged.milli(resource))
    }

    fn update(&mut self, role: &str, update: impl Fn(&str, &mut Usage)) {
        for name in path(role).chain([ROOT]) {
            if !self.0.contains_key(name) {
                self.0.insert(name.to_owned(), Usage::default());
            }
            let Some(usage) = self.0.get_mut(name) else { continue };
            update(name, usage);
            if usage.allocated.iter().chain(usage.reserved.iter()).next().is_none() {
                self.0.remove(name);
            }
        }
    }
}

/// `a`, `a/b` and `a/b/c` for the last one.
pub fn path(role: &str) -> impl Iterator<Item = &str> {
    role.match_indices('/').map(|(end, _)| &role[..end]).chain([role])
}

pub fn parent(role: &str) -> &str {
    role.rsplit_once('/').map_or(ROOT, |(parent, _)| parent)
}

/// Whether `role` is `ancestor` or one of its descendants.
pub fn is_within(role: &str, ancestor: &str) -> bool {
    ancestor == ROOT || path(role).any(|name| name == ancestor)
}
