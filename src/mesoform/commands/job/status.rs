//! Reads jobs and their runs from the scheduler.

use crate::commands::api::{ApiClient, ErrorResponse};
use crate::commands::session::print_event;
use anyhow::anyhow;
use axum::http::StatusCode;
use jiff::Timestamp;
use mesoform_api::jobs::{JobDetails, JobRow, Run};
use mesoform_api::routes::{ListJobs, ShowJob};
use mesoform_api::{MAX_LIMIT, Route as _};
use mesoform_inventory::closest_name;
use serde::Serialize;
use serde_json::{Value, json};

/// The schedule or the parents.
pub fn trigger(job: &JobRow) -> String {
    match (&job.schedule, &job.time_zone) {
        (Some(schedule), Some(zone)) => format!("{schedule} ({zone})"),
        (Some(schedule), None) => schedule.clone(),
        (None, _) => format!("after {}", job.parents.join(", ")),
    }
}

pub fn find_run(job: &JobRow, number: u64) -> anyhow::Result<&Run> {
    let run = job.runs.iter().find(|run| run.number == number);
    run.ok_or_else(|| anyhow!("the history of the job '{}' has no run {number}", job.name))
}

/// Prints a job or a run for `--output json`. Unlike in the API, its times have no trailing zeros,
/// so that `jq` can read those of a schedule.
pub fn print_with_times(event: &str, fields: impl Serialize) {
    fn shorten(name: &str, value: &mut Value) {
        match value {
            Value::String(text)
                if ["nextRun", "time", "due", "launchedAt", "endedAt"].contains(&name) =>
            {
                *text = text.parse::<Timestamp>().map_or(text.clone(), |time| time.to_string());
            }
            Value::Array(items) => items.iter_mut().for_each(|item| shorten(name, item)),
            Value::Object(fields) if name != "job" => {
                fields.iter_mut().for_each(|(name, it)| shorten(name, it))
            }
            _ => {}
        }
    }
    let mut value = json!(fields);
    shorten("", &mut value);
    print_event(event, value);
}

/// `mesoform job ACTION NAME` for this cluster, in backticks.
pub fn command(client: &ApiClient, action: &str, name: &str) -> String {
    let name = shlex::try_quote(name).unwrap_or_default();
    format!("`mesoform job {action} {name}{}`", client.options())
}

pub async fn all(client: &ApiClient) -> anyhow::Result<Vec<JobRow>> {
    let mut jobs = Vec::new();
    loop {
        let call = ListJobs.call().with("offset", jobs.len()).with("limit", MAX_LIMIT);
        let items = client.ask(call).await?.items;
        let is_last = items.len() < MAX_LIMIT;
        jobs.extend(items);
        if is_last {
            return Ok(jobs);
        }
    }
}

/// # Errors
/// The job does not exist. The message names a similar one.
pub async fn find(client: &ApiClient, name: &str) -> anyhow::Result<JobDetails> {
    let error = match client.ask(ShowJob.call().with("name", name)).await {
        Ok(job) => return Ok(job),
        Err(error) => error,
    };
    if error.downcast_ref::<ErrorResponse>().is_none_or(|it| it.status != StatusCode::NOT_FOUND) {
        return Err(error);
    }
    let jobs = all(client).await?;
    let advice = match closest_name(name, jobs.iter().map(|job| job.name.as_str())) {
        Some(similar) => format!("did you mean '{similar}'?"),
        None => format!("`mesoform job list{}` shows all jobs", client.options()),
    };
    Err(anyhow!("the cluster {} has no job '{name}'; {advice}", client.cluster()))
}
