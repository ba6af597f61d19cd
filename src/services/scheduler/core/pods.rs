//! Changes of pods, and the health of their instances. Apps and pods share one set of ids.

use super::changes::invalid;
use super::{CommandResult, Core, Event, Now, Output, Refusal};
use crate::model::{AppDefinition, AppUpdate, Instance, StoredApps};
use mesoform_mesos::TaskState;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Core {
    /// Creates or replaces a pod. With `is_new`, it must not exist.
    pub(super) fn put_pod(
        &mut self,
        pod: AppDefinition,
        is_new: bool,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let id = pod.id.clone();
        if let Some(existing) = self.state.apps.get(&id).filter(|_| is_new) {
            return Err(Refusal::exists(existing));
        }
        let draft = self.draft(vec![(id.clone(), Some(pod))], BTreeMap::new(), now)?;
        let (deployment, _) = self.deploy(draft, force, now, output)?;
        Ok(CommandResult::Created { app: self.existing_app(&id)?, deployment })
    }

    /// An app must not replace a pod, nor a pod an app.
    pub(super) fn check_kind(&self, definition: &AppDefinition) -> Result<(), Refusal> {
        let id = &definition.id;
        let kind = match self.state.apps.get(id) {
            Some(current) if current.is_app() && !definition.is_app() => "an app",
            Some(current) if !current.is_app() && definition.is_app() => "a pod",
            _ => return Ok(()),
        };
        Err(invalid("/id", &format!("{id} is {kind}; remove it first, or choose another id")))
    }

    /// Copies the health of each container to the result of its check. A container that has
    /// finished counts as healthy, since it is not checked any more.
    pub(super) fn update_pod_health(&mut self, instance: &Instance, cause: &str, now: Now) {
        let launched = self.state.launched_from(instance).filter(|_| instance.is_running());
        let Some(pod) = launched.as_ref().and_then(|launched| launched.pod()) else { return };
        self.schedule_health_checks(instance, now);
        for (index, container) in pod.checked_containers().enumerate() {
            let task = instance.tasks.iter().find(|task| task.name == container.name);
            let alive = task.and_then(|task| match task.state {
                TaskState::Finished => Some(true),
                _ => task.healthy,
            });
            let Some(alive) = alive else { continue };
            let cause = format!("{}: {cause}", container.name);
            if self.health.report(instance, Some(index), alive, &cause, now) {
                self.dirty.insert(instance.app.clone());
                self.events.add(now, Event::Health { instance: Arc::new(instance.clone()), alive });
            }
        }
    }
}

/// Of the fields of an app, a pod takes only `instances`.
pub(super) fn scaled(
    pod: &AppDefinition,
    update: AppUpdate,
    stored: &StoredApps,
) -> Result<AppDefinition, Refusal> {
    let instances = update.instances.unwrap_or(pod.instances);
    if !(AppUpdate { instances: None, ..update }).has_only_version() {
        return Err(invalid("/id", &format!("{0} is a pod; change it at /v2/pods{0}", pod.id)));
    }
    let scaled = AppDefinition { instances, ..pod.clone() };
    scaled.new_violations(stored).ok_if_empty(scaled).map_err(Refusal::Invalid)
}
