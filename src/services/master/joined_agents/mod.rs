//! The record of the agents that have joined with the lasting token. All masters share it, as one value in the quorum.

mod facts;
mod members;

pub use members::Member;

use axum::extract::{Path, Query, State};
use axum::middleware::from_fn;
use axum::routing::{delete, get, put};
use axum::{Json, Router};
use http::StatusCode;
use jiff::Timestamp;
use members::Members;
use mesoform_alerts::History;
use mesoform_api::Route as _;
use mesoform_api::agents::JoinedAgentList;
use mesoform_api::monitoring::PastEvent;
use mesoform_api::routes::{AddJoinedAgents, ForgetJoinedAgent, ListJoinedAgents};
use mesoform_api::tokens::JOIN_TOKEN;
use mesoform_coordination::{CasResult, Coordination, Entry};
use mesoform_gateway::{ApiError, Gateway, refuse_tokens};
use mesoform_identity::LastingRefusal;
use serde::Deserialize;
use std::sync::Arc;

const KEY: &str = "/mesoform/master/joined-agents";
/// The machines of a group join at the same moment.
const ATTEMPTS: usize = 30;
/// An RSA key with 4,096 bits has 724.
const MAX_HOST_KEY_BYTES: usize = 800;

#[derive(Clone)]
pub struct JoinedAgents {
    pub quorum: Coordination,
    pub gateway: Arc<Gateway>,
}

impl JoinedAgents {
    /// Any master answers these routes.
    pub fn routes(self) -> Router {
        let routes = Router::new()
            .route(ListJoinedAgents::PATH, get(list))
            .route(AddJoinedAgents::PATH, put(add).route_layer(from_fn(refuse_tokens)))
            .route(ForgetJoinedAgent::PATH, delete(forget));
        self.gateway.restrict(routes.with_state(self.clone()))
    }

    /// Records the machine and its event. This must succeed before anything is signed for it.
    ///
    /// # Errors
    /// The outer one: the quorum or a leader does not answer.
    pub async fn admit(
        &self,
        name: &str,
        new: Member,
    ) -> Result<Result<(), LastingRefusal>, ApiError> {
        let facts = facts::collect(&self.gateway).await?;
        let (_, mut members) = self.read().await?;
        match members.admit(name, new.clone(), &facts) {
            // The event comes first, so that no use of the token is without one.
            Ok(true) => self.record_event(name, &new).await?,
            repeated_or_refused => return Ok(repeated_or_refused.map(drop)),
        }
        // The drain was meant for the machine that had this name, and nobody is there to end it.
        if !new.is_in_inventory {
            self.gateway.undrain(name).await?;
        }
        self.change(|members| members.admit(name, new.clone(), &facts).map(drop)).await
    }

    async fn record_event(&self, name: &str, member: &Member) -> Result<(), ApiError> {
        let mut events = vec![PastEvent {
            timestamp: mesoform_api::Timestamp::now(),
            kind: "join".to_owned(),
            message: format!("the agent {name} joins from {}", member.address),
            author: Some(format!("token:{JOIN_TOKEN}")),
            ..PastEvent::default()
        }];
        for _ in 0..ATTEMPTS {
            History(self.quorum.clone()).append(&mut events).await.map_err(unavailable)?;
            if events.is_empty() {
                return Ok(());
            }
        }
        Err(unavailable("too many machines join at once"))
    }

    async fn change<T>(&self, edit: impl Fn(&mut Members) -> T) -> Result<T, ApiError> {
        for _ in 0..ATTEMPTS {
            let (entry, stored) = self.read().await?;
            let mut edited = stored.clone();
            let result = edit(&mut edited);
            if edited == stored {
                return Ok(result);
            }
            let json = serde_json::to_string(&edited).map_err(unavailable)?;
            let written = self.quorum.compare_and_swap(KEY, json, entry.as_ref(), Vec::new()).await;
            if written.map_err(unavailable)? == CasResult::Done {
                return Ok(result);
            }
        }
        Err(unavailable("too many machines join at once"))
    }

    async fn read(&self) -> Result<(Option<Entry>, Members), ApiError> {
        let entry = self.quorum.get(KEY).await.map_err(unavailable)?;
        let members = entry.as_ref().map(|entry| serde_json::from_slice(&entry.value));
        Ok((entry, members.transpose().map_err(unavailable)?.unwrap_or_default()))
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ProbeQuery {
    probe: bool,
}

async fn list(
    State(joined): State<JoinedAgents>,
    Query(query): Query<ProbeQuery>,
) -> Result<Json<JoinedAgentList>, ApiError> {
    let (_, members) = joined.read().await?;
    if members.is_empty() {
        return Ok(Json(JoinedAgentList::default()));
    }
    let mut facts = facts::collect(&joined.gateway).await?;
    let mut agents = members.unlisted(&facts, Timestamp::now());
    if query.probe {
        facts::probe(&mut facts, agents.iter().map(|agent| agent.host.clone()).collect()).await;
        // Commands fail without an expected agent, and volumes do not keep a group from deleting a machine.
        for agent in &mut agents {
            agent.is_expected = facts.connected.contains_key(&agent.host);
        }
    }
    Ok(Json(JoinedAgentList { agents }))
}

async fn add(
    State(joined): State<JoinedAgents>,
    Json(JoinedAgentList { agents }): Json<JoinedAgentList>,
) -> Result<Json<JoinedAgentList>, ApiError> {
    if !agents.iter().flat_map(|agent| &agent.host_key).all(|key| is_host_key(key)) {
        return Err(ApiError::bad_request("host_key must have the type and the Base64 of a key"));
    }
    let (_, mut members) = joined.read().await?;
    for agent in agents.iter().filter(|agent| members.add_if_newer(agent)).collect::<Vec<_>>() {
        // A drain in the backup was meant for an earlier machine.
        joined.gateway.undrain(&agent.host).await?;
        joined.change(|members| members.add_if_newer(agent)).await?;
    }
    list(State(joined), Query(ProbeQuery::default())).await
}

async fn forget(
    State(joined): State<JoinedAgents>,
    Path(host): Path<String>,
) -> Result<Json<JoinedAgentList>, ApiError> {
    joined.change(|members| members.forget(&host)).await?;
    list(State(joined), Query(ProbeQuery::default())).await
}

/// The type and the Base64 of a key, and nothing else: operators put it into a line of `known_hosts`.
pub fn is_host_key(text: &str) -> bool {
    let is_word =
        |word: &str| word.chars().all(|c| c.is_ascii_alphanumeric() || "+/=-".contains(c));
    text.len() <= MAX_HOST_KEY_BYTES
        && text.split_once(' ').is_some_and(|(kind, key)| is_word(kind) && is_word(key))
}

fn unavailable(cause: impl std::fmt::Display) -> ApiError {
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, cause.to_string())
}
