//! Performs steps on a simulated cluster, whose tasks behave as their release says.

use super::apps::{App, Feature, Quality, Release, release_number};
use super::clients::Clients;
use super::rules::Rules;
use super::steps::{AGENTS, READER, Step};
use crate::core::tests::simulation::{Backup, Simulation, update};

use crate::core::{
    Change, Command, Definitions, DeployMode, GroupOptions, Input, JobResult, KillScope,
    OnConflict, Stage,
};
use crate::model::{GroupChange, GroupId, Pod};
use mesoform_api::releases::CommandRequest;
use mesoform_mesos::{TaskState, obstacle};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The seconds until a good task passes its checks, and until a job ends.
const START_SECONDS: usize = 3;

pub struct Scenario<'a> {
    pub apps: &'a [App],
    pub cluster: Simulation,
    pub rules: Rules<'a>,
    pub clients: Clients,
    /// How often each kind of step was accepted, and each situation occurred.
    pub counts: BTreeMap<String, usize>,
    backup: Backup,
    files_in_backup: BTreeSet<String>,
    /// The seconds since each task was launched.
    ages: BTreeMap<String, usize>,
    /// The master learns of the end of their tasks only when they return.
    dead_hosts: BTreeSet<usize>,
}

impl<'a> Scenario<'a> {
    /// All apps run, and are in a backup.
    pub fn new(apps: &'a [App]) -> Self {
        let mut cluster = Simulation::with_agents(AGENTS);
        for (number, agent) in cluster.agents.iter_mut().enumerate() {
            agent.attributes.insert("containerizers".into(), "docker".into());
            agent.address = Some(format!("192.0.2.{}", number + 1));
        }
        cluster.command(Command::SetSafeguards(apps.len().is_multiple_of(2))).unwrap();
        let (clients, counts, backup, files_in_backup, ages, dead_hosts) = Default::default();
        let mut scenario = Self {
            apps,
            cluster,
            rules: Rules::new(apps),
            clients,
            counts,
            backup,
            files_in_backup,
            ages,
            dead_hosts,
        };
        scenario.deploy_all(Release::good(0, 2));
        scenario.run(12 + 5 * apps.iter().filter(|app| app.has(Feature::PreDeploy)).count());
        scenario.perform(&Step::Backup);
        scenario.counts.clear();
        scenario
    }

    pub fn deploy_all(&mut self, release: Release) {
        // A command before a release refuses even forced changes.
        for deployment in self.cluster.state().deployments().values().filter(|it| {
            !it.progress.commands().is_empty() || it.progress.canary_percent().is_some()
        }) {
            self.cluster.last_deployment_id.clone_from(&deployment.id);
            self.perform(&Step::CancelDeployment { force: false });
        }
        let releases = (0..self.apps.len()).map(|app| (app, release)).collect();
        self.perform(&Step::Release { releases, force: true });
        let state = self.cluster.state();
        assert!(self.apps.iter().all(|app| state.apps.contains_key(&app.id)), "{:?}", self.apps);
    }

    pub fn perform(&mut self, step: &Step) {
        self.rules.expect(step, &self.cluster);
        self.clients.has_bypassed_jobs |=
            matches!(step, Step::Deploy { .. } | Step::RevertRootGroup | Step::Remove(_));
        let accepted = self.cluster.accepted;
        let (apps, cluster) = (self.apps, &mut self.cluster);
        let id = |app: usize| apps[app].id.clone();
        let host = |agent: usize| format!("h{}", agent + 1);
        match *step {
            Step::Deploy { ref releases, force } => self.deploy(releases, force),
            Step::Release { ref releases, force } => self.send(self.release_of(releases), force),
            Step::Canary { app, release, percent, force } => self.send(
                Definitions { canary_percent: Some(percent), ..self.release_of(&[(app, release)]) },
                force,
            ),
            Step::Disturb { number, phase, is_failover } => {
                self.disturb(number, phase, is_failover)
            }
            Step::Rollback(app) => self.roll_back(app),
            Step::RunOnce(app) => {
                let request = CommandRequest {
                    args: vec!["work".into()],
                    variables: [("DRY_RUN".to_owned(), "1".to_owned())].into(),
                    ..CommandRequest::default()
                };
                self.request(Command::RunOnce { app: id(app), request });
            }
            Step::RemoveSecret(number) => self.remove_secret(number),
            Step::Prune => self.prune(),
            Step::Promote(app) => self.request(Command::Promote { app: id(app) }),
            Step::Scale { app, instances } => {
                let changes = vec![Change {
                    app: id(app),
                    update: update(&json!({ "instances": instances })),
                }];
                self.request(Command::Update {
                    changes,
                    partial: true,
                    may_create: false,
                    force: true,
                });
            }
            Step::Expose { app, is_public } => self.expose(app, is_public),
            Step::ScaleRootGroup => self.change_root_group(&json!({ "scaleBy": 1.5 })),
            Step::RevertRootGroup => {
                if cluster.state().group_versions.is_empty() {
                    self.change_root_group(&json!({ "scaleBy": 1.5 }));
                    self.run(12);
                }
                let cluster = &self.cluster;
                let Some(oldest) = cluster.state().group_versions.into_keys().next() else {
                    return;
                };
                self.change_root_group(&json!({ "version": oldest }));
            }
            Step::Demand { app, instances } => {
                self.request(Command::PushDemand { app: id(app), value: instances as f64 })
            }
            Step::Restart(app) => self.request(Command::Restart { app: id(app), force: false }),
            Step::ChangeSecret(app) => self.change_secret(app),
            Step::Remove(app) => self.request(Command::Delete { app: id(app), force: true }),
            Step::CancelDeployment { force } => {
                let deployment = cluster.last_deployment_id.clone();
                self.request(Command::Cancel { deployment, force });
            }
            Step::Kill { task, scale } => {
                let Some(task) = self.nth_task(task) else { return };
                let instance = self.cluster.tasks[&task].instance.clone();
                let scope = KillScope::Tasks(vec![task]);
                if self.cluster.command(Command::Kill { scope, scale, force: false }).is_ok() {
                    self.rules.allow_end(&instance);
                }
            }
            Step::Wipe(number) => {
                let all = cluster.state().with_reservation();
                let Some(instance) = all.get(number % all.len().max(1)) else { return };
                self.rules.allow_wipe(instance);
                self.request(Command::Wipe { scope: KillScope::Tasks(vec![instance.task_id()]) });
            }
            Step::Transfer { volume, awaits, steps } => self.transfer(volume, awaits, steps),
            Step::UseCopy(number) => self.use_copy(number),
            Step::ImportWithoutRoom(number) => self.import_without_room(number),
            Step::Rename { loses_volume } => self.rename(loses_volume),
            Step::Snapshots { count, reports_end } => {
                (0..count).for_each(|_| self.pause(reports_end))
            }
            Step::ShareVolumes => {
                let container = json!({ "docker": { "image": "x" }, "volumes": [{ "hostPath": "data", "containerPath": "/data", "mode": "RO" }] });
                _ = cluster.force_put(READER, json!({ "cpus": 0.01, "mem": 16, "container": container, "labels": { "MESOFORM_VOLUMES_OF": id(0) } }));
            }
            Step::Drain(agent) => self.request(Command::Drain { host: host(agent) }),
            Step::Undrain(agent) => self.request(Command::Undrain { host: host(agent) }),
            Step::DefineJob { period, disabled } => self.define_job(period, disabled),
            Step::TaskCrashes(task) => {
                let Some(task) = self.nth_task(task) else { return };
                self.end_task(&task, TaskState::Failed);
            }
            Step::OneCheckFails(task) => {
                let task = self.nth_task(task);
                self.cluster.fails_once.extend(task);
            }
            Step::SlowKills(slow) => cluster.slow_kills = slow,
            Step::EngineHangs(agent, hangs) => cluster.agents[agent].engine_hangs = hangs,
            Step::DiskFull(agent, is_full) => {
                let attributes = &mut cluster.agents[agent].attributes;
                attributes.remove(obstacle::ALL_TASKS);
                attributes.extend(is_full.then(|| (obstacle::ALL_TASKS.into(), "full".into())));
            }
            Step::AgentSilent(agent) => _ = cluster.agents_silent(&[agent]),
            Step::AllAgentsSilent => _ = cluster.agents_silent(&Vec::from_iter(0..AGENTS)),
            Step::HostDies(agent) => {
                self.dead_hosts.insert(agent);
                cluster.agents_silent(&[agent]);
            }
            Step::AgentReturns { agent, has_new_id } => self.bring_back(agent, has_new_id),
            Step::MasterFails { seconds } => {
                _ = cluster.disconnect().wait(seconds as f64).connect()
            }
            Step::Failover => _ = cluster.failover(),
            Step::CrashInLaunch { operations } => _ = cluster.crash_between_operations(operations),
            Step::Backup => {
                (self.backup, self.files_in_backup) =
                    (cluster.records.clone(), self.clients.files.clone())
            }
            Step::Restore => {
                self.cluster.restore(&self.backup);
                self.clients.files.extend(self.files_in_backup.clone());
            }
            Step::Run { seconds } => self.run(seconds),
            Step::DaysPass => {
                cluster.advance(3.0 * 24.0 * 3600.0);
                cluster.failover();
            }
        }
        self.rules.check(&self.cluster);
        self.check_launches();
        self.check_jobs();
        if step.is_event() || self.cluster.accepted > accepted {
            self.count(step.name());
        }
        self.cluster.expect_stored_state();
    }

    pub fn count(&mut self, situation: String) {
        *self.counts.entry(situation).or_default() += 1;
    }

    pub fn run(&mut self, seconds: usize) {
        for _ in 0..seconds {
            self.rules.check(self.cluster.list_agents().answer_survey());
            self.ask_again();
            self.cluster.send_offers();
            self.check_launches();
            self.rules.check(&self.cluster);
            for task in self.cluster.tasks_where(|_| true) {
                self.advance_task(&task);
            }
            self.cluster.wait(1.0);
            self.rules.check(&self.cluster);
        }
    }

    fn advance_task(&mut self, id: &str) {
        let Some(task) = self.cluster.tasks.get(id) else { return };
        if !self.cluster.agents[task.agent].reachable {
            return;
        }
        let age = *self.ages.entry(id.to_owned()).and_modify(|age| *age += 1).or_default();
        let app = self.apps.iter().find(|app| app.id == task.definition.id);
        match (task.state, Quality::of(&task.definition)) {
            (TaskState::Killing, _) if age.is_multiple_of(4) => {
                self.end_task(id, TaskState::Killed)
            }
            (TaskState::Staging, Quality::FailsToStart) => self.end_task(id, TaskState::Failed),
            (TaskState::Staging, _) => {
                self.cluster.unhealthy.insert(id.to_owned());
                self.cluster.set_task_state(id, TaskState::Running);
            }
            (TaskState::Running, Quality::Broken) if !app.is_some_and(App::has_checks) => {
                self.end_task(id, TaskState::Failed);
            }
            (TaskState::Running, _)
                if age == START_SECONDS && task.definition.pre_deploy_of().is_some() =>
            {
                if release_number(&task.definition).is_some_and(|number| number % 5 == 4) {
                    return self.end_task(id, TaskState::Failed);
                }
                self.rules.allow_release(&task.definition);
                self.end_task(id, TaskState::Finished);
            }
            (TaskState::Running, Quality::Good) if age == START_SECONDS => match app {
                Some(_) => _ = self.cluster.unhealthy.remove(id),
                None => self.end_task(id, TaskState::Finished),
            },
            _ => {}
        }
    }

    pub fn end_task(&mut self, id: &str, state: TaskState) {
        let Some(task) = self.cluster.tasks.get(id) else { return };
        if self.cluster.agents[task.agent].reachable {
            self.rules.allow_end(&task.instance);
            self.cluster.set_task_state(id, state);
            self.rules.check(&self.cluster);
        }
    }

    pub fn bring_back(&mut self, agent: usize, has_new_id: bool) {
        if self.dead_hosts.remove(&agent) {
            self.cluster.agents[agent].reachable = true;
            for task in self.cluster.tasks_where(|task| task.agent == agent) {
                self.end_task(&task, TaskState::Gone);
            }
            self.rules.forget_rooms();
            if has_new_id {
                self.cluster.agent_back_with_new_id(agent);
            }
        } else if !self.cluster.agents[agent].reachable {
            self.cluster.agent_back(agent);
        }
        self.rules.check(&self.cluster);
    }

    fn nth_task(&self, number: usize) -> Option<String> {
        let all = self.cluster.tasks_where(|task| !task.definition.id.is_job_run());
        all.get(number % all.len().max(1)).cloned()
    }

    /// Refusals are part of the scenario.
    pub fn request(&mut self, command: Command) {
        if self.may_return(&command) {
            let _ = self.cluster.command(command);
        }
        self.rules.check(&self.cluster);
    }

    fn expose(&mut self, app: usize, is_public: bool) {
        let id = &self.apps[app].id;
        let Some(before) = self.cluster.state().apps.get(id).cloned() else { return };
        let mut labels = before.labels.clone();
        labels.insert("MESOFORM_EXPOSE".into(), is_public.to_string());
        let changes =
            vec![Change { app: id.clone(), update: update(&json!({ "labels": labels })) }];
        self.request(Command::Update { changes, partial: true, may_create: false, force: true });
        if self.cluster.state().apps.get(id).map(|it| it.config_version())
            != Some(before.config_version())
        {
            self.rules.report("a label for routes replaces no instance", id);
        }
    }

    fn change_secret(&mut self, app: usize) {
        let id = &self.apps[app].id;
        let Some(current) = self.cluster.set_secret("password").state().apps.get(id).cloned()
        else {
            return;
        };
        let definitions = Definitions { apps: vec![(*current).clone()], ..Definitions::default() };
        let result = self.cluster.command(Command::Deploy {
            definitions: definitions.into(),
            on_conflict: OnConflict::Refuse,
            stage: Stage::Apply,
        });
        let state = self.cluster.state();
        if result.is_ok() && state.canary(id).is_none() && !state.old_secrets_of(id).is_empty() {
            self.rules.report("a deployment leaves an earlier value of a secret", id);
        }
    }

    fn deploy(&mut self, releases: &[(usize, Release)], force: bool) {
        self.release_of(releases).apps.iter().for_each(|app| self.upload(app));
        let mut changes = Vec::new();
        for (app, release) in releases {
            let app = &self.apps[*app];
            if app.has(Feature::Pod) {
                let pod = Box::new(Pod::read(&app.json(*release), "/").unwrap().0);
                self.request(Command::PutPod { pod, is_new: false, force });
            } else {
                changes.push(Change { app: app.id.clone(), update: update(&app.json(*release)) });
            }
        }
        if !changes.is_empty() {
            self.request(Command::Update { changes, partial: false, may_create: true, force });
        }
    }

    fn change_root_group(&mut self, body: &Value) {
        let change = Box::new(GroupChange::read(body, &GroupId::root()).unwrap());
        self.request(Command::ChangeGroup { change, options: GroupOptions::default() });
    }

    fn define_job(&mut self, period: usize, disabled: bool) {
        let runs = |cluster: &Simulation| {
            cluster.state().jobs.get("report").map_or(0, |job| job.state.last_number)
        };
        let before = runs(self.cluster.input(Input::Wake));
        let schedule = format!("R/2020-01-01T00:00:00Z/PT{period}S");
        let job =
            json!([{ "name": "report", "cpus": 1, "schedule": schedule, "disabled": disabled }]);
        let result = self.cluster.deploy_jobs(job, DeployMode::Declare).unwrap();
        let is_announced = matches!(result, JobResult::Deployed(plans) if plans[0].runs_at_once);
        if runs(&self.cluster) > before && !is_announced {
            self.rules.report("a job runs unannounced", schedule);
        }
    }
}
