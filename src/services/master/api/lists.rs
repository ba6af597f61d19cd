//! The views below `/mesoform/` that the web UI reads. Only the leader answers them; the gateway relays them to it.

use crate::core::{Core, Fingerprint};
use crate::engine::{EngineError, EngineHandle};
use crate::leader_lookup::{LeaderLookup, Route};
use axum::extract::{Path, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Json, Router};
use futures::stream;
use http::{StatusCode, Uri};
use mesoform_api::Route as _;
use mesoform_api::agents::{AgentFilter, AgentRow};
use mesoform_api::cluster::Topic;
use mesoform_api::routes::ListReservations;
use mesoform_api::routes::{ListAgents, ListFrameworks, ListTasks, ShowAgent, ShowTask};
use mesoform_api::tasks::TaskFilter;
use mesoform_gateway::paging::{ListQuery, parse_query};
use mesoform_gateway::{ApiError, Gateway, MASTER_CHANGES, report_changes};
use mesoform_mesos::TaskId;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone)]
struct Lists {
    lookup: LeaderLookup,
    gateway: Arc<Gateway>,
}

type Answer = Result<Response, ApiError>;

/// These views, and all routes of the gateway.
pub fn router(lookup: LeaderLookup, gateway: &Arc<Gateway>) -> Router {
    let views = Router::new()
        .route(ListAgents::PATH, get(agents))
        .route(ShowAgent::PATH, get(agent))
        .route(ListTasks::PATH, get(tasks))
        .route(ShowTask::PATH, get(task))
        .route(ListFrameworks::PATH, get(frameworks))
        .route(ListReservations::PATH, get(reservations))
        .route(MASTER_CHANGES, get(changes));
    gateway.master_routes(views.with_state(Lists { lookup, gateway: gateway.clone() }))
}

impl Lists {
    fn engine(&self) -> Result<EngineHandle, ApiError> {
        match self.lookup.route() {
            Route::Local(engine) => Ok(engine),
            _ => Err(misdirected(EngineError::NotLeading)),
        }
    }

    async fn drained_hosts(&self, filter: &AgentFilter) -> Option<BTreeSet<String>> {
        if filter.without_drained { None } else { self.gateway.drained_hosts().await }
    }
}

/// The status with which the gateway looks for the leader.
fn misdirected(error: EngineError) -> ApiError {
    ApiError::new(StatusCode::MISDIRECTED_REQUEST, error.to_string())
}

/// Builds a response from a snapshot. Concurrent requests for the same URL share it.
async fn respond(
    engine: &EngineHandle,
    uri: &Uri,
    build: impl FnOnce(&Core) -> Answer + Send + 'static,
) -> Response {
    let build = |core: Result<Box<Core>, EngineError>| {
        core.map_err(misdirected).and_then(|core| build(&core)).into_response()
    };
    engine.respond(&uri.to_string(), (), build).await
}

fn set_drained(agent: &mut AgentRow, drained: Option<&BTreeSet<String>>) {
    agent.drained = drained.map(|hosts| hosts.contains(&agent.host));
}

async fn agents(State(lists): State<Lists>, uri: Uri) -> Answer {
    let (query, filter): (_, AgentFilter) = (ListQuery::of(&uri)?, parse_query(&uri)?);
    let engine = lists.engine()?;
    let drained = lists.drained_hosts(&filter).await;
    let build = move |core: &Core| {
        let mut list = core.agent_list(&query, &filter)?;
        list.page.items.iter_mut().for_each(|agent| set_drained(agent, drained.as_ref()));
        Ok(Json(list).into_response())
    };
    Ok(respond(&engine, &uri, build).await)
}

async fn agent(State(lists): State<Lists>, Path(id): Path<String>, uri: Uri) -> Answer {
    let filter: AgentFilter = parse_query(&uri)?;
    let unknown = ApiError::not_found(format!("the master knows no agent {id:?}"));
    let found = lists.engine()?.read(move |core| core.find_agent(&id)).await;
    let mut agent = found.map_err(misdirected)?.ok_or(unknown)?;
    set_drained(&mut agent, lists.drained_hosts(&filter).await.as_ref());
    Ok(Json(agent).into_response())
}

async fn tasks(State(lists): State<Lists>, uri: Uri) -> Answer {
    let (query, filter): (_, TaskFilter) = (ListQuery::of(&uri)?, parse_query(&uri)?);
    let build = move |core: &Core| Ok(Json(core.task_list(&query, &filter)?).into_response());
    Ok(respond(&lists.engine()?, &uri, build).await)
}

async fn task(State(lists): State<Lists>, Path(id): Path<String>, uri: Uri) -> Answer {
    let TaskFilter { framework, .. } = parse_query(&uri)?;
    let unknown = format!("the master knows no task {id:?}; it keeps only the latest ended tasks");
    let find = move |core: &Core| core.find_task(&TaskId::new(id), framework.as_deref());
    let found = lists.engine()?.read(find).await.map_err(misdirected)?;
    Ok(Json(found.ok_or(ApiError::not_found(unknown))?).into_response())
}

async fn frameworks(State(lists): State<Lists>, uri: Uri) -> Answer {
    let build = |core: &Core| Ok(Json(core.framework_rows()).into_response());
    Ok(respond(&lists.engine()?, &uri, build).await)
}

async fn reservations(State(lists): State<Lists>, uri: Uri) -> Answer {
    let build = |core: &Core| Ok(Json(core.reservation_list()).into_response());
    Ok(respond(&lists.engine()?, &uri, build).await)
}

/// Reports changes until the leadership ends.
async fn changes(State(lists): State<Lists>) -> Answer {
    let engine = lists.engine()?;
    let mut changes = engine.changes();
    changes.mark_changed();
    let fingerprints = stream::unfold((engine, changes), |(engine, mut changes)| async move {
        changes.changed().await.ok()?;
        let snapshot = engine.read(Core::clone).await.ok()?;
        let fingerprint = tokio::task::spawn_blocking(move || snapshot.fingerprint()).await.ok()?;
        Some((fingerprint, (engine, changes)))
    });
    Ok(report_changes(fingerprints, Topic::OF_MASTER, Fingerprint::differs))
}
