use super::pool::Pool;
use super::{PersistentVolume, Reservation, Resources, in_units};
use crate::{
    AllocationInfo, DiskInfo, Extra, Label, Labels, Persistence, ReservationInfo, ReservationKind,
    Resource, Volume,
};
use std::fmt;

impl Resources {
    /// The resources for a message: the unreserved ones, the reserved ones, then the volumes. A single reservation is
    /// written in both of Mesos' forms, so that all clients can read it.
    pub fn to_message(&self) -> Vec<Resource> {
        let pools = self
            .pools()
            .flat_map(|(stack, pool)| entries(pool).map(move |resource| reserved(resource, stack)));
        pools.chain(self.volumes().map(PersistentVolume::to_message)).collect()
    }

    /// The resources for an offer to `role`.
    pub fn to_offer(&self, role: &str) -> Vec<Resource> {
        let mut resources = self.to_message();
        for resource in &mut resources {
            resource.allocation_info = Some(AllocationInfo { role: Some(role.to_owned()) });
        }
        resources
    }
}

impl From<Resources> for Vec<Resource> {
    fn from(resources: Resources) -> Self {
        resources.to_message()
    }
}

impl PersistentVolume {
    pub fn to_message(&self) -> Resource {
        let disk = DiskInfo {
            persistence: Some(Persistence {
                id: self.id.clone(),
                principal: self.principal.clone(),
            }),
            volume: Some(Volume {
                mode: self.mode,
                container_path: self.container_path.clone(),
                host_path: None,
                source: None,
                extra: Extra::new(),
            }),
            extra: Extra::new(),
        };
        Resource { disk: Some(Box::new(disk)), ..self.disk_message(self.milli) }
    }

    /// Plain disk with the reservations of this volume.
    pub(crate) fn disk_message(&self, milli: u64) -> Resource {
        reserved(Resource::scalar("disk", in_units(milli)), &self.reservations)
    }
}

/// First the amounts, then ranges and sets.
fn entries(pool: &Pool) -> impl Iterator<Item = Resource> {
    let scalars = pool.scalars.iter().map(|(name, milli)| Resource::scalar(name, in_units(*milli)));
    let ranges = pool.ranges.iter().map(|(name, ranges)| Resource::ranges(name, ranges.iter()));
    let sets = pool.sets.iter().map(|(name, set)| Resource::set(name, set.iter().cloned()));
    scalars.chain(ranges).chain(sets)
}

fn reserved(mut resource: Resource, stack: &[Reservation]) -> Resource {
    match stack {
        [] => return resource,
        [only] => {
            resource.role = Some(only.role.clone());
            let older = || Box::new(ReservationInfo { kind: None, role: None, ..info(only) });
            resource.reservation = (only.kind == ReservationKind::Dynamic).then(older);
        }
        _ => resource.role = None,
    }
    resource.reservations = Some(stack.iter().map(info).collect());
    resource
}

fn info(reservation: &Reservation) -> ReservationInfo {
    let labels = reservation.labels.iter().cloned();
    let labels: Vec<_> =
        labels.map(|(key, value)| Label { key, value, extra: Extra::new() }).collect();
    ReservationInfo {
        kind: Some(reservation.kind),
        role: Some(reservation.role.clone()),
        principal: reservation.principal.clone(),
        labels: (!labels.is_empty()).then_some(Labels { labels }),
    }
}

impl fmt::Display for Resources {
    /// The format of Mesos: `cpus:1.5; ports:[31000-32000]; mem(db):512; disk(db)[id:path]:100`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        for (stack, pool) in self.pools() {
            let role = stack.last().map(|last| format!("({})", last.role)).unwrap_or_default();
            let scalars = pool.scalars.iter();
            parts.extend(scalars.map(|(name, milli)| format!("{name}{role}:{}", in_units(*milli))));
            parts.extend(pool.ranges.iter().map(|(name, ranges)| format!("{name}{role}:{ranges}")));
            parts.extend(pool.sets.iter().map(|(name, items)| {
                let items: Vec<_> = items.iter().map(String::as_str).collect();
                format!("{name}{role}:{{{}}}", items.join(", "))
            }));
        }
        parts.extend(self.volumes().map(|volume| {
            let PersistentVolume { id, container_path, .. } = volume;
            format!("disk({})[{id}:{container_path}]:{}", volume.role(), volume.size_mib())
        }));
        f.write_str(&parts.join("; "))
    }
}
