//! The operations on offers that create, resize and release reservations.

use crate::core::launch_queue::PendingLaunches;
use crate::core::offer_plan::{OfferPlan, max_task_size};
use crate::core::placing::new_instance;
use crate::core::{Core, Now, Output};
use crate::model::{
    AppDefinition, Claim, Instance, InstanceId, LocalVolume, Reservation, owner_of,
};
use mesoform_mesos::{Operation, Resources, TaskState};
use std::sync::Arc;

impl Core {
    /// Records a new instance without tasks, and creates its volumes. It is launched on a later
    /// offer, which proves that the agent has stored them.
    pub(in crate::core) fn reserve_on(
        &mut self,
        offer_plan: &mut OfferPlan,
        app: &AppDefinition,
        now: Now,
        output: &mut Output,
    ) -> Option<Arc<Instance>> {
        let ports = offer_plan.reserve(app, &mut self.random)?;
        let id = InstanceId::new(&app.id, self.random.uuid());
        let volume = |(path, size)| LocalVolume::new(&app.id, &id, path, size);
        let volumes = app.volume_sizes().into_iter().map(volume).collect();
        let is_created = false;
        let reservation = Reservation::new(volumes, is_created, Claim::Held);
        let instance = new_instance(id, app, &offer_plan.offer, ports, now.wall);
        let instance = Instance { index: self.free_indexes(app).next(), ..instance };
        let instance = Arc::new(instance.before_first_launch(reservation));
        let reserved = instance.apply_reservation(app.total_resources(&instance.ports));
        offer_plan.operations.push(Operation::reserve(&reserved));
        offer_plan.operations.push(Operation::create(&instance.volume_resources()));
        self.store_instance(instance.clone(), output);
        self.reservation_polling.expect_change(now);
        Some(instance)
    }

    /// Launches the stopped instances of `app` whose volumes are offered. Returns the number of
    /// those that still wait.
    pub(in crate::core) fn relaunch(
        &mut self,
        app: &Arc<AppDefinition>,
        offer_plans: &mut [OfferPlan],
        pending: &mut PendingLaunches,
        now: Now,
        output: &mut Output,
    ) -> usize {
        let mut waiting = 0;
        for stopped in self.members(app).into_iter().filter(|instance| instance.is_stopped()) {
            let has_volumes = |offer_plan: &&mut OfferPlan| {
                let reservation = stopped.reservation.as_ref();
                !offer_plan.is_full()
                    && !self.state.is_paused(&stopped.id)
                    && !offer_plan.offer.reserved.contains(&stopped.mark())
                    && reservation.is_some_and(|it| it.is_in(&offer_plan.offer.reserved))
            };
            let launch = offer_plans.iter_mut().find(has_volumes).and_then(|offer_plan| {
                self.relaunch_on(offer_plan, app, &stopped, pending, now, output)
            });
            match launch {
                Some(()) => pending.missing = pending.missing.saturating_sub(1),
                None => waiting += 1,
            }
        }
        waiting
    }

    fn relaunch_on(
        &mut self,
        offer_plan: &mut OfferPlan,
        app: &Arc<AppDefinition>,
        stopped: &Instance,
        pending: &mut PendingLaunches,
        now: Now,
        output: &mut Output,
    ) -> Option<()> {
        if stopped.trial().is_some_and(|trial| trial.has_failed) {
            // This offer proves that its last task has ended.
            self.store_instance(
                Arc::new(Instance { state: TaskState::Killed, ..stopped.clone() }),
                output,
            );
            return None;
        }
        if self.state.lends_volumes(&app.id) {
            // The migration comes first. This offer proves that the agent has the volumes.
            let reservation = Reservation { is_created: true, ..stopped.reservation.clone()? };
            self.set_reservation(stopped, reservation, output);
            return None;
        }
        if self.take_sizes_of_old_copies(offer_plan, stopped, app, output) {
            self.reservation_polling.expect_change(now);
            return None;
        }
        // Plan as if the reservation were released, and then keep what is still needed.
        let reserved = stopped.reserved_part_of(&offer_plan.offer.reserved);
        let reservation = next_reservation(stopped, app, &reserved)?;
        let mut usable = reserved.clone();
        for volume in reservation.unmounted.iter().filter_map(|it| it.find_in(&reserved)) {
            usable.subtract(&volume.clone().into());
        }
        let mut released = OfferPlan::new(offer_plan.offer.clone());
        released.offer.reserved.subtract(&reserved);
        released.offer.resources.add(&usable.flatten());
        // The instance cannot move, so constraints on the distribution of instances do not apply.
        if let Some(mismatch) =
            released.mismatch(app, &self.state.rules_of(app), &Default::default())
        {
            let offers = Arc::make_mut(&mut pending.offers);
            offers.agents.add(app, &released.offer, mismatch);
            offers.count_unused(&released.offer, mismatch, now);
            return None;
        }
        let ports = released.reserve_preferring(app, &stopped.ports, &mut self.random)?;
        let instance = new_instance(stopped.id.clone(), app, &released.offer, ports, now.wall);
        let index = self.free_indexes(app).next().map(|free| stopped.index.unwrap_or(free));
        let number = self.free_numbers(app).next().map(|free| stopped.number.unwrap_or(free));
        let incarnation = self.state.next_incarnation(stopped, now);
        let has_all_volumes = reservation.is_in(&reserved);
        let instance = Arc::new(Instance {
            index,
            number,
            incarnation,
            reservation: Some(reservation),
            ..instance
        });
        offer_plan.offer = released.offer;
        offer_plan.operations.extend(resize(&reserved, &instance, app));
        if !has_all_volumes {
            // As for a new instance, only a later offer proves that the agent has stored them.
            self.reservation_polling.expect_change(now);
            return None;
        }
        self.store_instance(instance.clone(), output);
        offer_plan.add(self.state.launch(instance, app), max_task_size(app));
        Some(())
    }

    /// Releases what an offer has reserved for destroyed apps and wiped instances.
    pub(in crate::core) fn release_reservations(&mut self, offer_plan: &mut OfferPlan, now: Now) {
        let OfferPlan { offer, operations, .. } = offer_plan;
        let owners: Vec<_> = offer.reserved.reservations().filter_map(owner_of).collect();
        for instance in owners.iter().filter_map(|(id, app)| self.state.any_instance(app, id)) {
            let released = instance.releasable_part_of(&instance.reserved_part_of(&offer.reserved));
            if released.is_empty() {
                continue;
            }
            let volumes = difference(&released, &released.without_volumes());
            if !volumes.is_empty() {
                tracing::info!(host = offer.host, %volumes, "deleting volumes");
                operations.push(Operation::destroy(&volumes));
            }
            operations.push(Operation::unreserve(&instance.apply_reservation(released.flatten())));
            offer.reserved.subtract(&released);
            offer.resources.add(&released.flatten());
            self.reservation_polling.expect_change(now);
        }
        for (id, app) in &owners {
            if let Some(instance) = self.state.any_instance(app, id).cloned() {
                self.update_mark(&instance, offer_plan, now);
            }
        }
    }
}

/// The reservation with which `stopped` is launched from `app`. Volumes that are not `reserved` yet
/// are new.
fn next_reservation(
    stopped: &Instance,
    app: &AppDefinition,
    reserved: &Resources,
) -> Option<Reservation> {
    let (present, sizes) =
        (stopped.reservation.as_ref()?.with_volumes_in(reserved), app.volume_sizes());
    let volumes = sizes.iter().map(|(path, &size)| match present.volume_at(path) {
        Some(volume) => LocalVolume { size, ..volume.clone() },
        None => LocalVolume::new(&app.id, &stopped.id, path, size),
    });
    let unmounted =
        present.all_volumes().filter(|it| !sizes.contains_key(it.container_path.as_str()));
    let (unmounted, is_created) = (unmounted.cloned().collect(), true);
    let Reservation { activated_in, is_loading, trial, history, .. } = present.clone();
    Some(Reservation {
        unmounted,
        activated_in,
        is_loading,
        trial,
        history,
        ..Reservation::new(volumes.collect(), is_created, Claim::Held)
    })
}

/// The operations that turn `reserved` into what `instance` needs.
fn resize(reserved: &Resources, instance: &Instance, app: &AppDefinition) -> Vec<Operation> {
    let disk = |milli| instance.apply_reservation(Resources::new().with_milli("disk", milli));
    let mut present = reserved.without_volumes();
    let mut needed = instance.apply_reservation(app.task_resources(&instance.ports));
    let (mut operations, mut growths) = (Vec::new(), Vec::new());
    for volume in instance.volumes() {
        let size = volume.size.saturating_mul(1000);
        let Some(old) = volume.find_in(reserved) else {
            growths.push(Operation::create(&instance.resources_of([volume])));
            needed.add(&disk(size));
            continue;
        };
        if size < old.milli {
            operations.push(Operation::shrink_volume(old, old.milli - size));
            present.add(&disk(old.milli - size));
        } else if size > old.milli {
            growths.push(Operation::grow_volume(old, size - old.milli));
            needed.add(&disk(size - old.milli));
        }
    }
    let (surplus, lacking) = (difference(&present, &needed), difference(&needed, &present));
    operations.extend((!surplus.is_empty()).then(|| Operation::unreserve(&surplus)));
    operations.extend((!lacking.is_empty()).then(|| Operation::reserve(&lacking)));
    operations.extend(growths);
    operations
}

fn difference(resources: &Resources, other: &Resources) -> Resources {
    let mut rest = resources.clone();
    rest.subtract(other);
    rest
}
