//! What an agent keeps for an instance with persistent volumes.

use super::{AppDefinition, AppId, Instance, InstanceId, Timestamp};
use mesoform_mesos::{PersistentVolume, Resources, VolumeMode};
use serde::{Deserialize, Serialize};

/// The scheduler's role as a framework. Nothing can be reserved for `*`.
pub const ROLE: &str = "marathon";
/// Marathon's label for the id of the instance.
const INSTANCE_LABEL: &str = "marathon_task_id";
/// Marathon does not set this label, so its reservations are never mistaken for ours.
const APP_LABEL: &str = "marathon_app_id";

/// The volumes of an instance. Its CPUs, memory and ports are reserved with them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Reservation {
    pub volumes: Vec<LocalVolume>,
    /// Whether an offer has contained the volumes. No task is launched before that, so a
    /// reservation that was never created can be given up without losing data.
    pub is_created: bool,
    pub claim: Claim,
}

/// Why a reservation is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Claim {
    /// It belongs to an app, which may be suspended.
    Held,
    /// Its app was destroyed. The deadline only applies in the quorum with this id: if the record is
    /// restored from a backup, the app may have taken the volumes back in the meantime.
    Retained { until: Timestamp, quorum: u64 },
    /// No app uses it, and nobody has asked to delete it.
    Unknown,
    /// It is deleted as soon as its agent offers it.
    Deleting,
}

/// A persistent volume on an agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LocalVolume {
    /// As in Marathon: `<app>#<container path>#<uuid>`.
    pub persistence_id: String,
    pub container_path: String,
    /// MiB.
    pub size: u64,
}

impl Reservation {
    /// Whether these are the volumes that `app` defines, whatever their sizes.
    pub fn suits(&self, app: &AppDefinition) -> bool {
        let sizes = app.volume_sizes();
        app.is_resident()
            && sizes.len() == self.volumes.len()
            && self.volumes.iter().all(|volume| sizes.contains_key(volume.container_path.as_str()))
    }

    /// Whether `resources` include all volumes.
    pub fn is_in(&self, resources: &Resources) -> bool {
        self.volumes.iter().all(|volume| volume.find_in(resources).is_some())
    }
}

impl LocalVolume {
    pub fn find_in<'a>(&self, resources: &'a Resources) -> Option<&'a PersistentVolume> {
        resources.volumes().find(|volume| volume.id == self.persistence_id)
    }
}

impl From<&PersistentVolume> for LocalVolume {
    fn from(volume: &PersistentVolume) -> Self {
        Self {
            persistence_id: volume.id.clone(),
            container_path: volume.container_path.clone(),
            size: volume.milli / 1000,
        }
    }
}

/// The instance and the app for which this scheduler has made a reservation.
pub fn owner_of(reservation: &mesoform_mesos::Reservation) -> Option<(InstanceId, AppId)> {
    let (id, app) = InstanceId::parse(reservation.label(INSTANCE_LABEL)?)?;
    (*reservation == mesos_reservation(&id, &app)).then_some((id, app))
}

fn mesos_reservation(id: &InstanceId, app: &AppId) -> mesoform_mesos::Reservation {
    let labels = [(INSTANCE_LABEL, id.as_str()), (APP_LABEL, app.as_str())];
    mesoform_mesos::Reservation::dynamic(ROLE, labels)
}

impl Instance {
    /// Turns a new instance into a stopped one that has only `reservation`.
    pub fn before_first_launch(self, reservation: Reservation) -> Self {
        let (reservation, stopped_at) = (Some(reservation), Some(self.staged_at));
        Self { incarnation: 0, reservation, stopped_at, ..self }
    }

    pub fn claim(&self) -> Option<Claim> {
        self.reservation.as_ref().map(|reservation| reservation.claim)
    }

    pub fn is_stopped(&self) -> bool {
        self.stopped_at.is_some()
    }

    pub fn volumes(&self) -> &[LocalVolume] {
        self.reservation.as_ref().map_or(&[], |reservation| &reservation.volumes)
    }

    /// `resources` as the instance's tasks use them: reserved, if the instance has a reservation.
    pub fn apply_reservation(&self, resources: Resources) -> Resources {
        match self.reservation {
            Some(_) => resources.with_reservation(&mesos_reservation(&self.id, &self.app)),
            None => resources,
        }
    }

    /// The part of `resources` that is reserved for this instance.
    pub fn reserved_part_of(&self, resources: &Resources) -> Resources {
        let own = [mesos_reservation(&self.id, &self.app)];
        resources.filter(|reservations| reservations == own)
    }

    /// The part of the instance's `reserved` resources that it should give up.
    pub fn releasable_part_of(&self, reserved: &Resources) -> Resources {
        let volumes = match self.claim().filter(|_| self.is_stopped()) {
            Some(Claim::Deleting) => self.volumes(),
            Some(Claim::Retained { .. }) => &[],
            Some(Claim::Held | Claim::Unknown) | None => return Resources::new(),
        };
        let mut releasable = reserved.without_volumes();
        for volume in volumes.iter().filter_map(|volume| volume.find_in(reserved)) {
            releasable.add(&volume.clone().into());
        }
        releasable
    }

    pub fn volume_resources(&self) -> Resources {
        let mut resources = Resources::new();
        for volume in self.volumes() {
            resources.add(&Resources::from(PersistentVolume {
                reservations: vec![mesos_reservation(&self.id, &self.app)],
                id: volume.persistence_id.clone(),
                principal: None,
                milli: volume.size.saturating_mul(1000),
                container_path: volume.container_path.clone(),
                mode: VolumeMode::Rw,
            }));
        }
        resources
    }
}
