//! The end of each scenario: without faults, the cluster converges, and nothing leaks.

use super::apps::{Kind, Quality, Release};
use super::backups::{FIRST_NAME, RENAMED};
use super::scenario::Scenario;
use super::steps::{AGENTS, READER, Step};
use crate::core::tests::simulation::id;
use crate::core::{Command, TransferStep};
use crate::model::Instance;

/// Above the longest launch delay.
const MAX_SECONDS: usize = 400;

impl Scenario<'_> {
    pub fn finish(&mut self) {
        self.cluster.slow_kills = false;
        self.clients.waiting.clear();
        let instances = self.cluster.state().transfers.keys().cloned().collect();
        self.request(Command::Transfer { instances, step: TransferStep::End });
        for agent in 0..AGENTS {
            self.bring_back(agent, false);
            self.run(2);
            self.perform(&Step::DiskFull(agent, false));
            self.perform(&Step::EngineHangs(agent, false));
            self.perform(&Step::Undrain(agent));
            self.cluster.agents[agent].cpus = 200_000;
        }
        // Good releases must converge by themselves. A rollback may bring a bad one back.
        self.run_until("the cluster does not converge", |scenario| {
            for app in [READER, RENAMED, FIRST_NAME] {
                scenario.request(Command::Delete { app: id(app), force: true });
            }
            let view = scenario.cluster.core.view(scenario.cluster.now());
            if view.state.apps.values().any(|app| Quality::of(app) != Quality::Good) {
                scenario.deploy_all(Release::good(1000, 2));
            }
            for app in 0..scenario.apps.len() {
                if view.state.canary(&scenario.apps[app].id).is_some() {
                    scenario.perform(&Step::Promote(app));
                }
            }
            // A backup may have instances whose volumes were deleted later.
            scenario.delete_volumes(|instance| view.lacks_volumes(instance));
            scenario.has_converged()
        });
        self.end_services();
        (0..self.apps.len()).for_each(|app| self.perform(&Step::Remove(app)));
        self.run_until("a reservation or a task leaks", |scenario| {
            scenario.delete_volumes(|_| true);
            let cluster = &scenario.cluster;
            cluster.reserved().is_empty()
                && cluster.state().with_reservation().is_empty()
                && cluster.tasks.values().all(|task| task.definition.id.is_job_run())
        });
    }

    /// Instances that end with 0 stay ended, also under the next leader.
    fn end_services(&mut self) {
        let Some(app) = self.apps.iter().find(|app| app.may_end()) else { return };
        for task in self.cluster.tasks_where(|it| it.definition.id == app.id) {
            self.end_task(&task, mesoform_mesos::TaskState::Finished);
        }
        self.rules.forget_rooms();
        self.cluster.failover();
        self.run(3);
        if self.cluster.first_tasks(&app.id).count() > 0 {
            self.rules.report("an instance that has finished starts again", &app.id);
        }
    }

    fn run_until(&mut self, rule: &'static str, is_done: impl Fn(&mut Self) -> bool) {
        for _ in 0..MAX_SECONDS {
            if is_done(self) {
                return;
            }
            self.run(1);
        }
        let now = self.cluster.now();
        let view = self.cluster.core.view(now);
        let (problems, tasks) =
            (Vec::from_iter(view.app_problems(now.wall)), self.cluster.tasks.keys());
        self.rules.report(rule, format!("{problems:?}, {tasks:?}"));
    }

    fn has_converged(&self) -> bool {
        let state = self.cluster.state();
        state.deployments().is_empty()
            && self.apps.iter().all(|app| {
                let mut tasks = self.cluster.first_tasks(&app.id);
                let Some(current) = state.apps.get(&app.id) else { return tasks.count() == 0 };
                let wanted = match current.instances as usize {
                    1.. if app.kind == Kind::EveryAgent => AGENTS,
                    instances => instances,
                };
                tasks.clone().count() == wanted
                    && self.rules.routed(&app.id).eq(tasks.clone().map(|(id, _)| id.as_str()))
                    && tasks.all(|(_, task)| {
                        task.definition.labels["release"] == current.labels["release"]
                    })
            })
    }

    fn delete_volumes(&mut self, is_selected: impl Fn(&Instance) -> bool) {
        for instance in self.cluster.state().with_reservation() {
            if instance.is_stopped() && is_selected(&instance) {
                self.rules.allow_wipe(&instance);
                self.request(Command::DeleteVolumes {
                    instance: instance.id.to_string(),
                    force: false,
                });
            }
        }
    }
}
