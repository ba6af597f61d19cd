//! Commands for jobs, the end of their tasks, and faults of the clock and of commits.

use super::Simulation;
use crate::core::{
    Command, CommandResult, DeployMode, Input, Job, JobCommand, JobResult, Refusal, StatusUpdate,
};
use crate::model::job::{Dialect, JobRequest, Outcome, Phase};
use crate::model::{Problems, Timestamp};
use mesoform_mesos::{TaskState, reason};
use serde_json::Value;
use std::sync::Arc;

impl Simulation {
    pub fn job_command(&mut self, command: JobCommand) -> Result<JobResult, Refusal> {
        let CommandResult::Job(result) = self.command(Command::Job(command))? else { panic!() };
        Ok(result)
    }

    /// A job without a command gets one.
    pub fn job_request(&self, job: &Value) -> JobRequest {
        let (mut job, mut problems) = (job.clone(), Problems::default());
        job.as_object_mut().unwrap().entry("command").or_insert("work".into());
        let request = JobRequest::read(job, Dialect::V3, self.now.wall, &mut problems);
        problems.ok_if_empty(request).unwrap().unwrap()
    }

    pub fn deploy_jobs(&mut self, jobs: Value, mode: DeployMode) -> Result<JobResult, Refusal> {
        let requests = jobs.as_array().unwrap().iter().map(|job| self.job_request(job)).collect();
        self.job_command(JobCommand::Deploy { requests, mode })
    }

    pub fn define(&mut self, job: Value) -> &mut Self {
        self.deploy_jobs(vec![job].into(), DeployMode::Declare).unwrap();
        self
    }

    pub fn run_job(&mut self, name: &str) -> &mut Self {
        self.job_command(JobCommand::Run { name: name.to_owned(), arguments: None }).unwrap();
        self
    }

    pub fn job(&self, name: &str) -> Arc<Job> {
        self.state().jobs.get(name).unwrap().clone()
    }

    /// Of the history, oldest first.
    pub fn outcomes(&self, name: &str) -> Vec<Outcome> {
        let outcome = |phase: &Phase| match phase {
            Phase::Ended { outcome, .. } => *outcome,
            other => panic!("{other:?} is in the history"),
        };
        self.job(name).history.values().map(|run| outcome(&run.phase)).collect()
    }

    /// Launches all queued attempts.
    pub fn launch(&mut self) -> &mut Self {
        self.send_offers().run_all_tasks()
    }

    /// Launches all queued attempts, and ends all tasks with this exit code.
    pub fn exit_with(&mut self, code: i32) -> &mut Self {
        for task in self.launch().tasks_where(|_| true) {
            // The success of a parent may have replaced this run.
            if !self.tasks.contains_key(&task) {
                continue;
            }
            let update = self.exit_status(&task, code);
            self.tasks.remove(&task);
            self.input(update);
        }
        self
    }

    pub fn exit_status(&mut self, task: &str, code: i32) -> Input {
        let state = if code == 0 { TaskState::Finished } else { TaskState::Failed };
        self.push_agent_update(task, self.tasks[task].agent, state);
        let message = format!("exited with status {code}");
        Input::Update(StatusUpdate { message, ..self.updates.pop_back().unwrap() })
    }

    /// The master's answer about a task that its connected agent does not know.
    pub(super) fn push_lost_launch(&mut self, task: &str) {
        self.push_master_update(task, None, TaskState::Gone);
        self.updates.back_mut().unwrap().reason = Some(reason::RECONCILIATION.to_owned());
    }

    pub fn set_wall_clock(&mut self, time: Timestamp) -> &mut Self {
        self.now.wall = time;
        self
    }

    /// The leader fails after it has committed only the first `count` records for `input`.
    pub fn crash_during_commit(&mut self, input: Input, count: usize) -> &mut Self {
        let output = self.core.handle(input, self.now);
        self.commit(&output.ops[..count.min(output.ops.len())]);
        self.failover()
    }
}
