use crate::consensus::Candidate;
use crate::core::Core;
use crate::engine::EngineError;
use crate::leader_lookup::{LeaderLookup, Route};
use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use mesoform_api::status::{Leader, MasterStatus};

pub async fn status(State(lookup): State<LeaderLookup>) -> Response {
    let engine = match lookup.route() {
        Route::Local(engine) => engine,
        Route::Remote(leader) => {
            let status = MasterStatus {
                leader: Some(describe(leader.revision, leader.candidate)),
                ..MasterStatus::default()
            };
            return Json(status).into_response();
        }
        // Report no leader: the election's record may still name this master, although its
        // leadership has ended.
        Route::NoLeader => return Json(MasterStatus::default()).into_response(),
    };
    let (fence, candidate) = (engine.fence(), lookup.own_candidate.clone());
    let revision = fence.revision;
    let build = move |core: Result<Box<Core>, EngineError>| {
        let Ok(core) = core else { return Json(MasterStatus::default()).into_response() };
        let status = MasterStatus {
            leading: true,
            revision: Some(revision),
            quorum: Some(fence.quorum.to_string()),
            leader: Some(describe(revision, candidate)),
            agents: core.agent_summaries(),
            fenced: core.fenced_summaries(),
            frameworks: core.framework_summaries(),
        };
        Json(status).into_response()
    };
    engine.respond("status", engine.changes(), build).await
}

fn describe(revision: i64, Candidate { host, http, agents }: Candidate) -> Leader {
    Leader { revision: Some(revision), host, http, agents: Some(agents), scheme: None }
}
