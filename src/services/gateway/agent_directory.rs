use crate::error::ApiError;
use crate::leader_client::LeaderClient;
use mesoform_api::agents::AgentRow;
use mesoform_api::routes::ListAgents;
use mesoform_api::{MAX_LIMIT, Page, Route as _};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How long the master's answer about an agent is used without asking again.
const MAX_AGE: Duration = Duration::from_secs(5);

/// The agents that the leading master knows. While no master answers, the last answers are used, so that logs stay
/// readable. [`AgentRow::drained`] is not set. Clones share their state.
#[derive(Debug, Clone)]
pub struct AgentDirectory {
    masters: LeaderClient,
    /// By id, with the time of the answer.
    known: Arc<Mutex<BTreeMap<String, (Instant, AgentRow)>>>,
}

impl AgentDirectory {
    pub(crate) fn new(masters: LeaderClient) -> Self {
        Self { masters, known: Arc::default() }
    }

    /// The agent with this id or host name.
    /// # Errors
    /// There is no such agent, or no master answers and the agent was never looked up.
    pub async fn find(&self, id: &str) -> Result<AgentRow, ApiError> {
        let known = self.known().get(id).cloned();
        if let Some((_, agent)) = known.as_ref().filter(|(at, _)| at.elapsed() < MAX_AGE) {
            return Ok(agent.clone());
        }
        let encoded = utf8_percent_encode(id, NON_ALPHANUMERIC).to_string();
        match self
            .masters
            .get_json(&format!("{}/{encoded}?without_drained=true", ListAgents::PATH))
            .await
        {
            Ok(agent) => Ok(self.remember(agent)),
            Err(error) if error.status.is_server_error() => {
                known.map(|(_, agent)| self.remember(agent)).ok_or(error)
            }
            Err(error) => {
                self.known().remove(id);
                Err(error)
            }
        }
    }

    /// All agents.
    /// # Errors
    /// No master answers, and no agent was ever looked up.
    pub async fn all(&self) -> Result<Vec<AgentRow>, ApiError> {
        let started = Instant::now();
        match self.read_all().await {
            Ok(agents) => {
                self.known().retain(|_, (at, _)| *at >= started);
                Ok(agents)
            }
            Err(error) => {
                let known: Vec<_> = self.known().values().map(|(_, agent)| agent.clone()).collect();
                if known.is_empty() { Err(error) } else { Ok(known) }
            }
        }
    }

    async fn read_all(&self) -> Result<Vec<AgentRow>, ApiError> {
        let mut agents = Vec::new();
        loop {
            let offset = agents.len();
            let target = format!(
                "{}?without_drained=true&limit={MAX_LIMIT}&offset={offset}",
                ListAgents::PATH
            );
            let page: Page<AgentRow> = self.masters.get_json(&target).await?;
            agents.extend(page.items.into_iter().map(|agent| self.remember(agent)));
            if agents.len() == offset || agents.len() >= page.total {
                return Ok(agents);
            }
        }
    }

    fn remember(&self, mut agent: AgentRow) -> AgentRow {
        let mut known = self.known();
        // A new master learns the address only when the agent registers again.
        if agent.address.is_none() {
            agent.address = known.get(&agent.id).and_then(|(_, earlier)| earlier.address.clone());
        }
        known.insert(agent.id.clone(), (Instant::now(), agent.clone()));
        agent
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<String, (Instant, AgentRow)>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
