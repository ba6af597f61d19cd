//! The agent's HTTP API (port 5051): health, state, metrics, and the files of sandboxes.
//! Paths and formats are those of Mesos, including `/slave(1)` and `.json` for old tools. Only
//! the routes below `/mesoform/` are specific to mesoform.

mod browse;
mod engine;
mod exec;
mod files;
mod forward;
mod listeners;
pub mod load;
mod logs;
mod metrics;
mod operator;
mod process_times;
mod sandbox;
pub mod state;
mod statistics;
mod status;
#[cfg(test)]
mod tests;
mod volume;

use crate::condition::HostCondition;
use crate::core::TaskKey;
use crate::event::Event;
use crate::master_connection::ConnectionState;
use crate::paths::AgentPaths;
use crate::view::View;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use http::StatusCode;
use mesoform_api::Route as _;
use mesoform_api::routes::ShowStatus;
use mesoform_http::{DataSource, SharedResponses, error_response, require_roles};
use mesoform_identity::Role;
use mesoform_mesos::AgentInfo;
use mesoform_mesosapi::{OPERATOR_PATHS, prometheus, views};
use mesoform_streams::agent::{
    CUSTOM_EXEC_PATH, EXEC_PATH, FORWARD_PATH, LISTENERS_PATH, READ_PATH, SEARCH_PATH, TaskRef,
};
use mesoform_streams::load::LOAD_PATH;
use mesoform_streams::transfer::VOLUME_PATH;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

/// Time limit for a response from the agent's main loop.
const STATE_TIMEOUT: Duration = Duration::from_secs(5);

/// State of the request handlers.
#[derive(Clone)]
pub struct Api {
    pub guard: crate::privacy::Guard,
    /// Requests to the main loop.
    pub events: mpsc::Sender<Event>,
    /// The description of the agent for the masters, without the attributes of `condition`.
    pub info: AgentInfo,
    /// The agent's registration with a master.
    pub connection: watch::Receiver<ConnectionState>,
    pub paths: AgentPaths,
    /// When the agent process started.
    pub started: SystemTime,
    pub condition: watch::Receiver<HostCondition>,
    /// Notifies of each change of the main loop's state.
    pub changes: watch::Receiver<()>,
    /// Builds large responses on other threads.
    pub responses: SharedResponses,
    pub containers: crate::prepare::ContainerDefaults,
    pub lookups: engine::Lookups,
    pub content: Arc<crate::content::Provider>,
    pub loads: watch::Sender<load::Loads>,
    pub feed: Option<mesoform_endpoints::Feed>,
    pub findings: watch::Sender<Vec<mesoform_api::monitoring::Problem>>,
}

/// The routes of the API.
pub fn router(api: Api) -> Router {
    let mut router = Router::new()
        .route("/health", get(healthy))
        .route("/slave(1)/health", get(healthy))
        .route("/flags", get(flags))
        .route("/slave(1)/flags", get(flags))
        .route("/version", get(axum::Json(views::version())))
        .route("/system/stats.json", get(async || axum::Json(views::system_statistics())))
        .route("/containers", get(containers))
        .route("/slave(1)/containers", get(containers))
        .route("/files/debug", get(sandboxes))
        .route("/metrics", get(metrics_as_text))
        .route("/metrics/prometheus", get(metrics_as_text))
        .route(ShowStatus::PATH, get(status));
    for path in OPERATOR_PATHS {
        router = router.route(path, post(operator::call));
    }
    for path in ["/state", "/state.json", "/slave(1)/state", "/slave(1)/state.json"] {
        router = router.route(path, get(state));
    }
    router = router.route("/metrics/snapshot", get(metrics)).route("/stats.json", get(metrics));
    for path in ["/monitor/statistics", "/slave(1)/monitor/statistics"] {
        router = router.route(path, get(statistics));
        router = router.route(&format!("{path}.json"), get(statistics));
    }
    for suffix in ["", ".json"] {
        router = router
            .route(&format!("/files/browse{suffix}"), get(browse::browse))
            .route(&format!("/files/read{suffix}"), get(files::read))
            .route(&format!("/files/download{suffix}"), get(files::download));
    }
    let api = Arc::new(api);
    router.with_state(api.clone()).merge(stream_routes(api))
}

/// Logs, commands in tasks, their ports, volumes and pulls. Users reach them through a scheduler, which checks and logs their
/// requests, so a password gives no access.
fn stream_routes(api: Arc<Api>) -> Router {
    let sessions = Extension(Arc::new(Semaphore::new(exec::MAX_SESSIONS)));
    let connections = Extension(Arc::new(Semaphore::new(forward::MAX_CONNECTIONS)));
    let router = Router::new()
        .route("/engine", get(engine::report))
        .route(LOAD_PATH, get(load::show))
        .route(LISTENERS_PATH, post(listeners::show))
        .route(VOLUME_PATH, post(volume::open))
        .route(SEARCH_PATH, post(logs::search))
        .route(READ_PATH, post(logs::read))
        .route(FORWARD_PATH, post(forward::open).layer(connections))
        .route(CUSTOM_EXEC_PATH, post(exec::open).layer(sessions.clone()))
        .route(EXEC_PATH, post(exec::open).layer(sessions));
    require_roles(&[Role::Scheduler, Role::Master, Role::Operator], router.with_state(api))
}

fn task_key(task: &TaskRef) -> TaskKey {
    TaskKey { framework: task.framework.clone(), task: task.task.clone(), run: task.run }
}

impl Api {
    /// Responds with the JSON that `render` builds from the agent's state. Requests with the same `key` share one
    /// response until `source` changes. Pass `()` as `source` for data that can change at any time.
    async fn respond(
        self: &Arc<Self>,
        key: &str,
        source: impl DataSource,
        render: fn(&View, &Self) -> Value,
    ) -> Response {
        self.respond_with(key, source, move |view, api| {
            axum::Json(render(view, api)).into_response()
        })
        .await
    }

    /// Like [`Self::respond`], for any format.
    async fn respond_with(
        self: &Arc<Self>,
        key: &str,
        source: impl DataSource,
        render: impl FnOnce(&View, &Self) -> Response + Send + 'static,
    ) -> Response {
        let (api, api_for_view) = (self.clone(), self.clone());
        let build = move |view: Result<View, Response>| match view {
            Ok(view) => render(&view, &api),
            Err(response) => response,
        };
        let view = async move { api_for_view.view().await };
        self.responses.get(key.to_owned(), source, view, build).await
    }

    /// Asks the main loop for the agent's state.
    pub async fn view(&self) -> Result<View, Response> {
        self.ask(Event::View).await
    }

    /// Replaces the run 0 by the latest one. Schedulers do not know the runs of their tasks, and show one for each id.
    async fn select_latest_runs(&self, mut tasks: Vec<&mut TaskRef>) -> Result<(), Response> {
        tasks.retain(|task| task.run == 0);
        let keys = tasks.iter().map(|task| task_key(task)).collect();
        let runs = self.ask(|reply| Event::LatestRuns(keys, reply)).await?;
        tasks.into_iter().zip(runs).for_each(|(task, run)| task.run = run);
        Ok(())
    }

    pub async fn ask<T>(
        &self,
        event: impl FnOnce(oneshot::Sender<T>) -> Event,
    ) -> Result<T, Response> {
        let request = async {
            let (reply, answer) = oneshot::channel();
            self.events.send(event(reply)).await.ok()?;
            answer.await.ok()
        };
        let answer = tokio::time::timeout(STATE_TIMEOUT, request).await.ok().flatten();
        answer.ok_or_else(|| {
            let message = "the agent is writing to its disk or stopping; try again";
            error_response(StatusCode::SERVICE_UNAVAILABLE, message)
        })
    }
}

async fn healthy() -> StatusCode {
    StatusCode::OK
}

async fn flags(State(api): State<Arc<Api>>) -> Response {
    axum::Json(json!({ "flags": state::flags(&api) })).into_response()
}

async fn state(State(api): State<Arc<Api>>) -> Response {
    let source = (api.changes.clone(), (api.condition.clone(), api.connection.clone()));
    api.respond("state", source, state::of).await
}

async fn metrics(State(api): State<Arc<Api>>) -> Response {
    api.respond("metrics", (), |view, api| json!(metrics::of(view, api))).await
}

async fn metrics_as_text(State(api): State<Arc<Api>>) -> Response {
    api.respond_with("prometheus", (), |view, api| prometheus(&metrics::of(view, api))).await
}

async fn containers(State(api): State<Arc<Api>>) -> Response {
    api.respond("containers", (), |view, _| statistics::containers(view).collect()).await
}

async fn sandboxes(State(api): State<Arc<Api>>) -> Response {
    api.respond("sandboxes", api.changes.clone(), state::sandboxes).await
}

async fn statistics(State(api): State<Arc<Api>>) -> Response {
    api.respond("statistics", (), |view, _| statistics::of(view)).await
}

async fn status(State(api): State<Arc<Api>>) -> Response {
    let source = (api.changes.clone(), (api.condition.clone(), api.connection.clone()));
    api.respond("status", source, |view, api| json!(status::of(view, api))).await
}
