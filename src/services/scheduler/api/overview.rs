//! The state of apps in short, for `mesoform app` and the web UI.

use super::apps::internal_error;
use super::releases::show_rollback;
use super::reply::{self, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use super::scaling;
use crate::core::{View, is_fatal};
use crate::model::{self, AppDefinition, AppId, Goal, Instance, Task, Timestamp};
use mesoform_api::apps::Verdict;
use mesoform_api::apps::{
    AppList, AppProblem, AppState, AppStatus, CanaryStatus, ContainerStatus, InstanceState,
    InstanceStatus, ProblemKind, Rollback, TaskFailure,
};
use mesoform_api::routes::Overview;
use mesoform_mesos::TaskState;
use std::collections::BTreeMap;
use std::sync::Arc;

const MAX_BLOCKERS: usize = 5;

pub async fn list(handle: &LeaderHandle, request: ApiRequest) -> HandlerResult {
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
            if let Some(deployment) = &status.deployment
                && !view.unfinished.contains_key(id)
            {
                let apps = blockers
                    .entry(deployment.clone())
                    .or_insert_with(|| unfinished_apps(&view, deployment));
                status.blocked_by.clone_from(apps);
            }
            status
        });
        reply::answer(Overview, AppList { apps: apps.collect() })
    };
    tokio::task::spawn_blocking(respond).await.map_err(|_| internal_error())
}

fn app_status(view: &View, id: &AppId, waiting: Option<String>, now: Timestamp) -> AppStatus {
    use InstanceState::{Healthy, Running, Staging, Starting, Stopping, Unhealthy};
    let app = view.state.apps.get(id).map(|app| &**app);
    let canary = view.state.canary(id);
    let serving = view.state.versions_of(id).serving();
    let stable = app.and(serving.as_deref()).or(app);
    let show = |instance: &Arc<Instance>| match canary.as_ref().is_some_and(|it| it.has(instance)) {
        true => InstanceStatus { canary: true, ..instance_status(view, app, instance, now) },
        false => instance_status(view, stable, instance, now),
    };
    let mut instances: Vec<InstanceStatus> = view.state.instances_of(id).map(show).collect();
    instances
        .sort_by(|a, b| (!a.outdated, a.canary, &a.host).cmp(&(!b.outdated, b.canary, &b.host)));
    let count = |states: &[InstanceState]| {
        instances.iter().filter(|instance| states.contains(&instance.state)).count()
    };
    let has_checks =
        |app: Option<&AppDefinition>| app.is_some_and(|app| !app.health_checks.is_empty());
    let count_ready = |app, is_canary: bool| {
        let state = if has_checks(app) { Healthy } else { Running };
        instances
            .iter()
            .filter(|it| !it.outdated && it.canary == is_canary && it.state == state)
            .count()
    };
    let deployment = view.state.locks(id).next().map(|lock| lock.deployment.id.clone());
    let problem = view.app_problem(id, now);
    let is_failing = problem.as_ref().is_some_and(|problem| {
        !matches!(problem.kind, ProblemKind::Waiting | ProblemKind::Migration | ProblemKind::Secret)
    });
    let last_failure = match &problem {
        Some(AppProblem { kind: ProblemKind::Crashing, .. }) => view.last_end(id),
        _ => view.state.failures.get(id).map(|failure| &**failure),
    };
    let wanted = stable.map_or(0, |app| view.state.expected_instances(app));
    let scaling = app.and_then(|app| scaling::of(view, app));
    let is_automatic = scaling.as_ref().is_some_and(|it| it.metric.is_some() && !it.paused);
    let docker = app.and_then(|app| app.container.as_ref()?.docker.as_ref());
    let memory_limit = app.and_then(|app| app.resource_limits?.mem);
    let status = AppStatus {
        verdict: None,
        undoes_failure: view.state.locks(id).any(|lock| {
            lock.deployment.is_undoable()
                && problem.as_ref().is_none_or(|it| is_fatal(it.kind, lock.deployment))
        }),
        id: id.to_string(),
        phase: view.state.locks(id).next().map(|lock| lock.deployment.progress.phase()),
        pending_check: view.pending_check(id, now),
        pre_deploy: view.command_state(id, now),
        old_secrets: view.state.old_secrets_of(id),
        version: app.map(|app| app.version.to_string()),
        state: match app {
            None => AppState::Removing,
            Some(_) if is_failing => AppState::Failing,
            Some(_) if waiting.is_some() => AppState::Waiting,
            Some(_) if deployment.is_some() => AppState::Deploying,
            Some(app)
                if wanted == 0
                    && (view.state.ended_instances(app) > 0
                        || app.pre_deploy_command() == Some("[]")) =>
            {
                AppState::Finished
            }
            Some(_) if wanted == 0 && is_automatic => AppState::Idle,
            Some(_) if wanted == 0 => AppState::Suspended,
            Some(_) => AppState::Running,
        },
        wanted,
        required: app.and_then(|app| view.state.required_instances(app)),
        scaling,
        running: count(&[Running, Healthy, Unhealthy]),
        healthy: has_checks(stable).then(|| count(&[Healthy])),
        unhealthy: count(&[Unhealthy]),
        starting: count(&[Staging, Starting]),
        stopping: count(&[Stopping]),
        ready: count_ready(stable, false),
        cpus: app.map_or(0.0, |app| app.cpus),
        mem: app.map_or(0.0, |app| app.mem),
        unlimited_mem: memory_limit.is_some_and(|limit| limit.amount().is_none()),
        image: docker.map(|docker| docker.image.clone()),
        containers: app.map(AppDefinition::container_names).unwrap_or_default(),
        deployment,
        blocked_by: Vec::new(),
        waiting,
        problem,
        last_failure: last_failure.map(show_failure),
        deadline: app.and_then(|app| deadline(view, app)),
        canary: canary.as_ref().map(|canary| CanaryStatus {
            percent: canary.percent,
            stable_version: canary.stable.version.to_string(),
            wanted: canary.wanted,
            ready: count_ready(app, true),
        }),
        rollback: app.and_then(|app| rollback(view, app)),
        instances: Some(instances),
    };
    AppStatus { verdict: Some(Verdict::of(&status)), ..status }
}

fn unfinished_apps(view: &View, deployment: &str) -> Vec<String> {
    let targets = view.state.deployments().get(deployment).into_iter().flat_map(|it| &it.targets);
    let apps = targets.map(|target| &target.app);
    apps.filter(|app| view.unfinished.contains_key(*app))
        .take(MAX_BLOCKERS)
        .map(AppId::to_string)
        .collect()
}

fn deadline(view: &View, app: &AppDefinition) -> Option<Timestamp> {
    let lock = view.state.locks(&app.id).next().filter(|it| it.deployment.may_have_deadline())?;
    let since = lock.target.since.unwrap_or(lock.deployment.version);
    Some(since.plus_millis(app.deadline_seconds()? as i64 * 1000))
}

fn rollback(view: &View, app: &AppDefinition) -> Option<Rollback> {
    let (previous, _) = view.state.versions.get(&app.id)?.range(..app.version).next_back()?;
    view.state.rollbacks.get(previous).map(show_rollback)
}

fn show_failure(failure: &model::TaskFailure) -> TaskFailure {
    let model::TaskFailure { host, message, state, task_id, timestamp, slave_id, .. } =
        failure.clone();
    let (app_id, version) = (failure.app_id.to_string(), failure.version.to_string());
    TaskFailure { app_id, host, message, state, task_id, timestamp, version, slave_id }
}

fn container_status(task: &Task) -> ContainerStatus {
    let Task { name, state, started_at, finished_at, healthy, message } = task.clone();
    ContainerStatus { name, state, started_at, finished_at, healthy, message }
}

fn instance_status(
    view: &View,
    app: Option<&AppDefinition>,
    instance: &Instance,
    now: Timestamp,
) -> InstanceStatus {
    let checks = view.health.get(&instance.app).and_then(|all| all.get(&instance.id));
    let results = || checks.into_iter().flat_map(|checks| checks.iter()).map(|check| check.alive);
    let state = match view.state_of(instance) {
        TaskState::Unreachable => InstanceState::Unreachable,
        _ if instance.goal != Goal::Running || instance.is_ending() => InstanceState::Stopping,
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
        host: instance.host.clone(),
        address: instance.address.clone(),
        ports: instance.ports.clone(),
        state,
        index: instance.index,
        number: instance.number,
        outdated: app.is_none_or(|app| app.config_version() != instance.config_version),
        canary: false,
        old_secrets: view.state.old_secrets(instance),
        version: instance.version.to_string(),
        seconds: instance.started_at.unwrap_or(instance.staged_at).seconds_until(now),
        unconfirmed: view.readiness.get(&instance.id).is_some_and(|result| !result.ready),
        containers: instance.tasks.iter().map(container_status).collect(),
    }
}
