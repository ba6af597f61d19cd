//! Queries and assertions.

use super::{Simulation, Task, id};
use crate::core::{Now, State};
use crate::model::AppId;
use serde_json::Value;

impl Simulation {
    pub fn state(&self) -> State {
        self.core.view(self.now).state
    }

    pub fn now(&self) -> Now {
        self.now
    }

    /// The only deployment, as the API shows it.
    pub fn deployment_json(&self) -> Value {
        let view = self.core.view(self.now);
        let deployment = view.state.deployments().values().next().expect("a deployment");
        deployment.to_json(&view.unfinished)
    }

    /// The number of missing instances of `app` in the launch queue.
    pub fn queued(&self, app: &str) -> usize {
        let view = self.core.view(self.now);
        view.queue().find(|item| item.app.id == id(app)).map_or(0, |item| item.count)
    }

    /// The number of tasks of `app` on all agents, whatever the scheduler knows about them.
    pub fn task_count(&self, app: &str) -> usize {
        self.tasks.values().filter(|t| t.app == app).count()
    }

    /// One task for each instance of `app` on the agents.
    pub fn first_tasks(&self, app: &AppId) -> impl Iterator<Item = (&String, &Task)> + Clone {
        self.tasks
            .iter()
            .filter(move |(id, task)| task.instance.app == *app && **id == task.instance.task_id())
    }

    /// The number of tasks that `app` has had.
    pub fn launches_of(&self, app: &AppId) -> usize {
        let prefix = format!("{}.", app.safe_path());
        self.task_ids.iter().filter(|id| id.starts_with(&prefix)).count()
    }

    /// Checks that a new leader would load the same state.
    pub fn expect_stored_state(&self) {
        let records = self.records.iter().map(|(k, v)| (k.as_str(), v.as_bytes()));
        let (mut loaded, state) = (State::load(records).unwrap(), self.state());
        loaded.wanted_hosts.clone_from(&state.wanted_hosts);
        loaded.with_absent_successor.clone_from(&state.with_absent_successor);
        loaded.transfers.clone_from(&state.transfers);
        loaded.quorum_id = state.quorum_id;
        assert_eq!(loaded, state);
    }

    /// The number of running instances of `app` according to the scheduler.
    pub fn running(&self, app: &str) -> usize {
        self.state().instances_of(&id(app)).filter(|i| i.is_running()).count()
    }

    /// The hosts of all instances of `app`, sorted. A host with several instances is repeated.
    pub fn hosts(&self, app: &str) -> Vec<String> {
        let state = self.state();
        let mut hosts: Vec<String> = state.instances_of(&id(app)).map(|i| i.host.clone()).collect();
        hosts.sort();
        hosts
    }

    /// Checks the number of launches of all apps since the simulation began.
    pub fn expect_launches(&mut self, count: usize) -> &mut Self {
        assert_eq!(self.launched, count, "launches");
        self
    }

    pub fn expect_running(&mut self, app: &str, count: usize) -> &mut Self {
        assert_eq!(self.running(app), count, "running instances of {app}");
        self
    }

    /// Checks that all deployments have ended.
    pub fn expect_deployed(&mut self) -> &mut Self {
        assert!(self.state().deployments().is_empty(), "{:?}", self.state().deployments());
        self
    }

    /// Checks that exactly one deployment is in progress.
    pub fn expect_deploying(&mut self) -> &mut Self {
        assert_eq!(self.state().deployments().len(), 1);
        self
    }
}
