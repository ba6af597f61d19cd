//! The groups that an inventory stores, with their members and variables.

use crate::draft::{GroupId, HostId};
use crate::{Origin, Vars};
use indexmap::IndexMap;

/// The groups of an inventory by their names.
pub(crate) type Groups = IndexMap<String, GroupData>;

/// A group of the inventory.
#[derive(Clone, Debug)]
pub(crate) struct GroupData {
    pub name: String,
    /// Where the inventory first names the group. `None` if no file names it, which is possible for
    /// `all`, `ungrouped`, and groups that a playbook has added.
    pub origin: Option<Origin>,
    /// Variables that the inventory sets, without those of `group_vars`.
    pub vars: Vars,
    /// Direct child groups.
    pub children: Vec<GroupId>,
    /// Direct members.
    pub hosts: Vec<HostId>,
    /// Length of the longest path from `all`. Variables of deeper groups win.
    pub depth: usize,
    /// `ansible_group_priority`: among groups of the same depth, the variables of the highest-priority group win.
    pub priority: i64,
}
