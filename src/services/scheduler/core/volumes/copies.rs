//! Creates the volumes of copies, and runs the task that loads a dump into a scratch copy.

use super::{Destination, Transfer};
use crate::core::constraints::PlacementRules;
use crate::core::offer_plan::OfferPlan;
use crate::core::placed::Placed;
use crate::core::placing::new_instance;
use crate::core::rejections::Rejections;
use crate::core::{Core, Now, Offer, OfferMismatch, Output, State};
use crate::model::{
    AppDefinition, AppId, Claim, Goal, Instance, InstanceId, LocalVolume, Reservation,
};
use mesoform_mesos::{Operation, Resources};
use std::cmp::Reverse;
use std::sync::Arc;

/// The size of a volume whose declared size another copy has.
const NOMINAL_MIB: u64 = 1;
/// For the marks of an old and a new copy.
const MARKS_MIB: u64 = 2;

impl State {
    pub(super) fn scratch_run_for(&self, transfer: &InstanceId) -> Option<AppId> {
        Some(self.scratch_run_of(self.transfers.get(transfer)?.copy.as_ref()?)?.id.clone())
    }

    pub fn scratch_run_of(&self, copy: &InstanceId) -> Option<&Arc<AppDefinition>> {
        self.runs.values().find(|run| run.scratch_copy().as_ref() == Some(copy))
    }

    /// Whether `run` reads a dump for a client that is still there.
    pub(in crate::core) fn belongs_to_transfer(&self, run: &AppDefinition) -> bool {
        run.scratch_copy()
            .is_some_and(|copy| self.transfers.values().any(|it| it.copy.as_ref() == Some(&copy)))
    }
}

impl Core {
    pub(super) fn start_scratch_run(
        &mut self,
        transfer: &InstanceId,
        now: Now,
        output: &mut Output,
    ) {
        let Some(copy) = &self.state.copy_of(transfer).cloned() else { return };
        self.latest_version = self.next_version(now);
        let id = AppId::of_job_run(
            &format!("scratch{}", copy.app),
            self.latest_version.millis().unsigned_abs() * 10_000,
        );
        if let Some(run) =
            self.state.definition_with_volumes(&copy.app).and_then(|app| app.scratch_run(id, copy))
        {
            self.start_run(run, now, output);
        }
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
                Destination::Scratch { .. } => true,
            }));
            plans.sort_by_key(|plan| Reverse(plan.offer.resources.scalar("disk") as u64));
            let mut transfer = Transfer::clone(transfer);
            for plan in plans {
                match self.reserve_copy(plan, &source, host, now) {
                    Ok(copy) => {
                        (transfer.copy, transfer.wanted_host) = (Some(copy.id.clone()), None);
                        self.store_instance(Arc::new(copy), output);
                        self.reservation_polling.expect_change(now);
                        break;
                    }
                    Err(obstacle) => {
                        _ = transfer.obstacles.insert(plan.offer.host.clone(), obstacle)
                    }
                }
            }
            self.state.transfers.insert(id.clone(), transfer);
        }
    }

    /// Shrinks the old copies of `stopped` if the offer has no other room to grow its volumes to their declared sizes.
    /// Returns whether it has shrunk any; then the launch needs a later offer.
    pub(super) fn take_sizes_of_old_copies(
        &mut self,
        plan: &mut OfferPlan,
        stopped: &Instance,
        app: &AppDefinition,
        output: &mut Output,
    ) -> bool {
        let reserved = &plan.offer.reserved;
        let is_nominal = |volume: &&LocalVolume| {
            volume.find_in(reserved).is_some_and(|found| found.milli == NOMINAL_MIB * 1000)
        };
        let sizes = app.volume_sizes();
        let lacking = stopped
            .all_volumes()
            .filter(is_nominal)
            .filter_map(|volume| sizes.get(&*volume.container_path));
        let lacking: u64 = lacking.map(|size| size.saturating_sub(NOMINAL_MIB)).sum();
        // The launch also reserves the space for the sandbox.
        let needed = lacking as f64 + app.task_resources(&[]).scalar("disk");
        if lacking == 0 || needed <= plan.offer.resources.scalar("disk") {
            return false;
        }
        let count = plan.operations.len();
        let is_old_copy = |other: &&Arc<Instance>| {
            other.id.lineage() == stopped.id.lineage() && self.can_return(other)
        };
        for old in
            Vec::from_iter(self.state.with_reservation_of(&app.id).filter(is_old_copy).cloned())
        {
            let found = old.all_volumes().filter_map(|volume| volume.find_in(&plan.offer.reserved));
            let large = Vec::from_iter(found.filter(|volume| volume.milli > NOMINAL_MIB * 1000));
            for volume in &large {
                let freed = volume.milli - NOMINAL_MIB * 1000;
                let disk = old.apply_reservation(Resources::new().with_milli("disk", freed));
                plan.operations
                    .extend([Operation::shrink_volume(volume, freed), Operation::unreserve(&disk)]);
            }
            if !large.is_empty() {
                let shrink = |it: &mut Reservation| {
                    it.volumes
                        .iter_mut()
                        .chain(&mut it.unmounted)
                        .for_each(|volume| volume.size = NOMINAL_MIB)
                };
                self.change_reservation(&old, shrink, output);
            }
        }
        plan.operations.len() > count
    }

    /// What the copy reserves besides its volumes, and its ports. An error says what the agent lacks.
    fn room_for_task(
        &mut self,
        plan: &OfferPlan,
        source: &Instance,
        destination: &Destination,
    ) -> Result<(Resources, Vec<u16>), String> {
        let (mut trial, app) =
            (OfferPlan::new(plan.offer.clone()), self.state.versions_of(&source.app).serving());
        let Some(app) = app.filter(|_| source.claim() == Some(Claim::Held)) else {
            return Ok(Default::default());
        };
        let check = |app: &AppDefinition, placed: &Placed| {
            let mismatch = trial.mismatch(app, &PlacementRules::of(app), placed);
            mismatch.map_or(Ok(()), |mismatch| Err(explain(app, &plan.offer, mismatch)))
        };
        if let Destination::Scratch { runs_app } = destination {
            // The data must not leave the hosts that the constraints allow, nor its task take the memory of others.
            let run = app.scratch_run(app.id.clone(), source).filter(|_| *runs_app);
            let mem = if run.is_some() { app.mem } else { 0.0 };
            let run = run.unwrap_or_else(|| AppDefinition {
                cpus: 0.0,
                mem,
                constraints: app.constraints.clone(),
                ..AppDefinition::with_defaults(app.id.clone())
            });
            check(&AppDefinition { mem: mem + run.mem, ..run }, &Placed::default())?;
            return Ok((
                Resources::new().with_milli("mem", (mem * 1000.0) as u64),
                source.ports.clone(),
            ));
        }
        // On the same agent, the copy takes the CPUs and the memory of the source later.
        if plan.offer.agent_id == source.agent_id {
            return Ok((Resources::new(), source.ports.clone()));
        }
        let others = self.members(&app).into_iter().filter(|it| it.id != source.id);
        let others =
            Vec::from_iter(others.map(|it| self.state.copy_of(&it.id).cloned().unwrap_or(it)));
        check(&app, &Placed::of(&app, &others))?;
        let ports = trial
            .reserve_preferring(&app, &source.ports, &mut self.random)
            .ok_or("its ports are taken")?;
        Ok((app.task_resources(&ports), ports))
    }

    fn reserve_copy(
        &mut self,
        plan: &mut OfferPlan,
        source: &Instance,
        destination: &Destination,
        now: Now,
    ) -> Result<Instance, String> {
        if let Destination::AnyExcept(_) = destination {
            let app = self.state.definition_with_volumes(&source.app);
            let app =
                app.unwrap_or_else(|| Arc::new(AppDefinition::with_defaults(source.app.clone())));
            if !plan.offer.takes_new_volumes(&app.constraints) {
                return Err(explain(&app, &plan.offer, OfferMismatch::JoinedAgent));
            }
        }
        let (mut needed, ports) = self.room_for_task(plan, source, destination)?;
        let id = source.id.of_copy(self.random.uuid());
        // The agent judges by the real sizes. Only a copy that stays on another host needs room for the declared ones.
        let declared: u64 = source.all_volumes().map(|volume| volume.size).sum();
        let is_nominal = matches!(destination, Destination::Scratch { .. })
            || plan.offer.agent_id == source.agent_id
                && plan.offer.resources.scalar("disk") < (declared + MARKS_MIB) as f64;
        let copied = |volumes: &[LocalVolume]| {
            let size = |volume: &LocalVolume| if is_nominal { NOMINAL_MIB } else { volume.size };
            Vec::from_iter(
                volumes
                    .iter()
                    .map(|it| LocalVolume::new(&source.app, &id, &it.container_path, size(it))),
            )
        };
        let (claim, is_created) = (Claim::Incomplete { quorum: self.state.quorum_id }, false);
        let unmounted = copied(source.reservation.as_ref().map_or(&[], |it| &it.unmounted));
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
        if !plan.offer.resources.contains(&total) {
            return Err(format!(
                "it lacks disk: {} MiB asked, {} MiB free",
                total.scalar("disk"),
                plan.offer.resources.scalar("disk")
            ));
        }
        plan.offer.resources.subtract(&total);
        plan.operations.extend([
            Operation::reserve(&mark),
            Operation::reserve(&copy.apply_reservation(needed)),
            Operation::create(&volumes),
        ]);
        Ok(copy)
    }
}

fn explain(app: &AppDefinition, offer: &Offer, mismatch: OfferMismatch) -> String {
    let mut rejections = Rejections::default();
    rejections.add(app, offer, mismatch);
    rejections.explain_agent(app, &offer.agent_id).unwrap_or_default()
}
