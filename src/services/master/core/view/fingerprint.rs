use super::{agent_list, framework_list};
use crate::core::Core;
use mesoform_api::cluster::Topic;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::mem::discriminant;

/// Hashes of the state that the lists show. Pings and offers change the core all the time, but not these hashes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint {
    agents: u64,
    tasks: u64,
    frameworks: u64,
}

impl Fingerprint {
    /// Whether the list of `topic` may differ. All lists show numbers of tasks.
    pub fn differs(topic: Topic, one: &Self, other: &Self) -> bool {
        one.tasks != other.tasks
            || match topic {
                Topic::Agents => one.agents != other.agents,
                Topic::Frameworks => one.frameworks != other.frameworks,
                _ => false,
            }
    }
}

impl Core {
    /// Visits each agent and task, so it is for snapshots.
    pub fn fingerprint(&self) -> Fingerprint {
        let [mut agents, mut tasks, mut frameworks] = [(); 3].map(|()| DefaultHasher::new());
        for agent in self.agents.values() {
            // An agent registers again to change its attributes.
            (agent.registered_at.to_bits(), discriminant(&agent_list::state_of(agent)))
                .hash(&mut agents);
        }
        (self.recovering.len(), self.unreachable.len()).hash(&mut agents);
        self.ended_tasks.hash(&mut tasks);
        for (id, framework) in &self.frameworks {
            let state = discriminant(&framework_list::state_of(framework));
            (id, &framework.info.name, state).hash(&mut frameworks);
            for task in framework.tasks.values() {
                let status = task
                    .statuses
                    .last()
                    .map(|last| (last.timestamp.map(f64::to_bits), last.healthy));
                (Self::visible_state(task), status).hash(&mut tasks);
            }
        }
        Fingerprint {
            agents: agents.finish(),
            tasks: tasks.finish(),
            frameworks: frameworks.finish(),
        }
    }
}
