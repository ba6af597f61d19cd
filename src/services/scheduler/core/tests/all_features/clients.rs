//! Clients of `mesoform app deploy`, and the files and secrets that they bring.

use super::apps::{Feature, Release, release_number, secret_name};
use super::scenario::Scenario;
use super::steps::Step;
use crate::core::{Command, Definitions, OnConflict, Stage};
use crate::model::{AppDefinition, Phase};
use mesoform_api::risks::RiskKind;
use mesoform_mesos::TaskState;
use mesoform_oci::file_digest;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

const FIRST_ATTEMPT: OnConflict = OnConflict::Wait { ticket: None };

#[derive(Default)]
pub struct Clients {
    /// The releases that wait for their turn, oldest first.
    pub waiting: Vec<(Definitions, OnConflict)>,
    /// The digests in the store.
    pub files: BTreeSet<String>,
    /// The tasks whose launch was checked.
    launched: BTreeSet<String>,
    /// Whether an app was changed without its job, which Marathon's routes do.
    pub has_bypassed_jobs: bool,
    /// The release of the job of each app, at the last check.
    jobs: BTreeMap<usize, Option<usize>>,
}

impl Scenario<'_> {
    pub fn release_of(&self, releases: &[(usize, Release)]) -> Definitions {
        let job = |(app, release): &(usize, Release)| {
            let (name, command) = (format!("job{app}"), release.number.to_string());
            json!({ "name": name, "command": command, "schedule": "R/2100-01-01T00:00:00Z/P1D" })
        };
        let apps = Vec::from_iter(releases.iter().map(|(app, it)| self.apps[*app].json(*it)));
        self.cluster.release_of(&apps, &Vec::from_iter(releases.iter().map(job)))
    }

    /// Only a forced release accepts risks.
    pub fn send(&mut self, release: Definitions, force: bool) {
        self.ask(release, if force { OnConflict::Replace } else { FIRST_ATTEMPT });
    }

    fn ask(&mut self, release: Definitions, on_conflict: OnConflict) {
        let force = on_conflict == OnConflict::Replace;
        release.apps.iter().for_each(|app| self.upload(app));
        let migrations = self.cluster.tasks_where(|it| it.definition.pre_deploy_of().is_some());
        let killed =
            |this: &Self| migrations.iter().filter(|it| this.cluster.killed.contains(*it)).count();
        let before = killed(self);
        match self
            .cluster
            .release_with(&release, on_conflict, if force { RiskKind::ALL } else { &[] })
            .map(|it| it.waits)
        {
            Ok(Some(turn)) => {
                self.clients
                    .waiting
                    .push((release, OnConflict::Wait { ticket: Some(turn.ticket) }));
            }
            Ok(None) if !force && on_conflict != FIRST_ATTEMPT => {
                self.count("a release after a wait".to_owned());
                self.rules.expect(&Step::Release { releases: Vec::new(), force }, &self.cluster);
            }
            _ => {}
        }
        if !force && killed(self) > before {
            self.rules.report("a release kills a migration unasked", format!("{migrations:?}"));
        }
        self.rules.check(&self.cluster);
    }

    pub fn ask_again(&mut self) {
        for (release, turn) in std::mem::take(&mut self.clients.waiting) {
            self.ask(release, turn);
        }
    }

    pub fn upload(&mut self, app: &AppDefinition) {
        self.clients.files.extend(files(app));
        let accepted = self.cluster.accepted;
        for secret in app.secrets.values().map(|it| it.name()) {
            if !self.cluster.state().secrets.contains_key(secret.as_str()) {
                self.cluster.set_secret(&secret);
            }
        }
        self.cluster.accepted = accepted;
    }

    /// Like the API, refuses a return to pruned files. Its user sets a missing secret first.
    pub fn may_return(&mut self, command: &Command) -> bool {
        let apps = self.cluster.state().returned_by(command);
        let has_files =
            apps.iter().flat_map(|app| files(app)).all(|it| self.clients.files.contains(&it));
        apps.iter().filter(|_| has_files).for_each(|app| self.upload(app));
        has_files
    }

    pub fn roll_back(&mut self, app: usize) {
        let state = self.cluster.state();
        let Some(earlier) =
            state.apps.get(&self.apps[app].id).and_then(|it| state.last_ready_before(it))
        else {
            return;
        };
        let release = Definitions {
            apps: vec![(**earlier).clone()],
            is_return: true,
            ..self.release_of(&[])
        };
        let command = Command::Deploy {
            definitions: release.into(),
            on_conflict: OnConflict::Refuse,
            stage: Stage::Apply,
        };
        if !self.may_return(&command) {
            self.rules.report("the last ready version is pruned", &earlier.id);
        }
        let _ = self
            .cluster
            .own_command(command, &[RiskKind::RollbackPastSecret, RiskKind::RollbackPastJob]);
    }

    pub fn remove_secret(&mut self, number: usize) {
        for name in [number, number + 1].map(secret_name) {
            // It is new if no release has named it yet.
            if !self.cluster.state().secrets.contains_key(name.as_str()) {
                self.cluster.set_secret(&name).accepted -= 1;
            }
            self.request(Command::RemoveSecret { name, force: false });
        }
    }

    pub fn prune(&mut self) {
        self.clients.files = &self.clients.files & &self.cluster.state().used_content().files;
    }

    pub fn disturb(&mut self, number: usize, phase: Phase, is_failover: bool) {
        let releases =
            Vec::from_iter((0..self.apps.len()).map(|app| (app, Release::good(number, 2))));
        let release = self.release_of(&releases);
        if phase == Phase::Canary {
            self.deploy_all(Release::good(number + 1, 1));
            self.run(15);
        }
        let has_canary = matches!(phase, Phase::Canary | Phase::Dependencies);
        // The first of these that the scheduler accepts.
        let canaries = self.apps.iter().rev().filter(|_| has_canary).map(|app| Definitions {
            canary_percent: Some(10),
            canary_apps: [app.id.clone()].into(),
            ..release.clone()
        });
        let accepted = self.cluster.accepted;
        for release in canaries.chain([release.clone()]) {
            if self.cluster.accepted == accepted {
                self.send(release, true);
            }
        }
        if phase == Phase::Undoing {
            self.run(5);
            self.perform(&Step::CancelDeployment { force: false });
        }
        for _ in 0..10 {
            let state = self.cluster.state();
            let Some(deployment) =
                state.deployments().values().find(|it| it.progress.phase() == phase)
            else {
                self.run(1);
                continue;
            };
            self.count(format!("{phase}, failover: {is_failover}"));
            if is_failover {
                return self.perform(&Step::Failover);
            }
            for task in self.cluster.send_offers().tasks_where(|it| it.state == TaskState::Staging)
            {
                self.end_task(&task, TaskState::Failed);
            }
            self.cluster.last_deployment_id.clone_from(&deployment.id);
            return self.perform(&Step::CancelDeployment { force: false });
        }
    }

    pub fn check_launches(&mut self) {
        let state = self.cluster.state();
        for (id, task) in &self.cluster.tasks {
            if !self.clients.launched.insert(id.clone()) {
                continue;
            }
            if !files(&task.definition).all(|it| self.clients.files.contains(&it)) {
                self.rules.report("a task needs a file that was pruned", id);
            }
            if !task
                .definition
                .secrets
                .values()
                .all(|it| state.secrets.contains_key(it.name().as_str()))
            {
                self.rules.report("a task needs a secret that was removed", id);
            }
        }
    }

    pub fn check_jobs(&mut self) {
        let state = self.cluster.state();
        for (index, app) in self.apps.iter().enumerate().filter(|(_, it)| !it.has(Feature::Pod)) {
            let Some(job) = state.jobs.get(&format!("job{index}")) else { continue };
            let of_job = job.definition.command.parse().ok();
            let has_changed = self.clients.jobs.insert(index, of_job) != Some(of_job);
            let history = state.versions.get(&app.id).into_iter().flat_map(|all| all.values());
            let is_alone_and_idle = self.apps.len() == 1 && state.deployments().is_empty();
            if self.clients.has_bypassed_jobs {
                continue;
            }
            if has_changed
                && history
                    .filter(|it| release_number(it) == of_job)
                    .all(|it| Some(it) == state.versions_of(&app.id).candidate().as_ref())
            {
                self.rules.report("a job changes before its app", &app.id);
            }
            if is_alone_and_idle
                && state.apps.get(&app.id).is_some_and(|it| release_number(it) != of_job)
            {
                self.rules.report("a job has another release than its app", format!("{of_job:?}"));
            }
        }
    }
}

fn files(app: &AppDefinition) -> impl Iterator<Item = String> {
    app.artifacts().filter_map(|it| file_digest(&it.uri)).map(String::from)
}
