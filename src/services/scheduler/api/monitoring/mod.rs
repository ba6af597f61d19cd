//! The routes for problems, past events, load and metrics. `service::monitor` keeps their data current.

mod load;
mod series;

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use crate::core::View;
use crate::model::{AppId, SecretSource};
use crate::secrets::Secrets;
use axum::response::{IntoResponse as _, Response};
use futures::future::join_all;
use http::StatusCode;
use mesoform_alerts::{History, Receiver, RelayRequest, Sender};
use mesoform_api::agents::AgentState;
use mesoform_api::monitoring::{Kind, PastEventList, Problem, ProblemList};
use mesoform_api::routes::{ListPastEvents, ListProblems, TestReceivers};
use mesoform_api::tokens::JOIN_TOKEN;
use mesoform_gateway::Gateway;
use mesoform_problems::lacks_leader;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;

pub struct Monitoring {
    pub gateway: Arc<Gateway>,
    pub agent_client: reqwest::Client,
    pub secrets: Secrets,
    pub history: History,
    pub sender: Sender,
    pub problems: watch::Sender<ProblemList>,
    /// The findings that one of `problems` explains. The metrics keep them, for the rules that select their kinds.
    pub replaced: watch::Sender<Vec<Problem>>,
    /// The failed tasks that this process has seen as a leader.
    pub failures: watch::Sender<BTreeMap<AppId, u64>>,
    /// Until the monitor takes them.
    pub forgotten_hosts: watch::Sender<BTreeSet<String>>,
}

impl Monitoring {
    /// Also returns a problem for each secret that exists, but cannot be used.
    pub fn receivers(&self, view: &View) -> (Vec<Receiver>, Vec<Problem>) {
        let (mut receivers, mut problems) = (Vec::new(), Vec::new());
        for name in Receiver::SECRETS {
            let value =
                self.secrets.read(&SecretSource { source: name.to_owned() }, &view.state.secrets);
            let exists =
                value.is_ok() || view.state.secrets.get(name).is_some_and(|it| it.sealed.is_some());
            match value.and_then(|value| Receiver::parse_all(name, &value)) {
                Ok(found) => receivers.extend(found),
                Err(cause) if exists => problems.push(Problem::new(
                    Kind::Receiver,
                    name,
                    cause,
                    format!("run `mesoform secret set {name}`"),
                )),
                Err(_) => {}
            }
        }
        (receivers, problems)
    }

    pub(super) fn list_problems(&self) -> Response {
        reply::answer(ListProblems, self.problems.borrow().clone())
    }

    pub(super) async fn test_receivers(&self, view: &View) -> Response {
        let (receivers, _) = self.receivers(view);
        let receivers = join_all(receivers.iter().map(|receiver| self.sender.test(receiver))).await;
        reply::answer(TestReceivers, ProblemList { receivers, ..self.problems.borrow().clone() })
    }

    /// The problems that `status` cannot learn from the hosts.
    pub(super) fn unknown_to_hosts(&self) -> Vec<Problem> {
        let list = self.problems.borrow();
        let all = list.problems.iter().chain(&list.warnings).map(|current| &current.problem);
        let kinds = [Kind::Outage, Kind::Host, Kind::Memory, Kind::Receiver, Kind::Responses];
        let is_of_lost_host = |warning: &Problem| {
            let mut problems = list.problems.iter().map(|current| &current.problem);
            problems.any(|lost| lost.kind == Kind::Host && lost.host == warning.host)
        };
        let is_unknown = |problem: &&Problem| {
            kinds.contains(&problem.kind)
                || problem.subject == JOIN_TOKEN
                || lacks_leader(problem)
                || problem.warning && is_of_lost_host(problem)
        };
        all.filter(is_unknown).cloned().collect()
    }

    /// Calls a receiver for the leader, which cannot reach it. `view` is this scheduler's copy of the records.
    pub(super) async fn relay(
        &self,
        view: Option<Arc<View>>,
        request: &ApiRequest,
    ) -> HandlerResult {
        let relayed: RelayRequest = serde_json::from_slice(&request.body)
            .map_err(|error| ErrorResponse::bad_json(&error))?;
        let receivers = view.map(|view| self.receivers(&view).0).unwrap_or_default();
        relayed.send(&self.sender.cluster, &receivers).await.map_err(ErrorResponse::unavailable)?;
        Ok(StatusCode::NO_CONTENT.into_response())
    }

    pub(super) async fn forget_host(&self, host: &str) -> HandlerResult {
        let agent = self.gateway.agents().find(host).await?;
        if agent.state == AgentState::Active {
            return Err(ErrorResponse::new(
                StatusCode::CONFLICT,
                format!("the agent on {host} is connected; `mesoform down -l {host}` removes it"),
            ));
        }
        self.forgotten_hosts.send_modify(|hosts| _ = hosts.insert(agent.host));
        Ok(StatusCode::NO_CONTENT.into_response())
    }

    pub(super) async fn list_events(&self, request: &ApiRequest) -> HandlerResult {
        let (since, until) = (request.time("since")?, request.time("until")?);
        let path = request
            .param("app")
            .map(|id| id.trim_matches('/'))
            .filter(|id| !id.is_empty())
            .map(|id| format!("/{id}/"));
        let mut events = self.history.read().await.map_err(|error| {
            ErrorResponse::unavailable(format!("the past events cannot be read: {error}"))
        })?;
        events.retain(|event| {
            since.is_none_or(|since| since <= event.timestamp)
                && until.is_none_or(|until| event.timestamp <= until)
                && path.as_ref().is_none_or(|path| {
                    event.apps.iter().any(|app| format!("{app}/").starts_with(path))
                })
        });
        Ok(reply::answer(ListPastEvents, PastEventList { events }))
    }
}
