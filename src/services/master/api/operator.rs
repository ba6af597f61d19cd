//! `POST /api/v1`: Mesos' operator API.

use super::{local, policy_calls};
use crate::core::{Core, PolicyChange, Refusal, StreamId};
use crate::engine::{EngineError, EngineHandle};
use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::redirect_to_leader;
use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::{OriginalUri, State};
use axum::response::{IntoResponse as _, Response};
use futures::StreamExt as _;
use http::{HeaderMap, StatusCode, Uri, header};
use mesoform_http::Caller;
use mesoform_identity::Role;
use mesoform_mesos::operation_kind;
use mesoform_mesosapi::views::{named_values, tagged};
use mesoform_mesosapi::{OperatorCall, Rejection, Service, parse_record};
use serde_json::json;
use std::time::Duration;
use tokio::sync::oneshot;

/// Maximum size of the events that are buffered for one subscriber, in bytes.
const MAX_BUFFERED: usize = 32 << 20;
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);

type Answer = Result<Response, Rejection>;

pub async fn call(
    State(lookup): State<LeaderLookup>,
    OriginalUri(uri): OriginalUri,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    serve(&lookup, &uri, &caller, OperatorCall::parse(Service::Master, &caller, &headers, &body))
        .await
}

pub async fn serve(
    lookup: &LeaderLookup,
    uri: &Uri,
    caller: &Caller,
    call: Result<OperatorCall, Rejection>,
) -> Response {
    let engine = match lookup.route() {
        Route::Local(engine) => engine,
        other => return redirect_to_leader(&other, ApiPort::Public, uri),
    };
    let allowed = caller.require_role_in(&[Role::Operator]);
    match allowed.map_err(|message| Rejection(StatusCode::FORBIDDEN, message)).and(call) {
        Ok(call) => call.clone().finish(answer(lookup, &engine, call).await),
        Err(rejection) => rejection.into_response(),
    }
}

pub fn no_files() -> Rejection {
    Rejection(
        StatusCode::NOT_FOUND,
        "the master has no files; `mesoform logs master` shows its log".to_owned(),
    )
}

async fn answer(lookup: &LeaderLookup, engine: &EngineHandle, call: OperatorCall) -> Answer {
    let key = call.cache_key();
    if let Some(view) = Core::view_of_call(&call.kind) {
        let build = move |core: Result<Box<Core>, _>| {
            core.map(|core| call.respond(view(&core))).map_err(rejection).into_response()
        };
        return Ok(engine.respond(&key, engine.changes(), build).await);
    }
    if let Some(change) = policy_calls::read(&call)? {
        return change_policy(engine, change).await;
    }
    let operation = match call.kind.as_str() {
        "SUBSCRIBE" => return subscribe(engine, call).await,
        "GET_METRICS" => {
            let format = move |all| call.respond(json!({ "metrics": named_values(all) }));
            return Ok(local::metrics(lookup, &key, format).await);
        }
        "TEARDOWN" => {
            let id = call.argument("framework_id")?;
            engine.apply(move |core, now| core.tear_down(&id, now)).await.map_err(rejection)?;
            return Ok(StatusCode::OK.into_response());
        }
        "LIST_FILES" | "READ_FILE" => return Err(no_files()),
        "RESERVE_RESOURCES" => operation_kind::RESERVE,
        "UNRESERVE_RESOURCES" => operation_kind::UNRESERVE,
        "CREATE_VOLUMES" => operation_kind::CREATE,
        "DESTROY_VOLUMES" => operation_kind::DESTROY,
        same @ (operation_kind::GROW_VOLUME | operation_kind::SHRINK_VOLUME) => same,
        _ => return call.respond_to_common(),
    };
    // Besides the agent, such a call has the fields of its operation.
    let agent_id = call.argument("agent_id")?;
    let operation =
        serde_json::from_value(tagged(operation, call.arguments.clone())).map_err(|error| {
            Rejection::bad_request(format!("Invalid {operation} operation: {error}"))
        })?;
    engine
        .apply(move |core, now| core.operate(&agent_id, &operation, now))
        .await
        .map_err(rejection)?;
    Ok(StatusCode::ACCEPTED.into_response())
}

/// Responds when the change is stored and in effect.
async fn change_policy(engine: &EngineHandle, change: PolicyChange) -> Answer {
    // Mesos reports a lack of capacity with 409 only to the older call.
    let is_update = matches!(change, PolicyChange::UpdateQuotas { .. });
    match engine.apply(move |core, now| core.change_policy(change, now)).await {
        Err(EngineError::Refused(Refusal::Conflict(cause))) if is_update => {
            return Err(Rejection::bad_request(cause));
        }
        result => result.map_err(rejection)?,
    }
    let mut changes = engine.changes();
    let stored = async {
        let (_, wanted) = engine.read(Core::policy_versions).await.ok()?;
        while engine.read(Core::policy_versions).await.ok()?.0 < wanted {
            changes.changed().await.ok()?;
        }
        Some(StatusCode::OK.into_response())
    };
    let message = "the quorum has not confirmed the change, which may still take effect; see `mesoform status`";
    let stored = tokio::time::timeout(WRITE_TIMEOUT, stored).await.ok().flatten();
    stored.ok_or_else(|| Rejection(StatusCode::SERVICE_UNAVAILABLE, message.to_owned()))
}

async fn subscribe(engine: &EngineHandle, call: OperatorCall) -> Answer {
    let (stream_id, (sender, snapshot)) =
        (StreamId(uuid::Uuid::new_v4().as_u128()), oneshot::channel());
    let change = move |core: &mut Core, now| {
        // In the same step, so that no change is missed or seen twice.
        drop(sender.send(core.clone()));
        core.add_subscriber(stream_id, now)
    };
    let records = engine.open(stream_id, MAX_BUFFERED, change).await.map_err(rejection)?;
    let snapshot = snapshot.await.map_err(|_| rejection(EngineError::NotLeading))?;
    let build = move || {
        let headers = [(header::CONTENT_TYPE, call.encoding.content_type())];
        let first = futures::stream::iter([Ok(call.event(snapshot.subscribed_event()))]);
        let later = records.map(move |record| record.map(|it| call.event(parse_record(&it))));
        (headers, Body::from_stream(first.chain(later))).into_response()
    };
    Ok(engine.build(build).await)
}

fn rejection(error: EngineError) -> Rejection {
    let status = match &error {
        EngineError::NotLeading | EngineError::Refused(Refusal::Busy(_)) => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        EngineError::Refused(Refusal::Conflict(_)) => StatusCode::CONFLICT,
        EngineError::Refused(Refusal::UnknownFramework) => {
            return Rejection::bad_request("No framework found with specified ID");
        }
        EngineError::Refused(Refusal::UnknownAgent) => {
            return Rejection(StatusCode::NOT_FOUND, "Unknown agent".to_owned());
        }
        EngineError::Refused(_) => StatusCode::BAD_REQUEST,
    };
    Rejection(status, error.to_string())
}
