//! `POST /api/v1/scheduler`. The order of the checks and the error messages are those of Mesos,
//! except for the check of the quorum, which Mesos does not have.

use crate::core::{Core, Refusal, StreamId};
use crate::engine::{EngineError, EngineHandle};
use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{HandlerResult, redirect_to_leader, text};
use axum::body::{Body, Bytes};
use axum::extract::{OriginalUri, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Extension, Router};
use futures::TryStreamExt as _;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use mesoform_http::Caller;
use mesoform_identity::Role;
use mesoform_mesos::agent_protocol::QuorumId;
use mesoform_mesos::client::{CALL_LISTS, MAX_LISTED_CALLS, QUORUM, SCHEDULER_PATH, STREAM_ID};
use mesoform_mesos::scheduler::{Call, CallBody, Subscribe};
use mesoform_mesos::{FrameworkId, recordio};
use mesoform_mesosapi::{Encoding, Rejection, parse_record};
use serde_json::Value;
use uuid::Uuid;

/// Maximum total size of the events that are buffered for one framework, in bytes.
/// A reconciliation of all tasks takes about 500 bytes for each.
pub const MAX_BUFFERED: usize = 256 << 20;

/// The scheduler API on `port`: redirects point to the same port of the leading master.
pub fn router(lookup: LeaderLookup, port: ApiPort) -> Router {
    let call = post(scheduler).with_state((lookup, port));
    let router = Router::new().route(SCHEDULER_PATH, call.clone());
    router.route(&format!("/master{SCHEDULER_PATH}"), call)
}

async fn scheduler(
    State((lookup, port)): State<(LeaderLookup, ApiPort)>,
    OriginalUri(uri): OriginalUri,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let engine = match lookup.route() {
        Route::Local(engine) => engine,
        other => return redirect_to_leader(&other, port, &uri),
    };
    let checked =
        check_caller(&caller).and_then(|()| check_quorum(&headers, engine.fence().quorum));
    if let Err(reply) = checked {
        return *reply;
    }
    if port == ApiPort::Internal && body.starts_with(b"[") {
        return handle_list(&engine, &headers, &body).await;
    }
    let call = match parse(port, &headers, &body) {
        Ok(call) => call,
        Err(rejection) => return rejection.into_response(),
    };
    match call.body {
        CallBody::Subscribe(body) => {
            let lists = (port == ApiPort::Internal).then_some([(CALL_LISTS, "1")]);
            (lists, subscribe(&engine, &headers, call.framework_id, *body).await).into_response()
        }
        body => handle_call(&engine, &headers, call.framework_id, body).await,
    }
}

fn check_caller(caller: &Caller) -> HandlerResult<()> {
    let checked = caller.require_role_in(&[Role::Scheduler, Role::Operator]);
    checked.map_err(|message| text(StatusCode::FORBIDDEN, message).into())
}

/// Refuses a scheduler whose records are in another quorum (key-value store) than this master's
/// registry. After a restore, the leaders of the old quorum continue until they notice that their
/// leases are gone. Without this check, an old master could report running tasks as unknown, and an
/// old scheduler could end the subscription of the new one. Status 503 makes the scheduler try the
/// other masters.
fn check_quorum(headers: &HeaderMap, own: QuorumId) -> HandlerResult<()> {
    let Some(value) = headers.get(QUORUM) else { return Ok(()) };
    let theirs: QuorumId = String::from_utf8_lossy(value.as_bytes())
        .parse()
        .map_err(|error| text(StatusCode::BAD_REQUEST, format!("{QUORUM}: {error}")))?;
    if theirs == own {
        return Ok(());
    }
    let message = format!(
        "this master leads with quorum {own}, but the scheduler with quorum {theirs}; if this lasts \
         more than a few seconds, see `mesoform status`"
    );
    Err(text(StatusCode::SERVICE_UNAVAILABLE, message).into())
}

fn parse(port: ApiPort, headers: &HeaderMap, body: &[u8]) -> Result<Call, Rejection> {
    let encoding = Encoding::of_request(headers)?;
    // The JSON of the built-in scheduler needs no conversion.
    if port == ApiPort::Internal
        && let Ok(call) = serde_json::from_slice(body)
    {
        return Ok(call);
    }
    read_call(encoding.decode("scheduler.Call", body)?)
}

/// # Errors
/// The JSON is no valid call.
pub fn read_call(mut json: Value) -> Result<Call, Rejection> {
    // The core reports unsupported fields of the framework's description, so this one is moved there.
    for name in ["subscribe", "update_framework"] {
        if let Some(Value::Object(message)) = json.get_mut(name)
            && let Some((key, constraints)) = message.remove_entry("offer_constraints")
            && let Some(Value::Object(info)) = message.get_mut("framework_info")
        {
            info.insert(key, constraints);
        }
    }
    serde_json::from_value(json).map_err(|error| {
        Rejection::bad_request(format!("Failed to validate scheduler::Call: {error}"))
    })
}

async fn subscribe(
    engine: &EngineHandle,
    headers: &HeaderMap,
    id: Option<FrameworkId>,
    subscribe: Subscribe,
) -> Response {
    let encoding = match Encoding::of_response(headers) {
        Ok(encoding) => encoding,
        Err(rejection) => return rejection.into_response(),
    };
    if headers.contains_key(STREAM_ID) {
        let message = "Subscribe calls should not include the 'Mesos-Stream-Id' header";
        return text(StatusCode::BAD_REQUEST, message);
    }
    let uuid = Uuid::new_v4();
    let stream_id = StreamId(uuid.as_u128());
    let change =
        move |core: &mut Core, now| core.subscribe_framework(stream_id, id, subscribe, now);
    match engine.open(stream_id, MAX_BUFFERED, change).await {
        Ok(stream) => {
            let records = stream.map_ok(move |record| match encoding {
                Encoding::Json => record,
                Encoding::Protobuf => {
                    recordio::encode(&encoding.encode("scheduler.Event", parse_record(&record)))
                }
            });
            event_stream(Body::from_stream(records), encoding, &uuid)
        }
        Err(failure) => error_response(&failure),
    }
}

/// The response to SUBSCRIBE. `uuid` becomes the `Mesos-Stream-Id`.
fn event_stream(body: Body, encoding: Encoding, uuid: &Uuid) -> Response {
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(encoding.content_type()));
    if let Ok(id) = HeaderValue::from_str(&uuid.to_string()) {
        headers.insert(STREAM_ID, id);
    }
    response
}

/// Handles a call other than SUBSCRIBE.
async fn handle_call(
    engine: &EngineHandle,
    headers: &HeaderMap,
    id: Option<FrameworkId>,
    body: CallBody,
) -> Response {
    let stream = stream_id(headers);
    // Only UPDATE_FRAMEWORK is synchronous. The effects of the other calls follow as events.
    let is_synchronous = matches!(body, CallBody::UpdateFramework(_));
    let success = if is_synchronous { StatusCode::OK } else { StatusCode::ACCEPTED };
    match engine.apply(move |core, now| core.call(id, stream, body, now)).await {
        Ok(()) => text(success, ""),
        Err(failure) => error_response(&failure),
    }
}

/// See [`CALL_LISTS`].
async fn handle_list(engine: &EngineHandle, headers: &HeaderMap, json: &[u8]) -> Response {
    let calls: Vec<Call> = match serde_json::from_slice(json) {
        Ok(calls) => calls,
        Err(error) => {
            return text(StatusCode::BAD_REQUEST, format!("invalid list of calls: {error}"));
        }
    };
    if calls.len() > MAX_LISTED_CALLS
        || calls.iter().any(|it| matches!(it.body, CallBody::Subscribe(_)))
    {
        let message =
            format!("a list must have at most {MAX_LISTED_CALLS} calls, and no SUBSCRIBE");
        return text(StatusCode::BAD_REQUEST, message);
    }
    let stream = stream_id(headers);
    match engine.apply(move |core, now| core.call_all(stream, calls, now)).await {
        Ok(()) => text(StatusCode::ACCEPTED, ""),
        Err(failure) => error_response(&failure),
    }
}

fn stream_id(headers: &HeaderMap) -> Option<StreamId> {
    let id = headers.get(STREAM_ID)?.to_str().ok().and_then(|id| Uuid::parse_str(id).ok());
    // The id 0 is never assigned, so a value that is not a UUID matches no stream.
    Some(StreamId(id.map_or(0, |id| id.as_u128())))
}

fn error_response(failure: &EngineError) -> Response {
    let status = match failure {
        EngineError::NotLeading => StatusCode::SERVICE_UNAVAILABLE,
        EngineError::Refused(Refusal::NotSubscribed) => StatusCode::FORBIDDEN,
        EngineError::Refused(_) => StatusCode::BAD_REQUEST,
    };
    text(status, failure.to_string())
}
