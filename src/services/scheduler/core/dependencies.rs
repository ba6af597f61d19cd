//! Computes the order in which apps are deployed. An app is deployed after its own dependencies and
//! after those of the groups that contain it.

use crate::model::{AppDefinition, AppId, Group, GroupId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The length of the longest chain of dependencies of each app, including the app itself: 1 without
/// dependencies.
pub type Levels = BTreeMap<AppId, u32>;

/// A dependency cycle: each app depends on the next one, and the last on the first.
#[derive(Debug, PartialEq, Eq)]
pub struct Cycle(pub Vec<AppId>);

/// The dependency graph. Groups are nodes, too, and depend on their members. A dependency on a
/// large group then needs one edge, not one for each member.
#[derive(Default)]
struct Graph<'a> {
    /// The app of each node; `None`: a group.
    nodes: Vec<Option<&'a AppId>>,
    /// The dependencies of each node.
    edges: Vec<BTreeSet<usize>>,
    apps: BTreeMap<&'a AppId, usize>,
    groups: BTreeMap<GroupId, usize>,
}

/// The levels of all `apps`; empty if there are no dependencies.
/// # Errors
/// The apps of a dependency cycle.
pub fn levels(
    apps: &BTreeMap<AppId, Arc<AppDefinition>>,
    groups: &BTreeMap<GroupId, Arc<Group>>,
) -> Result<Levels, Cycle> {
    let any_app_depends = apps.values().any(|app| !app.dependencies.is_empty());
    if !any_app_depends && groups.values().all(|group| group.dependencies.is_empty()) {
        return Ok(Levels::new());
    }
    Graph::new(apps, groups).levels()
}

impl<'a> Graph<'a> {
    fn new(
        apps: &'a BTreeMap<AppId, Arc<AppDefinition>>,
        groups: &BTreeMap<GroupId, Arc<Group>>,
    ) -> Self {
        let mut graph = Self::default();
        for id in apps.keys() {
            let app = graph.add(Some(id));
            graph.apps.insert(id, app);
            // Each parent group depends on its direct members.
            let (mut inner, mut group) = (app, Some(GroupId::parent_of_app(id)));
            while let Some(id) = group {
                let existing = graph.groups.get(&id).copied();
                let outer = existing.unwrap_or_else(|| graph.add(None));
                graph.edges[outer].insert(inner);
                group = if existing.is_some() { None } else { id.parent() };
                graph.groups.insert(id, outer);
                inner = outer;
            }
        }
        for (id, app) in apps {
            graph.add_dependencies(id, &app.dependencies);
        }
        for group in groups.values().filter(|group| !group.dependencies.is_empty()) {
            for id in apps.keys().filter(|app| group.id.contains_app(app)) {
                graph.add_dependencies(id, &group.dependencies);
            }
        }
        graph
    }

    fn add(&mut self, app: Option<&'a AppId>) -> usize {
        self.nodes.push(app);
        self.edges.push(BTreeSet::new());
        self.nodes.len() - 1
    }

    /// Dependencies that do not exist are ignored, as in Marathon.
    fn add_dependencies(&mut self, app: &AppId, dependencies: &[AppId]) {
        let Some(from) = self.apps.get(app).copied() else { return };
        for dependency in dependencies {
            let group = || {
                let id = GroupId::parse_in(dependency.as_str(), &GroupId::root()).ok()?;
                self.groups.get(&id).copied()
            };
            if let Some(to) = self.apps.get(dependency).copied().or_else(group) {
                self.edges[from].insert(to);
            }
        }
    }

    /// Removes nodes without remaining dependencies, until no such node is left (Kahn's algorithm).
    fn levels(&self) -> Result<Levels, Cycle> {
        let mut dependents = vec![Vec::new(); self.nodes.len()];
        for (from, edges) in self.edges.iter().enumerate() {
            edges.iter().for_each(|to| dependents[*to].push(from));
        }
        // The number of remaining dependencies of each node.
        let mut degrees: Vec<usize> = self.edges.iter().map(BTreeSet::len).collect();
        let mut ready: Vec<usize> = (0..degrees.len()).filter(|node| degrees[*node] == 0).collect();
        let mut levels = vec![0_u32; self.nodes.len()];
        let mut done = 0;
        while let Some(node) = ready.pop() {
            done += 1;
            // Groups are part of the chain, but do not add to its length.
            levels[node] += u32::from(self.nodes[node].is_some());
            for dependent in &dependents[node] {
                levels[*dependent] = levels[*dependent].max(levels[node]);
                degrees[*dependent] -= 1;
                if degrees[*dependent] == 0 {
                    ready.push(*dependent);
                }
            }
        }
        if done < self.nodes.len() {
            return Err(self.cycle(&degrees));
        }
        let apps = self.apps.iter();
        Ok(apps.map(|(id, node)| ((*id).clone(), levels[*node])).collect())
    }

    /// Finds a cycle among the remaining nodes (`degrees` is not 0) by following dependencies.
    fn cycle(&self, degrees: &[usize]) -> Cycle {
        let is_remaining = |node: &usize| degrees[*node] > 0;
        let mut path: Vec<usize> = Vec::new();
        let mut next = (0..degrees.len()).find(is_remaining);
        while let Some(node) = next {
            if let Some(start) = path.iter().position(|visited| *visited == node) {
                let members = path[start..].iter().filter_map(|node| self.nodes[*node].cloned());
                return Cycle(members.collect());
            }
            path.push(node);
            next = self.edges[node].iter().copied().find(is_remaining);
        }
        Cycle(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Timestamp;

    fn apps(list: &[(&str, &[&str])]) -> BTreeMap<AppId, Arc<AppDefinition>> {
        let id = |text: &str| AppId::parse(text).unwrap();
        let app = |(name, dependencies): &(&str, &[&str])| {
            let mut app = AppDefinition::with_defaults(id(name));
            app.dependencies = dependencies.iter().map(|d| id(d)).collect();
            (app.id.clone(), Arc::new(app))
        };
        list.iter().map(app).collect()
    }

    fn group(id: &str, dependencies: &[&str]) -> (GroupId, Arc<Group>) {
        let id = GroupId::parse_in(id, &GroupId::root()).unwrap();
        let dependencies = dependencies.iter().map(|d| AppId::parse(d).unwrap()).collect();
        (id.clone(), Arc::new(Group { id, dependencies, version: Timestamp::default() }))
    }

    fn as_pairs(levels: &Levels) -> Vec<(&str, u32)> {
        levels.iter().map(|(id, level)| (id.as_str(), *level)).collect()
    }

    #[test]
    fn apps_come_after_their_dependencies() {
        let apps = apps(&[
            ("/shop/web", &["/shop/api", "/nowhere"]),
            ("/shop/api", &["/data"]),
            ("/data/db", &[]),
            ("/data/disks/a", &[]),
            ("/data/disks/b", &["/data/disks/a"]),
            ("/other", &[]),
        ]);
        let levels = levels(&apps, &BTreeMap::new()).unwrap();
        let expected = [
            ("/data/db", 1),
            ("/data/disks/a", 1),
            ("/data/disks/b", 2),
            ("/other", 1),
            ("/shop/api", 3),
            ("/shop/web", 4),
        ];
        assert_eq!(as_pairs(&levels), expected);
    }

    #[test]
    fn dependencies_of_a_group_apply_to_all_its_apps() {
        let apps = apps(&[("/a/x", &[]), ("/b/y", &[]), ("/b/c/z", &[])]);
        let groups = BTreeMap::from([group("/b", &["/a"])]);
        let levels = levels(&apps, &groups).unwrap();
        assert_eq!(as_pairs(&levels), [("/a/x", 1), ("/b/c/z", 2), ("/b/y", 2)]);
    }

    fn cycle_members(
        apps: &BTreeMap<AppId, Arc<AppDefinition>>,
        groups: &BTreeMap<GroupId, Arc<Group>>,
    ) -> Vec<String> {
        let Cycle(members) = levels(apps, groups).unwrap_err();
        members.iter().map(AppId::to_string).collect()
    }

    #[test]
    fn cycles_are_refused_with_their_members() {
        let none = BTreeMap::new();
        let three = apps(&[("/x", &["/a"]), ("/a", &["/b"]), ("/b", &["/c"]), ("/c", &["/a"])]);
        let mut members = cycle_members(&three, &none);
        members.sort();
        assert_eq!(members, ["/a", "/b", "/c"]);
        assert_eq!(cycle_members(&apps(&[("/a", &["/a"])]), &none), ["/a"]);
        assert_eq!(cycle_members(&apps(&[("/g/a", &["/g"]), ("/g/b", &[])]), &none), ["/g/a"]);
        let groups = BTreeMap::from([group("/g", &["/h"]), group("/h", &["/g"])]);
        assert_eq!(cycle_members(&apps(&[("/g/a", &[]), ("/h/b", &[])]), &groups).len(), 2);
    }
}
