//! Reads jobs and their runs from the scheduler.

use crate::commands::api::{ApiClient, ErrorResponse, query_value};
use anyhow::anyhow;
use axum::http::StatusCode;
use jiff::Timestamp;
use mesoform_inventory::closest_name;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The largest page of the scheduler.
const PAGE_SIZE: usize = 1000;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobRow {
    pub name: String,
    pub state: String,
    pub schedule: Option<String>,
    pub time_zone: Option<String>,
    pub parents: Vec<String>,
    pub next_run: Option<Timestamp>,
    /// Newest first.
    pub runs: Vec<Run>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobDetails {
    #[serde(flatten)]
    pub row: JobRow,
    pub next_runs: Vec<NextRun>,
    pub awaited_parents: Vec<String>,
    pub children: Vec<String>,
    pub success_count: u64,
    pub error_count: u64,
    pub last_skip: Option<Skip>,
    /// The definition. `deploy` accepts an object with this field.
    pub job: Value,
}

#[derive(Serialize, Deserialize)]
pub struct NextRun {
    pub time: Timestamp,
    /// In the zone of the schedule.
    pub local: String,
}

#[derive(Serialize, Deserialize)]
pub struct Skip {
    pub due: Timestamp,
    pub reason: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Run {
    pub number: u64,
    pub state: String,
    pub trigger: String,
    pub due: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub exit_code: Option<i32>,
    pub message: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attempts: Vec<Attempt>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Attempt {
    pub number: u32,
    pub task_id: String,
    pub host: String,
    pub launched_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub exit_code: Option<i32>,
    pub message: String,
}

/// The answer to a request that starts or kills runs.
#[derive(Deserialize)]
pub struct RunNumbers {
    pub runs: Vec<u64>,
}

#[derive(Deserialize)]
struct Page {
    items: Vec<JobRow>,
}

impl JobRow {
    /// The schedule or the parents.
    pub fn trigger(&self) -> String {
        match (&self.schedule, &self.time_zone) {
            (Some(schedule), Some(zone)) => format!("{schedule} ({zone})"),
            (Some(schedule), None) => schedule.clone(),
            (None, _) => format!("after {}", self.parents.join(", ")),
        }
    }

    pub fn run(&self, number: u64) -> anyhow::Result<&Run> {
        let run = self.runs.iter().find(|run| run.number == number);
        run.ok_or_else(|| anyhow!("the history of the job '{}' has no run {number}", self.name))
    }
}

impl Run {
    pub fn has_failed(&self) -> bool {
        ["failed", "timed-out", "lost"].contains(&self.state.as_str())
    }
}

/// A route with the job's name as its parameter.
pub fn path(route: &str, name: &str) -> String {
    format!("/mesoform/{route}?name={}", query_value(name))
}

/// `mesoform job ACTION NAME` for this cluster, in backticks.
pub fn command(client: &ApiClient, action: &str, name: &str) -> String {
    let name = shlex::try_quote(name).unwrap_or_default();
    format!("`mesoform job {action} {name}{}`", client.options())
}

pub async fn all(client: &ApiClient) -> anyhow::Result<Vec<JobRow>> {
    let mut jobs = Vec::new();
    loop {
        let path = format!("/mesoform/jobs?offset={}&limit={PAGE_SIZE}", jobs.len());
        let Page { items } = client.get(&path).await?;
        let is_last = items.len() < PAGE_SIZE;
        jobs.extend(items);
        if is_last {
            return Ok(jobs);
        }
    }
}

/// # Errors
/// The job does not exist. The message names a similar one.
pub async fn find(client: &ApiClient, name: &str) -> anyhow::Result<JobDetails> {
    let error = match client.get(&path("job", name)).await {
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
