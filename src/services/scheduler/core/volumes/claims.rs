//! Changes whom volumes are kept for. `deletion.rs` has all that deletes them.

use crate::core::{Core, Now, Output};
use crate::model::{AppDefinition, AppId, Claim, Goal, Instance, Reservation, Timestamp};
use std::sync::Arc;

impl Core {
    /// Records the claim and the goal of an instance. Its tasks are killed, unless the goal is to run.
    pub(super) fn set_claim(
        &mut self,
        instance: &Instance,
        claim: Claim,
        goal: Goal,
        output: &mut Output,
    ) {
        let reservation = instance.reservation.clone().map(|it| Reservation {
            claim,
            suspended_up_to: None,
            ..it
        });
        if goal != Goal::Running && !instance.is_stopped() {
            self.kills.add(&instance.id);
            self.health.stop(&instance.id);
        }
        if matches!(claim, Claim::Retained { .. } | Claim::Deleting) {
            self.reservation_polling.request_now();
        }
        self.store_instance(Arc::new(Instance { reservation, goal, ..instance.clone() }), output);
    }

    pub(super) fn set_reservation(
        &mut self,
        instance: &Instance,
        reservation: Reservation,
        output: &mut Output,
    ) {
        if instance.reservation.as_ref() != Some(&reservation) {
            let reservation = Some(reservation);
            self.store_instance(Arc::new(Instance { reservation, ..instance.clone() }), output);
        }
    }

    /// Keeps only the volumes of `instance`: until they are wiped, or until `delete_at`.
    pub(super) fn retain(
        &mut self,
        instance: &Instance,
        delete_at: Option<Timestamp>,
        output: &mut Output,
    ) {
        let quorum = self.state.quorum_id;
        let claim = Claim::Retained { until: Timestamp::NEVER, quorum, delete_at };
        if instance.claim() != Some(claim) {
            self.set_claim(instance, claim, Goal::Decommissioned, output);
        }
    }

    /// Retains the volumes of an app that is destroyed.
    pub(in crate::core) fn retain_volumes(
        &mut self,
        app: &AppDefinition,
        now: Now,
        output: &mut Output,
    ) {
        let delete_at = app.retention_seconds().map(|it| now.wall.plus_millis(it as i64 * 1000));
        for instance in self.instances_with(&app.id, |it| it.claim == Claim::Held) {
            self.retain(&instance, delete_at, output);
        }
    }

    /// No time runs while an app has the id of retained volumes, even if it cannot use them.
    pub(in crate::core) fn cancel_deletion_times(&mut self, app: &AppId, output: &mut Output) {
        if self.state.apps.contains_key(app) {
            let is_retained = |it: &Reservation| matches!(it.claim, Claim::Retained { .. });
            for instance in self.instances_with(app, is_retained) {
                self.retain(&instance, None, output);
            }
        }
    }

    /// Gives `app` its retained volumes back, even if it has fewer instances than before.
    pub(super) fn recover_retained(&mut self, app: &AppDefinition, output: &mut Output) {
        for instance in self.instances_with(&app.id, |it| it.is_recovered_by(app)) {
            self.set_claim(&instance, Claim::Held, Goal::Decommissioned, output);
        }
    }

    /// Sets instances aside that have none of the volumes of `app`, which happens after a rollback.
    pub(in crate::core) fn disown_unsuitable(&mut self, app: &AppDefinition, output: &mut Output) {
        for instance in self.instances_with(&app.id, |it| it.claim == Claim::Held && !it.suits(app))
        {
            // An app without volumes replaces a running instance like any outdated one.
            if app.is_resident() || !instance.is_running() || self.is_silent(&instance) {
                self.retain(&instance, None, output);
            }
        }
    }

    /// Sets the volumes of an app aside that a deadline is about to remove. Nobody has asked to
    /// destroy that app, and it may have recovered older volumes.
    pub(in crate::core) fn disown_volumes(&mut self, app: &AppDefinition, output: &mut Output) {
        for instance in self.instances_with(&app.id, |it| it.claim == Claim::Held) {
            self.retain(&instance, None, output);
        }
    }

    /// Sets [`Reservation::suspended_up_to`] for all instances of `app` that do not count.
    pub(super) fn keep_suspended(&mut self, app: &AppId, limit: Option<u32>, output: &mut Output) {
        let changed = self.instances_with(app, |it| it.suspended_up_to != limit);
        for instance in changed.iter().filter(|it| !it.is_active()) {
            let Some(reservation) = instance.reservation.clone() else { continue };
            self.set_reservation(
                instance,
                Reservation { suspended_up_to: limit, ..reservation },
                output,
            );
        }
    }

    fn instances_with(
        &self,
        app: &AppId,
        is_selected: impl Fn(&Reservation) -> bool,
    ) -> Vec<Arc<Instance>> {
        let all = self.state.with_reservation_of(app);
        all.filter(|instance| instance.reservation.as_ref().is_some_and(&is_selected))
            .cloned()
            .collect()
    }
}
