use super::Api;
use crate::master_connection::ConnectionState;
use crate::view::View;
use mesoform_api::status::{AgentStatus, ContainerEngine};
use std::collections::BTreeMap;

pub fn of(view: &View, api: &Api) -> AgentStatus {
    let (master, registration_error, fenced) = match &*api.connection.borrow() {
        ConnectionState::Registered { master } => (Some(master.clone()), None, false),
        ConnectionState::Searching { last_error } => (None, last_error.clone(), false),
        ConnectionState::Fenced { message } => (None, Some(message.clone()), true),
    };
    let mut tasks = BTreeMap::new();
    for task in &view.tasks {
        *tasks.entry(task.state.to_string()).or_default() += 1;
    }
    let privacy = api.guard.status();
    let mut findings = api.findings.borrow().clone();
    findings.extend(privacy.problem.clone());
    if let Some(feed) = &api.feed {
        findings.extend(feed.network_findings());
        let of_services = feed.problems.borrow().clone().into_iter();
        findings.extend(of_services.filter(|problem| problem.replaces.is_some()));
    }
    AgentStatus {
        hostname: api.info.hostname.clone(),
        agent_id: view.agent_id.as_ref().map(|id| id.as_str().to_owned()),
        registered: view.registered,
        master,
        registration_error,
        fenced,
        seen_revision: view.newest_leader.map_or(0, |leader| leader.revision),
        seen_quorum: view.newest_leader.map(|leader| leader.quorum.to_string()),
        engine: api.condition.borrow().engine().cloned().map(|engine| ContainerEngine {
            kind: engine.kind,
            version: engine.version,
            socket: engine.socket.display().to_string(),
        }),
        tasks,
        privacy_problem: privacy
            .problem
            .map(|problem| format!("{}; {}", problem.cause, problem.cure)),
        private_ports: privacy.ports,
        findings,
        pending_updates: view.tasks.iter().map(|task| task.pending_updates).sum(),
    }
}
