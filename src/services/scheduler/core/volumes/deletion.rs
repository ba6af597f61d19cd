//! Data is deleted only on a request that names it: a wipe, or the label of a removed app. Incomplete copies have
//! no data of their own.

use crate::core::{CommandResult, Core, KillScope, Now, Output, Refusal};
use crate::model::{Claim, Goal, Instance, InstanceId};
use mesoform_api::labels::VOLUME_RETENTION_SECONDS;
use mesoform_mesos::Resources;

impl Core {
    /// The only function that sets [`Claim::Deleting`].
    pub(super) fn begin_deletion(&mut self, instance: &Instance, cause: &str, output: &mut Output) {
        if instance.claim() == Some(Claim::Deleting) {
            return;
        }
        tracing::info!(instance = %instance.id, host = instance.host, cause, "giving up a reservation");
        if instance.is_active() {
            let wanted = self.state.versions_of(&instance.app).serving().map(|app| app.instances);
            self.keep_suspended(&instance.app, wanted, output);
        }
        self.set_claim(instance, Claim::Deleting, Goal::Decommissioned, output);
    }

    /// Deletes retained volumes at the time of their label, and cancels each other time.
    pub(super) fn check_retention(&mut self, instance: &Instance, now: Now, output: &mut Output) {
        let Some(Claim::Retained { quorum, delete_at, .. }) = instance.claim() else { return };
        let applies =
            quorum == self.state.quorum_id && !self.state.apps.contains_key(&instance.app);
        // A rollback would bring the app back without its data.
        let may_return = self.state.locks(&instance.app).next().is_some()
            || self
                .state
                .deployments()
                .values()
                .flat_map(|it| &it.inherited)
                .any(|it| it.original.app == instance.app);
        match delete_at.filter(|_| applies) {
            Some(time)
                if time <= now.wall
                    && !may_return
                    && self.state.check_unshared(&instance.app).is_ok() =>
            {
                self.begin_deletion(instance, VOLUME_RETENTION_SECONDS.name, output)
            }
            delete_at => self.retain(instance, delete_at, output),
        }
    }

    /// Releases what is `reserved` for an instance, if that has no volume.
    pub(super) fn release_if_empty(
        &mut self,
        instance: &Instance,
        reserved: &Resources,
        output: &mut Output,
    ) {
        if reserved.volumes().next().is_none() {
            // This is no wipe, so a suspended instance may take its place.
            let instance = Instance { goal: Goal::Decommissioned, ..instance.clone() };
            self.begin_deletion(&instance, "it has no volumes", output);
        }
    }

    /// Kills instances, and deletes their volumes. New instances replace them.
    pub(in crate::core) fn wipe(
        &mut self,
        scope: &KillScope,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let mut found = self.all_instances_in(scope)?;
        found.retain(|instance| match instance.claim() {
            Some(claim) => claim == Claim::Held,
            None => instance.is_active(),
        });
        let mut with_volumes = found.iter().filter(|it| it.reservation.is_some());
        with_volumes.try_for_each(|instance| self.state.check_unshared(&instance.app))?;
        for instance in &found {
            match instance.reservation {
                Some(_) => self.begin_deletion(instance, "a request", output),
                None => self.kill_on_request(instance, Goal::Replaced, now, output),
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
            if !instance.is_set_aside() {
                self.state.check_unshared(&instance.app)?;
            }
            self.begin_deletion(&instance, "a request", output);
        }
        Ok(CommandResult::Done)
    }
}
