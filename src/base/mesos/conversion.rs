use crate::resources::{OperationError, PersistentVolume, Reservation, Resources, milli};
use crate::{GrowVolume, Operation, ReservationKind, Resource, ShrinkVolume, operation_kind};
use serde::{Deserialize, Serialize};

/// The effect of an operation on reservations or volumes. Both sides have the same amounts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conversion {
    pub consumed: Resources,
    pub converted: Resources,
}

impl Conversion {
    /// # Errors
    /// The operation is invalid, or is no operation on reservations or volumes.
    pub fn of(operation: &Operation) -> Result<Self, OperationError> {
        fn field<'a, T>(value: Option<&'a T>, name: &'static str) -> Result<&'a T, OperationError> {
            value.ok_or(OperationError::Missing(name))
        }
        let Operation { reserve, unreserve, create, destroy, grow_volume, shrink_volume, .. } =
            operation;
        match operation.kind.as_str() {
            operation_kind::RESERVE => {
                let reserve = field(reserve.as_ref(), "reserve")?;
                if reserve.source.as_ref().is_some_and(|source| !source.is_empty()) {
                    return Err(OperationError::Unsupported("RESERVE with a 'source'".into()));
                }
                Self::reserve(&reserve.resources)
            }
            operation_kind::UNRESERVE => {
                Self::reserve(&field(unreserve.as_ref(), "unreserve")?.resources).map(Self::reverse)
            }
            operation_kind::CREATE => Self::create(&field(create.as_ref(), "create")?.volumes),
            operation_kind::DESTROY => {
                Self::create(&field(destroy.as_ref(), "destroy")?.volumes).map(Self::reverse)
            }
            operation_kind::GROW_VOLUME => {
                Self::grow(field(grow_volume.as_deref(), "grow_volume")?)
            }
            operation_kind::SHRINK_VOLUME => {
                Self::shrink(field(shrink_volume.as_deref(), "shrink_volume")?)
            }
            other => Err(OperationError::Unsupported(other.to_owned())),
        }
    }

    /// The volumes that get a new folder.
    pub fn created_volumes(&self) -> impl Iterator<Item = &PersistentVolume> {
        self.converted.volumes().filter(|volume| !self.consumed.has_data_of(volume))
    }

    /// The volumes whose data is deleted.
    pub fn destroyed_volumes(&self) -> impl Iterator<Item = &PersistentVolume> {
        self.consumed.volumes().filter(|volume| !self.converted.has_data_of(volume))
    }

    fn reverse(self) -> Self {
        Self { consumed: self.converted, converted: self.consumed }
    }

    fn reserve(resources: &[Resource]) -> Result<Self, OperationError> {
        let converted = read_some(resources)?;
        if let Some(volume) = converted.volumes().next() {
            return Err(OperationError::ReservationOfVolume(volume.id.clone()));
        }
        let is_dynamic = |last: &Reservation| last.kind == ReservationKind::Dynamic;
        let others = converted.filter(|stack| !stack.last().is_some_and(is_dynamic));
        if !others.is_empty() {
            return Err(OperationError::NotDynamicallyReserved(others.to_string()));
        }
        Ok(Self { consumed: converted.without_top_reservation(), converted })
    }

    fn create(volumes: &[Resource]) -> Result<Self, OperationError> {
        let converted = read_some(volumes)?;
        let others = converted.without_volumes();
        if !others.is_empty() {
            return Err(OperationError::NotVolume(others.to_string()));
        }
        let mut consumed = Resources::new();
        converted.volumes().for_each(|volume| consumed.add(&volume.disk()));
        Ok(Self { consumed, converted })
    }

    fn grow(grow: &GrowVolume) -> Result<Self, OperationError> {
        let (volume, mut consumed) =
            (read_volume(&grow.volume)?, Resources::read([&grow.addition])?);
        let added = PersistentVolume { milli: consumed.milli("disk"), ..volume.clone() };
        if added.milli == 0 || added.disk() != consumed {
            return Err(OperationError::Addition);
        }
        let grown = PersistentVolume { milli: volume.milli + added.milli, ..added };
        consumed.add(&volume.into());
        Ok(Self { consumed, converted: grown.into() })
    }

    fn shrink(shrink: &ShrinkVolume) -> Result<Self, OperationError> {
        let volume = read_volume(&shrink.volume)?;
        let milli = milli("disk", shrink.subtract.value)?;
        if milli == 0 || milli >= volume.milli {
            return Err(OperationError::Subtraction);
        }
        let mut converted = PersistentVolume { milli, ..volume.clone() }.disk();
        converted.add(&PersistentVolume { milli: volume.milli - milli, ..volume.clone() }.into());
        Ok(Self { consumed: volume.into(), converted })
    }
}

impl Resources {
    /// Replaces what `conversion` consumes. Changes nothing, and returns false, if some of that is missing, or if a new
    /// volume would have the role and id of another one.
    #[must_use]
    pub fn apply(&mut self, conversion: &Conversion) -> bool {
        let Some(mut result) = self.checked_sub(&conversion.consumed) else { return false };
        for volume in conversion.converted.volumes() {
            if result.has_data_of(volume) {
                return false;
            }
            result.add(&volume.clone().into());
        }
        result.add(&conversion.converted);
        *self = result;
        true
    }

    /// Whether one of the volumes has the role and id of `volume`.
    pub fn has_data_of(&self, volume: &PersistentVolume) -> bool {
        self.volumes().any(|ours| ours.has_same_data(volume))
    }
}

fn read_some(resources: &[Resource]) -> Result<Resources, OperationError> {
    Some(Resources::read(resources)?).filter(|read| !read.is_empty()).ok_or(OperationError::Empty)
}

fn read_volume(resource: &Resource) -> Result<PersistentVolume, OperationError> {
    let read = Resources::read([resource])?;
    let volume = read.volumes().next().cloned();
    volume.ok_or_else(|| OperationError::NotVolume(read.to_string()))
}
