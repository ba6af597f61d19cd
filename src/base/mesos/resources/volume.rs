use super::pool::Pool;
use super::{Reservation, Resources, in_units};
use crate::VolumeMode;
use std::cmp::Ordering;

/// Reserved disk that holds a folder whose data outlives tasks. It cannot be divided.
///
/// As in Mesos, `principal`, `container_path` and `mode` are not part of its identity, so each task can mount the volume
/// in its own way.
#[derive(Debug, Clone)]
pub struct PersistentVolume {
    /// Never empty.
    pub reservations: Vec<Reservation>,
    /// Unique for a role and an agent.
    pub id: String,
    pub principal: Option<String>,
    /// The size, in thousandths of a MiB.
    pub milli: u64,
    /// A relative path starts at the task's sandbox.
    pub container_path: String,
    pub mode: VolumeMode,
}

impl PersistentVolume {
    /// The role that the volume is reserved for.
    pub fn role(&self) -> &str {
        self.reservations.last().map_or("*", |reservation| &reservation.role)
    }

    /// A label of its topmost reservation.
    pub fn label(&self, key: &str) -> Option<&str> {
        self.reservations.last()?.label(key)
    }

    pub fn size_mib(&self) -> f64 {
        in_units(self.milli)
    }

    /// Whether both volumes have the same folder on an agent. Their sizes may differ.
    pub fn has_same_data(&self, other: &Self) -> bool {
        self.id == other.id && self.role() == other.role()
    }

    /// The reserved disk that the volume is made of.
    pub fn disk(&self) -> Resources {
        let mut disk = Resources::new();
        disk.add_pool(&self.reservations, &self.pool());
        disk
    }

    pub(super) fn pool(&self) -> Pool {
        Pool::of_amount("disk", self.milli)
    }

    fn identity(&self) -> (&str, &[Reservation], u64) {
        (&self.id, &self.reservations, self.milli)
    }
}

impl PartialEq for PersistentVolume {
    fn eq(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for PersistentVolume {}

impl PartialOrd for PersistentVolume {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for PersistentVolume {
    fn cmp(&self, other: &Self) -> Ordering {
        self.identity().cmp(&other.identity())
    }
}

impl From<PersistentVolume> for Resources {
    fn from(volume: PersistentVolume) -> Self {
        Self { volumes: [volume].into(), ..Self::default() }
    }
}
