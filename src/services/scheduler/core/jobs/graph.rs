//! Checks the parents of new and changed jobs.

use super::Jobs;
use crate::model::Problems;
use crate::model::job::{JobName, JobRequest};
use std::collections::{BTreeMap, BTreeSet};

/// The number of jobs of a cycle that a message names.
const MAX_NAMED: usize = 12;

impl Jobs {
    /// Finds duplicates, unknown parents and cycles. Paths begin with the index of the request:
    /// `(2)/parents(0)`.
    pub fn check_graph<'a>(
        &'a self,
        requests: impl IntoIterator<Item = (usize, &'a JobRequest)>,
    ) -> Problems {
        let mut problems = Problems::default();
        let mut changed: BTreeMap<&JobName, (usize, &[JobName])> = BTreeMap::new();
        for (index, JobRequest { definition, .. }) in requests {
            if changed.insert(&definition.name, (index, &definition.parents)).is_some() {
                let message = format!("'{}' is defined more than once", definition.name);
                problems.add(&format!("({index})/name"), message);
            }
        }
        let parents_of = |name: &JobName| {
            let stored = || self.get(name.as_str()).map(|job| job.definition.parents.as_slice());
            changed.get(name).map(|(_, parents)| *parents).or_else(stored)
        };
        let mut visited = BTreeSet::new();
        for (name, (index, parents)) in &changed {
            for (position, parent) in parents.iter().enumerate() {
                if parents_of(parent).is_none() {
                    let message = format!("there is no job '{parent}'; create it first");
                    problems.add(&format!("({index})/parents({position})"), message);
                }
            }
            if let Some(cycle) = find_cycle(name, &parents_of, &mut visited) {
                let member = cycle.iter().find_map(|name| changed.get(name));
                let index = member.map_or(*index, |(index, _)| *index);
                problems.add(&format!("({index})/parents"), describe(&cycle));
            }
        }
        problems
    }
}

/// A depth-first search without recursion, since a chain may have thousands of jobs. Each job of
/// the result has the next one as a parent.
fn find_cycle<'a>(
    start: &'a JobName,
    parents_of: &impl Fn(&JobName) -> Option<&'a [JobName]>,
    visited: &mut BTreeSet<&'a JobName>,
) -> Option<Vec<&'a JobName>> {
    let step = |name: &'a JobName| (name, parents_of(name).unwrap_or_default().iter());
    let mut path = Vec::from_iter(visited.insert(start).then(|| step(start)));
    let mut on_path = BTreeSet::from([start]);
    while let Some((name, parents)) = path.last_mut() {
        let Some(parent) = parents.next() else {
            on_path.remove(*name);
            path.pop();
            continue;
        };
        if on_path.contains(parent) {
            return Some(
                path.iter().map(|(name, _)| *name).skip_while(|it| *it != parent).collect(),
            );
        }
        if visited.insert(parent) {
            on_path.insert(parent);
            path.push(step(parent));
        }
    }
    None
}

fn describe(cycle: &[&JobName]) -> String {
    let mut names: Vec<String> = cycle.iter().take(MAX_NAMED).map(|it| format!("'{it}'")).collect();
    if cycle.len() > MAX_NAMED {
        names.push(format!("{} more", cycle.len() - MAX_NAMED));
    }
    names.extend(names.first().cloned());
    format!("the jobs form a cycle: {}", names.join(" runs after "))
}
