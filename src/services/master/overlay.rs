//! Leases the subnets of the overlay network to hosts. All leases are one record in the quorum, which only the leading
//! master changes, with compare-and-swap. A response waits until the leases differ from those that the host knows.

use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{redirect_to_leader, text};
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Extension, Json, Router};
use http::{StatusCode, Uri};
use mesoform_coordination::{CasResult, Coordination, Entry};
use mesoform_http::{Caller, require_roles};
use mesoform_identity::Role;
use mesoform_mesos::agent_protocol::FencingToken;
use mesoform_subnets::LEASES_KEY;
use mesoform_subnets::{CLAIM_PATH, CLAIM_WAIT, Claim, Leases};
use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Mutex, watch};

/// A host leaves the network if it sends no claim for this time within one term, so that an outage of the masters
/// does not count. It is long because the network must keep working while a host's service is stopped.
const LEASE_TIME: Duration = Duration::from_secs(24 * 60 * 60);

/// The status and the message of a failed claim.
type Failure = (StatusCode, String);

struct LeaseServer {
    quorum: Coordination,
    lookup: LeaderLookup,
    term: Mutex<Option<Term>>,
    /// The leases in the quorum, with their digest.
    current: watch::Sender<(u64, Arc<Leases>)>,
}

/// What this master knows in one term as the leader.
struct Term {
    fence: FencingToken,
    entry: Option<Entry>,
    started: Instant,
    last_claims: HashMap<String, Instant>,
}

pub fn router(quorum: Coordination, lookup: LeaderLookup) -> Router {
    let server =
        LeaseServer { quorum, lookup, term: Mutex::default(), current: Default::default() };
    let router = Router::new().route(CLAIM_PATH, post(claim)).with_state(Arc::new(server));
    require_roles(&[Role::Overlay], router)
}

async fn claim(
    State(server): State<Arc<LeaseServer>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
    Json(claim): Json<Claim>,
) -> Response {
    let Caller::Peer(peer) = caller else { return StatusCode::FORBIDDEN.into_response() };
    let mut lookup = server.lookup.clone();
    let fence = match lookup.route() {
        Route::Local(engine) => engine.fence(),
        other => return redirect_to_leader(&other, ApiPort::Internal, &uri),
    };
    if let Err((status, message)) = server.claim(fence, &peer.host, &claim).await {
        return text(status, message);
    }
    let mut current = server.current.subscribe();
    let changed = async {
        let found = current.wait_for(|(digest, _)| Some(*digest) != claim.digest).await;
        found.map(|found| found.1.clone()).ok()
    };
    let deposed =
        async { while matches!(lookup.route(), Route::Local(_)) && lookup.changed().await {} };
    tokio::select! {
        biased;
        Some(leases) = changed => Json(leases).into_response(),
        _ = tokio::time::timeout(CLAIM_WAIT, deposed) => StatusCode::NO_CONTENT.into_response(),
    }
}

impl LeaseServer {
    async fn claim(&self, fence: FencingToken, host: &str, claim: &Claim) -> Result<(), Failure> {
        let mut stored_term = self.term.lock().await;
        // If a write fails or the request is cancelled, the term stays empty, and the next claim reads the record again.
        let mut term = match stored_term.take().filter(|term| term.fence == fence) {
            Some(term) => term,
            None => self.start_term(fence).await?,
        };
        term.last_claims.insert(host.to_owned(), Instant::now());
        let current = self.current.borrow().1.clone();
        let mut leases = Leases::clone(&current);
        leases.release(|name| {
            term.last_claims.get(name).unwrap_or(&term.started).elapsed() > LEASE_TIME
        });
        let claimed = leases.claim(host, claim);
        if leases != *current {
            let json = serde_json::to_string(&leases).map_err(unavailable)?;
            let written =
                self.quorum.compare_and_swap(LEASES_KEY, json, term.entry.as_ref(), Vec::new());
            if written.await.map_err(unavailable)? != CasResult::Done {
                return Err(unavailable("they were changed at the same time"));
            }
            term.entry = self.read().await?;
            tracing::info!(host, lease = ?leases.get(host), "the overlay network has changed");
        }
        *stored_term = Some(term);
        claimed.map_err(|full| (StatusCode::CONFLICT, full.to_string()))
    }

    async fn start_term(&self, fence: FencingToken) -> Result<Term, Failure> {
        let entry = self.read().await?;
        Ok(Term { fence, entry, started: Instant::now(), last_claims: HashMap::new() })
    }

    /// Reads the record, and wakes the waiting requests.
    async fn read(&self) -> Result<Option<Entry>, Failure> {
        let entry = self.quorum.get(LEASES_KEY).await.map_err(unavailable)?;
        let leases: Leases = match &entry {
            Some(entry) => serde_json::from_slice(&entry.value).map_err(unavailable)?,
            None => Leases::default(),
        };
        self.current.send_replace((leases.digest(), Arc::new(leases)));
        Ok(entry)
    }
}

fn unavailable(cause: impl Display) -> Failure {
    (StatusCode::SERVICE_UNAVAILABLE, format!("the leases cannot be read or written: {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Never change the fixture, which that commit has written.
    #[test]
    fn leases_of_release_90fa4a5d_are_read_whole() {
        let json = include_str!("core/tests/fixtures/overlay-90fa4a5d.json");
        let leases: Leases = serde_json::from_str(json).unwrap();
        assert_eq!(serde_json::to_string(&leases).unwrap(), json);
    }

    /// The host has a key for WireGuard.
    #[test]
    fn leases_of_release_456984a7_are_read_whole() {
        let json = include_str!("core/tests/fixtures/overlay-456984a7.json");
        let leases: Leases = serde_json::from_str(json).unwrap();
        assert_eq!(serde_json::to_string(&leases).unwrap(), json);
    }
}
