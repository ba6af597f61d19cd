//! The agents' routes on the internal port 5055, see `mesoform_mesos::agent_protocol`.

use crate::core::{Core, Effect, Now, Refusal, StreamId};
use crate::engine::{EngineError, EngineHandle};
use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{HandlerResult, redirect, text};
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Extension, Json, Router};
use http::StatusCode;
use mesoform_http::Caller;
use mesoform_mesos::agent_protocol::{
    Fenced, PONG_PATH, PROTOCOL, Pong, REPORT_PATH, Report, SUBSCRIBE_PATH, Subscribe,
};
use std::time::Duration;

/// How long a subscription waits for the election of a leader. Rejecting the agent at once would
/// increase its backoff and delay its registration.
const MAX_LEADER_WAIT: Duration = Duration::from_secs(1);
/// Maximum total size of the messages that are buffered for one agent, in bytes.
const MAX_BUFFERED: usize = 16 << 20;

pub fn router(lookup: LeaderLookup) -> Router {
    Router::new()
        .route(SUBSCRIBE_PATH, post(subscribe))
        .route(REPORT_PATH, post(report))
        .route(PONG_PATH, post(pong))
        .with_state(lookup)
}

async fn subscribe(
    State(lookup): State<LeaderLookup>,
    Extension(caller): Extension<Caller>,
    Json(subscribe): Json<Subscribe>,
) -> Response {
    await_leader(lookup.clone()).await;
    let engine = match leader_engine(&lookup, SUBSCRIBE_PATH) {
        Ok(engine) => engine,
        Err(reply) => return *reply,
    };
    if let Err(reply) = check_subscription(&lookup, &caller, &subscribe) {
        return *reply;
    }
    let stream_id = StreamId(uuid::Uuid::new_v4().as_u128());
    let change = move |core: &mut Core, now| core.subscribe_agent(stream_id, subscribe, now);
    match engine.open(stream_id, MAX_BUFFERED, change).await {
        Ok(stream) => Response::new(Body::from_stream(stream)),
        Err(failure) => error_response(&failure),
    }
}

async fn await_leader(mut lookup: LeaderLookup) {
    let elected =
        async { while matches!(lookup.route(), Route::NoLeader) && lookup.changed().await {} };
    let _ = tokio::time::timeout(MAX_LEADER_WAIT, elected).await;
}

async fn report(
    State(lookup): State<LeaderLookup>,
    Extension(caller): Extension<Caller>,
    Json(report): Json<Report>,
) -> Response {
    let host = certificate_host(&caller);
    apply(&lookup, REPORT_PATH, move |core, now| core.report(&host, report, now)).await
}

async fn pong(
    State(lookup): State<LeaderLookup>,
    Extension(caller): Extension<Caller>,
    Json(pong): Json<Pong>,
) -> Response {
    let host = certificate_host(&caller);
    apply(&lookup, PONG_PATH, move |core, now| core.pong(&host, &pong, now)).await
}

async fn apply<F>(lookup: &LeaderLookup, path: &str, change: F) -> Response
where
    F: FnOnce(&mut Core, Now) -> Result<Vec<Effect>, Refusal> + Send + 'static,
{
    let engine = match leader_engine(lookup, path) {
        Ok(engine) => engine,
        Err(reply) => return *reply,
    };
    match engine.apply(change).await {
        Ok(()) => text(StatusCode::ACCEPTED, ""),
        Err(failure) => error_response(&failure),
    }
}

fn leader_engine(lookup: &LeaderLookup, path: &str) -> HandlerResult<EngineHandle> {
    match lookup.route() {
        Route::Local(engine) => Ok(engine),
        Route::Remote(leader) => {
            Err(redirect(&format!("{}{path}", ApiPort::Internal.base_url(&leader.candidate)))
                .into())
        }
        Route::NoLeader => {
            Err(text(StatusCode::SERVICE_UNAVAILABLE, "no master leads at the moment").into())
        }
    }
}

fn check_subscription(
    lookup: &LeaderLookup,
    caller: &Caller,
    subscribe: &Subscribe,
) -> HandlerResult<()> {
    let Caller::Peer(peer) = caller else {
        return Err(
            text(StatusCode::FORBIDDEN, "agents must authenticate with a certificate").into()
        );
    };
    if peer.cluster != lookup.cluster {
        let message = format!("this is cluster '{}', not '{}'", lookup.cluster, peer.cluster);
        return Err(text(StatusCode::CONFLICT, message).into());
    }
    if peer.host != subscribe.info.hostname {
        let (certificate_host, agent_host) = (peer.host.clone(), subscribe.info.hostname.clone());
        let refusal = Refusal::OtherHost { certificate_host, agent_host };
        return Err(error_response(&EngineError::Refused(refusal)).into());
    }
    if subscribe.protocol != PROTOCOL {
        let protocol = subscribe.protocol;
        let message = format!(
            "this master supports version {PROTOCOL} of the protocol, the agent uses {protocol}"
        );
        return Err(text(StatusCode::BAD_REQUEST, message).into());
    }
    Ok(())
}

/// The host in the agent's certificate. For callers without a certificate, returns an empty name,
/// which matches no agent, so that the master refuses their requests.
fn certificate_host(caller: &Caller) -> String {
    match caller {
        Caller::Peer(peer) => peer.host.clone(),
        Caller::User(_) | Caller::Token(_) | Caller::Anonymous => String::new(),
    }
}

fn error_response(failure: &EngineError) -> Response {
    if let EngineError::Refused(Refusal::Fenced { accepted, master }) = *failure {
        let body = Fenced { message: failure.to_string(), accepted, master };
        return (StatusCode::CONFLICT, Json(body)).into_response();
    }
    let status = match failure {
        EngineError::NotLeading | EngineError::Refused(Refusal::AgentBeingRemoved(_)) => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        EngineError::Refused(Refusal::HostTaken { .. }) => StatusCode::CONFLICT,
        EngineError::Refused(Refusal::Resources(_) | Refusal::BadAgentId) => {
            StatusCode::BAD_REQUEST
        }
        EngineError::Refused(_) => StatusCode::FORBIDDEN,
    };
    text(status, failure.to_string())
}
