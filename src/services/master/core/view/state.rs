use super::{JsonText, Selection, agents};
use crate::core::{Core, Term};
use mesoform_mesosapi::views::with_version;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

impl Core {
    /// Mesos' `/state`.
    pub fn state_json(&self) -> JsonText {
        let agents = self.agents.iter().map(|(id, agent)| agents::render(self, id, agent));
        let state = JsonText::from(with_version(self.master_fields().into()))
            .with("slaves", JsonText::list(agents))
            .with("recovered_slaves", JsonText::list(self.recovering_json()));
        self.with_frameworks(state, &Selection::default()).with("orphan_tasks", json!([]))
    }

    /// The settings, with the names and formats of Mesos' flags.
    pub fn flags(&self) -> Map<String, Value> {
        let (limits, term) = (&self.limits, &self.term);
        let seconds = |time: Duration| format!("{}secs", time.as_secs_f64());
        let flags = [
            ("agent_ping_timeout", seconds(limits.ping_interval)),
            ("agent_reregister_timeout", seconds(limits.reregister_timeout)),
            ("allocation_interval", seconds(limits.offer_delay)),
            ("allocator", "hierarchical".to_owned()),
            ("cluster", term.cluster.clone()),
            ("framework_sorter", "drf".to_owned()),
            ("hostname", term.hostname.clone()),
            ("max_agent_ping_timeouts", limits.max_missed_pings.to_string()),
            ("port", term.master_info().port.to_string()),
            ("role_sorter", "drf".to_owned()),
        ];
        let timeout = limits.offer_timeout.map(|time| ("offer_timeout", seconds(time)));
        flags
            .into_iter()
            .chain(timeout)
            .map(|(name, value)| (name.to_owned(), value.into()))
            .collect()
    }

    /// The number of registered agents that are not offered.
    pub(super) fn inactive_agents(&self) -> usize {
        self.agents
            .iter()
            .filter(|(id, it)| !it.is_active() || self.policy.is_deactivated(id))
            .count()
    }

    /// The fields that describe the master itself.
    fn master_fields(&self) -> Map<String, Value> {
        let info = self.term.master_info();
        let inactive = self.inactive_agents();
        let master_fields = json!({
            "start_time": self.term.started,
            "elected_time": self.term.elected,
            "id": self.term.master_id,
            "pid": info.pid,
            "hostname": self.term.hostname,
            "cluster": self.term.cluster,
            "leader": info.pid,
            "leader_info": {
                "id": info.id, "pid": info.pid, "port": info.port, "hostname": info.hostname,
            },
            // The fencing token: the id of the quorum (the key-value store) in which this master
            // was elected, and the revision of the election.
            "leadership": self.term.fence,
            "capabilities": Term::CAPABILITIES,
            "activated_slaves": self.agents.len() - inactive,
            "deactivated_slaves": inactive,
            "unreachable_slaves": self.unreachable.len(),
            "flags": self.flags(),
        });
        match master_fields {
            Value::Object(map) => map,
            _ => Map::new(),
        }
    }

    /// Mesos' `/state-summary`: agents with their framework ids, frameworks with their agent ids, and task counts.
    pub fn state_summary_json(&self) -> JsonText {
        let agents_of_frameworks = self.agents_of_frameworks();
        let agents = self.agents.iter().map(|(id, agent)| {
            let mut rendered = agents::render(self, id, agent);
            let frameworks =
                agents_of_frameworks.iter().filter(|(_, ids)| ids.contains(id.as_str()));
            rendered["framework_ids"] = frameworks.map(|(framework, _)| *framework).collect();
            let tasks = agent.tasks.iter().filter_map(|(framework, task)| {
                self.frameworks.get(framework).and_then(|f| f.tasks.get(task))
            });
            add_task_counts(tasks.map(|task| Self::visible_state(task)), &mut rendered);
            rendered
        });
        let mut frameworks: Vec<_> =
            self.frameworks.iter().map(|(id, it)| self.framework_without_lists(id, it)).collect();
        let frameworks_with_agents = self.frameworks.values().zip(&agents_of_frameworks);
        for ((framework, (_, agents)), rendered) in frameworks_with_agents.zip(&mut frameworks) {
            rendered["slave_ids"] = json!(agents);
            add_task_counts(
                framework.tasks.values().map(|task| Self::visible_state(task)),
                rendered,
            );
        }
        JsonText::from(json!({ "hostname": self.term.hostname, "cluster": self.term.cluster }))
            .with("slaves", JsonText::list(agents))
            .with("frameworks", JsonText::list(frameworks))
    }

    /// The ids of all frameworks, each with the ids of the agents that run or have run its tasks.
    fn agents_of_frameworks(&self) -> Vec<(&str, BTreeSet<&str>)> {
        let agents = self.frameworks.iter().map(|(id, framework)| {
            let tasks = framework.tasks.values().chain(&framework.completed_tasks);
            (id.as_str(), tasks.map(|task| task.agent_id.as_str()).collect())
        });
        agents.collect()
    }
}

/// Adds the number of tasks in each state, such as `TASK_RUNNING: 3`.
fn add_task_counts(states: impl Iterator<Item = mesoform_mesos::TaskState>, rendered: &mut Value) {
    use mesoform_mesos::TaskState as S;
    // These states are reported even if their count is 0.
    let mut counts = std::collections::BTreeMap::from([
        (S::Staging, 0u64),
        (S::Starting, 0),
        (S::Running, 0),
        (S::Killing, 0),
        (S::Finished, 0),
        (S::Killed, 0),
        (S::Failed, 0),
        (S::Lost, 0),
        (S::Error, 0),
        (S::Unreachable, 0),
    ]);
    for state in states {
        *counts.entry(state).or_default() += 1;
    }
    for (state, count) in counts {
        rendered[state.as_str()] = json!(count);
    }
}
