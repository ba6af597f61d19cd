use crate::draft::GroupId;
use crate::group_data::GroupData;
use crate::{Host, Inventory, Origin, Var};

/// A group of an [`Inventory`].
#[derive(Clone, Copy)]
pub struct Group<'a> {
    pub(crate) inventory: &'a Inventory,
    pub(crate) data: &'a GroupData,
    pub(crate) id: usize,
}

impl<'a> Group<'a> {
    pub fn name(&self) -> &'a str {
        &self.data.name
    }

    /// Where the inventory first names the group. `None` if no file names it, which is possible for
    /// `all`, `ungrouped`, and groups that a playbook has added.
    pub fn origin(&self) -> Option<&'a Origin> {
        self.data.origin.as_ref()
    }

    /// A variable that an inventory sets for this group. `group_vars` files are not searched.
    pub fn var(&self, name: &str) -> Option<&'a Var> {
        self.data.vars.get(name).map(|var| &**var)
    }

    /// Direct and indirect members in Ansible's order (breadth first).
    pub fn hosts(&self) -> Vec<&'a Host> {
        let ids = self.inventory.host_ids_of(self.id);
        ids.into_iter().filter_map(|id| self.inventory.host_at(id)).collect()
    }

    /// Direct members.
    pub fn own_hosts(&self) -> impl Iterator<Item = &'a Host> + use<'a> {
        let inventory = self.inventory;
        self.data.hosts.iter().filter_map(move |id| inventory.host_at(*id))
    }

    pub fn children(&self) -> impl Iterator<Item = Group<'a>> + use<'a> {
        let inventory = self.inventory;
        self.data.children.iter().filter_map(move |id| inventory.group_at(*id))
    }

    pub fn is_empty(&self) -> bool {
        !self.inventory.has_hosts(self.id)
    }
}

impl Inventory {
    /// All groups in the order of the file, after `all` and `ungrouped`.
    pub fn groups(&self) -> impl Iterator<Item = Group<'_>> {
        (0..self.groups.len()).filter_map(|id| self.group_at(id))
    }

    pub fn group(&self, name: &str) -> Option<Group<'_>> {
        self.group_at(self.groups.get_index_of(name)?)
    }

    pub(crate) fn group_at(&self, id: GroupId) -> Option<Group<'_>> {
        let (_, data) = self.groups.get_index(id)?;
        Some(Group { inventory: self, data, id })
    }
}
