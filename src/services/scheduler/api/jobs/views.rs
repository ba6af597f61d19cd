//! The answers of `GET /mesoform/jobs` and `GET /mesoform/job`.

use crate::api::reply::ErrorResponse;
use crate::core::{Job, View};
use crate::model::Timestamp;
use crate::model::job::{JobName, JobRun, Outcome, Phase};
use http::Uri;
use mesoform_api::Page;
use mesoform_api::jobs::{JobDetails, JobRow, JobState, NextRun, RelatedJob, Run};
use mesoform_gateway::paging::{ListQuery, Order, compare_names};
use mesoform_mesos::TaskState;
use std::collections::{BTreeSet, VecDeque};
use std::iter::successors;

/// The number of runs of each job in a list.
const LISTED_RUNS: usize = 10;
const NEXT_TIMES: usize = 5;
/// Maximum number of jobs in the picture of the dependencies.
const MAX_RELATED: usize = 60;

pub fn list(view: &View, uri: &Uri) -> Result<Page<JobRow>, ErrorResponse> {
    let (query, now) = (ListQuery::of(uri)?, Timestamp::now());
    let entries = view.state.jobs.all().map(|job| (&**job, job_state(view, job).as_str()));
    // Not the command, which read-only tokens must not find out.
    let entries = entries.filter(|(job, state)| {
        query.matches(|| [job.name().as_str(), state, &job.definition.owner])
    });
    let orders: [Order<(&Job, &str)>; 3] = [
        ("name", |a, b| compare_names(a.0.name().as_str(), b.0.name().as_str())),
        ("state", |a, b| a.1.cmp(b.1)),
        ("next", |a, b| {
            let key = |job| (next_run(job).is_none(), next_run(job));
            key(a.0).cmp(&key(b.0))
        }),
    ];
    Ok(query.page(entries.collect(), &orders, |(job, _)| {
        let mut row = row(view, job, LISTED_RUNS, now);
        row.runs.iter_mut().for_each(|run| run.attempts.clear());
        row
    })?)
}

pub fn details(view: &View, job: &Job, now: Timestamp) -> JobDetails {
    let jobs = &view.state.jobs;
    let next_runs = job.definition.schedule.iter().flat_map(|schedule| {
        let times = successors(next_run(job), move |time| schedule.after(now.max(*time)));
        times.take(NEXT_TIMES).map(|time| NextRun { time, local: schedule.local_time(time) })
    });
    JobDetails {
        row: row(view, job, usize::MAX, now),
        next_runs: next_runs.collect(),
        awaited_parents: job.awaited_parents(jobs).map(JobName::to_string).collect(),
        children: jobs.children(job.name()).map(JobName::to_string).collect(),
        related: related(view, job),
        counters: job.state.counters,
        last_skip: job.state.last_skip.clone(),
        job: job.definition.to_json(),
    }
}

fn row(view: &View, job: &Job, runs: usize, now: Timestamp) -> JobRow {
    let schedule = job.definition.schedule.as_ref();
    let zone = schedule.map(|schedule| schedule.zone_name()).filter(|zone| !zone.is_empty());
    let runs = job.all_runs().into_iter().take(runs);
    JobRow {
        name: job.name().to_string(),
        state: job_state(view, job),
        schedule: schedule.map(|schedule| schedule.text().to_owned()),
        time_zone: zone.map(str::to_owned),
        parents: job.definition.parents.iter().map(JobName::to_string).collect(),
        next_run: next_run(job),
        runs: runs.map(|run| run_row(view, job, run, now)).collect(),
    }
}

fn next_run(job: &Job) -> Option<Timestamp> {
    job.state.next_due.filter(|_| !job.definition.disabled)
}

/// The state of the oldest run that has not ended, or else of the latest run.
fn job_state(view: &View, job: &Job) -> JobState {
    match (job.state.runs.first(), job.history.values().next_back()) {
        (Some(run), _) => run_state(view, run),
        _ if job.definition.disabled => JobState::Disabled,
        (None, Some(run)) => run_state(view, run),
        (None, None) => JobState::New,
    }
}

fn run_state(view: &View, run: &JobRun) -> JobState {
    match &run.phase {
        _ if run.stopping_as.is_some() => JobState::Stopping,
        Phase::Waiting => JobState::Waiting,
        Phase::Started(id) => {
            match view.state.instances_of(id).next().map(|it| view.state_of(it)) {
                None => JobState::Queued,
                Some(TaskState::Staging | TaskState::Starting) => JobState::Starting,
                Some(TaskState::Unreachable) => JobState::Unreachable,
                Some(_) => JobState::Running,
            }
        }
        Phase::Retrying => JobState::Retrying,
        Phase::Detached => JobState::Running,
        Phase::Ended { outcome, .. } => match outcome {
            Outcome::Succeeded => JobState::Succeeded,
            Outcome::Failed => JobState::Failed,
            Outcome::TimedOut => JobState::TimedOut,
            Outcome::Lost => JobState::Lost,
            Outcome::Killed => JobState::Killed,
        },
    }
}

fn run_row(view: &View, job: &Job, run: &JobRun, now: Timestamp) -> Run {
    let instance = run.specification_id().and_then(|id| view.state.instances_of(id).next());
    let current = instance.map(|instance| run.current_attempt(instance));
    let ended_at = match run.phase {
        Phase::Ended { at, .. } => Some(at),
        _ => None,
    };
    Run {
        number: run.number,
        state: run_state(view, run),
        trigger: run.trigger,
        due: run.due,
        ended_at,
        exit_code: ended_at.and(run.attempts.last()).and_then(|attempt| attempt.exit_code),
        message: message(view, job, run, now),
        attempts: run.attempts.iter().cloned().chain(current).collect(),
    }
}

fn message(view: &View, job: &Job, run: &JobRun, now: Timestamp) -> String {
    let last = run.attempts.last().map(|attempt| attempt.message.as_str()).unwrap_or_default();
    match &run.phase {
        Phase::Waiting => "an earlier run has not ended".to_owned(),
        Phase::Started(id) => {
            view.waiting_in_queue(id, now).map(|it| it.reason).unwrap_or_default()
        }
        Phase::Retrying => {
            let (next, delay) = (run.attempt + 1, job.definition.delay_before_retry().as_secs());
            format!("{last}; attempt {next} follows after {delay} s")
        }
        Phase::Detached => "the task has ended, but has not reported its result".to_owned(),
        Phase::Ended { outcome: Outcome::TimedOut, .. } => "exceeded maxCompletionTime".to_owned(),
        Phase::Ended { outcome: Outcome::Succeeded | Outcome::Killed, .. } => String::new(),
        Phase::Ended { .. } => last.to_owned(),
    }
}

/// A breadth-first search along parents and children.
fn related(view: &View, start: &Job) -> Vec<RelatedJob> {
    let jobs = &view.state.jobs;
    let (mut queue, mut seen) = (VecDeque::from([start]), BTreeSet::from([start.name()]));
    let mut found = Vec::new();
    while let Some(job) = queue.pop_front() {
        let parents = &job.definition.parents;
        for name in parents.iter().chain(jobs.children(job.name())) {
            if seen.len() < MAX_RELATED && seen.insert(name) {
                queue.extend(jobs.get(name.as_str()).map(|job| &**job));
            }
        }
        let (name, state) = (job.name().to_string(), job_state(view, job));
        found.push(RelatedJob {
            name,
            state,
            parents: parents.iter().map(JobName::to_string).collect(),
        });
    }
    found
}
