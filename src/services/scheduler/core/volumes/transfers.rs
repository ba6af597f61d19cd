//! The steps with which the data of an instance is moved or replaced. The API copies the data between them.
//!
//! A transfer fills the volumes of a new instance, and one transaction puts that in the place of the old one. Nothing
//! else about it is stored: after a failover, the old instance runs again, and the incomplete copy is deleted.

use crate::core::constraints::PlacementRules;
use crate::core::offer_plan::OfferPlan;
use crate::core::placed::Placed;
use crate::core::placing::new_instance;
use crate::core::{Core, Now, Output, Refusal, State};
use crate::model::{
    AppDefinition, AppId, Claim, Goal, Instance, InstanceId, LocalVolume, Reservation,
};
use mesoform_mesos::{Operation, Resources};
use std::cmp::Reverse;
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransferStep {
    Begin,
    /// Creates empty volumes for the copy.
    Reserve(Destination),
    /// Stops the instance and the tasks that mount its volumes, until the transfer ends.
    Pause,
    /// Ends the transfer, and lets the copy take over. While it `is_loading`, it has no names and gets no requests.
    Switch {
        is_loading: bool,
    },
    /// Ends the transfer, if there is one, and keeps the old instance.
    End,
    Loaded,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination {
    Host(String),
    AnyExcept(Vec<String>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transfer {
    pub copy: Option<InstanceId>,
    /// Set while the copy waits for an offer.
    wanted_host: Option<Destination>,
    is_paused: bool,
}

impl State {
    pub fn instance_with_volumes(&self, id: &InstanceId) -> Option<&Arc<Instance>> {
        let (_, app) = InstanceId::parse(id.as_str())?;
        self.any_instance(&app, id)
            .filter(|it| it.claim().is_some_and(|claim| claim != Claim::Deleting))
    }

    pub fn copy_of(&self, id: &InstanceId) -> Option<&Arc<Instance>> {
        self.instance_with_volumes(self.transfers.get(id)?.copy.as_ref()?)
    }

    pub fn is_paused(&self, id: &InstanceId) -> bool {
        self.transfers.get(id).is_some_and(|transfer| transfer.is_paused)
    }

    pub(in crate::core) fn has_unplaced_copies(&self) -> bool {
        self.transfers.values().any(|transfer| transfer.wanted_host.is_some())
    }

    /// The instances of other apps that mount the volumes of `owner`.
    pub fn guests_of(&self, owner: &AppId) -> Vec<Arc<Instance>> {
        let mounts = |it: &Arc<Instance>| {
            self.launched_from(it)
                .or_else(|| self.definition(&it.app).cloned())
                .is_some_and(|app| app.volumes_of().contains(owner))
        };
        self.all_instances().into_iter().filter(mounts).collect()
    }
}

impl Core {
    /// Takes the step for all instances, or for none.
    pub(in crate::core) fn transfer(
        &mut self,
        ids: &[InstanceId],
        step: &TransferStep,
        output: &mut Output,
    ) -> Result<(), Refusal> {
        self.subscription.request_revive();
        self.reservation_polling.request_now();
        if *step == TransferStep::End {
            ids.iter().for_each(|id| drop(self.state.transfers.remove(id)));
            return Ok(());
        }
        let check = |id: &InstanceId| {
            let instance = self
                .state
                .instance_with_volumes(id)
                .ok_or_else(|| Refusal::NoSuchVolumes(id.to_string()))?;
            let refuse = |cause| {
                Refusal::Conflict(format!(
                    "the instance {} of {} {cause}",
                    id.short_name(),
                    instance.app
                ))
            };
            self.obstacle(instance, step)
                .map_or_else(|| Ok(instance.clone()), |cause| Err(refuse(cause)))
        };
        for instance in ids.iter().map(check).collect::<Result<Vec<_>, _>>()? {
            let mut transfer = self.state.transfers.get(&instance.id).cloned().unwrap_or_default();
            match step {
                TransferStep::Begin | TransferStep::End => {}
                TransferStep::Reserve(host) => transfer.wanted_host = Some(host.clone()),
                TransferStep::Pause => {
                    transfer.is_paused = true;
                    let guests = if instance.is_set_aside() {
                        Vec::new()
                    } else {
                        self.state.guests_of(&instance.app)
                    };
                    guests
                        .iter()
                        .chain([&instance])
                        .for_each(|it| self.stop_instance(it, Goal::Replaced, output));
                }
                TransferStep::Switch { is_loading } => {
                    self.switch(&instance, *is_loading, output);
                    continue;
                }
                TransferStep::Loaded => {
                    let loaded = instance
                        .reservation
                        .clone()
                        .map(|it| Reservation { is_loading: false, ..it });
                    loaded.into_iter().for_each(|it| self.set_reservation(&instance, it, output));
                    continue;
                }
            }
            self.state.transfers.insert(instance.id.clone(), transfer);
        }
        output.atomic_ops = output.ops.len();
        Ok(())
    }

    fn obstacle(&self, instance: &Instance, step: &TransferStep) -> Option<&'static str> {
        let (state, has_begun) = (&self.state, self.state.transfers.contains_key(&instance.id));
        let is_copied = || {
            let copy = state.copy_of(&instance.id).and_then(|copy| copy.reservation.as_ref());
            copy.is_some_and(|copy| {
                copy.is_created
                    && instance.all_volumes().all(|it| copy.volume_at(&it.container_path).is_some())
            })
        };
        Some(match step {
            TransferStep::Begin if has_begun => "is being copied already; try again after that",
            TransferStep::Begin if self.takeover.is_restoring => {
                "waits for its agent after a restore; try again in a minute"
            }
            TransferStep::Begin if matches!(instance.claim(), Some(Claim::Incomplete { .. })) => {
                "is an incomplete copy"
            }
            TransferStep::Begin | TransferStep::Loaded => return None,
            _ if !has_begun => "is not being copied any more",
            TransferStep::Reserve(_) if instance.is_set_aside() => {
                "is an old copy; export it, and import that"
            }
            TransferStep::Pause
                if state.guests_of(&instance.app).iter().any(|it| it.app.is_job_run()) =>
            {
                "has volumes that a command before a release uses; try again after that"
            }
            TransferStep::Switch { .. }
                if !instance.is_stopped() || !state.is_paused(&instance.id) =>
            {
                "has not stopped"
            }
            TransferStep::Switch { .. } if instance.is_set_aside() || !is_copied() => {
                "or its copy has changed meanwhile; try again"
            }
            _ => return None,
        })
    }

    fn switch(&mut self, old: &Instance, is_loading: bool, output: &mut Output) {
        let (Some(copy), Some(kept)) = (self.state.copy_of(&old.id), &old.reservation) else {
            return;
        };
        let activated_in = Some(self.state.quorum_id);
        let reservation = copy.reservation.clone().map(|it| Reservation {
            claim: kept.claim,
            suspended_up_to: kept.suspended_up_to,
            activated_in,
            is_loading,
            ..it
        });
        let new = Instance {
            reservation,
            goal: old.goal,
            index: old.index,
            stopped_at: old.stopped_at,
            ..Instance::clone(copy)
        };
        self.store_instance(Arc::new(new), output);
        self.set_claim(old, Claim::Replaced, Goal::Decommissioned, output);
        self.state.transfers.remove(&old.id);
        // They can only write to the old copy now, so their successors need not wait for them.
        for guest in self.state.guests_of(&old.app) {
            if guest.unreachable_since.is_some() && guest.reservation.is_none() {
                self.expunge(&guest.app, &guest.id, output);
            }
            self.dirty.insert(guest.app.clone());
        }
        let _ = self.reset_delay(old.app.clone());
    }

    /// Creates the volumes of copies, each on the fitting agent with the most free disk.
    pub(in crate::core) fn place_copies(
        &mut self,
        offer_plans: &mut [OfferPlan],
        now: Now,
        output: &mut Output,
    ) {
        for (id, transfer) in self.state.transfers.clone().iter() {
            let (Some(host), Some(source)) =
                (&transfer.wanted_host, self.state.instance_with_volumes(id).cloned())
            else {
                continue;
            };
            let mut plans = Vec::from_iter(offer_plans.iter_mut().filter(|plan| match host {
                Destination::Host(host) => plan.offer.host == *host,
                Destination::AnyExcept(hosts) => !hosts.contains(&plan.offer.host),
            }));
            plans.sort_by_key(|plan| Reverse(plan.offer.resources.scalar("disk") as u64));
            if let Some(copy) =
                plans.into_iter().find_map(|plan| self.reserve_copy(plan, &source, now))
            {
                self.state.transfers.insert(
                    id.clone(),
                    Transfer { copy: Some(copy.id.clone()), wanted_host: None, ..transfer.clone() },
                );
                self.store_instance(Arc::new(copy), output);
                self.reservation_polling.expect_change(now);
            }
        }
    }

    fn reserve_copy(
        &mut self,
        plan: &mut OfferPlan,
        source: &Instance,
        now: Now,
    ) -> Option<Instance> {
        let (mut trial, mut needed, mut ports) =
            (OfferPlan::new(plan.offer.clone()), Resources::new(), Vec::new());
        // On the same agent, the copy takes the CPUs and the memory of the source later.
        let app = self
            .state
            .versions_of(&source.app)
            .serving()
            .filter(|_| source.claim() == Some(Claim::Held));
        if let Some(app) = app.filter(|_| plan.offer.agent_id != source.agent_id) {
            let others = self.members(&app).into_iter().filter(|it| it.id != source.id);
            let others =
                Vec::from_iter(others.map(|it| self.state.copy_of(&it.id).cloned().unwrap_or(it)));
            trial
                .mismatch(&app, &PlacementRules::of(&app), &Placed::of(&app, &others))
                .is_none()
                .then_some(())?;
            ports = trial.reserve_preferring(&app, &source.ports, &mut self.random)?;
            needed = app.task_resources(&ports);
        }
        let id = source.id.of_copy(self.random.uuid());
        let copied = |volumes: &[LocalVolume]| {
            Vec::from_iter(
                volumes
                    .iter()
                    .map(|it| LocalVolume::new(&source.app, &id, &it.container_path, it.size)),
            )
        };
        let (claim, is_created) = (Claim::Incomplete { quorum: self.state.quorum_id }, false);
        let unmounted = copied(&source.reservation.as_ref()?.unmounted);
        let reservation = Reservation {
            unmounted,
            ..Reservation::new(copied(source.volumes()), is_created, claim)
        };
        let copy = new_instance(
            id,
            &AppDefinition::with_defaults(source.app.clone()),
            &plan.offer,
            ports,
            now.wall,
        );
        let (version, config_version) = (source.version, source.config_version);
        let copy = Instance { goal: Goal::Decommissioned, version, config_version, ..copy }
            .before_first_launch(reservation);
        let (volumes, mark) = (copy.resources_of(copy.all_volumes()), copy.mark());
        needed.add(&volumes.flatten());
        let mut total = mark.flatten();
        total.add(&needed);
        plan.offer.resources.contains(&total).then(|| plan.offer.resources.subtract(&total))?;
        plan.operations.extend([
            Operation::reserve(&mark),
            Operation::reserve(&copy.apply_reservation(needed)),
            Operation::create(&volumes),
        ]);
        Some(copy)
    }
}
