//! Changes whom volumes are kept for. Only the functions here, and the end of the retention, lead to
//! the deletion of data.

use crate::core::{CommandResult, Core, KillScope, Now, Output, Refusal};
use crate::model::{AppDefinition, Claim, Goal, Instance, InstanceId, Reservation};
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
        let reservation = instance.reservation.clone().map(|it| Reservation { claim, ..it });
        if goal != Goal::Running && !instance.is_stopped() {
            self.kills.add(&instance.id);
            self.health.stop(&instance.id);
        }
        if matches!(claim, Claim::Retained { .. } | Claim::Deleting) {
            self.reservation_polling.request_now();
        }
        self.store_instance(Arc::new(Instance { reservation, goal, ..instance.clone() }), output);
    }

    /// Starts the retention of the volumes of an app that is destroyed.
    pub(in crate::core) fn retain_volumes(
        &mut self,
        app: &AppDefinition,
        now: Now,
        output: &mut Output,
    ) {
        let until = now.wall.plus_millis(app.retention_seconds() as i64 * 1000);
        let claim = Claim::Retained { until, quorum: self.state.quorum_id };
        for instance in self.instances_with(app, |it| it.claim == Claim::Held) {
            self.set_claim(&instance, claim, Goal::Decommissioned, output);
        }
    }

    /// Ends the retention of the volumes that suit `app`, even if it has fewer instances than before.
    pub(super) fn recover_retained(&mut self, app: &AppDefinition, output: &mut Output) {
        let is_recovered =
            |it: &Reservation| matches!(it.claim, Claim::Retained { .. }) && it.suits(app);
        for instance in self.instances_with(app, is_recovered) {
            self.set_claim(&instance, Claim::Held, Goal::Decommissioned, output);
        }
    }

    /// Sets volumes aside that `app` does not define, which happens after a rollback.
    pub(in crate::core) fn disown_unsuitable(&mut self, app: &AppDefinition, output: &mut Output) {
        for instance in self.instances_with(app, |it| it.claim == Claim::Held && !it.suits(app)) {
            self.set_claim(&instance, Claim::Unknown, Goal::Decommissioned, output);
        }
    }

    /// Sets the volumes of an app aside that a deadline is about to remove. Nobody has asked to
    /// destroy that app, and it may have recovered older volumes.
    pub(in crate::core) fn disown_volumes(&mut self, app: &AppDefinition, output: &mut Output) {
        for instance in self.instances_with(app, |it| it.claim == Claim::Held) {
            self.set_claim(&instance, Claim::Unknown, Goal::Decommissioned, output);
        }
    }

    fn instances_with(
        &self,
        app: &AppDefinition,
        is_selected: impl Fn(&Reservation) -> bool,
    ) -> Vec<Arc<Instance>> {
        let all = self.state.with_reservation_of(&app.id);
        all.filter(|instance| instance.reservation.as_ref().is_some_and(&is_selected))
            .cloned()
            .collect()
    }

    /// Kills instances, and deletes their volumes. New instances replace them.
    pub(in crate::core) fn wipe(
        &mut self,
        scope: &KillScope,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let mut found = self.all_instances_in(scope)?;
        found.retain(|instance| match instance.claim() {
            Some(claim) => claim == Claim::Held,
            None => instance.is_active(),
        });
        for instance in &found {
            match instance.reservation {
                Some(_) => self.set_claim(instance, Claim::Deleting, Goal::Decommissioned, output),
                None => self.stop_instance(instance, Goal::Replaced, output),
            }
        }
        Ok(CommandResult::Killing(found))
    }

    /// Deletes the volumes of a stopped instance. With `force`, a deletion that waits for its agent
    /// is given up.
    pub(in crate::core) fn delete_volumes(
        &mut self,
        id: &str,
        force: bool,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let found =
            InstanceId::of_task(id).and_then(|(id, app)| self.state.any_instance(&app, &id));
        let found = found.filter(|instance| instance.reservation.is_some()).cloned();
        let instance = found.ok_or_else(|| Refusal::NoSuchVolumes(id.to_owned()))?;
        if instance.is_active() && !instance.is_stopped() {
            return Err(Refusal::VolumesInUse(instance.app.clone(), instance.task_id()));
        }
        if force && instance.is_stopped() && instance.claim() == Some(Claim::Deleting) {
            self.expunge(&instance.app, &instance.id, output);
        } else {
            self.set_claim(&instance, Claim::Deleting, Goal::Decommissioned, output);
        }
        Ok(CommandResult::Done)
    }
}
