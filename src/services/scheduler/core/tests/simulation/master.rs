//! A master that carries out the core's effects, and validates them as a real master would.

use super::{Simulation, Task};
use crate::core::{Effect, Launch, ListedTask, Output, TaskList, TaskRef};
use crate::model::{Action, AppId};
use mesoform_mesos::TaskState;

impl Simulation {
    pub fn carry_out(&mut self, output: Output) {
        self.commit(&output.ops);
        for effect in output.effects {
            match effect {
                Effect::Reply { id, answer } => drop(self.replies.insert(id, answer)),
                Effect::Accept { offer_id, operations, launches, .. } => {
                    let agent = self.offered[&offer_id];
                    operations.iter().for_each(|operation| self.apply_operation(agent, operation));
                    self.accept(&offer_id, launches);
                }
                Effect::ListReservations => self.is_list_requested = true,
                Effect::Probe(probe) => self.probes.push(probe),
                Effect::Decline { .. } => self.calls.push("DECLINE"),
                Effect::Revive => {
                    self.suppressed = false;
                    self.calls.push("REVIVE");
                }
                Effect::Suppress => {
                    self.suppressed = true;
                    self.calls.push("SUPPRESS");
                }
                Effect::Kill(task) => self.kill_task(&task),
                Effect::Acknowledge { .. } => self.acknowledged += 1,
                Effect::Reconcile(tasks) => self.reconcile(&tasks),
                Effect::ReconcileAll => self.reconcile_all(),
            }
        }
    }

    pub(super) fn accept(&mut self, offer_id: &str, launches: Vec<Launch>) {
        let agent = self.offered[offer_id];
        for Launch { instance, app, secrets, .. } in launches {
            let key = crate::records::instance_key(&instance.id);
            assert!(self.records.contains_key(&key), "{} is launched unrecorded", instance.id);
            let mut resources = instance.apply_reservation(app.task_resources(&instance.ports));
            resources.add(&instance.volume_resources());
            assert!(
                self.free_resources(agent).contains(&resources),
                "h{} is overbooked",
                agent + 1
            );
            // An instance may return to its own reservation while others are still being suspended.
            if instance.reservation.is_none() {
                self.check_capacity(&instance.app);
            }
            // The first task of a pod stands for the resources of the instance.
            let mut resources = Some(resources);
            for id in instance.live_task_ids() {
                let resources = resources.take().unwrap_or_default();
                let state = TaskState::Staging;
                let (definition, launched) = (app.clone(), instance.clone());
                let task = Task {
                    app: app.id.to_string(),
                    agent,
                    state,
                    resources,
                    definition,
                    instance: launched,
                    secrets: secrets.clone(),
                };
                self.indexes.extend(instance.index.map(|index| (id.clone(), index)));
                if !self.task_ids.insert(id.clone()) {
                    self.reused_task_id = Some(id.clone());
                }
                assert!(self.tasks.insert(id, task).is_none(), "{} is launched twice", instance.id);
            }
            self.launched += 1;
        }
    }

    /// Checks that an app has no more instances than its strategy allows, or than it had before a
    /// scale-down in progress. Instances count until they have ended.
    pub(super) fn check_capacity(&self, app: &AppId) {
        let state = self.core.view(self.now).state;
        let Some(definition) = state.versions_of(app).serving() else { return };
        let reachable = state.instances_of(app).filter(|i| i.state != TaskState::Unreachable);
        // As the manual says, `maximumOverCapacity` has no effect in the update of an app with a stable index. An index that
        // is scaled away may serve for a lower one.
        let reachable = reachable.filter(|it| {
            it.config_version == definition.config_version() && !state.has_served(it)
                || !definition.has_stable_index()
                || it.index.is_none_or(|index| index < definition.instances)
        });
        // The stable version does not wait for the room of a canary.
        let canary = state.canary(app);
        let count =
            reachable.filter(|it| !canary.as_ref().is_some_and(|canary| canary.has(it))).count();
        let scaling = state.locks(app).filter(|lock| lock.target.action == Action::Scale);
        let before = scaling.filter_map(|lock| state.definition_of(lock.original?));
        let capacity =
            definition.upgrade_strategy.max_capacity(state.wanted_instances(&definition));
        // The instances that a release scales away stay until it has a ready one.
        let old = state.versions_of(app).predecessor().map_or(0, |it| state.wanted_instances(&it));
        let capacity = capacity + old.saturating_sub(state.wanted_instances(&definition));
        let capacity = before.map(|app| app.instances as usize).fold(capacity, usize::max);
        assert!(count <= capacity, "{app} has {count} instances, {capacity} are allowed");
    }

    pub(super) fn kill_task(&mut self, task: &TaskRef) {
        self.calls.push("KILL");
        self.killed.insert(task.task_id.clone());
        let known = self.tasks.get(&task.task_id).map(|t| t.agent);
        match known {
            Some(agent) if self.agents[agent].reachable && self.slow_kills => {
                let state = &mut self.tasks.get_mut(&task.task_id).unwrap().state;
                if std::mem::replace(state, TaskState::Killing) != TaskState::Killing {
                    self.push_agent_update(&task.task_id, agent, TaskState::Killing);
                }
            }
            Some(agent) if self.agents[agent].reachable => {
                self.tasks.remove(&task.task_id);
                self.push_agent_update(&task.task_id, agent, TaskState::Killed);
            }
            Some(_) => {}
            None => self.push_master_update(&task.task_id, None, TaskState::Unknown),
        }
    }

    pub(super) fn list_tasks(&mut self) -> TaskList {
        let listed = |(id, Task { definition, instance, state, .. }): (&String, &Task)| {
            let ports = definition
                .assigned_ports(instance)
                .into_iter()
                .filter(|_| *id == instance.task_id());
            ListedTask {
                id: id.clone(),
                state: *state,
                ports: ports
                    .filter_map(|it| Some((it.port.name.map(str::to_owned), it.host?)))
                    .collect(),
                volumes: instance.volumes().to_vec(),
                fingerprint: Some(definition.fingerprint(&instance.id)),
                index: instance.index,
                number: instance.number,
            }
        };
        let agents = self.make_offers().into_iter().map(|offer| {
            let agent = self.offered[&offer.id];
            (offer, self.tasks.iter().filter(|(_, task)| task.agent == agent).map(listed).collect())
        });
        TaskList { agents: agents.collect(), is_complete: true }
    }

    fn reconcile_all(&mut self) {
        self.full_reconciliations += 1;
        let all = self.tasks.keys().cloned();
        let all: Vec<_> = all.map(|task_id| TaskRef { task_id, agent_id: None }).collect();
        self.push_responses(&all);
    }

    pub(super) fn reconcile(&mut self, tasks: &[TaskRef]) {
        self.calls.push("RECONCILE");
        self.push_responses(tasks);
    }

    /// Adds the master's responses about `tasks`.
    fn push_responses(&mut self, tasks: &[TaskRef]) {
        for TaskRef { task_id, .. } in tasks {
            if task_id.starts_with("JOB_") && !self.tasks.contains_key(task_id) {
                self.push_lost_launch(task_id);
                continue;
            }
            let (agent, state) = match self.tasks.get(task_id) {
                Some(task) if self.agents[task.agent].reachable => (Some(task.agent), task.state),
                Some(task) => (Some(task.agent), TaskState::Unreachable),
                None => (None, TaskState::Unknown),
            };
            self.push_master_update(task_id, agent, state);
        }
    }
}
