use super::Api;
use crate::master_connection::ConnectionState;
use crate::view::View;
use mesoform_mesos::TaskState;
use mesoform_mesos::agent_protocol::QuorumId;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// `GET /mesoform/status`.
#[derive(Debug, Serialize)]
pub struct Status<'a> {
    hostname: &'a str,
    agent_id: Option<&'a str>,
    registered: bool,
    /// `host:port` of the leading master.
    master: Option<String>,
    /// Why the agent is not registered. `trouble` is the released name of the JSON key.
    #[serde(rename = "trouble")]
    connection_error: Option<String>,
    /// Whether the masters reject the agent, since the agent has accepted messages from masters
    /// that use another quorum (the key-value store), or from a newer leader. This requires
    /// operator action.
    fenced: bool,
    /// The election revision of the newest leader whose messages the agent has accepted, and the id
    /// of the quorum that elected this leader. `seen_leadership` is the released name of the JSON
    /// key.
    #[serde(rename = "seen_leadership")]
    seen_revision: i64,
    seen_quorum: Option<QuorumId>,
    /// The container engine of the host.
    engine: Option<Engine>,
    /// The number of tasks in each state.
    tasks: BTreeMap<&'static str, usize>,
    /// The number of status updates that the framework has not acknowledged.
    pending_updates: usize,
}

#[derive(Debug, Serialize)]
struct Engine {
    /// `docker` or `podman`.
    kind: String,
    version: String,
    socket: PathBuf,
}

pub fn of<'a>(view: &'a View, api: &'a Api) -> Status<'a> {
    let (master, connection_error, fenced) = match &*api.connection.borrow() {
        ConnectionState::Registered { master } => (Some(master.clone()), None, false),
        ConnectionState::Searching { last_error } => (None, last_error.clone(), false),
        ConnectionState::Fenced { message } => (None, Some(message.clone()), true),
    };
    let mut tasks = BTreeMap::new();
    for task in &view.tasks {
        *tasks.entry(TaskState::as_str(task.state)).or_default() += 1;
    }
    Status {
        hostname: &api.info.hostname,
        agent_id: view.agent_id.as_ref().map(|id| id.as_str()),
        registered: view.registered,
        master,
        connection_error,
        fenced,
        seen_revision: view.newest_leader.map_or(0, |leader| leader.revision),
        seen_quorum: view.newest_leader.map(|leader| leader.quorum),
        engine: api.condition.borrow().engine().cloned().map(|engine| Engine {
            kind: engine.kind,
            version: engine.version,
            socket: engine.socket,
        }),
        tasks,
        pending_updates: view.tasks.iter().map(|task| task.pending_updates).sum(),
    }
}
