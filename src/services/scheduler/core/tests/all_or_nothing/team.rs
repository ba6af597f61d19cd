//! Deploys the files, lets the tasks behave as these say, and looks at the result from outside.

use super::files::{self, Defect, Files, Look, SECRET, WEB};
use crate::core::tests::simulation::{Simulation, Task, discovery, id, update};
use crate::core::{Change, Command, Definitions, DeployResult, Refusal, Scope, SecretChange};
use crate::feed::{Addresses, Entries};
use crate::model::{PreviousValue, SecretRecord};
use mesoform_api::projects::Project;
use mesoform_api::releases::{OnFailure, RollbackPlan, RollbackRequest};
use mesoform_endpoints::Privacy;
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_mesos::{Keeping, TaskState};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// Above the time for which a release may wait for room, or for its database.
const MAX_SECONDS: usize = 120;

pub struct Team {
    pub cluster: Simulation,
    /// Without safeguards, the files ask for the undo.
    on_failure: Option<OnFailure>,
    entries: Entries,
    ages: BTreeMap<String, usize>,
    /// For this many seconds after a crash, a busy engine reports no end. The agent says at once that the process has ended.
    pub engine_delay: usize,
    ended_processes: BTreeSet<String>,
}

impl Team {
    /// The first files run.
    pub fn new(has_safeguards: bool) -> Self {
        let mut cluster = Simulation::with_agents(3);
        for (agent, number) in cluster.agents.iter_mut().zip(1..) {
            agent.address = Some(format!("192.0.2.{number}"));
        }
        cluster.command(Command::SetSafeguards(has_safeguards)).unwrap();
        let mut team = Self {
            cluster,
            on_failure: (!has_safeguards).then_some(OnFailure::Undo),
            entries: Entries::new(None, PrivacyRules::new(&discovery(), true)),
            ages: BTreeMap::new(),
            engine_delay: 0,
            ended_processes: BTreeSet::new(),
        };
        team.deploy(&Files::first()).unwrap();
        team.settle();
        team
    }

    pub fn request(&self, files: &Files) -> Definitions {
        let variables = [files.build.to_string()].into();
        Definitions {
            on_failure: self.on_failure,
            secrets: Vec::from_iter(self.secret_change(&files.secret.to_string())),
            project: Some(Project { group: "/shop".into(), variables, ..Project::default() }),
            ..self.cluster.release_of(&files.apps(), &[files.job()])
        }
    }

    pub fn deploy(&mut self, files: &Files) -> Result<DeployResult, Refusal> {
        self.cluster.release(&self.request(files), false, &[])
    }

    /// The value is stored as it is.
    pub fn secret_change(&self, value: &str) -> Option<SecretChange> {
        let before = self.cluster.state().secrets.get(SECRET).cloned();
        let previous = before.as_ref().and_then(|it| {
            Some(PreviousValue { sealed: it.sealed.clone()?, changed_at: it.changed_at })
        });
        let is_new = previous.as_ref().is_none_or(|it| it.sealed != value);
        let sealed = Some(value.to_owned());
        let after = SecretRecord { name: SECRET.into(), sealed, previous, ..Default::default() };
        is_new.then_some(SecretChange { before, after, has_new_value: true })
    }

    pub fn roll_back(&mut self, path: &str) -> Result<RollbackPlan, Refusal> {
        let state = self.cluster.state();
        let chosen =
            state.choose_return(&RollbackRequest { id: path.into(), ..Default::default() })?;
        let previous = |name: &String| state.secrets.get(name.as_str())?.previous.clone();
        let values = chosen.secrets.iter().filter_map(previous);
        let request = Definitions {
            scope: Scope::Release,
            on_failure: self.on_failure,
            secrets: values.filter_map(|value| self.secret_change(&value.sealed)).collect(),
            ..chosen.definitions
        };
        self.cluster.release(&request, false, &[]).map(|_| chosen.plan)
    }

    pub fn scale(&mut self, instances: usize) {
        let changes =
            vec![Change { app: id(WEB), update: update(&json!({ "instances": instances })) }];
        let command = Command::Update { changes, partial: true, may_create: false, force: false };
        self.cluster.own_command(command, &[]).unwrap();
    }

    /// Ends a running task of the web service that has this version.
    pub fn crash_web(&mut self, version: usize) {
        let is_chosen =
            |task: &Task| task.app == WEB && variable(task, "VERSION") == version.to_string();
        if let Some(task) = self.cluster.tasks_where(is_chosen).pop() {
            self.cluster.set_task_state(&task, TaskState::Failed);
        }
    }

    pub fn run(&mut self, seconds: usize) -> &mut Self {
        for _ in 0..seconds {
            self.cluster.list_agents().answer_survey().send_offers();
            self.cluster.tasks_where(|_| true).iter().for_each(|task| self.advance(task));
            self.cluster.wait(1.0);
        }
        self
    }

    /// No scheduler leads for this time. The master lists the tasks as running, and reports their crashes a second later.
    pub fn lose_leader(&mut self, seconds: usize) -> &mut Self {
        self.cluster.advance(seconds as f64);
        self.ages.values_mut().for_each(|age| *age += seconds);
        self.cluster.failover().list_agents().wait(1.0);
        self
    }

    /// Runs until no deployment is left. Returns the routes that were seen meanwhile, in their order.
    pub fn settle(&mut self) -> Vec<String> {
        let mut routes = vec![self.route()];
        for _ in 0..MAX_SECONDS {
            if self.cluster.state().deployments().is_empty() {
                break;
            }
            routes.push(self.run(1).route());
        }
        routes.push(self.run(10).route());
        routes.dedup();
        routes
    }

    fn advance(&mut self, id: &str) {
        let Some(task) = self.cluster.tasks.get(id) else { return };
        let age = *self.ages.entry(id.to_owned()).and_modify(|age| *age += 1).or_default();
        let has = |defect| variable(task, "DEFECT") == format!("{:?}", Some::<Defect>(defect));
        let (is_unhealthy, life) = (
            has(Defect::FailingCheck) || has(Defect::Crash),
            if has(Defect::LateCrash) { 2 } else { 1 },
        );
        let ends = has(Defect::Crash) || has(Defect::LateCrash) || has(Defect::FailingMigration);
        let delay = if task.instance.app.is_job_run() { 0 } else { self.engine_delay };
        if task.state == TaskState::Staging {
            self.cluster.unhealthy.extend(is_unhealthy.then(|| id.to_owned()));
            self.cluster.set_task_state(id, TaskState::Running);
        } else if ends && age >= life + delay {
            self.cluster.set_task_state(id, TaskState::Failed);
        } else if ends && age >= life && self.ended_processes.insert(id.to_owned()) {
            self.cluster.report_keeping(id, Keeping::ASKS_TO_END);
        }
    }

    /// Of the web service, as the balancers get it.
    pub fn route(&mut self) -> String {
        let view = self.cluster.core.view(self.cluster.now());
        let table = self.entries.of(&view, &mut Addresses::default());
        let app = &table[WEB].app;
        files::route(
            app.privacy != Privacy::Private,
            &app.labels["HAPROXY_0_VHOST"],
            app.labels.contains_key("HAPROXY_0_AUTH"),
        )
    }

    pub fn look(&mut self) -> Look {
        let mut counts = BTreeMap::<_, usize>::new();
        for task in self.cluster.tasks.values() {
            let secret = task.secrets.get(SECRET).filter(|_| task.app == WEB);
            let secret =
                secret.and_then(|it| Some(format!(" with the secret {}", it.sealed.as_ref()?)));
            let line =
                format!("{} {}{}", task.app, variable(task, "VERSION"), secret.unwrap_or_default());
            *counts.entry(line).or_default() += 1;
        }
        let mut look =
            Look::from_iter(counts.iter().map(|(line, count)| format!("{count} of {line}")));
        let state = self.cluster.state();
        let secret = state.secrets.get(SECRET).unwrap();
        look.extend([
            format!("the job {}", self.cluster.job("report").definition.command),
            format!("the record {}", state.project("/shop").unwrap().variables.first().unwrap()),
            format!("the stored secret {}", secret.sealed.as_ref().unwrap()),
            self.route(),
        ]);
        look.extend(
            secret.before_release.iter().map(|_| "an open change of the secret".to_owned()),
        );
        look.extend(state.deployments().keys().map(|_| "a deployment".to_owned()));
        look
    }
}

fn variable<'a>(task: &'a Task, name: &str) -> &'a str {
    task.definition.env.get(name).and_then(|value| value.text()).unwrap_or_default()
}
