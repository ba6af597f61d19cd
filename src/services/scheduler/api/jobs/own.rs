//! The routes of `mesoform job` and the web UI. A job's name is a parameter, since it may contain
//! characters that the relays of read-only tokens refuse in a path.

use super::{execute, views};
use crate::api::differences::job_differences;
use crate::api::reply::{self, ErrorResponse, HandlerResult};
use crate::api::request::ApiRequest;
use crate::api::role::LeaderHandle;
use crate::core::{DeployMode, JobCommand, JobPlan, JobResult, Jobs};
use crate::model::job::{Dialect, JobRequest, read_arguments};
use crate::model::{Problems, Timestamp};
use axum::Json;
use axum::response::IntoResponse;
use http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};

pub async fn serve(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let name = || {
        let name = request.param("name").map(str::to_owned);
        name.ok_or_else(|| bad_request("the request needs the parameter `name`"))
    };
    let command = match (request.method.as_str(), path) {
        ("GET" | "HEAD", ["jobs"]) => {
            let (view, uri) = (handle.view(), request.uri.clone());
            let list = move || views::list(&view, &uri).map(Json).into_response();
            return Ok(handle.responses.build(list).await);
        }
        ("GET" | "HEAD", ["job"]) => {
            let (view, name) = (handle.view(), name()?);
            let job =
                view.state.jobs.get(&name).ok_or_else(|| ErrorResponse::no_such_job(&name))?;
            return Ok(Json(views::details(&view, job, Timestamp::now())).into_response());
        }
        ("POST", ["jobs"]) => return deploy(handle, request).await,
        ("DELETE", ["job"]) => {
            let names = request.params("name").map(str::to_owned).chain([name()?]).collect();
            JobCommand::Remove { names, children_inherit: false }
        }
        ("POST", ["job", "runs"]) => {
            JobCommand::Run { name: name()?, arguments: arguments(request)? }
        }
        ("DELETE", ["job", "runs"]) => {
            let number = request.param("run").map(str::parse).transpose();
            let number = number.map_err(|_| bad_request("`run` must be the number of a run"))?;
            JobCommand::Kill { name: name()?, number }
        }
        (_, ["jobs"]) => return Err(ErrorResponse::method_not_allowed("GET, HEAD, POST")),
        (_, ["job"]) => return Err(ErrorResponse::method_not_allowed("GET, HEAD, DELETE")),
        (_, ["job", "runs"]) => return Err(ErrorResponse::method_not_allowed("POST, DELETE")),
        _ => return Err(ErrorResponse::no_such_route()),
    };
    Ok(match execute(handle, request, command).await? {
        JobResult::Runs(numbers) => reply::ok(json!({ "runs": numbers })),
        _ => StatusCode::NO_CONTENT.into_response(),
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RunRequest {
    /// Words as in a shell.
    #[serde(default)]
    arguments: String,
}

fn arguments(request: &ApiRequest) -> Result<Option<Vec<String>>, ErrorResponse> {
    if request.body.is_empty() {
        return Ok(None);
    }
    let body =
        RunRequest::deserialize(request.json()?).map_err(|it| ErrorResponse::bad_json(&it))?;
    let words = read_arguments(&body.arguments);
    let words = words.map_err(|cause| bad_request(&format!("arguments: {cause}")))?;
    Ok(Some(words).filter(|words| !words.is_empty()))
}

/// Creates or updates a list of jobs together.
async fn deploy(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let (view, copy) = (handle.view(), request.clone());
    let parse = move || read_list(copy.json()?, &view.state.jobs);
    let parsed = tokio::task::spawn_blocking(parse).await;
    let (requests, warnings) =
        parsed.map_err(|error| ErrorResponse::unavailable(error.to_string()))??;
    let mode =
        if request.flag_or("dryRun", false) { DeployMode::DryRun } else { DeployMode::Declare };
    let plans = match execute(handle, request, JobCommand::Deploy { requests, mode }).await? {
        JobResult::Deployed(plans) => plans,
        _ => Vec::new(),
    };
    let respond = move || {
        let jobs: Value = plans.iter().map(plan_json).collect();
        reply::ok(json!({ "jobs": jobs, "warnings": warnings }))
    };
    Ok(handle.responses.build(respond).await)
}

fn plan_json(plan: &JobPlan) -> Value {
    let before = plan.before.as_ref().filter(|before| **before != plan.after);
    json!({
        "name": plan.after.name,
        "change": plan.change,
        "runsAtOnce": plan.runs_at_once,
        "announcement": plan.announcement,
        "differences": before.map(|it| job_differences(it, &plan.after)).unwrap_or_default(),
    })
}

/// The jobs and the warnings, or all mistakes.
fn read_list(body: Value, jobs: &Jobs) -> Result<(Vec<JobRequest>, Vec<String>), ErrorResponse> {
    let Value::Array(items) = body else {
        return Err(bad_request("the body must be a list of jobs"));
    };
    let (mut problems, mut requests, now) = (Problems::default(), Vec::new(), Timestamp::now());
    for (index, item) in items.into_iter().enumerate() {
        let mut found = Problems::default();
        requests.extend(JobRequest::read(item, Dialect::V3, now, &mut found).map(|it| (index, it)));
        problems.add_at(&format!("({index})"), found);
    }
    if !problems.is_empty() {
        problems.extend(jobs.check_graph(requests.iter().map(|(index, job)| (*index, job))));
        return Err(problems.into());
    }
    Ok((requests.into_iter().map(|(_, job)| job).collect(), problems.take_warnings()))
}

fn bad_request(message: &str) -> ErrorResponse {
    ErrorResponse::new(StatusCode::BAD_REQUEST, message)
}
