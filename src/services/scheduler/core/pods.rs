//! Changes of pods. Apps and pods share one set of ids.

use super::changes::invalid;
use super::{CommandResult, Core, Now, Output, Refusal};
use crate::model::{AppDefinition, AppUpdate, StoredApps};
use std::collections::BTreeMap;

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
