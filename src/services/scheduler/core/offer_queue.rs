//! The offers for one app, the best one first.

use super::backoffs::Backoffs;
use super::constraints::PlacementRules;
use super::offer_plan::OfferPlan;
use super::placed::{Groups, Placed};
use crate::model::{AppDefinition, Operator};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

/// The best offer has the fewest failed launches of the app, then the fewest instances of the app, then the most free
/// resources.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    failures: Reverse<u32>,
    instances: Reverse<usize>,
    free: (i64, i64),
    index: Reverse<usize>,
}

impl Rank {
    fn of(index: usize, plan: &OfferPlan, failures: u32, placed: &Placed) -> Self {
        let (instances, free) =
            (Reverse(placed.on_host(&plan.offer.host)), (plan.offer.cpus(), plan.offer.mem()));
        Self { failures: Reverse(failures), instances, free, index: Reverse(index) }
    }
}

/// An offer that does not match once never matches again, except with `GROUP_BY`. So the offers with the same values for
/// these constraints form a class, which is set aside as a whole until the smallest group has grown.
pub struct OfferQueue {
    classes: Vec<BinaryHeap<Rank>>,
    /// The best offer of each class, with the index of the class.
    open: BinaryHeap<(Rank, usize)>,
    set_aside: Vec<(Rank, usize)>,
    smallest_groups: Vec<usize>,
}

impl OfferQueue {
    pub fn new(
        plans: &[OfferPlan],
        app: &AppDefinition,
        placed: &Placed,
        backoffs: &Backoffs,
    ) -> Self {
        let mut classes: BTreeMap<Vec<_>, BinaryHeap<_>> = BTreeMap::new();
        for (index, plan) in plans.iter().enumerate() {
            let grouping = app.constraints.iter().filter(|it| it.operator == Operator::GroupBy);
            let class = classes
                .entry(grouping.map(|it| plan.offer.field(&it.field)).collect())
                .or_default();
            class.push(Rank::of(
                index,
                plan,
                backoffs.failed_launches(app, &plan.offer.agent_id),
                placed,
            ));
        }
        let mut classes: Vec<_> = classes.into_values().collect();
        let open = classes.iter_mut().filter_map(BinaryHeap::pop).zip(0..).collect();
        Self { classes, open, set_aside: Vec::new(), smallest_groups: Vec::new() }
    }

    /// The offer for the next instance.
    pub fn best<'a>(
        &mut self,
        plans: &'a mut [OfferPlan],
        app: &AppDefinition,
        rules: &PlacementRules<'_>,
        placed: &Placed,
    ) -> Option<&'a mut OfferPlan> {
        let smallest: Vec<_> = placed.groups.iter().map(Groups::smallest).collect();
        if smallest != self.smallest_groups {
            self.open.extend(self.set_aside.drain(..));
            self.smallest_groups = smallest;
        }
        loop {
            let (rank, class) = self.open.pop()?;
            let (plan, others) = (plans.get(rank.index.0)?, self.classes.get_mut(class)?);
            // Ranks only fall, so it suffices to correct one when it comes to the top.
            let current = Rank::of(rank.index.0, plan, rank.failures.0, placed);
            if current != rank {
                others.push(current);
            } else if !rules.has_room_in_groups(&plan.offer, placed) {
                self.set_aside.push((rank, class));
                continue;
            } else if !plan.is_full() && plan.mismatch_for_new(app, rules, placed).is_none() {
                self.open.push((rank, class));
                return plans.get_mut(rank.index.0);
            }
            self.open.extend(others.pop().map(|next| (next, class)));
        }
    }
}
