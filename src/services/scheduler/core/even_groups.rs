//! Chooses the instances for a scale-down so that the groups of `GROUP_BY` stay even.

use crate::model::{AppDefinition, Instance, Operator};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::sync::Arc;

/// The values that an instance has for the fields of the constraints.
type Values<'a> = Vec<Option<&'a str>>;

/// Chooses `count` of the `ordered` instances: first those that do not run, then always one from
/// the largest group. The order breaks ties.
pub fn choose<'a>(
    app: &AppDefinition,
    ordered: Vec<&'a Arc<Instance>>,
    count: usize,
) -> Vec<&'a Arc<Instance>> {
    if count == 0 {
        return Vec::new();
    }
    let grouping = || app.constraints.iter().filter(|it| it.operator == Operator::GroupBy);
    let (running, mut chosen): (Vec<&Arc<Instance>>, Vec<_>) =
        ordered.into_iter().partition(|it| it.is_running());
    chosen.truncate(count);
    let mut positions: BTreeMap<Values, VecDeque<usize>> = BTreeMap::new();
    let mut sizes = GroupSizes::default();
    for (position, instance) in running.iter().enumerate() {
        let values: Values = grouping().map(|it| instance.field(&it.field)).collect();
        sizes.change(&values, 1);
        positions.entry(values).or_default().push_back(position);
    }
    let candidate = |sizes: &GroupSizes<'a>, values: Values<'a>, mut rest: VecDeque<usize>| {
        Some((sizes.of(&values), Reverse(rest.pop_front()?), values, rest))
    };
    let mut heap: BinaryHeap<_> =
        positions.into_iter().filter_map(|(values, all)| candidate(&sizes, values, all)).collect();
    while chosen.len() < count
        && let Some((known_sizes, Reverse(position), values, rest)) = heap.pop()
    {
        // Groups only shrink, so it suffices to correct an entry when it comes to the top.
        if known_sizes != sizes.of(&values) {
            heap.push((sizes.of(&values), Reverse(position), values, rest));
            continue;
        }
        chosen.extend(running.get(position));
        sizes.change(&values, -1);
        heap.extend(candidate(&sizes, values, rest));
    }
    chosen
}

/// The number of instances by the number of a constraint and a value.
#[derive(Default)]
struct GroupSizes<'a>(BTreeMap<(usize, Option<&'a str>), isize>);

impl<'a> GroupSizes<'a> {
    fn change(&mut self, values: &Values<'a>, by: isize) {
        values
            .iter()
            .copied()
            .enumerate()
            .for_each(|group| *self.0.entry(group).or_default() += by);
    }

    fn of(&self, values: &Values<'a>) -> Vec<isize> {
        values
            .iter()
            .copied()
            .enumerate()
            .map(|group| self.0.get(&group).copied().unwrap_or(0))
            .collect()
    }
}
