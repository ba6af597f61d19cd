//! Stores definitions of jobs, and announces the runs that this starts.

use super::{Job, JobResult, Jobs};
use crate::core::image_risks::ImageRisks;
use crate::core::{Core, Now, Output, Refusal};
use crate::model::job::{JobDefinition, JobRequest, Overlap, Schedule};
use crate::model::{AppId, Timestamp};
pub use mesoform_api::deploy::Action as JobChange;
use mesoform_api::risks::Risk;
use std::sync::Arc;

/// The number of children that an announcement names.
const MAX_NAMED: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeployMode {
    /// Repeating the command changes nothing. Only new jobs take the counters of the request.
    Declare,
    /// Only computes the result of `Declare`.
    DryRun,
    /// As in Chronos, the counters are replaced, and a schedule without a start begins again.
    Replace,
}

/// What a request does to a job.
#[derive(Debug, Clone, PartialEq)]
pub struct JobPlan {
    pub change: JobChange,
    pub before: Option<Arc<JobDefinition>>,
    pub after: Arc<JobDefinition>,
    /// Whether the request causes a run that waits for neither a time nor a parent.
    pub runs_at_once: bool,
    /// Tells the user about that run, or about a queued one that the request may let start.
    pub announcement: Option<String>,
}

/// The jobs after a request, each with its plan.
pub struct PlannedJobs {
    pub jobs: Vec<Job>,
    pub plans: Vec<JobPlan>,
    pub risks: Vec<Risk>,
}

impl Core {
    pub(super) fn deploy_jobs(
        &mut self,
        requests: Vec<JobRequest>,
        mode: DeployMode,
        now: Now,
        output: &mut Output,
    ) -> Result<JobResult, Refusal> {
        let PlannedJobs { jobs, plans, risks } = self.plan_jobs(requests, 0, mode, now)?;
        if mode != DeployMode::DryRun {
            self.take_risks(&risks, now)?;
            for (job, _) in jobs.iter().zip(&plans).filter(|(_, it)| it.change != JobChange::None) {
                self.store_job(job.clone(), output);
                self.update_queued_attempts(job, now, output);
            }
        }
        output.atomic_ops = output.ops.len();
        Ok(JobResult::Deployed(plans))
    }

    /// The paths of mistakes number the requests from `first_index`.
    pub(in crate::core) fn plan_jobs(
        &self,
        requests: Vec<JobRequest>,
        first_index: usize,
        mode: DeployMode,
        now: Now,
    ) -> Result<PlannedJobs, Refusal> {
        let mut problems = self.state.jobs.check_graph((first_index..).zip(&requests));
        let (mut risks, images) = (Vec::new(), ImageRisks::new(&self.state));
        let (mut table, mut jobs) = (self.state.jobs.clone(), Vec::new());
        for JobRequest { mut definition, counters, suspect_fields } in requests {
            let old = self.state.jobs.get(definition.name.as_str()).map(Arc::as_ref);
            if let Some(container) = &mut definition.container {
                let before = old.and_then(|it| it.definition.container.as_ref());
                risks.extend(images.of(
                    &definition.name,
                    before.map(|it| &it.image),
                    &container.image,
                ));
                self.state.pin(&mut container.image)?;
            }
            let mut job = self.redefine(old, definition, mode, now.wall);
            if old.is_none() || mode == DeployMode::Replace {
                job.state.counters = counters;
            }
            table.insert(job.clone());
            jobs.push((job, suspect_fields));
        }
        let plans: Vec<_> =
            jobs.iter().map(|(job, _)| self.plan_job(job, &table, now.wall)).collect();
        for (index, ((_, suspect_fields), plan)) in (first_index..).zip(jobs.iter().zip(&plans)) {
            if plan.runs_at_once && mode != DeployMode::Replace {
                problems.add_at(&format!("({index})"), suspect_fields.clone());
            }
        }
        problems.ok_if_empty(()).map_err(Refusal::Invalid)?;
        Ok(PlannedJobs { jobs: jobs.into_iter().map(|(job, _)| job).collect(), plans, risks })
    }

    /// Decides whether storing `job` starts a run. `table` has all jobs after the request.
    fn plan_job(&self, job: &Job, table: &Jobs, now: Timestamp) -> JobPlan {
        let old = self.state.jobs.get(job.name().as_str()).map(Arc::as_ref);
        let change = match old {
            None => JobChange::Create,
            Some(old) if old == job => JobChange::None,
            Some(_) => JobChange::Update,
        };
        let is_due_after_open_runs = |job: &Job| {
            let mut idle = job.clone();
            idle.state.runs.clear();
            job.definition.overlap == Overlap::Wait && self.would_run(idle, table, now)
        };
        let mut attempts = job.state.runs.iter().filter_map(|run| run.specification_id());
        let (runs_at_once, text) = if change == JobChange::None {
            (false, None)
        } else if self.would_run(job.clone(), table, now) {
            (true, Some("it runs at once"))
        } else if is_due_after_open_runs(job) && !old.is_some_and(is_due_after_open_runs) {
            (true, Some("it runs at once when its current run has ended"))
        } else {
            let is_queued = attempts.any(|id| !self.state.instances.contains_key(id));
            (false, is_queued.then_some("its queued run starts at once if it fits"))
        };
        JobPlan {
            change,
            before: old.map(|old| old.definition.clone()),
            after: job.definition.clone(),
            runs_at_once,
            announcement: text.map(|text| with_children(text, job, table)),
        }
    }

    /// Takes the steps of `converge_job` on a copy, so that the announcement follows the same rules.
    fn would_run(&self, mut job: Job, table: &Jobs, now: Timestamp) -> bool {
        let before = job.state.runs.clone();
        job.add_due_run(table, self.leading_since, now);
        job.start_waiting_runs(|| AppId::of_job_run("", 0));
        job.state.runs != before
    }

    /// The job with a new definition. Its runs and its history stay.
    pub(super) fn redefine(
        &self,
        old: Option<&Job>,
        mut definition: JobDefinition,
        mode: DeployMode,
        now: Timestamp,
    ) -> Job {
        let kept = old.and_then(|old| kept_schedule(old, definition.schedule.as_ref()?, mode));
        definition.schedule = kept.cloned().or(definition.schedule);
        let is_resumed = old.is_some_and(|old| old.definition.disabled && !definition.disabled);
        let definition = Arc::new(definition);
        let mut job = old.cloned().unwrap_or_else(|| Job::new(definition.clone()));
        job.definition = definition.clone();
        let state = &mut job.state;
        state.quorum_id.get_or_insert(self.state.quorum_id);
        if kept.is_none() || is_resumed {
            state.next_due = definition.schedule.as_ref().and_then(|schedule| {
                // Of the times before the definition, only the latest can run.
                let (latest, next) = (schedule.latest(schedule.first()?, now), schedule.after(now));
                let is_unused = state.last_due < Some(latest);
                let runs_latest = match (mode, kept) {
                    (DeployMode::Replace, _) => kept.is_none() || state.last_due.is_none(),
                    (_, None) => schedule.starts_at_once() || is_unused && !is_resumed,
                    // A job for a single run that was created disabled would otherwise never run.
                    (_, Some(_)) => schedule.starts_at_once() && is_unused && next.is_none(),
                };
                if runs_latest { Some(latest) } else { next }
            });
        }
        let before = std::mem::take(&mut state.parent_completions);
        job.state.parent_completions = job.completions_of_parents(&self.state.jobs);
        for (parent, count) in job.state.parent_completions.iter_mut().filter(|_| !is_resumed) {
            *count = before.get(parent).copied().unwrap_or(*count);
        }
        job
    }

    /// An attempt that waits for an offer gets the new definition, which may be the one that fits.
    pub(super) fn update_queued_attempts(&mut self, job: &Job, now: Now, output: &mut Output) {
        for run in &job.state.runs {
            if let Some(id) = run.specification_id()
                && !self.state.instances.contains_key(id)
            {
                self.start_run(job.definition.specification(id.clone(), run), now, output);
            }
        }
    }
}

fn with_children(announcement: &str, job: &Job, table: &Jobs) -> String {
    let children = table.children(job.name()).filter_map(|name| table.get(name.as_str()));
    let mut enabled = children.filter(|child| !child.definition.disabled);
    let names: Vec<_> = enabled.by_ref().take(MAX_NAMED).map(|it| it.name().as_str()).collect();
    match enabled.count() {
        _ if names.is_empty() => announcement.to_owned(),
        0 => format!("{announcement}, which may start {}", names.join(", ")),
        more => format!("{announcement}, which may start {} and {more} more", names.join(", ")),
    }
}

/// The schedule of `job`, if `requested` is the same one. Clients of Chronos send back the text
/// that they have read.
fn kept_schedule<'a>(job: &'a Job, requested: &Schedule, mode: DeployMode) -> Option<&'a Schedule> {
    let schedule = job.definition.schedule.as_ref()?;
    let begins_again = mode == DeployMode::Replace && requested.starts_at_once();
    let is_remainder = schedule.zone_name() == requested.zone_name()
        && schedule.remainder(job.state.next_due) == requested.text();
    (schedule == requested && !begins_again || is_remainder).then_some(schedule)
}
