//! `GET /mesoform/overview`: the state of apps in short, for `mesoform app` and the web UI.
//!
//! Each `id` in the query selects an app, or the apps of a group. `instances` adds the instances.

use super::apps::internal_error;
use super::reply::{ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use super::scaling::Scaling;
use crate::core::{AppProblem, ProblemKind, View};
use crate::model::{AppDefinition, AppId, Goal, Instance, Rollback, Task, TaskFailure, Timestamp};
use axum::Json;
use axum::response::IntoResponse;
use mesoform_mesos::TaskState;
use serde::Serialize;
use std::collections::BTreeMap;

const MAX_BLOCKERS: usize = 5;

#[derive(Serialize)]
struct Overview<'a> {
    apps: Vec<AppStatus<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AppStatus<'a> {
    id: &'a AppId,
    /// `None` while a removed app still has instances.
    version: Option<Timestamp>,
    state: AppState,
    wanted: usize,
    /// The number of instances that a deployment waits for, if it may be less than `wanted`.
    required: Option<usize>,
    scaling: Option<Scaling>,
    running: usize,
    /// `None` without health checks.
    healthy: Option<usize>,
    unhealthy: usize,
    starting: usize,
    stopping: usize,
    /// Instances of the current configuration that run, and pass their health checks.
    ready: usize,
    cpus: f64,
    mem: f64,
    image: Option<&'a str>,
    /// The names of the containers of a pod.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    containers: Vec<String>,
    deployment: Option<&'a str>,
    /// If only other apps keep the deployment from ending: the first of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    blocked_by: Vec<&'a AppId>,
    /// Why instances are not launched.
    waiting: Option<String>,
    problem: Option<AppProblem>,
    last_failure: Option<&'a TaskFailure>,
    /// When the deployment is rolled back, unless it finishes.
    deadline: Option<Timestamp>,
    /// The rollback that has made the current version.
    rollback: Option<&'a Rollback>,
    #[serde(skip_serializing_if = "Option::is_none")]
    instances: Option<Vec<InstanceStatus<'a>>>,
}

#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum AppState {
    Running,
    Deploying,
    Waiting,
    Failing,
    Suspended,
    /// Without instances, until there is demand or room.
    Idle,
    Removing,
}

#[derive(Serialize)]
struct InstanceStatus<'a> {
    /// The id of its task.
    id: String,
    host: &'a str,
    ports: &'a [u16],
    state: InstanceState,
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<u32>,
    /// Whether it has an older configuration.
    outdated: bool,
    version: Timestamp,
    /// The time since its start, or else since its launch.
    seconds: f64,
    /// It has not passed its start check or its readiness checks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unconfirmed: bool,
    #[serde(skip_serializing_if = "<[Task]>::is_empty")]
    containers: &'a [Task],
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum InstanceState {
    Staging,
    Starting,
    /// Without health checks, or before their first result.
    Running,
    Healthy,
    Unhealthy,
    Stopping,
    Unreachable,
}

pub async fn serve(handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
    if !request.is_read() {
        return Err(ErrorResponse::method_not_allowed("GET, HEAD"));
    }
    let view = handle.view();
    let respond = move || {
        let (paths, now): (Vec<&str>, _) = (request.params("id").collect(), Timestamp::now());
        let is_selected = |app: &&AppId| {
            paths.is_empty()
                || paths.iter().any(|path| app.as_str() == *path || app.is_within(path))
        };
        let mut waiting: BTreeMap<AppId, String> =
            view.waiting(now).map(|waiting| (waiting.app, waiting.reason)).collect();
        let mut blockers = BTreeMap::new();
        let ids = view.state.all_apps();
        let apps = ids.iter().filter(is_selected).map(|id| {
            let mut status = app_status(&view, id, waiting.remove(id), now);
            status.instances.take_if(|_| !request.flag_or("instances", false));
            if let Some(deployment) =
                status.deployment.filter(|_| !view.unfinished.contains_key(id))
            {
                let apps = blockers
                    .entry(deployment)
                    .or_insert_with(|| unfinished_apps(&view, deployment));
                status.blocked_by.clone_from(apps);
            }
            status
        });
        Json(Overview { apps: apps.collect() }).into_response()
    };
    tokio::task::spawn_blocking(respond).await.map_err(|_| internal_error())
}

fn app_status<'a>(
    view: &'a View,
    id: &'a AppId,
    waiting: Option<String>,
    now: Timestamp,
) -> AppStatus<'a> {
    use InstanceState::{Healthy, Running, Staging, Starting, Stopping, Unhealthy};
    let app = view.state.apps.get(id).map(|app| &**app);
    let mut instances: Vec<InstanceStatus> =
        view.state.instances_of(id).map(|it| instance_status(view, app, it, now)).collect();
    instances.sort_by_key(|instance| (!instance.outdated, instance.host));
    let count = |states: &[InstanceState]| {
        instances.iter().filter(|instance| states.contains(&instance.state)).count()
    };
    let has_checks = app.is_some_and(|app| !app.health_checks.is_empty());
    let ready_state = if has_checks { Healthy } else { Running };
    let deployment = view.state.locks(id).next().map(|lock| lock.deployment.id.as_str());
    let problem = view.app_problem(id, now);
    let is_failing = problem.as_ref().is_some_and(|problem| problem.kind != ProblemKind::Waiting);
    let last_failure = match &problem {
        Some(AppProblem { kind: ProblemKind::Crashing, .. }) => view.last_end(id),
        _ => view.state.failures.get(id).map(|failure| &**failure),
    };
    let wanted = app.map_or(0, |app| view.state.expected_instances(app));
    let scaling = app.and_then(|app| Scaling::of(view, app));
    let is_automatic = scaling.as_ref().is_some_and(Scaling::is_automatic);
    let docker = app.and_then(|app| app.container.as_ref()?.docker.as_ref());
    AppStatus {
        id,
        version: app.map(|app| app.version),
        state: match app {
            None => AppState::Removing,
            Some(_) if is_failing => AppState::Failing,
            Some(_) if waiting.is_some() => AppState::Waiting,
            Some(_) if deployment.is_some() => AppState::Deploying,
            Some(_) if wanted == 0 && is_automatic => AppState::Idle,
            Some(_) if wanted == 0 => AppState::Suspended,
            Some(_) => AppState::Running,
        },
        wanted,
        required: app.and_then(|app| view.state.required_instances(app)),
        scaling,
        running: count(&[Running, Healthy, Unhealthy]),
        healthy: has_checks.then(|| count(&[Healthy])),
        unhealthy: count(&[Unhealthy]),
        starting: count(&[Staging, Starting]),
        stopping: count(&[Stopping]),
        ready: instances.iter().filter(|it| !it.outdated && it.state == ready_state).count(),
        cpus: app.map_or(0.0, |app| app.cpus),
        mem: app.map_or(0.0, |app| app.mem),
        image: docker.map(|docker| docker.image.as_str()),
        containers: app.map(AppDefinition::container_names).unwrap_or_default(),
        deployment,
        blocked_by: Vec::new(),
        waiting,
        problem,
        last_failure,
        deadline: app.and_then(|app| deadline(view, app)),
        rollback: app.and_then(|app| rollback(view, app)),
        instances: Some(instances),
    }
}

fn unfinished_apps<'a>(view: &'a View, deployment: &str) -> Vec<&'a AppId> {
    let targets = view.state.deployments().get(deployment).into_iter().flat_map(|it| &it.targets);
    let apps = targets.map(|target| &target.app);
    apps.filter(|app| view.unfinished.contains_key(*app)).take(MAX_BLOCKERS).collect()
}

fn deadline(view: &View, app: &AppDefinition) -> Option<Timestamp> {
    let lock = view.state.locks(&app.id).next().filter(|it| !it.deployment.is_rollback)?;
    let since = lock.target.since.unwrap_or(lock.deployment.version);
    Some(since.plus_millis(app.deadline_seconds()? as i64 * 1000))
}

fn rollback<'a>(view: &'a View, app: &AppDefinition) -> Option<&'a Rollback> {
    let (previous, _) = view.state.versions.get(&app.id)?.range(..app.version).next_back()?;
    view.state.rollbacks.get(previous)
}

fn instance_status<'a>(
    view: &View,
    app: Option<&AppDefinition>,
    instance: &'a Instance,
    now: Timestamp,
) -> InstanceStatus<'a> {
    let checks = view.health.get(&instance.app).and_then(|all| all.get(&instance.id));
    let results = || checks.into_iter().flat_map(|checks| checks.iter()).map(|check| check.alive);
    let state = match view.state_of(instance) {
        TaskState::Unreachable => InstanceState::Unreachable,
        _ if instance.goal != Goal::Running => InstanceState::Stopping,
        TaskState::Staging => InstanceState::Staging,
        TaskState::Starting => InstanceState::Starting,
        TaskState::Running if results().any(|alive| alive == Some(false)) => {
            InstanceState::Unhealthy
        }
        TaskState::Running if view.state.awaits_readiness(instance) => InstanceState::Starting,
        TaskState::Running if checks.is_some() && results().all(|alive| alive == Some(true)) => {
            InstanceState::Healthy
        }
        TaskState::Running => InstanceState::Running,
        TaskState::Killing => InstanceState::Stopping,
        _ => InstanceState::Unreachable,
    };
    InstanceStatus {
        id: instance.task_id(),
        host: &instance.host,
        ports: &instance.ports,
        state,
        index: instance.index,
        outdated: app.is_none_or(|app| app.config_version() != instance.config_version),
        version: instance.version,
        seconds: instance.started_at.unwrap_or(instance.staged_at).seconds_until(now),
        unconfirmed: view.readiness.get(&instance.id).is_some_and(|result| !result.ready),
        containers: &instance.tasks,
    }
}
