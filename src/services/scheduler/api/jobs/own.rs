//! The routes of `mesoform job` and the web UI. A job's name is a parameter, since it may contain
//! characters that the relays of read-only tokens refuse in a path.

use super::{execute, views};
use crate::api::dcos::Vips;
use crate::api::differences::job_differences;
use crate::api::reply::{self, ErrorResponse, HandlerResult};
use crate::api::request::ApiRequest;
use crate::api::role::LeaderHandle;
use crate::api::server::ApiServer;
use crate::core::{DeployMode, FitEstimate, JobCommand, JobPlan, JobResult, Jobs, Offer, State};
use crate::model::job::{Dialect, JobRequest, read_arguments};
use crate::model::{Problems, Timestamp};
use crate::secrets::Secrets;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use mesoform_api::jobs::{self, JobPlanList, RunNumbers, RunRequest};
use mesoform_api::routes::{DeployJobs, KillRuns, ListJobs, ShowJob, StartRun};
use mesoform_settings::DiscoverySettings;
use serde::Deserialize as _;
use serde_json::Value;

pub async fn list(handle: &LeaderHandle, request: &ApiRequest) -> Response {
    let (view, uri) = (handle.view(), request.uri.clone());
    let list =
        move || views::list(&view, &uri).map(|it| reply::answer(ListJobs, it)).into_response();
    handle.responses.build(list).await
}

pub fn show(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let (view, name) = (handle.view(), name(request)?);
    let job = view.state.jobs.get(&name).ok_or_else(|| ErrorResponse::no_such_job(&name))?;
    Ok(reply::answer(ShowJob, views::details(&view, job, Timestamp::now())))
}

pub async fn remove(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let names = request.params("name").map(str::to_owned).chain([name(request)?]).collect();
    execute(handle, request, JobCommand::Remove { names, children_inherit: false }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub async fn start(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let command = JobCommand::Run { name: name(request)?, arguments: arguments(request)? };
    Ok(reply::answer(StartRun, run_numbers(execute(handle, request, command).await?)))
}

pub async fn kill(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let number = request.param("run").map(str::parse).transpose();
    let number = number.map_err(|_| bad_request("`run` must be the number of a run"))?;
    let command = JobCommand::Kill { name: name(request)?, number };
    Ok(reply::answer(KillRuns, run_numbers(execute(handle, request, command).await?)))
}

fn name(request: &ApiRequest) -> Result<String, ErrorResponse> {
    let name = request.param("name").map(str::to_owned);
    name.ok_or_else(|| bad_request("the request needs the parameter `name`"))
}

fn run_numbers(result: JobResult) -> RunNumbers {
    RunNumbers { runs: if let JobResult::Runs(runs) = result { runs } else { Vec::new() } }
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
pub async fn deploy(api: &ApiServer, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let (view, copy) = (handle.view(), request.clone());
    let parse = move || read_list(copy.json()?, &view.state.jobs);
    let parsed = tokio::task::spawn_blocking(parse).await;
    let (requests, mut warnings) =
        parsed.map_err(|error| ErrorResponse::unavailable(error.to_string()))??;
    let mode =
        if request.flag_or("dryRun", false) { DeployMode::DryRun } else { DeployMode::Declare };
    let plans = match execute(handle, request, JobCommand::Deploy { requests, mode }).await? {
        JobResult::Deployed(plans) => plans,
        _ => Vec::new(),
    };
    let (secrets, discovery, view) =
        (api.secrets.clone(), api.feed.settings.clone(), handle.view());
    let agents = match view.master.clone().filter(|_| request.flag_or("dryRun", false)) {
        Some(master) => (api.free_resources)(master).await.ok(),
        None => None,
    };
    let respond = move || {
        let jobs = plans.iter().map(|plan| describe(plan, &secrets, &view.state)).collect();
        warnings.extend(warnings_of(&plans, &view.state, &discovery, agents.as_deref()));
        reply::answer(DeployJobs, JobPlanList { jobs, warnings })
    };
    Ok(handle.responses.build(respond).await)
}

/// What the comparison of jobs with the cluster finds.
pub fn warnings_of(
    plans: &[JobPlan],
    state: &State,
    discovery: &DiscoverySettings,
    agents: Option<&[Offer]>,
) -> Vec<String> {
    let mut warnings =
        Vec::from_iter(plans.iter().filter_map(|JobPlan { before, after, .. }| {
            let (old, new) = before.as_ref()?.container.as_ref().zip(after.container.as_ref())?;
            crate::api::images::change_of_source(&after.name, &old.image, &new.image)
        }));
    let vips = Vips::of(state, discovery);
    for JobPlan { after, .. } in plans {
        let run = after.sample_specification();
        let misfit = agents.and_then(|all| FitEstimate::misfit(state, &run, all));
        let causes = vips.client_warnings(&run).into_iter().chain(misfit);
        warnings.extend(causes.map(|it| format!("{}: {it}", after.name)));
    }
    warnings
}

pub fn describe(plan: &JobPlan, secrets: &Secrets, state: &State) -> jobs::JobPlan {
    let before = plan.before.as_ref().filter(|before| **before != plan.after);
    jobs::JobPlan {
        name: plan.after.name.to_string(),
        missing_secrets: crate::api::secrets::missing(
            secrets,
            state,
            &plan.after.sample_specification(),
        ),
        change: plan.change,
        runs_at_once: Some(plan.runs_at_once),
        announcement: plan.announcement.clone(),
        differences: before.map(|it| job_differences(it, &plan.after)).unwrap_or_default(),
    }
}

/// The jobs and the warnings, or all mistakes.
fn read_list(body: Value, jobs: &Jobs) -> Result<(Vec<JobRequest>, Vec<String>), ErrorResponse> {
    let Value::Array(items) = body else {
        return Err(bad_request("the body must be a list of jobs"));
    };
    let mut problems = Problems::default();
    let requests = read_jobs((0..).zip(items), jobs, &mut problems);
    if !problems.is_empty() {
        return Err(problems.into());
    }
    Ok((requests, problems.take_warnings()))
}

/// Each item has its index in the paths of `problems`.
pub fn read_jobs(
    items: impl Iterator<Item = (usize, Value)>,
    jobs: &Jobs,
    problems: &mut Problems,
) -> Vec<JobRequest> {
    let (mut requests, now) = (Vec::new(), Timestamp::now());
    for (index, item) in items {
        let mut found = Problems::default();
        requests.extend(JobRequest::read(item, Dialect::V3, now, &mut found).map(|it| (index, it)));
        problems.add_at(&format!("({index})"), found);
    }
    if !problems.is_empty() {
        problems.extend(jobs.check_graph(requests.iter().map(|(index, job)| (*index, job))));
    }
    requests.into_iter().map(|(_, job)| job).collect()
}

fn bad_request(message: &str) -> ErrorResponse {
    ErrorResponse::new(StatusCode::BAD_REQUEST, message)
}
