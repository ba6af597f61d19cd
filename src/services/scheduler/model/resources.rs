//! The resources that an instance needs.

use super::AppDefinition;
use mesoform_mesos::{RangeSet, Resources};

/// Converts a resource amount to thousandths, the precision that Mesos uses.
pub fn milli(amount: f64) -> i64 {
    (amount * 1000.0).round() as i64
}

pub fn port_resources(ports: impl IntoIterator<Item = u16>) -> Resources {
    let ranges = ports.into_iter().map(|port| (u64::from(port), u64::from(port)));
    Resources::new().with_ranges("ports", RangeSet::new(ranges))
}

impl AppDefinition {
    /// What the tasks of an instance with these host ports use, without persistent volumes.
    pub fn task_resources(&self, ports: &[u16]) -> Resources {
        let amounts = [("cpus", self.cpus), ("mem", self.mem), ("disk", self.disk)];
        amounts.into_iter().fold(port_resources(ports.iter().copied()), |sum, (name, amount)| {
            sum.with_milli(name, milli(amount).unsigned_abs())
        })
    }

    /// What an instance with these host ports takes from its agent, including the disk of its volumes.
    pub fn total_resources(&self, ports: &[u16]) -> Resources {
        self.task_resources(ports).with_milli("disk", self.volumes_size().saturating_mul(1000))
    }

    /// The disk for the sandbox and the persistent volumes of an instance, in MiB.
    pub fn total_disk(&self) -> f64 {
        self.disk + self.volumes_size() as f64
    }

    fn volumes_size(&self) -> u64 {
        self.volume_sizes().into_values().sum()
    }
}
