//! Instances that end for good, by the label `MESOFORM_MAY_END`.

use crate::core::{Core, Output, State};
use crate::model::{AppDefinition, Ended, Goal, Instance, ServiceRecord};
use mesoform_mesos::TaskState;

impl State {
    pub fn ended_instances(&self, app: &AppDefinition) -> usize {
        let ended = self.services.get(&app.id).and_then(|it| it.ended);
        ended
            .filter(|it| it.config == app.config_version() && app.may_end())
            .map_or(0, |it| it.count as usize)
    }
}

impl Core {
    /// Returns whether `instance` has done its work, and is not replaced.
    pub(in crate::core) fn record_final_end(
        &mut self,
        instance: &Instance,
        state: TaskState,
        output: &mut Output,
    ) -> bool {
        let serving = self.state.versions_of(&instance.app).serving();
        let Some(app) =
            serving.filter(|app| app.may_end() && app.config_version() == instance.config_version)
        else {
            return false;
        };
        // Only an executor that knows the label tells the end of the work from a shutdown.
        let knows_label = self.state.launched_from(instance).is_some_and(|it| it.may_end());
        let is_final = knows_label
            && state == TaskState::Finished
            && instance.goal == Goal::Running
            && !self.is_unreachable_too_long(instance);
        if is_final {
            let ended = Some(Ended {
                config: instance.config_version,
                count: self.state.ended_instances(&app) as u32 + 1,
            });
            self.store_service(
                &app.id,
                ServiceRecord { ended, ..self.state.service(&app.id) },
                output,
            );
        }
        is_final
    }
}
