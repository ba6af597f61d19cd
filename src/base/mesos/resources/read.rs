use super::pool::Pool;
use super::{PersistentVolume, RangeSet, Reservation, ResourceError, Resources};
use crate::{
    DiskInfo, ReservationInfo, ReservationKind, Resource, ValueType, id_defect, is_valid_role,
};
use serde_json::Value;
use std::path::{Component, Path};

/// The maximum amount, in thousandths. An `f64` represents all integers up to it exactly.
const MAX_MILLI: f64 = 1e15;

impl Resources {
    /// The sum of the resources in a message. Reservations may have either of Mesos' two forms.
    /// # Errors
    /// A value is missing or out of bounds, a reservation or a volume is invalid, or the resource is revocable, shared
    /// or on another disk.
    pub fn read<'a>(
        resources: impl IntoIterator<Item = &'a Resource>,
    ) -> Result<Self, ResourceError> {
        let mut sum = Self::new();
        for resource in resources {
            check_supported(resource)?;
            let (stack, pool) = (reservations(resource)?, pool(resource)?);
            let Some(volume) = volume(resource, &stack, pool.milli("disk"))? else {
                sum.add_pool(&stack, &pool);
                continue;
            };
            let id = volume.id.clone();
            if !sum.volumes.insert(volume) {
                return Err(ResourceError::Volume { id, cause: "it is listed twice" });
            }
        }
        Ok(sum)
    }
}

impl TryFrom<Vec<Resource>> for Resources {
    type Error = ResourceError;

    fn try_from(resources: Vec<Resource>) -> Result<Self, ResourceError> {
        Self::read(&resources)
    }
}

fn check_supported(resource: &Resource) -> Result<(), ResourceError> {
    // Clients write null for unset fields.
    let is_set = |value: Option<&Value>| value.is_some_and(|value| !value.is_null());
    let disk = resource.disk.as_deref();
    let kinds = [
        (is_set(resource.extra.get("revocable")), "revocable"),
        (is_set(resource.extra.get("shared")), "shared"),
        (is_set(disk.and_then(|disk| disk.extra.get("source"))), "on a disk with a source"),
        (
            disk.is_some_and(|disk| disk.volume.is_some() && disk.persistence.is_none()),
            "a volume that is not persistent",
        ),
    ];
    match kinds.into_iter().find(|(applies, _)| *applies) {
        Some((_, what)) => Err(ResourceError::Unsupported { name: resource.name.clone(), what }),
        None => Ok(()),
    }
}

fn pool(resource: &Resource) -> Result<Pool, ResourceError> {
    let name = || resource.name.clone();
    let missing = || ResourceError::Value { name: name() };
    let mut pool = Pool::default();
    match resource.kind {
        ValueType::Scalar => {
            let scalar = resource.scalar.as_ref().ok_or_else(missing)?;
            pool.scalars.insert(name(), milli(&resource.name, scalar.value)?);
        }
        ValueType::Ranges => {
            pool.ranges.insert(name(), ranges(resource)?);
        }
        ValueType::Set => {
            let set = resource.set.as_ref().ok_or_else(missing)?;
            pool.sets.insert(name(), set.item.iter().cloned().collect());
        }
        ValueType::Text => return Err(missing()),
    }
    pool.remove_empty();
    Ok(pool)
}

#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // The range is checked.
pub(crate) fn milli(name: &str, value: f64) -> Result<u64, ResourceError> {
    let milli = (value * 1000.0).round();
    if (0.0..=MAX_MILLI).contains(&milli) {
        return Ok(milli as u64);
    }
    Err(ResourceError::Amount { name: name.to_owned(), value: value.to_string() })
}

fn ranges(resource: &Resource) -> Result<RangeSet, ResourceError> {
    let name = || resource.name.clone();
    let ranges = resource.ranges.as_ref().ok_or_else(|| ResourceError::Value { name: name() })?;
    if let Some(bad) = ranges.range.iter().find(|r| r.begin > r.end) {
        return Err(ResourceError::Range { name: name(), begin: bad.begin, end: bad.end });
    }
    Ok(RangeSet::new(ranges.range.iter().map(|r| (r.begin, r.end))))
}

/// Reads the stack `reservations`, or else the older fields `role` and `reservation`.
fn reservations(resource: &Resource) -> Result<Vec<Reservation>, ResourceError> {
    let invalid = |cause: String| ResourceError::Reservation { name: resource.name.clone(), cause };
    // `*` is the default of `role`, which some clients also write beside `reservations`.
    let role = resource.role.as_deref().filter(|role| *role != "*");
    let stack = match (resource.reservations.as_deref().unwrap_or_default(), role) {
        ([], None) if resource.reservation.is_none() => return Ok(Vec::new()),
        ([], role) => {
            let info = resource.reservation.as_deref();
            let kind = info.map_or(ReservationKind::Static, |_| ReservationKind::Dynamic);
            vec![reservation(kind, role.unwrap_or("*"), info)]
        }
        (listed, _) => {
            let read = |info: &ReservationInfo| {
                Some(reservation(info.kind?, info.role.as_deref()?, Some(info)))
            };
            let stack: Option<Vec<_>> = listed.iter().map(read).collect();
            stack.ok_or_else(|| invalid("each of 'reservations' needs 'type' and 'role'".into()))?
        }
    };
    if role.is_some_and(|role| !matches!(stack.as_slice(), [only] if only.role == role)) {
        return Err(invalid("'role' does not match 'reservations'".into()));
    }
    check_stack(&stack).map_err(invalid)?;
    Ok(stack)
}

fn reservation(kind: ReservationKind, role: &str, info: Option<&ReservationInfo>) -> Reservation {
    let labels = info.and_then(|info| info.labels.as_ref()).into_iter().flat_map(|l| &l.labels);
    let mut labels: Vec<_> = labels.map(|label| (label.key.clone(), label.value.clone())).collect();
    labels.sort();
    let principal = info.and_then(|info| info.principal.clone());
    Reservation { kind, role: role.to_owned(), principal, labels }
}

fn check_stack(stack: &[Reservation]) -> Result<(), String> {
    if let Some(bad) = stack.iter().find(|r| r.role == "*" || !is_valid_role(&r.role)) {
        return Err(format!("nothing can be reserved for the role '{}'", bad.role));
    }
    for (parent, child) in stack.iter().zip(stack.iter().skip(1)) {
        let is_descendant = child.role != parent.role && parent.admits(&child.role);
        if !is_descendant || child.kind != ReservationKind::Dynamic {
            return Err(format!(
                "only a dynamic reservation for a descendant of '{}' can refine its reservation",
                parent.role
            ));
        }
    }
    Ok(())
}

/// The volume that `resource` describes, if any. `milli` is its amount of disk.
fn volume(
    resource: &Resource,
    stack: &[Reservation],
    milli: u64,
) -> Result<Option<PersistentVolume>, ResourceError> {
    let Some(DiskInfo { persistence: Some(persistence), volume, .. }) = resource.disk.as_deref()
    else {
        return Ok(None);
    };
    let invalid = |cause| ResourceError::Volume { id: persistence.id.clone(), cause };
    let mount = volume.as_ref().ok_or_else(|| invalid("it has no 'volume'"))?;
    let path = Path::new(&mount.container_path);
    let defects = [
        (milli == 0, "it must be more than 0 MiB of the resource 'disk'"),
        (stack.is_empty(), "only reserved disk can hold a volume"),
        (mount.host_path.is_some(), "it must not have a 'host_path'"),
        (
            path.file_name().is_none() || path.components().any(|c| c == Component::ParentDir),
            "its 'container_path' must name a folder, without '..'",
        ),
        (
            id_defect(&persistence.id).is_some(),
            "its id must have 1 to 255 bytes, without slashes and control characters",
        ),
    ];
    if let Some((_, cause)) = defects.into_iter().find(|(applies, _)| *applies) {
        return Err(invalid(cause));
    }
    Ok(Some(PersistentVolume {
        reservations: stack.to_vec(),
        id: persistence.id.clone(),
        principal: persistence.principal.clone(),
        milli,
        container_path: mount.container_path.clone(),
        mode: mount.mode,
    }))
}
