use crate::consensus::Leader;
use crate::core::{AgentSummary, Core, FencedSummary, FrameworkSummary};
use crate::engine::EngineError;
use crate::leader_lookup::{LeaderLookup, Route};
use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use mesoform_mesos::agent_protocol::QuorumId;
use serde::Serialize;
use serde_json::{Value, json};

/// `/mesoform/status`: the state of this master, for `mesoform status`.
#[derive(Debug, Default, Serialize)]
pub struct Status {
    leading: bool,
    /// The revision of the quorum (the key-value store) at which this master was elected.
    /// `leadership` is its name in the JSON.
    #[serde(rename = "leadership")]
    revision: Option<i64>,
    /// The id of the quorum in which this master was elected.
    quorum: Option<QuorumId>,
    /// `{revision, host, http, agents}` of the leading master.
    leader: Option<Value>,
    /// Empty if this master does not lead.
    agents: Vec<AgentSummary>,
    /// Agents that would refuse this master's messages, since they have accepted messages from the leader of another
    /// quorum or of a later election.
    fenced: Vec<FencedSummary>,
    frameworks: Vec<FrameworkSummary>,
}

pub async fn status(State(lookup): State<LeaderLookup>) -> Response {
    let engine = match lookup.route() {
        Route::Local(engine) => engine,
        Route::Remote(leader) => {
            let status = Status { leader: Some(json!(leader)), ..Status::default() };
            return Json(status).into_response();
        }
        // Report no leader: the election's record may still name this master, although its
        // leadership has ended.
        Route::NoLeader => return Json(Status::default()).into_response(),
    };
    let (fence, candidate) = (engine.fence(), lookup.own_candidate.clone());
    let revision = fence.revision;
    let build = move |core: Result<Box<Core>, EngineError>| {
        let Ok(core) = core else { return Json(Status::default()).into_response() };
        let status = Status {
            leading: true,
            revision: Some(revision),
            quorum: Some(fence.quorum),
            leader: Some(json!(Leader { revision, candidate })),
            agents: core.agent_summaries(),
            fenced: core.fenced_summaries(),
            frameworks: core.framework_summaries(),
        };
        Json(status).into_response()
    };
    engine.respond("status", engine.changes(), build).await
}
