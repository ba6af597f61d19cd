//! The requests that change jobs.

use super::triggers::MAX_RUNS;
use super::{DeployMode, Job, JobPlan};
use crate::core::{Core, Now, Op, Output, Refusal};
use crate::model::Timestamp;
use crate::model::job::{JobDefinition, JobName, JobRequest, JobRun, Phase, Trigger};
use crate::records;
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq)]
pub enum JobCommand {
    /// Creates or replaces all of the jobs, or none.
    Deploy {
        requests: Vec<JobRequest>,
        mode: DeployMode,
    },
    /// Removes jobs with their history, and kills their runs. Other jobs that run after them
    /// either prevent that, or inherit their parents or schedule.
    Remove {
        names: BTreeSet<String>,
        children_inherit: bool,
    },
    Run {
        name: String,
        arguments: Option<Vec<String>>,
    },
    /// Kills the run with this number, or all runs.
    Kill {
        name: String,
        number: Option<u64>,
    },
    /// Counts a success without a run, which may start children.
    MarkSuccess {
        name: String,
    },
    /// The result of an asynchronous run.
    Report {
        task_id: String,
        code: i32,
    },
}

#[derive(Debug, Clone, PartialEq)]
pub enum JobResult {
    /// One for each request.
    Deployed(Vec<JobPlan>),
    /// The numbers of the runs that were started or are being killed.
    Runs(Vec<u64>),
    Done,
}

impl Core {
    pub(in crate::core) fn handle_job_command(
        &mut self,
        command: JobCommand,
        now: Now,
        output: &mut Output,
    ) -> Result<JobResult, Refusal> {
        let (job, result) = match command {
            JobCommand::Deploy { requests, mode } => {
                return self.deploy_jobs(requests, mode, now, output);
            }
            JobCommand::Remove { names, children_inherit } => {
                return self.remove_jobs(&names, children_inherit, now, output);
            }
            JobCommand::Run { name, arguments } => self.add_manual_run(&name, arguments, now)?,
            JobCommand::Kill { name, number } => {
                let mut job = self.copy_of_job(&name)?;
                let killed = job.kill_runs(|it| number.is_none_or(|number| it == number));
                (job, JobResult::Runs(killed))
            }
            JobCommand::MarkSuccess { name } => {
                let mut job = self.copy_of_job(&name)?;
                job.state.counters.add_success(now.wall);
                job.state.completions += 1;
                (job, JobResult::Done)
            }
            JobCommand::Report { task_id, code } => {
                let (mut job, number) = self.find_async_run(&task_id)?;
                job.report(number, code, now.wall);
                (job, JobResult::Done)
            }
        };
        self.store_job(job, output);
        Ok(result)
    }

    fn copy_of_job(&self, name: &str) -> Result<Job, Refusal> {
        let job = self.state.jobs.get(name).map(|job| Job::clone(job));
        job.ok_or_else(|| Refusal::NoSuchJob(name.to_owned()))
    }

    fn add_manual_run(
        &self,
        name: &str,
        arguments: Option<Vec<String>>,
        now: Now,
    ) -> Result<(Job, JobResult), Refusal> {
        let mut job = self.copy_of_job(name)?;
        if job.definition.disabled {
            let message = format!(
                "the job '{name}' is disabled; set 'disabled' to false, or run `mesoform job enable {name}`"
            );
            return Err(Refusal::JobConflict(message));
        }
        if job.state.runs.len() >= MAX_RUNS {
            let message = format!("{MAX_RUNS} runs of '{name}' have not ended; try again later");
            return Err(Refusal::JobConflict(message));
        }
        job.await_all_parents(&self.state.jobs);
        let number = job.add_run(Trigger::Manual, now.wall, arguments);
        Ok((job, JobResult::Runs(vec![number])))
    }

    fn find_async_run(&self, task_id: &str) -> Result<(Job, u64), Refusal> {
        let has_task = |run: &&JobRun| match &run.phase {
            Phase::Started(id) => self.state.instances_of(id).any(|it| it.task_id() == task_id),
            Phase::Detached => run.attempts.last().is_some_and(|it| it.task_id == task_id),
            _ => false,
        };
        let mut jobs = self.state.jobs.all().filter(|job| job.definition.is_async);
        let found = jobs
            .find_map(|job| Some((job.state.runs.iter().find(has_task)?.number, Job::clone(job))));
        let message = || format!("no run of an asynchronous job waits for the task '{task_id}'");
        found.map(|(number, job)| (job, number)).ok_or_else(|| Refusal::JobConflict(message()))
    }

    fn remove_jobs(
        &mut self,
        names: &BTreeSet<String>,
        children_inherit: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<JobResult, Refusal> {
        let jobs =
            names.iter().map(|name| self.copy_of_job(name)).collect::<Result<Vec<_>, _>>()?;
        for name in jobs.iter().map(Job::name).filter(|_| !children_inherit) {
            let mut children = self.state.jobs.children(name);
            if let Some(child) = children.find(|child| !names.contains(child.as_str())) {
                return Err(Refusal::JobConflict(format!(
                    "the job '{child}' runs after '{name}'; remove it too, or change its parents"
                )));
            }
        }
        for job in &jobs {
            let children = self.state.jobs.children(job.name());
            let heirs: Vec<JobName> =
                children.filter(|child| !names.contains(child.as_str())).cloned().collect();
            for heir in heirs {
                let heir = self.inherit(self.copy_of_job(heir.as_str())?, job, now.wall);
                self.store_job(heir, output);
            }
            self.state.jobs.remove(job.name());
            output.ops.push(Op::DeletePrefix { prefix: records::job_prefix(job.name()) });
            self.job_timers.dirty.insert(job.name().clone());
            for run in &job.state.runs {
                self.job_timers.runs.set(&(job.name().clone(), run.number), None);
                self.dirty.extend(run.specification_id().cloned());
            }
        }
        output.atomic_ops = output.ops.len();
        Ok(JobResult::Done)
    }

    /// Replaces the parent `removed` by its parents, or else by its schedule if no parent remains.
    fn inherit(&self, child: Job, removed: &Job, now: Timestamp) -> Job {
        let mut definition = JobDefinition::clone(&child.definition);
        let inherited = removed.definition.parents.iter();
        let inherited = inherited.filter(|parent| !child.definition.parents.contains(parent));
        definition.parents.retain(|parent| parent != removed.name());
        definition.parents.extend(inherited.cloned());
        if !definition.parents.is_empty() {
            return self.redefine(Some(&child), definition, DeployMode::Declare, now);
        }
        definition.schedule.clone_from(&removed.definition.schedule);
        // The child would not have run while its parent was disabled.
        definition.disabled |= removed.definition.disabled;
        let mut job = self.redefine(Some(&child), definition, DeployMode::Declare, now);
        (job.state.next_due, job.state.last_due) = (removed.state.next_due, removed.state.last_due);
        job
    }
}
