//! Arithmetic on resources. Amounts (the values of scalar resources) are stored in thousandths, as
//! in Mesos, so that sums of fractions are exact. Ranges are sorted and merged.

mod error;
mod pool;
mod ranges;
mod read;
mod reservation;
#[cfg(test)]
mod tests;
mod volume;
mod write;

pub use error::{OperationError, ResourceError};
pub use ranges::RangeSet;
pub(crate) use read::milli;
pub use reservation::Reservation;
pub use volume::PersistentVolume;

use crate::Resource;
use pool::Pool;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Resources by name, reservation and volume. Its JSON is Mesos' list of [`Resource`]s.
///
/// Without reservations, the second and third field are empty and cost no allocation.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(try_from = "Vec<Resource>", into = "Vec<Resource>")]
pub struct Resources {
    unreserved: Pool,
    /// Neither a key nor a value is empty.
    reserved: BTreeMap<Vec<Reservation>, Pool>,
    volumes: BTreeSet<PersistentVolume>,
}

/// Converts thousandths to the unit of their resource: cores or MiB.
#[allow(clippy::cast_precision_loss)] // Amounts are far below 2^53 thousandths.
fn in_units(milli: u64) -> f64 {
    milli as f64 / 1000.0
}

impl Resources {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an unreserved amount, in thousandths.
    #[must_use]
    pub fn with_milli(mut self, name: &str, milli: u64) -> Self {
        self.unreserved.add(&Pool::of_amount(name, milli));
        self
    }

    /// Adds unreserved ranges.
    #[must_use]
    pub fn with_ranges(mut self, name: &str, ranges: RangeSet) -> Self {
        if !ranges.is_empty() {
            let ranges = [(name.to_owned(), ranges)].into();
            self.unreserved.add(&Pool { ranges, ..Pool::default() });
        }
        self
    }

    pub fn is_empty(&self) -> bool {
        self.unreserved.is_empty() && !self.has_reservations()
    }

    pub fn has_reservations(&self) -> bool {
        !self.reserved.is_empty() || !self.volumes.is_empty()
    }

    /// An amount in thousandths, reserved or not; 0 if there is none.
    pub fn milli(&self, name: &str) -> u64 {
        let volumes = self.volumes.iter().filter(|_| name == "disk").map(|volume| volume.milli);
        self.pools().map(|(_, pool)| pool.milli(name)).chain(volumes).fold(0, u64::saturating_add)
    }

    /// An amount in its unit (cores or MiB), reserved or not.
    pub fn scalar(&self, name: &str) -> f64 {
        in_units(self.milli(name))
    }

    /// The names of all amounts, and their values in thousandths. A name occurs again for each reservation and volume.
    pub fn scalars(&self) -> impl Iterator<Item = (&str, u64)> {
        let amounts = self.pools().flat_map(|(_, pool)| &pool.scalars);
        let volumes = self.volumes.iter().map(|volume| ("disk", volume.milli));
        amounts.map(|(name, milli)| (name.as_str(), *milli)).chain(volumes)
    }

    /// Ranges by name, such as `ports`, reserved or not.
    pub fn ranges(&self, name: &str) -> RangeSet {
        let named = self.pools().filter_map(|(_, pool)| pool.ranges.get(name));
        RangeSet::new(named.flat_map(RangeSet::iter))
    }

    pub fn volumes(&self) -> impl Iterator<Item = &PersistentVolume> {
        self.volumes.iter()
    }

    /// The topmost reservation of each reserved part, without repetitions.
    pub fn reservations(&self) -> impl Iterator<Item = &Reservation> {
        self.stacks().filter_map(<[Reservation]>::last).collect::<BTreeSet<_>>().into_iter()
    }

    /// The parts for whose reservations `keep` returns true. The unreserved part has none.
    #[must_use]
    pub fn filter(&self, keep: impl Fn(&[Reservation]) -> bool) -> Self {
        let reserved = self.reserved.iter().filter(|(stack, _)| keep(stack));
        Self {
            unreserved: if keep(&[]) { self.unreserved.clone() } else { Pool::default() },
            reserved: reserved.map(|(stack, pool)| (stack.clone(), pool.clone())).collect(),
            volumes: self.volumes().filter(|volume| keep(&volume.reservations)).cloned().collect(),
        }
    }

    #[must_use]
    pub fn unreserved(&self) -> Self {
        Self { unreserved: self.unreserved.clone(), ..Self::default() }
    }

    /// The reserved parts, including the volumes.
    #[must_use]
    pub fn reserved(&self) -> Self {
        self.filter(|stack| !stack.is_empty())
    }

    /// The reserved parts, by the role of their topmost reservation.
    pub fn by_role(&self) -> BTreeMap<&str, Self> {
        let roles: BTreeSet<&str> = self.reservations().map(|last| last.role.as_str()).collect();
        let part = |role: &str| self.filter(|stack| stack.last().is_some_and(|r| r.role == role));
        roles.into_iter().map(|role| (role, part(role))).collect()
    }

    /// Leaves out the volumes, and the disk that they are made of.
    #[must_use]
    pub fn without_volumes(&self) -> Self {
        let (unreserved, reserved) = (self.unreserved.clone(), self.reserved.clone());
        Self { unreserved, reserved, volumes: BTreeSet::new() }
    }

    /// The same amounts without reservations. Volumes become plain disk.
    #[must_use]
    pub fn flatten(&self) -> Self {
        let mut flat = self.unreserved();
        self.reserved.values().for_each(|pool| flat.unreserved.add(pool));
        self.volumes().for_each(|volume| flat.unreserved.add(&volume.pool()));
        flat
    }

    /// Adds `reservation` on top of the reservations of each part.
    #[must_use]
    pub fn with_reservation(&self, reservation: &Reservation) -> Self {
        let push = |stack: &[Reservation]| [stack, std::slice::from_ref(reservation)].concat();
        let mut reserved = Self::new();
        self.pools().for_each(|(stack, pool)| reserved.add_pool(&push(stack), pool));
        reserved.volumes.extend(self.volumes().map(|volume| PersistentVolume {
            reservations: push(&volume.reservations),
            ..volume.clone()
        }));
        reserved
    }

    /// Removes the topmost reservation of each part. Leaves out the volumes.
    pub(crate) fn without_top_reservation(&self) -> Self {
        let mut below = Self::new();
        for (stack, pool) in self.pools() {
            below.add_pool(stack.split_last().map_or(&[][..], |(_, rest)| rest), pool);
        }
        below
    }

    /// Whether `self` includes all of `other`, with the same reservations.
    pub fn contains(&self, other: &Self) -> bool {
        let contains = |(stack, theirs): (&Vec<Reservation>, &Pool)| {
            self.reserved.get(stack).is_some_and(|ours| ours.contains(theirs))
        };
        self.unreserved.contains(&other.unreserved)
            && other.reserved.iter().all(contains)
            && self.volumes.is_superset(&other.volumes)
    }

    /// Whether `self` and `other` include the same port, item of a set, or volume. Amounts never overlap.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.pools().any(|(_, ours)| other.pools().any(|(_, theirs)| ours.overlaps(theirs)))
            || self.volumes().any(|ours| other.volumes().any(|theirs| ours.has_same_data(theirs)))
    }

    /// Adds amounts, and takes the union of ranges, of sets, and of volumes.
    pub fn add(&mut self, other: &Self) {
        other.pools().for_each(|(stack, pool)| self.add_pool(stack, pool));
        self.volumes.extend(other.volumes().cloned());
    }

    /// `self` without `other`; `None` if `self` does not include all of it.
    pub fn checked_sub(&self, other: &Self) -> Option<Self> {
        self.contains(other).then(|| {
            let mut rest = self.clone();
            rest.subtract(other);
            rest
        })
    }

    /// Subtracts `other`, saturating at zero.
    pub fn subtract(&mut self, other: &Self) {
        self.unreserved.subtract(&other.unreserved);
        for (stack, theirs) in &other.reserved {
            let Some(ours) = self.reserved.get_mut(stack) else { continue };
            ours.subtract(theirs);
            if ours.is_empty() {
                self.reserved.remove(stack);
            }
        }
        for volume in &other.volumes {
            self.volumes.remove(volume);
        }
    }

    /// The unreserved part first. It may be empty.
    fn pools(&self) -> impl Iterator<Item = (&[Reservation], &Pool)> {
        let reserved = self.reserved.iter().map(|(stack, pool)| (stack.as_slice(), pool));
        std::iter::once((&[][..], &self.unreserved)).chain(reserved)
    }

    /// The reservations of each reserved part and volume.
    fn stacks(&self) -> impl Iterator<Item = &[Reservation]> {
        let of_volumes = self.volumes().map(|volume| &volume.reservations);
        self.reserved.keys().chain(of_volumes).map(Vec::as_slice)
    }

    fn add_pool(&mut self, stack: &[Reservation], pool: &Pool) {
        if stack.is_empty() {
            self.unreserved.add(pool);
        } else if !pool.is_empty() {
            self.reserved.entry(stack.to_vec()).or_default().add(pool);
        }
    }
}
