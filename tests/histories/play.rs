//! Plays one history with the command line, as a team would.

use crate::clients::Clients;
use crate::files::{Files, job_name};
use crate::history::{History, Release, Step};
use crate::judge::{Judge, SETTLING_TIME};
use crate::model::Model;
use crate::restore::{Kept, Project};
use crate::rule::{Rule, Violation};
use crate::site::{COMMAND_TIMEOUT, Site};
use crate::words::{Feature, Incident, Service};
use mesoform_tests::{Run, Running, eventually, with_background};
use std::time::{Duration, Instant};

/// After Ctrl-C, no command waits for the release, so it gets more time.
const UNATTENDED_TIME: Duration = Duration::from_secs(180);

#[derive(Default)]
pub struct Outcome {
    /// The kinds of steps and incidents that have really happened.
    pub happened: Vec<String>,
    pub failure: Option<Failure>,
    /// The commands with their output.
    pub log: String,
}

pub struct Failure {
    /// Includes the failed step. 0 for the first deployment.
    pub step_count: usize,
    pub violations: Vec<Violation>,
}

/// Plays the history as the project with this name, until its end or its first failed step. Then removes the
/// project, unless `kept` takes it.
pub fn play(site: &Site<'_>, project: &str, history: &History, kept: &Kept) -> Outcome {
    let clients = &Clients::new(site, project);
    let mut team = Team {
        site,
        project,
        clients,
        judge: Judge { site, project, clients },
        last_build: 1,
        outcome: Outcome::default(),
    };
    let (result, ()) = with_background(|stopped| clients.run(stopped), || team.play(history));
    let failure = match result {
        Ok(model) => {
            let confirmed_rows = clients.confirmed_rows();
            if kept.offer(Project { name: project.to_owned(), model, confirmed_rows }) {
                return team.outcome;
            }
            None
        }
        Err(failure) => Some(failure),
    };
    site.undisturbed(|| {
        site.mesoform(&["app", "remove", project, "--yes", "--force", "--allow", "kill-migration"]);
        if history.features.contains(&Feature::Job) {
            site.mesoform(&["job", "remove", &job_name(project), "--yes"]);
        }
        if history.features.contains(&Feature::Db) {
            site.mesoform(&["app", "wipe", &format!("{project}/db"), "--yes"]);
        }
    });
    Outcome { failure, ..team.outcome }
}

struct Team<'a> {
    site: &'a Site<'a>,
    project: &'a str,
    clients: &'a Clients<'a>,
    judge: Judge<'a>,
    last_build: usize,
    outcome: Outcome,
}

impl<'a> Team<'a> {
    fn play(&mut self, history: &History) -> Result<Model, Failure> {
        let first = self.deploy_first(&Files::first(&history.features));
        let mut model = self.conclude(first, 0)?;
        for (step, number) in history.steps.iter().zip(1..) {
            self.outcome.log += &format!("== step {number}: {step}\n");
            let result = self.take(step, &model);
            model = self.conclude(result, number)?;
        }
        Ok(model)
    }

    /// Checks the rows, and adds what the clients have found during the step.
    fn conclude(
        &self,
        result: Result<Model, Violation>,
        step_count: usize,
    ) -> Result<Model, Failure> {
        let result = result.and_then(|model| {
            self.clients.require_answers_of(&[&model.files]);
            if model.files.has(Feature::Db) {
                self.judge.expect_confirmed_rows()?;
            }
            Ok(model)
        });
        let mut violations = self.clients.violations();
        match result {
            Ok(model) if violations.is_empty() => return Ok(model),
            Ok(_) => {}
            Err(violation) => violations.push(violation),
        }
        Err(Failure { step_count, violations })
    }

    fn take(&mut self, step: &Step, model: &Model) -> Result<Model, Violation> {
        let project = self.project;
        if !matches!(step, Step::Kill(_) | Step::Host(..)) {
            self.outcome.happened.push(step.kind());
        }
        let expected = match step {
            Step::Release(release) => return self.release(release, model),
            Step::Remove => return self.remove(model),
            Step::Rollback => self.roll_back(model)?,
            Step::Scale(service, count) => {
                let number = format!("{service}={count}");
                self.type_either(
                    &format!("scale {project}/{service} {count}"),
                    &format!("scale {number}"),
                )?;
                // No client needs the worker. It must return with the same number.
                if self.types_compose() && *service == Service::Worker && *count > 0 {
                    self.must_succeed(&self.compose("stop worker --yes"))?;
                    self.must_succeed(&self.compose("start worker"))?;
                }
                vec![model.scaled(*service, *count)]
            }
            Step::Restart if model.is_db_unhealthy => {
                self.type_either(&format!("restart {project}/web"), "restart web")?;
                vec![model.unchanged()]
            }
            Step::Restart => {
                self.type_either(&format!("restart {project}"), "restart")?;
                vec![model.unchanged()]
            }
            Step::Kill(service) => {
                if self.kill(*service) {
                    self.outcome.happened.push(step.kind());
                }
                vec![model.unchanged()]
            }
            Step::Host(event, host) => {
                let caused = self.site.cause(*event, *host, project);
                if caused.map_err(|run| command_has_failed(&run))? {
                    self.outcome.happened.push(step.kind());
                }
                vec![model.unchanged()]
            }
        };
        self.judge.expect_one_of(&expected, Rule::FileDecides, SETTLING_TIME)
    }

    fn deploy_first(&mut self, files: &Files) -> Result<Model, Violation> {
        let command = self.deploy_command(files, "operator");
        self.must_succeed(&as_strs(&command))?;
        self.judge.expect_one_of(&[Model::first(files.clone())], Rule::FileDecides, SETTLING_TIME)
    }

    fn remove(&mut self, model: &Model) -> Result<Model, Violation> {
        self.clients.require_answers_of(&[]);
        let site = self.site;
        let line = if self.types_compose() {
            self.compose("down --yes")
        } else {
            vec!["app", "remove", self.project, "--yes"]
        };
        let run = site.undisturbed(|| self.run(&line));
        if !run.success() {
            return Err(command_has_failed(&run));
        }
        self.judge.expect_removed()?;
        self.deploy_first(&model.files)
    }

    fn roll_back(&mut self, model: &Model) -> Result<Vec<Model>, Violation> {
        let versions = Vec::from_iter([&model.files].into_iter().chain(model.previous_release()));
        self.clients.require_answers_of(&versions);
        // A second attempt would go further back, so no fault may interrupt the first.
        let site = self.site;
        let line = if self.types_compose() {
            self.compose("rollback")
        } else {
            vec!["app", "rollback", self.project]
        };
        let run = site.undisturbed(|| self.run(&line));
        // A person who types it must not take the unchanged project for the earlier one.
        let must_refuse = self.types_compose() && model.has_just_failed();
        if run.success() && must_refuse {
            Err(Rule::FileDecides
                .broken(format!("a rollback changes nothing, and exits with 0\n{run}")))
        } else if run.success() {
            Ok(model.rolled_back())
        } else if model.must_accept_rollback() && !must_refuse {
            Err(command_has_failed(&run))
        } else {
            Ok(vec![model.unchanged()])
        }
    }

    /// Returns whether the service had a container.
    fn kill(&self, service: Service) -> bool {
        let containers = self.site.containers_of(self.project);
        let Some(container) = containers.iter().find(|container| container.service == service)
        else {
            return false;
        };
        if service == Service::Web {
            self.clients.require_answers_of(&[]);
        }
        let is_killed = self.site.kill_container(container);
        eventually("the container has ended", SETTLING_TIME, || {
            !is_killed
                || self
                    .site
                    .containers_of(self.project)
                    .iter()
                    .all(|other| other.id != container.id)
        });
        is_killed
    }

    fn release(&mut self, release: &Release, model: &Model) -> Result<Model, Violation> {
        let files = self.next_files(&model.files, release);
        // The web service of a release that fails elsewhere may serve before it goes back.
        if files.defect_of(Service::Web).is_none() {
            self.clients.require_answers_of(&[&model.files, &files]);
        }
        self.site.forget_containers_of(self.project);
        let (command, began) = (self.deploy_command(&files, "operator"), Instant::now());
        let mut running = self.site.start_mesoform(&as_strs(&command));
        let incident = release.incident.filter(|_| self.wait_for_container(&files, &mut running));
        let mut colleague = None;
        let has_happened = match incident {
            None => false,
            Some(Incident::CtrlC) => {
                running.interrupt();
                true
            }
            Some(Incident::LeaderChange) => self.site.kill_leading_scheduler(),
            Some(Incident::SecondOperator) => {
                let theirs = self.next_files(&model.files, &Release::default());
                let command = self.deploy_command(&theirs, "colleague");
                colleague = Some((theirs, self.site.start_mesoform(&as_strs(&command)), command));
                true
            }
        };
        if let Some(incident) = incident.filter(|_| has_happened) {
            self.outcome.happened.push(incident.to_string());
        }
        let mut run = self.wait(running);
        let is_unattended = incident == Some(Incident::CtrlC);
        // The release may still be running. If the user repeats the command, it waits for the result.
        if has_lost_leader(&run) && !is_unattended && colleague.is_none() {
            let site = self.site;
            run = site.undisturbed(|| self.run(&as_strs(&command)));
        }
        if files.defect.is_some() && run.success() {
            return Err(
                Rule::FailureLeavesNoTrace.broken(format!("a bad release exits with 0\n{run}"))
            );
        }
        if files.defect.is_none() && !is_unattended && colleague.is_none() {
            self.repeat_if_disturbed(run, began, &as_strs(&command))?;
        } else if files.defect.is_none()
            && !is_unattended
            && !run.success()
            && !self.site.was_disturbed_since(began)
            && !has_lost_leader(&run)
        {
            return Err(command_has_failed(&run));
        }

        if let Some((theirs, running, command)) = colleague {
            let run = self.wait(running);
            let before = match files.defect {
                None => model.released(&files),
                Some(_) => model.failed(&files, self.has_new_db_run(&files, model)),
            };
            // The colleague's checkout still has the secret that this release has replaced.
            if theirs.secret != before.files.secret {
                return self.expect_refusal(
                    run,
                    began,
                    &as_strs(&command),
                    before.failed(&theirs, false),
                );
            }
            self.repeat_if_disturbed(run, began, &as_strs(&command))?;
            return self.judge.expect_one_of(
                &[before.released(&theirs)],
                Rule::FileDecides,
                SETTLING_TIME,
            );
        }
        if files.defect.is_none() {
            if is_unattended {
                return self.expect_unattended_release(&files, model, began, &as_strs(&command));
            }
            let released = model.released(&files);
            return self.judge.expect_one_of(&[released], Rule::FileDecides, SETTLING_TIME);
        }
        let limit = if is_unattended { UNATTENDED_TIME } else { SETTLING_TIME };
        // After Ctrl-C, the database may still start.
        let expected = || vec![model.failed(&files, self.has_new_db_run(&files, model))];
        self.judge.expect(expected, Rule::FailureLeavesNoTrace, limit)
    }

    /// Waits for a good release whose command was interrupted with Ctrl-C. If a host fails during its migration, the
    /// cluster may undo the release. The project must then look as before, and the command must succeed when repeated.
    fn expect_unattended_release(
        &mut self,
        files: &Files,
        model: &Model,
        began: Instant,
        args: &[&str],
    ) -> Result<Model, Violation> {
        let released = model.released(files);
        let expected = || {
            if self.has_lost_migration(began) {
                vec![model.failed(files, self.has_new_db_run(files, model))]
            } else {
                vec![released.clone()]
            }
        };
        if self.judge.expect(expected, Rule::FileDecides, UNATTENDED_TIME)? == released {
            return Ok(released);
        }
        self.site.rig.log(&format!("{} repeats a release whose migration was lost", self.project));
        self.must_succeed(args)?;
        self.judge.expect_one_of(&[released], Rule::FileDecides, SETTLING_TIME)
    }

    /// Whether a host has had a fault since `began`, and the cluster tells the user that a migration has failed.
    fn has_lost_migration(&self, began: Instant) -> bool {
        let since = format!("--since={}s", began.elapsed().as_secs().max(1));
        let events = || self.site.mesoform(&["app", "events", self.project, &since]).stdout;
        self.site.had_fault_between(began, Instant::now())
            && events().contains("a release is undone, since the migration of")
    }

    /// A value that was replaced may have leaked, so no release may bring it back unasked.
    fn expect_refusal(
        &mut self,
        mut run: Run,
        began: Instant,
        args: &[&str],
        model: Model,
    ) -> Result<Model, Violation> {
        let is_refused = |run: &Run| run.stderr.contains("--allow earlier-secret");
        let site = self.site;
        if !is_refused(&run) && (site.was_disturbed_since(began) || has_lost_leader(&run)) {
            run = site.undisturbed(|| self.run(args));
        }
        if !is_refused(&run) {
            let evidence = format!("a replaced secret is not refused\n{run}");
            return Err(Rule::ClosedStaysClosed.broken(evidence));
        }
        self.judge.expect_one_of(&[model], Rule::FailureLeavesNoTrace, SETTLING_TIME)
    }

    fn has_new_db_run(&self, files: &Files, model: &Model) -> bool {
        files.db_version != model.db_version
            && self.site.has_seen(self.project, Service::Db, files.db_version)
    }

    fn next_files(&mut self, files: &Files, release: &Release) -> Files {
        self.last_build += 1;
        files.next(release, self.last_build)
    }

    /// Writes the files into the folder of this person.
    fn deploy_command(&self, files: &Files, person: &str) -> Vec<String> {
        self.clients.announce(files);
        let folder = self.site.rig.dir().join("projects").join(person).join(self.project);
        let paths = files.write(self.project, &folder);
        if !self.types_compose() {
            return [vec!["app".into(), "deploy".into()], paths].concat();
        }
        let files = paths.into_iter().map(|path| format!("--file={path}"));
        ["compose".into()].into_iter().chain(files).chain(["up".into(), "-d".into()]).collect()
    }

    /// With each release, the team changes between the lines of `app` and of `compose`.
    fn types_compose(&self) -> bool {
        self.last_build.is_multiple_of(2)
    }

    fn compose<'line>(&self, line: &'line str) -> Vec<&'line str>
    where
        'a: 'line,
    {
        ["compose", "-p", self.project].into_iter().chain(line.split(' ')).collect()
    }

    fn type_either(&mut self, of_app: &str, of_compose: &str) -> Result<(), Violation> {
        if self.types_compose() {
            return self.must_succeed(&self.compose(of_compose));
        }
        self.must_succeed(&Vec::from_iter(["app"].into_iter().chain(of_app.split(' '))))
    }

    /// Returns false if the command ends before a container of its release runs.
    fn wait_for_container(&self, files: &Files, command: &mut Running) -> bool {
        eventually("the release runs or has ended", COMMAND_TIMEOUT, || {
            let containers = self.site.containers_of(self.project);
            containers.iter().any(|container| container.version == files.build)
                || !command.is_running()
        });
        command.is_running()
    }

    fn must_succeed(&mut self, args: &[&str]) -> Result<(), Violation> {
        let began = Instant::now();
        let run = self.run(args);
        self.repeat_if_disturbed(run, began, args)
    }

    /// A command may fail during the event of a host. Then it must succeed when the user repeats it.
    fn repeat_if_disturbed(
        &mut self,
        mut run: Run,
        began: Instant,
        args: &[&str],
    ) -> Result<(), Violation> {
        let site = self.site;
        if !run.success() && (site.was_disturbed_since(began) || has_lost_leader(&run)) {
            run = site.undisturbed(|| self.run(args));
        }
        if run.success() { Ok(()) } else { Err(command_has_failed(&run)) }
    }

    fn run(&mut self, args: &[&str]) -> Run {
        self.wait(self.site.start_mesoform(args))
    }

    fn wait(&mut self, command: Running) -> Run {
        let run = command.wait(COMMAND_TIMEOUT);
        self.outcome.log += &format!("{run}\n");
        run
    }
}

/// Another history may kill the leader in the moment in which it gets a change. Then the command must say so.
fn has_lost_leader(run: &Run) -> bool {
    run.stderr.contains("it is unknown whether a change was made")
}

/// The command would have succeeded with a fresh deployment of the same files.
fn command_has_failed(run: &Run) -> Violation {
    Rule::FileDecides.broken(format!("an ordinary command fails\n{run}"))
}

fn as_strs(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}
