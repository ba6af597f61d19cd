use super::RangeSet;
use std::collections::{BTreeMap, BTreeSet};

/// Resources with the same reservations, by name. There are no entries for zero amounts and empty sets.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Pool {
    /// In thousandths.
    pub scalars: BTreeMap<String, u64>,
    pub ranges: BTreeMap<String, RangeSet>,
    pub sets: BTreeMap<String, BTreeSet<String>>,
}

impl Pool {
    pub fn of_amount(name: &str, milli: u64) -> Self {
        let scalars = (milli > 0).then(|| (name.to_owned(), milli));
        Self { scalars: scalars.into_iter().collect(), ..Self::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.scalars.is_empty() && self.ranges.is_empty() && self.sets.is_empty()
    }

    pub fn milli(&self, name: &str) -> u64 {
        self.scalars.get(name).copied().unwrap_or(0)
    }

    pub fn contains(&self, other: &Self) -> bool {
        other.scalars.iter().all(|(name, milli)| self.milli(name) >= *milli)
            && other.ranges.iter().all(|(name, theirs)| {
                self.ranges.get(name).is_some_and(|ours| ours.contains(theirs))
            })
            && other.sets.iter().all(|(name, theirs)| {
                self.sets.get(name).is_some_and(|ours| ours.is_superset(theirs))
            })
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        other
            .ranges
            .iter()
            .any(|(name, theirs)| self.ranges.get(name).is_some_and(|ours| ours.overlaps(theirs)))
            || other.sets.iter().any(|(name, theirs)| {
                self.sets.get(name).is_some_and(|ours| !ours.is_disjoint(theirs))
            })
    }

    pub fn add(&mut self, other: &Self) {
        for (name, milli) in &other.scalars {
            let sum = self.scalars.entry(name.clone()).or_default();
            *sum = sum.saturating_add(*milli);
        }
        for (name, theirs) in &other.ranges {
            self.ranges.entry(name.clone()).or_default().add(theirs);
        }
        for (name, theirs) in &other.sets {
            self.sets.entry(name.clone()).or_default().extend(theirs.iter().cloned());
        }
    }

    /// Saturates at zero.
    pub fn subtract(&mut self, other: &Self) {
        for (name, milli) in &other.scalars {
            if let Some(ours) = self.scalars.get_mut(name) {
                *ours = ours.saturating_sub(*milli);
            }
        }
        for (name, theirs) in &other.ranges {
            if let Some(ours) = self.ranges.get_mut(name) {
                ours.subtract(theirs);
            }
        }
        for (name, theirs) in &other.sets {
            if let Some(ours) = self.sets.get_mut(name) {
                ours.retain(|item| !theirs.contains(item));
            }
        }
        self.remove_empty();
    }

    pub fn remove_empty(&mut self) {
        self.scalars.retain(|_, milli| *milli > 0);
        self.ranges.retain(|_, ranges| !ranges.is_empty());
        self.sets.retain(|_, items| !items.is_empty());
    }
}
