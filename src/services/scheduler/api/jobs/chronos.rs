//! The API of Chronos 2 and 3. Both prefixes serve the routes of both versions.

use super::{execute, statistics};
use crate::api::reply::{self, ErrorResponse, HandlerResult};
use crate::api::request::ApiRequest;
use crate::api::role::LeaderHandle;
use crate::core::{DeployMode, Job, JobCommand, View};
use crate::model::job::{Dialect, JobRequest, Phase, read_arguments};
use crate::model::{Problems, Timestamp};
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::fmt::Write as _;

const DEFAULT_SEARCH_LIMIT: usize = 10;

pub async fn serve(
    handle: &LeaderHandle,
    request: &ApiRequest,
    dialect: Dialect,
    path: &[&str],
) -> HandlerResult {
    if !request.is_read() {
        return Ok(change(handle, request, dialect, path).await.unwrap_or_else(error_response));
    }
    let (view, request) = (handle.view(), request.clone());
    let prefix = request.path.len() - path.len();
    let respond = move || {
        read(&view, &request, dialect, &request.parts()[prefix..]).unwrap_or_else(error_response)
    };
    Ok(handle.responses.build(respond).await)
}

fn read(view: &View, request: &ApiRequest, dialect: Dialect, path: &[&str]) -> HandlerResult {
    let jobs = &view.state.jobs;
    let find = |name: &str| jobs.get(name).ok_or_else(|| ErrorResponse::no_such_job(name));
    Ok(match path {
        ["jobs"] => reply::array(jobs.all().map(|job| job_json(job))),
        ["jobs", "search"] => search(view, request)?,
        ["jobs", "summary"] => reply::list("jobs", jobs.all().map(|job| summary(view, job))),
        ["job", name] => reply::ok(job_json(find(name)?)),
        ["job", "stat", name] => reply::ok(statistics::of_job(find(name)?)),
        ["stats", name] => {
            reply::ok(statistics::of_all_jobs(jobs, name).ok_or_else(ErrorResponse::no_such_route)?)
        }
        ["graph", "csv"] => reply::text(graph_as_csv(view, dialect)),
        ["graph", "dot"] => reply::text(graph_as_dot(view)),
        _ => return Err(ErrorResponse::no_such_route()),
    })
}

async fn change(
    handle: &LeaderHandle,
    request: &ApiRequest,
    dialect: Dialect,
    path: &[&str],
) -> HandlerResult {
    let command = match (request.method.as_str(), path) {
        ("POST" | "PUT", ["iso8601" | "dependency"]) => {
            return define(handle, request, dialect, path == ["dependency"]).await;
        }
        ("PUT", ["job", name]) => {
            // For Chronos, this is no error.
            if handle.view().state.jobs.get(name).is_some_and(|job| job.definition.disabled) {
                let warning = "the job is disabled, so no run was started".to_owned();
                return Ok(reply::with_warnings(
                    StatusCode::NO_CONTENT.into_response(),
                    &[warning],
                ));
            }
            let text = request.param("arguments").filter(|text| !text.trim().is_empty());
            let arguments = text.map(read_arguments).transpose();
            let arguments = arguments.map_err(|cause| Problems::single("/arguments", cause))?;
            JobCommand::Run { name: (*name).to_owned(), arguments }
        }
        ("PUT", ["job", "success", name]) => {
            execute(handle, request, JobCommand::MarkSuccess { name: (*name).to_owned() }).await?;
            return Ok(reply::text(format!("marked job {name} as successful: true")));
        }
        ("DELETE", ["job", name]) => {
            JobCommand::Remove { names: [(*name).to_owned()].into(), children_inherit: true }
        }
        ("DELETE", ["task", "kill", name]) => {
            JobCommand::Kill { name: (*name).to_owned(), number: None }
        }
        ("PUT", ["task", id]) => {
            let report = Report::deserialize(request.json()?);
            let code = report.map_err(|error| ErrorResponse::bad_json(&error))?.status_code;
            JobCommand::Report { task_id: (*id).to_owned(), code }
        }
        _ => return Err(ErrorResponse::no_such_route()),
    };
    execute(handle, request, command).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    status_code: i32,
}

async fn define(
    handle: &LeaderHandle,
    request: &ApiRequest,
    dialect: Dialect,
    needs_parents: bool,
) -> HandlerResult {
    let mut problems = Problems::default();
    let job = JobRequest::read(request.json()?, dialect, Timestamp::now(), &mut problems);
    if needs_parents && job.as_ref().is_some_and(|job| job.definition.parents.is_empty()) {
        problems.add("/parents", "must name at least one job");
    }
    if !problems.is_empty() {
        problems.extend(handle.view().state.jobs.check_graph(job.iter().enumerate()));
        return Err(problems.into());
    }
    let command = JobCommand::Deploy { requests: Vec::from_iter(job), mode: DeployMode::Replace };
    execute(handle, request, command).await?;
    Ok(reply::with_warnings(StatusCode::NO_CONTENT.into_response(), &problems.take_warnings()))
}

/// Chronos answers all mistakes of clients with status 400, and has only a message for them.
fn error_response(error: ErrorResponse) -> Response {
    let (mut status, body) = error.into_parts();
    if status.is_client_error() && body != ErrorResponse::no_such_route().into_parts().1 {
        status = StatusCode::BAD_REQUEST;
    }
    let message = body["message"].as_str().unwrap_or_default();
    let message = match &body["details"] {
        Value::Array(fields) => fields.iter().flat_map(mistakes).collect::<Vec<_>>().join("; "),
        Value::String(cause) => format!("{message}: {cause}"),
        _ => message.to_owned(),
    };
    (status, Json(json!({ "status": status.as_u16(), "message": message }))).into_response()
}

/// The problems of a field, with words in place of Marathon's codes.
fn mistakes(field: &Value) -> impl Iterator<Item = String> {
    let path = field["path"].as_str().unwrap_or_default().trim_start_matches("(0)");
    let name = Some(path.trim_start_matches('/')).filter(|name| !name.is_empty());
    let errors = field["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
    errors.map(move |error| {
        let error = error.replace("error.expected.js", "must have the type ");
        format!("{}: {}", name.unwrap_or("job"), error.replace("error.path.missing", "is missing"))
    })
}

fn search(view: &View, request: &ApiRequest) -> HandlerResult {
    let number = |name: &str, default: usize| {
        let invalid = |_| Problems::single(&format!("/{name}"), "must be a whole number");
        request.param(name).map_or(Ok(default), |text| text.parse().map_err(invalid))
    };
    let [name, command, any] =
        ["name", "command", "any"].map(|name| request.param(name).unwrap_or("").to_lowercase());
    let found = view.state.jobs.all().filter(|job| {
        let texts = [job.name().as_str(), &job.definition.command].map(str::to_lowercase);
        texts[0].contains(&name)
            && texts[1].contains(&command)
            && texts.iter().any(|text| text.contains(&any))
    });
    let page = found.skip(number("offset", 0)?).take(number("limit", DEFAULT_SEARCH_LIMIT)?);
    Ok(reply::array(page.map(|job| job_json(job))))
}

/// The definition with the counters.
fn job_json(job: &Job) -> Value {
    let (mut json, counters) = (job.definition.to_json(), job.state.counters);
    let time = |time: Option<Timestamp>| time.map(|time| time.to_string()).unwrap_or_default();
    if let Some(schedule) = remaining_schedule(job) {
        json["schedule"] = schedule.into();
    }
    json["disabled"] = is_disabled(job).into();
    json["successCount"] = counters.success_count.into();
    json["errorCount"] = counters.error_count.into();
    json["errorsSinceLastSuccess"] = counters.errors_since_last_success.into();
    json["lastSuccess"] = time(counters.last_success).into();
    json["lastError"] = time(counters.last_error).into();
    json
}

fn summary(view: &View, job: &Job) -> Value {
    json!({
        "name": job.name(),
        "status": status(job),
        "state": state(view, job, Dialect::V3),
        "schedule": remaining_schedule(job).unwrap_or_default(),
        "parents": job.definition.parents,
        "disabled": is_disabled(job),
    })
}

fn remaining_schedule(job: &Job) -> Option<String> {
    Some(job.definition.schedule.as_ref()?.remainder(job.state.next_due))
}

/// Chronos disables a job when the last run of its schedule has succeeded.
fn is_disabled(job: &Job) -> bool {
    job.definition.disabled || job.is_finished() && status(job) == "success"
}

fn status(job: &Job) -> &'static str {
    let counters = job.state.counters;
    match (counters.last_success, counters.last_error) {
        (None, None) => "fresh",
        (success, error) if success > error => "success",
        _ => "failure",
    }
}

fn state(view: &View, job: &Job, dialect: Dialect) -> String {
    let running = job.state.runs.iter().filter(|run| match &run.phase {
        Phase::Started(id) => view.state.instances.contains_key(id),
        phase => *phase == Phase::Detached,
    });
    match (running.count(), dialect) {
        (0, _) if job.state.runs.is_empty() => "idle".to_owned(),
        (0, _) => "queued".to_owned(),
        (_, Dialect::V2) => "running".to_owned(),
        (count, Dialect::V3) => format!("{count} running"),
    }
}

/// Pairs of parent and child. Names contain neither commas nor quotes.
fn links(view: &View) -> impl Iterator<Item = (&str, &str)> {
    view.state.jobs.all().flat_map(|job| {
        job.definition.parents.iter().map(|parent| (parent.as_str(), job.name().as_str()))
    })
}

fn graph_as_csv(view: &View, dialect: Dialect) -> String {
    let mut text = String::new();
    for job in view.state.jobs.all() {
        let _ = writeln!(text, "node,{},{},{}", job.name(), status(job), state(view, job, dialect));
    }
    text.extend(links(view).map(|(parent, child)| format!("link,{parent},{child}\n")));
    text
}

fn graph_as_dot(view: &View) -> String {
    let nodes = view.state.jobs.all().map(|job| format!("  \"{}\";\n", job.name()));
    let edges = links(view).map(|(parent, child)| format!("  \"{parent}\" -> \"{child}\";\n"));
    format!("digraph G {{\n{}}}\n", nodes.chain(edges).collect::<String>())
}
