//! What the host can run at the moment: its container engine, and the obstacles that keep it from
//! starting tasks. Masters and frameworks get this as attributes, with which the agent registers
//! again after each change.
//!
//! To add an obstacle, add a field to [`HostCondition`], set it in `monitor`, and list it in
//! [`HostCondition::obstacles`].

mod disk_space;
mod firewall;
mod monitor;

pub use monitor::Monitor;

use crate::engine::EngineInfo;
use firewall::Loss;
use mesoform_api::monitoring::Problem;
use mesoform_mesos::CONTAINERIZERS;
use mesoform_mesos::{AgentInfo, Attribute, obstacle};
use mesoform_problems::rules;
use mesoform_subnets::WORKS_ATTRIBUTE;
use serde::Serialize;

/// The errors are messages for users. They contain no changing values such as the free space, since
/// each change makes the agent register again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HostCondition {
    /// The engine that answered last. It may have stopped since.
    pub last_engine: Option<EngineInfo>,
    /// The host has an engine, but it does not answer.
    pub engine_error: Option<String>,
    /// Whether the error is that no process has its socket open.
    pub is_engine_stopped: bool,
    /// A disk of the engine is full or read-only.
    pub engine_disk_error: Option<String>,
    /// Docker's firewall rules are gone.
    pub lost_rules: Option<Loss>,
    /// The agent's disk is full or read-only.
    pub disk_error: Option<String>,
    /// The agent cannot store its state.
    pub write_error: Option<String>,
}

/// Why the host cannot start a kind of task: an item of `mesoform_obstacles` in `/state`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Obstacle {
    tasks: Tasks,
    kind: Kind,
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Tasks {
    All,
    Containers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Disk,
    Engine,
    Network,
}

impl HostCondition {
    /// One for each obstacle.
    pub fn findings(&self) -> Vec<Problem> {
        let finding = |Obstacle { tasks, kind, reason }| {
            let tasks = if tasks == Tasks::All { "all" } else { "containers" };
            let kind = match kind {
                Kind::Disk => rules::FULL_DISK,
                Kind::Engine if self.is_engine_stopped => rules::STOPPED_ENGINE,
                Kind::Engine => "engine",
                Kind::Network => "network",
            };
            rules::of_obstacle(tasks, kind, &reason)
        };
        self.obstacles().into_iter().map(finding).collect()
    }

    /// The engine, if it answers.
    pub fn engine(&self) -> Option<&EngineInfo> {
        self.last_engine.as_ref().filter(|_| self.engine_error.is_none())
    }

    /// All obstacles, beginning with those for all tasks.
    pub fn obstacles(&self) -> Vec<Obstacle> {
        let network_error = self.lost_rules.map(|loss| loss.reason().to_owned());
        let candidates = [
            (Tasks::All, Kind::Disk, self.disk_error.as_ref().or(self.write_error.as_ref())),
            (Tasks::Containers, Kind::Disk, self.engine_disk_error.as_ref()),
            (Tasks::Containers, Kind::Engine, self.engine_error.as_ref()),
            (Tasks::Containers, Kind::Network, network_error.as_ref()),
        ];
        let obstacle = |(tasks, kind, reason): (_, _, Option<&String>)| {
            Some(Obstacle { tasks, kind, reason: reason?.clone() })
        };
        candidates.into_iter().filter_map(obstacle).collect()
    }

    /// Why a task cannot start. `has_image`: the task runs in a container. Not all containers need the engine's
    /// networks, so the scheduler decides about that obstacle.
    pub fn obstacle_for(&self, has_image: bool) -> Option<String> {
        let mut obstacles = self.obstacles().into_iter().filter(|o| o.kind != Kind::Network);
        obstacles.find(|o| o.tasks == Tasks::All || has_image).map(|o| o.reason)
    }

    /// The supported containerizers, with Mesos' names.
    pub fn containerizers(&self) -> &'static str {
        let runs_images = self.last_engine.is_some() && self.obstacle_for(true).is_none();
        if runs_images { "docker,mesos" } else { "mesos" }
    }

    pub fn attributes(&self) -> Vec<Attribute> {
        let mut attributes = vec![Attribute::text(CONTAINERIZERS, self.containerizers())];
        if let Some(Obstacle { tasks, kind, reason }) = self.obstacles().first() {
            let name = match tasks {
                Tasks::All => obstacle::ALL_TASKS,
                Tasks::Containers => obstacle::CONTAINERS,
            };
            attributes.push(Attribute::text(name, reason));
            if *kind == Kind::Network && self.lost_rules == Some(Loss::OtherNetworks) {
                attributes.push(Attribute::text(WORKS_ATTRIBUTE, "yes"));
            }
        }
        attributes
    }

    /// Adds [`Self::attributes`] to the description of the agent.
    pub fn add_to(&self, info: &AgentInfo) -> AgentInfo {
        let mut info = info.clone();
        info.attributes.retain(|attribute| attribute.name != CONTAINERIZERS);
        info.attributes.extend(self.attributes());
        info
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_mesos::attributes_json;
    use serde_json::json;

    #[test]
    fn obstacles_apply_to_their_kind_of_task() {
        let mut condition =
            HostCondition { last_engine: Some(EngineInfo::default()), ..Default::default() };
        let attributes = |c: &HostCondition| json!(attributes_json(&c.attributes()));
        assert_eq!(attributes(&condition), json!({"containerizers": "docker,mesos"}));

        for (loss, works) in [(Loss::Networks, None), (Loss::OtherNetworks, Some("yes"))] {
            let flushed =
                attributes(&HostCondition { lost_rules: Some(loss), ..condition.clone() });
            assert_eq!(flushed["containerizers"], "docker,mesos");
            assert_eq!(flushed[obstacle::CONTAINERS], loss.reason());
            assert_eq!(flushed[WORKS_ATTRIBUTE].as_str(), works);
        }

        condition.engine_disk_error = Some("full".into());
        assert_eq!(condition.obstacle_for(false), None);
        assert_eq!(condition.obstacle_for(true).as_deref(), Some("full"));
        assert_eq!(
            attributes(&condition),
            json!({"containerizers": "mesos", "mesoform_obstacle_containers": "full"})
        );

        condition.disk_error = Some("read-only".into());
        assert_eq!(condition.obstacle_for(false).as_deref(), Some("read-only"));
        assert_eq!(
            json!(condition.obstacles()),
            json!([
                {"tasks": "all", "kind": "disk", "reason": "read-only"},
                {"tasks": "containers", "kind": "disk", "reason": "full"},
            ])
        );
    }
}
