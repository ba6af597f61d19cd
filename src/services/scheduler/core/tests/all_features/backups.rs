//! What backups and their imports need from the core, each with its rule.

use super::apps::{Kind, Quality, Release};
use super::scenario::Scenario;
use crate::core::tests::simulation::id;
use crate::core::{Command, Destination, TransferStep};
use crate::model::{Awaited, Instance, Timestamp};
use mesoform_mesos::{TaskState, obstacle};
use serde_json::json;
use std::sync::Arc;

/// The apps of `Step::Rename`.
pub const FIRST_NAME: &str = "/first";
pub const RENAMED: &str = "/renamed";
/// Situations that must occur.
pub const TIGHT_IMPORT: &str = "an import without room for a second declared size";
pub const PAUSE: &str = "a pause for a snapshot";
pub const LOST_VOLUME: &str = "the volume of a renamed service is lost";
/// For the marks of both copies, and 1 MiB for the new volume.
const MIN_FREE_MILLI: u64 = 3000;

impl Scenario<'_> {
    pub fn pause(&mut self, reports_end: bool) {
        self.request(Command::NotePause { has_ended: false });
        let before = self.last_failure();
        self.cluster.all_unhealthy = true;
        self.run(2);
        self.cluster.all_unhealthy = false;
        self.count(PAUSE.to_owned());
        if self.last_failure() > before {
            self.rules.report("a pause counts against a health check", "");
        }
        if reports_end {
            self.request(Command::NotePause { has_ended: true });
        }
    }

    fn last_failure(&self) -> Option<Timestamp> {
        let health = self.cluster.core.view(self.cluster.now()).health;
        let checks = health.values().flat_map(|app| app.values()).flat_map(|checks| checks.iter());
        checks.filter_map(|check| check.last_failure).max()
    }

    /// The import must succeed, so this waits for a time without other changes and faults.
    pub fn import_without_room(&mut self, number: usize) {
        if !self.is_calm() || self.apps.iter().all(|app| app.kind != Kind::Volume) {
            return;
        }
        // Its volumes have 3 MiB.
        self.deploy_all(Release::good(2, 2));
        self.run(24);
        let state = self.cluster.state();
        let mut all = state.with_reservation();
        all.retain(|instance| {
            let app = state.apps.get(&instance.app);
            app.is_some_and(|app| Quality::of(app) == Quality::Good)
                && self.apps.iter().any(|app| app.id == instance.app)
                && self.rules.routed(&instance.app).any(|task| task == instance.task_id())
                && instance.volumes().iter().any(|volume| volume.size > 1)
                && instance.trial().is_none()
        });
        let Some(old) = all.get(number % all.len().max(1)).filter(|_| self.is_calm()) else {
            return;
        };
        let agent = self.cluster.agents.iter().position(|agent| agent.host == old.host).unwrap();
        let surplus =
            self.cluster.free_resources(agent).unreserved().milli("disk") - MIN_FREE_MILLI;
        self.cluster.agents[agent].disk -= surplus;
        let reserve = TransferStep::Reserve(Destination::Host(old.host.clone()));
        for step in [TransferStep::Begin, reserve, TransferStep::Pause] {
            self.take(old, step);
            self.run(4);
        }
        let new = self.cluster.state().copy_of(&old.id).cloned();
        self.switch(old, Awaited::Readiness, Some("a test".to_owned()));
        self.run(12);
        let has_declared_size = |new: Arc<Instance>| {
            let mut tasks = self.cluster.tasks.values().filter(|task| task.instance.id == new.id);
            tasks.any(|task| task.instance.volumes()[0].size == old.volumes()[0].size)
        };
        if !new.is_some_and(has_declared_size) {
            self.rules.report("an import needs the declared size twice", &old.id);
        }
        self.cluster.agents[agent].disk += surplus;
        self.count(TIGHT_IMPORT.to_owned());
    }

    fn is_calm(&self) -> bool {
        let view = self.cluster.core.view(self.cluster.now());
        let mut agents = self.cluster.agents.iter();
        agents.all(|agent| {
            agent.reachable
                && !agent.engine_hangs
                && !agent.attributes.contains_key(obstacle::ALL_TASKS)
        }) && !(self.cluster.slow_kills || view.is_restoring)
            && view.state.deployments().is_empty()
            && view.state.transfers.is_empty()
            && view.state.drained.is_empty()
            && self.clients.waiting.is_empty()
    }

    pub fn rename(&mut self, loses_volume: bool) {
        let owner = id(FIRST_NAME);
        if !self.cluster.state().apps.contains_key(RENAMED) {
            let volume = json!({ "containerPath": "data", "persistent": { "size": 1 } });
            let container = json!({ "type": "MESOS", "volumes": [volume] });
            let _ = self.cluster.force_put(
                FIRST_NAME,
                json!({ "cmd": "run", "cpus": 0.01, "mem": 16, "container": container }),
            );
            self.run(3);
            let mount = json!({ "hostPath": "data", "containerPath": "/data", "mode": "RW" });
            let _ = self.cluster.force_put(
                RENAMED,
                json!({
                    "cpus": 0.01, "mem": 16, "labels": { "MESOFORM_VOLUMES_OF": owner },
                    "container": { "docker": { "image": "x" }, "volumes": [mount] },
                }),
            );
            self.request(Command::Delete { app: owner.clone(), force: true });
            self.run(3);
        }
        let usable = |scenario: &Self| {
            let state = scenario.cluster.state();
            let all = state
                .with_reservation_of(&owner)
                .filter(|copy| copy.has_usable_volumes() && copy.has_created_volumes());
            Vec::from_iter(all.cloned())
        };
        let [copy] = &usable(self)[..] else { return };
        if !loses_volume || !self.cluster.tasks_where(|task| task.app == FIRST_NAME).is_empty() {
            return;
        }
        for task in self.cluster.tasks_where(|task| task.app == RENAMED) {
            self.end_task(&task, TaskState::Gone);
        }
        for agent in &mut self.cluster.agents {
            agent.reserved.subtract(&copy.reserved_part_of(&agent.reserved));
        }
        // Longer than the interval of the master's list of reservations.
        self.run(20);
        if usable(self).is_empty() {
            self.rules.report(
                "nothing is left to import the lost volume of a renamed service into",
                &copy.id,
            );
        }
        self.count(LOST_VOLUME.to_owned());
    }
}
