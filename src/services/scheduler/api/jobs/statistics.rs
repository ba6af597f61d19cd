//! Chronos' statistics of the durations of runs, computed from the history.

use crate::core::{Job, Jobs};
use crate::model::job::Attempt;
use serde_json::{Map, Value, json};

/// The name of each figure, and its quantile. The mean has none.
const FIGURES: [(&str, Option<f64>); 6] = [
    ("75thPercentile", Some(0.75)),
    ("95thPercentile", Some(0.95)),
    ("98thPercentile", Some(0.98)),
    ("99thPercentile", Some(0.99)),
    ("median", Some(0.5)),
    ("mean", None),
];

/// The durations are in milliseconds.
pub fn of_job(job: &Job) -> Value {
    let durations = durations(job);
    let figures = FIGURES.map(|(name, quantile)| (name.to_owned(), figure(&durations, quantile)));
    let mut histogram: Map<_, _> =
        figures.into_iter().map(|(name, seconds)| (name, json!((seconds * 1e3).round()))).collect();
    histogram.insert("count".to_owned(), durations.len().into());
    let task = |attempt: &Attempt| {
        json!({
            "taskId": attempt.task_id,
            "jobName": job.name(),
            "slaveId": attempt.agent_id,
            "startTime": attempt.launched_at,
            "endTime": attempt.ended_at,
            "status": if attempt.exit_code == Some(0) { "success" } else { "failure" },
            "duration": format!("{:.3}s", seconds(attempt)),
        })
    };
    let attempts = job.all_runs().into_iter().flat_map(|run| run.attempts.iter().rev());
    json!({ "histogram": histogram, "taskStatHistory": attempts.map(task).collect::<Value>() })
}

/// One figure of each job in seconds, the slowest job first. `None` if there is no such figure.
pub fn of_all_jobs(jobs: &Jobs, name: &str) -> Option<Value> {
    let (_, quantile) = FIGURES.iter().find(|(known, _)| *known == name)?;
    let mut times: Vec<_> =
        jobs.all().map(|job| (job.name(), figure(&durations(job), *quantile))).collect();
    times.sort_by(|(_, a), (_, b)| b.total_cmp(a));
    Some(times.iter().map(|(name, time)| json!({ "jobNameLabel": name, "time": time })).collect())
}

/// The seconds of the last attempt of each ended run, in ascending order.
fn durations(job: &Job) -> Vec<f64> {
    let mut all: Vec<f64> =
        job.history.values().filter_map(|run| run.attempts.last()).map(seconds).collect();
    all.sort_by(f64::total_cmp);
    all
}

fn seconds(attempt: &Attempt) -> f64 {
    attempt.ended_at.map_or(0.0, |end| attempt.launched_at.seconds_until(end))
}

/// The quantile by the nearest rank, or the mean; 0 without values.
fn figure(sorted: &[f64], quantile: Option<f64>) -> f64 {
    let count = sorted.len().max(1) as f64;
    match quantile {
        Some(quantile) => {
            sorted.get((quantile * count).ceil() as usize - 1).copied().unwrap_or(0.0)
        }
        None => sorted.iter().fold(0.0, |sum, value| sum + value) / count,
    }
}
