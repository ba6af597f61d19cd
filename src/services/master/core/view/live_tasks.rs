use super::JsonText;
use crate::core::allocate::anonymous_offer;
use crate::core::{Core, TaskKey};
use mesoform_mesos::{Resources, TaskInfo};

impl Core {
    /// The tasks of mesoform's scheduler on each connected agent, so that it can take over those
    /// that it has no record of. Commands and containers are left out, since they have secrets.
    pub fn live_tasks_json(&self) -> JsonText {
        let task = |(framework, id): &TaskKey| {
            // The scheduler of a lost quorum has another framework, which has not subscribed.
            let framework =
                self.frameworks.get(framework).filter(|it| it.is_built_in() && !it.recovered)?;
            let task = framework.tasks.get(id).filter(|task| task.holds_resources())?;
            let info = TaskInfo {
                command: None,
                container: None,
                health_check: None,
                labels: None,
                ..task.info.clone()
            };
            Some(JsonText::of(&(info, task.known_state())))
        };
        let agents =
            self.agents.iter().filter(|(_, agent)| agent.is_active()).map(|(id, agent)| {
                JsonText::object()
                    .with(
                        "offer",
                        JsonText::of(&anonymous_offer(id, agent, &Resources::new(), "*")),
                    )
                    .with("tasks", JsonText::list(agent.tasks.iter().filter_map(task)))
            });
        let is_complete = self.recovering.is_empty() && self.admitting.is_empty();
        JsonText::object()
            .with("agents", JsonText::list(agents))
            .with("is_complete", JsonText::of(&is_complete))
    }
}
