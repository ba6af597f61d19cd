//! Accounting: all changes of an agent's `used` and `offered` resources and of a framework's
//! `allocated` resources, except for new offers.

use crate::core::amounts::Amounts;
use crate::core::offer::OpenOffer;
use crate::core::{Core, TaskKey, Timer};
use mesoform_mesos::{OfferId, TaskState};

impl Core {
    /// Reserves the task's resources on its agent.
    pub(in crate::core) fn reserve(&mut self, key: &TaskKey) {
        let (framework_id, task_id) = key;
        let Some(framework) = self.frameworks.get_mut(framework_id) else { return };
        let Some(task) = framework.tasks.get(task_id) else { return };
        let Some(agent) = self.agents.get_mut(&task.agent_id) else { return };
        if agent.tasks.insert(key.clone()) && task.holds_resources() {
            let executor = task.info.executor.as_ref();
            let own = executor.and_then(|it| agent.executors.add_task(framework_id, it, task_id));
            for resources in own.into_iter().chain([&task.resources]) {
                agent.used.add(resources);
                framework.allocated.add(resources);
                self.roles.change_allocated(task.role().unwrap_or("*"), resources, Amounts::add);
            }
        }
    }

    /// Releases the task's resources. Call this before the task's state changes, since it does
    /// nothing for a task that has ended.
    pub(in crate::core) fn release(&mut self, key: &TaskKey) {
        let (framework_id, task_id) = key;
        let Some(framework) = self.frameworks.get_mut(framework_id) else { return };
        let Some(task) = framework.tasks.get(task_id) else { return };
        let Some(agent) = self.agents.get_mut(&task.agent_id) else { return };
        if task.holds_resources() && agent.tasks.contains(key) {
            let executor = task.info.executor.as_ref();
            let own =
                executor.and_then(|it| agent.executors.remove_task(framework_id, it, task_id));
            for resources in own.iter().chain([&task.resources]) {
                agent.used.subtract(resources);
                framework.allocated.subtract(resources);
                self.roles.change_allocated(
                    task.role().unwrap_or("*"),
                    resources,
                    Amounts::subtract,
                );
            }
            let agent_id = task.agent_id.clone();
            self.offer_agent(&agent_id);
        }
    }

    /// Sets the final state of a task that its agent will not report.
    pub(in crate::core) fn end_task(&mut self, key: &TaskKey, state: TaskState) {
        let (framework_id, task_id) = key;
        self.release(key);
        let framework = self.frameworks.get_mut(framework_id);
        if let Some(task) = framework.and_then(|framework| framework.task_mut(task_id)) {
            task.advance(state);
        }
    }

    /// Removes a task that has ended or is lost for good, and keeps its description for the API.
    pub(in crate::core) fn remove_task(&mut self, key: &TaskKey) {
        let (framework_id, task_id) = key;
        self.release(key);
        let Some(framework) = self.frameworks.get_mut(framework_id) else { return };
        let Some(task) = framework.tasks.remove(task_id) else { return };
        framework.add_completed_task(task.clone());
        if task.state.is_terminal() {
            *self.ended_tasks.entry(task.state).or_default() += 1;
        }
        if let Some(agent) = self.agents.get_mut(&task.agent_id) {
            agent.tasks.remove(key);
        }
        if self.policy.drain_config(&task.agent_id).is_some() {
            self.timers.set(Timer::Drained(task.agent_id.clone()), self.now.since_start);
        }
        if let Some(agent) = self.unreachable.get_mut(&task.agent_id) {
            agent.tasks.remove(key);
        }
    }

    /// Removes an offer, and releases its resources.
    pub(in crate::core) fn remove_offer(&mut self, id: &OfferId) -> Option<OpenOffer> {
        let offer = self.offers.remove(id)?;
        if let Some(agent) = self.agents.get_mut(&offer.agent_id) {
            agent.offered.subtract(&offer.resources);
            agent.offers.remove(id);
        }
        if let Some(framework) = self.frameworks.get_mut(&offer.framework_id) {
            framework.allocated.subtract(&offer.resources);
            framework.offers.remove(id);
        }
        self.roles.change_allocated(&offer.role, &offer.resources, Amounts::subtract);
        self.timers.cancel(&Timer::Offer(id.clone()));
        self.offer_agent(&offer.agent_id);
        Some(offer)
    }
}
