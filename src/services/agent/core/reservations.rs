//! The agent's reservations and persistent volumes. No other service stores them.

use super::refusal::{self, Refusal};
use super::{Core, Effect, TaskKey};
use mesoform_mesos::{Conversion, PersistentVolume, Resources, TaskInfo, VolumeUsage};

#[derive(Debug, Default)]
pub struct Reservations {
    /// As on the disk.
    pub reserved: Resources,
    /// The sequence number of the last operations that were stored since the registration.
    pub applied: Option<u64>,
    /// Operations have failed, so the master's view is wrong until the agent registers again.
    pub have_diverged: bool,
    pub usage: Vec<VolumeUsage>,
}

/// The operations of one message, and the reservations after them.
#[derive(Debug, Clone, PartialEq)]
pub struct ReservationChange {
    pub sequence: u64,
    pub conversions: Vec<Conversion>,
    pub reserved: Resources,
}

impl Core {
    /// Sets the reservations that the agent has read from its disk.
    #[must_use]
    pub fn with_reservations(mut self, reserved: Resources) -> Self {
        self.reservations.reserved = reserved;
        self
    }

    pub fn reserved(&self) -> &Resources {
        &self.reservations.reserved
    }

    pub fn volume_usage(&self) -> &[VolumeUsage] {
        &self.reservations.usage
    }

    pub fn set_volume_usage(&mut self, usage: Vec<VolumeUsage>) {
        self.reservations.usage = usage;
    }

    pub(super) fn apply_operations(
        &mut self,
        sequence: u64,
        conversions: Vec<Conversion>,
    ) -> Vec<Effect> {
        let mut reserved = self.reservations.reserved.clone();
        let mut apply = |conversion: &Conversion| {
            // Only the master keeps account of unreserved resources.
            let (consumed, converted) =
                (conversion.consumed.reserved(), conversion.converted.reserved());
            conversion.destroyed_volumes().all(|volume| self.user_of(volume).is_none())
                && reserved.apply(&Conversion { consumed, converted })
        };
        if self.reservations.have_diverged || !conversions.iter().all(&mut apply) {
            self.reservations.have_diverged = true;
            return vec![Effect::RegisterAgain];
        }
        let change = ReservationChange { sequence, conversions, reserved };
        vec![Effect::StoreReservations(Box::new(change))]
    }

    /// Completes an [`Effect::StoreReservations`]. Must be called before the next input.
    pub fn finish_change(&mut self, change: ReservationChange, is_stored: bool) -> Vec<Effect> {
        let reservations = &mut self.reservations;
        if is_stored {
            (reservations.reserved, reservations.applied) =
                (change.reserved, Some(change.sequence));
        } else {
            reservations.have_diverged = true;
        }
        self.pong()
    }

    /// Refuses a task with a volume that does not exist or is in use, whatever the master assumes.
    pub(super) fn check_volumes(&self, task: &TaskInfo) -> Option<Refusal> {
        let resources = match Resources::read(&task.resources) {
            Ok(resources) => resources,
            Err(error) => return Some(refusal::unsupported(&error.to_string())),
        };
        let cause = resources.volumes().find_map(|volume| {
            let id = &volume.id;
            if self.reservations.have_diverged {
                return Some(format!(
                    "the agent could not store the last changes of volume '{id}'"
                ));
            }
            if !self.reserved().has_data_of(volume) {
                return Some(format!("this agent has no volume '{id}'"));
            }
            self.user_of(volume).map(|user| format!("volume '{id}' is in use by task {user}"))
        });
        cause.as_deref().map(refusal::unsupported)
    }

    /// The task that has the volume and has not ended.
    fn user_of(&self, volume: &PersistentVolume) -> Option<&TaskKey> {
        let has_volume = |task: &TaskInfo| {
            Resources::read(&task.resources).is_ok_and(|resources| resources.has_data_of(volume))
        };
        let mut tasks = self.tasks.iter();
        tasks.find(|(_, task)| !task.is_ended() && has_volume(task.info())).map(|(key, _)| key)
    }
}
