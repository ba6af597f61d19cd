//! Finds the apps and the instances that a command names.

use super::{Core, KillScope, Refusal};
use crate::model::{AppDefinition, AppId, Instance, InstanceId};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Core {
    /// The definition of `app`, or an error if the app does not exist.
    pub(super) fn existing_app(&self, app: &AppId) -> Result<Arc<AppDefinition>, Refusal> {
        self.state.apps.get(app).cloned().ok_or_else(|| Refusal::NoSuchApp(app.clone()))
    }

    pub(super) fn all_instances_in(
        &self,
        scope: &KillScope,
    ) -> Result<Vec<Arc<Instance>>, Refusal> {
        Ok(match scope {
            KillScope::App { app, host } => {
                self.existing_app(app)?;
                let host = host.as_deref().filter(|h| *h != "*");
                let all = self.state.instances_of(app).chain(self.state.stopped_of(app));
                all.filter(|i| host.is_none_or(|h| i.host == h)).cloned().collect()
            }
            KillScope::Tasks(ids) => {
                // A request may name a task twice, but must reduce the number of instances only once.
                let ids: BTreeSet<(InstanceId, AppId)> =
                    ids.iter().filter_map(|id| InstanceId::of_task(id)).collect();
                ids.iter()
                    .filter_map(|(id, app)| self.state.any_instance(app, id).cloned())
                    .collect()
            }
        })
    }
}
