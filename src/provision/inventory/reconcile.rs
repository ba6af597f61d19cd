//! Applies Ansible's rules for groups to a draft: parents, depths and `ungrouped`.

use crate::diagnostics::Diagnostics;
use crate::draft::{ALL, Draft, GroupDraft, GroupId, UNGROUPED};
use crate::group_data::{GroupData, Groups};
use crate::notice::NoticeKind;
use crate::{InventoryErrorKind, Origin};

/// The priority of groups without `ansible_group_priority`.
pub(crate) const DEFAULT_PRIORITY: i64 = 1;

/// Returns the final groups, and removes them from the draft.
///
/// If groups form a cycle, adds an error and returns no groups.
pub(crate) fn reconcile(draft: &mut Draft, diagnostics: &mut Diagnostics) -> Groups {
    add_to_all(draft);
    update_ungrouped(draft);
    report_equal_names(draft, diagnostics);
    let Some(order) = topological_order(draft, diagnostics) else { return Groups::new() };
    let depths = depths(draft, &order);
    let group = |((name, group), depth): ((String, GroupDraft), usize)| {
        let data = GroupData {
            name: name.clone(),
            origin: group.origin,
            vars: group.vars,
            children: group.children.into_keys().collect(),
            hosts: group.hosts,
            depth,
            priority: group.priority.unwrap_or(DEFAULT_PRIORITY),
        };
        (name, data)
    };
    std::mem::take(&mut draft.groups).into_iter().zip(depths).map(group).collect()
}

/// Returns the groups that were read so far, while later inventories can still change the draft.
/// As in Ansible, groups without a parent are not in `all` yet. Returns `None` if there is a cycle.
pub(crate) fn groups_so_far(draft: &Draft) -> Option<Groups> {
    let order = topological_order(draft, &mut Diagnostics::default())?;
    let group = |((name, group), depth): ((&String, &GroupDraft), usize)| {
        let data = GroupData {
            name: name.clone(),
            origin: group.origin.clone(),
            vars: group.vars.clone(),
            children: group.children.keys().copied().collect(),
            hosts: group.hosts.clone(),
            depth,
            priority: group.priority.unwrap_or(DEFAULT_PRIORITY),
        };
        (name.clone(), data)
    };
    Some(draft.groups.iter().zip(depths(draft, &order)).map(group).collect())
}

/// Adds all groups without a parent to `all`.
fn add_to_all(draft: &mut Draft) {
    let mut has_parent = vec![false; draft.groups.len()];
    for group in draft.groups.values() {
        for child in group.children.keys() {
            has_parent[*child] = true;
        }
    }
    for (id, has_parent) in has_parent.into_iter().enumerate() {
        if !has_parent && id != ALL {
            draft.add_child(ALL, id, None);
        }
    }
}

/// Updates `ungrouped`: it contains exactly the hosts without another group.
fn update_ungrouped(draft: &mut Draft) {
    let is_grouped = |groups: &[GroupId]| groups.iter().any(|g| *g != ALL && *g != UNGROUPED);
    let mut ungrouped = std::mem::take(&mut draft.groups[UNGROUPED].hosts);
    ungrouped.retain(|id| !is_grouped(&draft.hosts[*id].groups));
    for (id, host) in draft.hosts.values_mut().enumerate() {
        if is_grouped(&host.groups) {
            host.groups.retain(|group| *group != UNGROUPED);
        } else if !host.groups.contains(&UNGROUPED) {
            host.groups.push(UNGROUPED);
            ungrouped.push(id);
        }
    }
    draft.groups[UNGROUPED].hosts = ungrouped;
}

/// Reports hosts with the name of a group, since Ansible sets their variables for the whole group.
/// Skips the common case in which the host is the only member of that group.
fn report_equal_names(draft: &Draft, diagnostics: &mut Diagnostics) {
    for (id, (name, host)) in draft.hosts.iter().enumerate() {
        let Some(group) = draft.groups.get(name) else { continue };
        let is_only_member = group.hosts == [id] && group.children.is_empty();
        if !is_only_member && !host.vars.is_empty() {
            diagnostics
                .notice(host.origin.clone(), NoticeKind::HostLikeGroup { name: name.clone() });
        }
    }
}

/// The state of a group in the depth-first search.
#[derive(Clone, Copy, PartialEq)]
enum VisitState {
    NotVisited,
    /// The search is at this group or at one of its descendants.
    OnPath,
    Done,
}

/// Sorts parents before children. Returns `None` if there is a cycle.
///
/// Uses an explicit stack, since chains of groups can be as long as the file.
fn topological_order(draft: &Draft, diagnostics: &mut Diagnostics) -> Option<Vec<GroupId>> {
    let mut states = vec![VisitState::NotVisited; draft.groups.len()];
    let mut finished = Vec::with_capacity(states.len());
    let mut has_cycle = false;
    for start in 0..states.len() {
        if states[start] != VisitState::NotVisited {
            continue;
        }
        states[start] = VisitState::OnPath;
        // Each group with the index of its next child.
        let mut path: Vec<(GroupId, usize)> = vec![(start, 0)];
        while let Some((group, next)) = path.last_mut() {
            let Some((child, _)) = draft.groups[*group].children.get_index(*next) else {
                states[*group] = VisitState::Done;
                finished.push(*group);
                path.pop();
                continue;
            };
            *next += 1;
            match states[*child] {
                VisitState::NotVisited => {
                    states[*child] = VisitState::OnPath;
                    path.push((*child, 0));
                }
                VisitState::OnPath => {
                    has_cycle = true;
                    report_cycle(draft, &path, *child, diagnostics);
                }
                VisitState::Done => {}
            }
        }
    }
    finished.reverse();
    (!has_cycle).then_some(finished)
}

/// `path` is a chain of nested groups. The last one contains `cycle_start`, which is also in
/// `path`.
fn report_cycle(
    draft: &Draft,
    path: &[(GroupId, usize)],
    cycle_start: GroupId,
    diagnostics: &mut Diagnostics,
) {
    let start = path.iter().position(|(id, _)| *id == cycle_start).unwrap_or(0);
    let mut cycle: Vec<GroupId> = path[start..].iter().map(|(id, _)| *id).collect();
    cycle.push(cycle_start);
    let edge = |pair: &[GroupId]| draft.groups[pair[0]].children.get(&pair[1]).cloned().flatten();
    // The error points to the edge of the cycle that comes last in the file. Implicit edges from
    // `all` have no position.
    let origin = cycle.windows(2).filter_map(edge).max();
    let name = |id: &GroupId| draft.groups.get_index(*id).map(|(name, _)| name.clone());
    let error_kind = InventoryErrorKind::Cycle { path: cycle.iter().filter_map(name).collect() };
    diagnostics.error(origin.unwrap_or_else(|| Origin::option("-i")), error_kind);
}

/// Length of the longest path from `all` to each group.
fn depths(draft: &Draft, order: &[GroupId]) -> Vec<usize> {
    let mut depths = vec![0; draft.groups.len()];
    for parent in order {
        for child in draft.groups[*parent].children.keys() {
            depths[*child] = depths[*child].max(depths[*parent] + 1);
        }
    }
    depths
}
