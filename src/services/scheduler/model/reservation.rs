//! What an agent keeps for an instance with persistent volumes.

use super::{AppDefinition, AppId, Instance, InstanceId, Timestamp};
use mesoform_api::volumes::CopyHistory;
use mesoform_mesos::{PersistentVolume, Resources, VolumeMode};
use serde::{Deserialize, Serialize};

/// The scheduler's role as a framework. Nothing can be reserved for `*`.
pub const ROLE: &str = "marathon";
/// Marathon's label for the id of the instance.
const INSTANCE_LABEL: &str = "marathon_task_id";
/// Marathon does not set this label, so its reservations are never mistaken for ours.
const APP_LABEL: &str = "marathon_app_id";
const MARK_LABEL: &str = "mesoform_set_aside";

/// The volumes of an instance. Its CPUs, memory and ports are reserved with them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Reservation {
    /// The volumes that the last launch has mounted.
    pub volumes: Vec<LocalVolume>,
    /// The other volumes on the agent, such as those of an update that was rolled back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmounted: Vec<LocalVolume>,
    /// Whether an offer has contained the volumes. No task is launched before that, so a
    /// reservation that was never created can be given up without losing data.
    pub is_created: bool,
    pub claim: Claim,
    /// While a wiped instance waits for its replacement: this suspended one must not take its place,
    /// and only starts if the app wants more instances than this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspended_up_to: Option<u32>,
    /// The quorum in which this copy has taken the place of another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activated_in: Option<u64>,
    /// The instance has not read its dump completely, so clients must not find it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_loading: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<Box<Trial>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<Box<CopyHistory>>,
}

/// A copy has taken the place of another, and must show that it works. Until then, clients do not find it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Trial {
    /// The old copy, which returns after a failure.
    pub fallback: InstanceId,
    pub awaits: Awaited,
    /// A restored record may be older than the end of the trial, so only this quorum may undo it.
    pub quorum: u64,
    pub since: Timestamp,
    pub has_failed: bool,
}

/// What ends a trial with success.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Awaited {
    /// The task starts. The app has run with this data before.
    Start,
    /// The task passes its health checks, or has none and keeps running.
    Readiness,
    /// The task has read a dump.
    Dump,
}

/// Why a reservation is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Claim {
    /// It belongs to an app, which may be suspended.
    Held,
    /// It has lost its app. Only the volumes stay reserved.
    Retained {
        /// Release 0.3.0 deletes the volumes at this time, which it set without a request. So this
        /// version never acts on it, and writes [`Timestamp::NEVER`].
        until: Timestamp,
        /// `delete_at` only applies in the quorum with this id: if the record is restored from a
        /// backup, the app may have taken the volumes back in the meantime.
        quorum: u64,
        /// The time that a label of the removed app has asked for.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        delete_at: Option<Timestamp>,
    },
    /// An agent has it, and it had no record.
    Unknown,
    /// It is deleted as soon as its agent offers it.
    Deleting,
    /// A transfer in this quorum fills it.
    Incomplete { quorum: u64 },
    /// A copy has taken its place. It stays until it is wiped, and no instance takes it.
    Replaced,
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
    pub fn new(volumes: Vec<LocalVolume>, is_created: bool, claim: Claim) -> Self {
        Self {
            volumes,
            unmounted: Vec::new(),
            is_created,
            claim,
            suspended_up_to: None,
            activated_in: None,
            is_loading: false,
            trial: None,
            history: None,
        }
    }

    pub fn all_volumes(&self) -> impl Iterator<Item = &LocalVolume> {
        self.volumes.iter().chain(&self.unmounted)
    }

    pub fn fail_trial(&mut self) {
        self.trial.iter_mut().for_each(|trial| trial.has_failed = true);
    }

    pub fn volume_at(&self, path: &str) -> Option<&LocalVolume> {
        self.all_volumes().find(|volume| volume.container_path == path)
    }

    /// Whether `app` defines one of these volumes. The others are added before a launch.
    pub fn suits(&self, app: &AppDefinition) -> bool {
        app.volume_sizes().keys().any(|path| self.volume_at(path).is_some())
    }

    /// Whether these are the volumes of a former app that `app` can use without further ones.
    pub fn is_recovered_by(&self, app: &AppDefinition) -> bool {
        matches!(self.claim, Claim::Retained { .. })
            && app.is_resident()
            && app.volume_sizes().keys().all(|path| self.volume_at(path).is_some())
    }

    /// Whether `resources` include all volumes.
    pub fn is_in(&self, resources: &Resources) -> bool {
        self.all_volumes().all(|volume| volume.find_in(resources).is_some())
    }

    /// This reservation with the further volumes that its agent has `reserved` for the instance.
    pub fn with_volumes_in(&self, reserved: &Resources) -> Self {
        let is_new = |found: &&PersistentVolume| {
            self.all_volumes().all(|volume| volume.persistence_id != found.id)
        };
        let mut complete = self.clone();
        complete.unmounted.extend(reserved.volumes().filter(is_new).map(LocalVolume::from));
        complete
    }
}

impl LocalVolume {
    /// The id follows from the arguments, so two leaders cannot create two volumes for one path.
    pub fn new(app: &AppId, instance: &InstanceId, path: &str, size: u64) -> Self {
        // An id has no slashes, and a path no colons.
        let (app, name, uuid) = (app.safe_path(), path.replace('/', ":"), instance.uuid());
        Self { persistence_id: format!("{app}#{name}#{uuid}"), container_path: path.into(), size }
    }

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
    [mesos_reservation(&id, &app), mark_reservation(&id)].contains(reservation).then_some((id, app))
}

fn mesos_reservation(id: &InstanceId, app: &AppId) -> mesoform_mesos::Reservation {
    let labels = [(INSTANCE_LABEL, id.as_str()), (APP_LABEL, app.as_str())];
    mesoform_mesos::Reservation::dynamic(ROLE, labels)
}

fn mark_reservation(id: &InstanceId) -> mesoform_mesos::Reservation {
    mesoform_mesos::Reservation::dynamic(
        ROLE,
        [(INSTANCE_LABEL, id.as_str()), (MARK_LABEL, "true")],
    )
}

impl Instance {
    /// What an agent has besides the volumes of an instance that [is set aside](Self::is_set_aside).
    pub fn mark(&self) -> Resources {
        Resources::new().with_milli("disk", 1000).with_reservation(&mark_reservation(&self.id))
    }

    pub fn is_set_aside(&self) -> bool {
        matches!(self.claim(), Some(Claim::Incomplete { .. } | Claim::Replaced))
    }

    pub fn has_usable_volumes(&self) -> bool {
        matches!(self.claim(), Some(Claim::Held | Claim::Retained { .. } | Claim::Unknown))
    }

    pub fn trial(&self) -> Option<&Trial> {
        self.reservation.as_ref().filter(|_| self.has_usable_volumes())?.trial.as_deref()
    }

    /// Whether it gets no names and no requests, since its data may still be given up.
    pub fn is_hidden(&self) -> bool {
        self.is_loading() || self.trial().is_some()
    }

    /// The objects of its dump that could not be created.
    pub fn missing_objects(&self) -> &[String] {
        let history =
            self.reservation.as_ref().and_then(|reservation| reservation.history.as_ref());
        history.map_or(&[], |history| &history.missing)
    }

    pub fn is_loading(&self) -> bool {
        self.reservation.as_ref().is_some_and(|reservation| reservation.is_loading)
    }

    /// Turns a new instance into a stopped one that has only `reservation`.
    pub fn before_first_launch(self, reservation: Reservation) -> Self {
        let (reservation, stopped_at) = (Some(reservation), Some(self.staged_at));
        Self { incarnation: 0, reservation, stopped_at, ..self }
    }

    pub fn claim(&self) -> Option<Claim> {
        self.reservation.as_ref().map(|reservation| reservation.claim)
    }

    pub fn has_created_volumes(&self) -> bool {
        self.reservation.as_ref().is_some_and(|reservation| reservation.is_created)
    }

    pub fn is_stopped(&self) -> bool {
        self.stopped_at.is_some()
    }

    /// When the volumes are deleted, unless an app gets their id before.
    pub fn delete_at(&self) -> Option<Timestamp> {
        match self.claim()? {
            Claim::Retained { delete_at, .. } => delete_at,
            _ => None,
        }
    }

    pub fn all_volumes(&self) -> impl Iterator<Item = &LocalVolume> {
        self.reservation.iter().flat_map(Reservation::all_volumes)
    }

    /// The volumes that the instance's tasks mount.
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
        let is_deleted = match self.claim().filter(|_| self.is_stopped()) {
            Some(Claim::Deleting) => true,
            Some(Claim::Retained { .. } | Claim::Replaced) => false,
            Some(Claim::Held | Claim::Unknown | Claim::Incomplete { .. }) | None => {
                return Resources::new();
            }
        };
        let mut releasable = reserved.without_volumes();
        let deleted = self.all_volumes().filter(|_| is_deleted);
        for volume in deleted.filter_map(|volume| volume.find_in(reserved)) {
            releasable.add(&volume.clone().into());
        }
        releasable
    }

    pub fn volume_resources(&self) -> Resources {
        self.resources_of(self.volumes())
    }

    pub fn resources_of<'a>(
        &self,
        volumes: impl IntoIterator<Item = &'a LocalVolume>,
    ) -> Resources {
        let mut resources = Resources::new();
        for volume in volumes {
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
