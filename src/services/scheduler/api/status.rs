use super::reply;
use super::role::{Candidate, LeaderHandle, Role};
use super::server::ApiServer;
use super::task_counts::{is_running, is_staged};
use crate::core::View;
use crate::model::{AppDefinition, AppId, Operator, Timestamp};
use axum::response::Response;
use mesoform_api::routes::ShowStatus;
use mesoform_api::status::{
    AppSample, DrainedHost, InstanceCounts, InvalidApp, Leader, SchedulerStatus, ServiceStatus,
    UnusedVolume, WaitingApp,
};
use mesoform_endpoints::{App, Privacy};
use std::sync::Arc;

/// Maximum length of each list of apps or jobs.
const MAX_APPS: usize = 100;
const MAX_VOLUMES: usize = 10;

/// `GET /mesoform/status`, for `mesoform status`.
pub fn show(api: &ApiServer) -> Response {
    let of_role = match api.role() {
        Role::Leading(handle) => {
            let problems = api.backups.iter().flat_map(|it| it.problems(&handle.view().state));
            SchedulerStatus {
                backup_problems: problems.take(MAX_APPS).collect(),
                ..of_leader(api, &handle)
            }
        }
        _ => SchedulerStatus::default(),
    };
    let leader =
        |Candidate { host, http, scheme }| Leader { host, http, scheme, ..Leader::default() };
    let apps = api.feed.apps();
    let status = SchedulerStatus {
        cluster: api.cluster.clone(),
        host: api.own_candidate.host.clone(),
        leader: api.leader().map(leader),
        public_apps: sample(&apps, |app| {
            matches!(app.privacy, Privacy::Public | Privacy::Guarded) && !app.ports.is_empty()
        }),
        unprotected_apps: sample(&apps, |app| app.privacy == Privacy::Unprotected),
        content: api.content.borrow().clone(),
        ..of_role
    };
    reply::answer(ShowStatus, ServiceStatus::Scheduler(status.into()))
}

fn sample(apps: &[Arc<App>], is_wanted: fn(&App) -> bool) -> AppSample {
    let wanted = || apps.iter().filter(|app| is_wanted(app));
    let ids = wanted().take(MAX_APPS).map(|app| app.id.to_string()).collect();
    AppSample { count: wanted().count(), ids }
}

fn of_leader(api: &ApiServer, handle: &LeaderHandle) -> SchedulerStatus {
    let (view, now) = (handle.view(), Timestamp::now());
    let waiting = view.waiting(now).map(|it| WaitingApp {
        app: it.app.to_string(),
        instances: it.instances,
        reason: it.reason,
        since: it.since,
    });
    let drained = view.state.drained.values().map(|it| DrainedHost {
        host: it.host.clone(),
        since: Some(it.since),
        instances: view.state.instances_on(&it.host).count(),
    });
    let invalid = view
        .violations()
        .map(|(app, cause)| InvalidApp { app: app.to_string(), cause: cause.to_string() });
    let app_problems = super::app_problems(&api.secrets, &view, now);
    let job_problems: Vec<_> = view.job_problems(now).collect();
    let unused_volumes = unused_volumes(&view);
    let stale = Vec::from_iter(view.state.apps.keys().filter(|app| {
        !view.state.old_secrets_of(app).is_empty()
            && app_problems.iter().all(|it| it.app != app.as_str())
    }));
    SchedulerStatus {
        apps_with_old_secrets: AppSample {
            count: stale.len(),
            ids: stale.iter().take(MAX_APPS).map(|it| it.to_string()).collect(),
        },
        leading: true,
        apps_on_one_host: apps_on_one_host(&view).take(MAX_APPS).map(AppId::to_string).collect(),
        problems: api
            .monitoring
            .as_ref()
            .map(|shared| shared.unknown_to_hosts())
            .unwrap_or_default(),
        safeguards: api.safeguards.read().unwrap_or(view.state.safeguards),
        framework_id: view.state.framework_id.clone(),
        connected_master: view.master.clone(),
        refused: handle.read_only_reason.clone(),
        apps: Some(view.state.apps.len()),
        instances: Some(instances(&view)),
        deployments: Some(view.state.deployments().len()),
        waiting: waiting.take(MAX_APPS).collect(),
        drained: drained.collect(),
        apps_with_problems: app_problems.len(),
        app_problems: app_problems.into_iter().take(MAX_APPS).collect(),
        jobs_with_problems: job_problems.len(),
        job_problems: job_problems.into_iter().take(MAX_APPS).collect(),
        serves_endpoints: handle.read_only_reason.is_none(),
        unused_volume_count: unused_volumes.len(),
        unused_volumes: unused_volumes.into_iter().take(MAX_VOLUMES).collect(),
        invalid_apps: invalid.take(MAX_APPS).collect(),
        ..SchedulerStatus::default()
    }
}

/// The apps whose instances share one host, although nothing binds them to it.
pub fn apps_on_one_host(view: &View) -> impl Iterator<Item = &AppId> {
    view.state.apps.values().filter(|app| is_on_one_host(view, app)).map(|app| &app.id)
}

fn is_on_one_host(view: &View, app: &AppDefinition) -> bool {
    let is_free =
        !app.has_data_volume() && app.constraints.iter().all(|it| it.operator == Operator::GroupBy);
    let hosts = || view.state.instances_of(&app.id).map(|it| &it.host);
    is_free
        && app.instances > 1
        && hosts().nth(1).is_some_and(|second| hosts().all(|host| host == second))
}

/// First those that are deleted first.
fn unused_volumes(view: &View) -> Vec<UnusedVolume> {
    let mut unused = view.state.unused_volumes();
    unused.sort_by_key(|(instance, _)| instance.delete_at().unwrap_or(Timestamp::NEVER));
    let volumes = unused.iter().map(|(instance, volume)| UnusedVolume {
        app: instance.app.to_string(),
        path: volume.container_path.clone(),
        host: instance.host.clone(),
        delete_at: instance.delete_at(),
    });
    volumes.collect()
}

fn instances(view: &View) -> InstanceCounts {
    let all = || view.state.app_instances();
    InstanceCounts {
        wanted: view.state.apps.values().map(|app| view.state.expected_instances(app)).sum(),
        running: all().filter(|i| is_running(view, i)).count(),
        staged: all().filter(|i| is_staged(i)).count(),
        total: all().count(),
        queued: view.queue().map(|item| item.count).sum(),
    }
}
