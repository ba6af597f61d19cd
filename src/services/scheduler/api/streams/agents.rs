//! Requests to agents. Errors are causes for users, without the name of the agent.

use axum::body::Body;
use futures::{StreamExt as _, stream};
use http::{StatusCode, header};
use mesoform_api::agents::{AgentRow, AgentState, EngineReport};
use mesoform_errors::cause;
use mesoform_gateway::{AgentDirectory, client};
use mesoform_streams::agent::{
    Exec, FORWARD_PATH, Forward, FoundTask, LISTENERS_PATH, Listeners, MAX_WAIT, READ_PATH, Read,
    SEARCH_PATH, Search, TaskOutput,
};
use mesoform_streams::transfer::{self, OpenVolume};
use mesoform_streams::{exec, forward};
use reqwest::{RequestBuilder, Response, Upgraded};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);
/// The agent waits 2 s for its engine.
const PING_TIMEOUT: Duration = Duration::from_secs(4);
/// Time limit for a search on all agents together.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(4);
const MAX_CONCURRENT_SEARCHES: usize = 64;

#[derive(Clone)]
pub struct Agents {
    directory: AgentDirectory,
    client: reqwest::Client,
}

#[derive(Deserialize)]
struct ErrorBody {
    message: String,
}

impl Agents {
    pub fn new(directory: AgentDirectory, tls: &rustls::ClientConfig) -> reqwest::Result<Self> {
        // A search opens a connection to each agent, and few of them are used again.
        let client = mesoform_client::session_builder(tls, client::CONNECT_TIMEOUT)
            .pool_idle_timeout(REQUEST_TIMEOUT)
            .build()?;
        Ok(Self { directory, client })
    }

    /// Asks each agent that may be reachable. Only agents know ended tasks for sure: masters and
    /// schedulers forget them when the leader changes.
    pub async fn search(
        &self,
        search: &Search,
    ) -> Result<Vec<(AgentRow, Result<Vec<FoundTask>, String>)>, String> {
        let mut agents = self.directory.all().await.map_err(|error| error.message)?;
        agents.retain(|agent| agent.state != AgentState::Unreachable);
        let deadline = Instant::now() + SEARCH_TIMEOUT;
        let searches = agents.into_iter().map(|agent| async move {
            let found = timeout_at(deadline, self.call(&agent, SEARCH_PATH, search)).await;
            (agent, found.unwrap_or_else(|_| Err(no_answer(SEARCH_TIMEOUT))))
        });
        let searches: Vec<_> = searches.collect();
        Ok(stream::iter(searches).buffer_unordered(MAX_CONCURRENT_SEARCHES).collect().await)
    }

    pub async fn search_on(
        &self,
        agent_id: &str,
        search: &Search,
    ) -> Result<Vec<FoundTask>, String> {
        let agent = self.find(agent_id).await?;
        timeout(REQUEST_TIMEOUT, self.call(&agent, SEARCH_PATH, search))
            .await
            .map_err(|_| no_answer(REQUEST_TIMEOUT))?
    }

    pub async fn read(&self, agent_id: &str, read: &Read) -> Result<Vec<TaskOutput>, String> {
        let agent = self.find(agent_id).await?;
        let limit = REQUEST_TIMEOUT + if read.wait { MAX_WAIT } else { Duration::ZERO };
        timeout(limit, self.call(&agent, READ_PATH, read)).await.map_err(|_| no_answer(limit))?
    }

    pub async fn listeners(&self, agent_id: &str, task: &str) -> Result<Listeners, String> {
        let agent = self.find(agent_id).await?;
        let answer = timeout(REQUEST_TIMEOUT, self.call(&agent, LISTENERS_PATH, &task)).await;
        answer.map_err(|_| no_answer(REQUEST_TIMEOUT))?
    }

    /// Lets the agent pull an image that it lacks. Returns false if that goes on after some seconds.
    pub async fn pull(&self, agent_id: &str, image: &str) -> Result<bool, String> {
        self.ask_engine(agent_id, &[("image", image)]).await
    }

    /// The same for an image that no task needs yet. The agent removes it some time after the last request.
    pub async fn keep_spare(&self, agent_id: &str, image: &str) -> Result<bool, String> {
        self.ask_engine(agent_id, &[("image", image), ("pull", "spare")]).await
    }

    /// Only the agent's own statement counts. An agent that is older, or cannot be asked, must not block all updates.
    pub async fn is_engine_silent(&self, agent_id: &str) -> bool {
        let report = timeout(PING_TIMEOUT, self.engine_report(agent_id, &[("ping", "true")])).await;
        matches!(report, Ok(Ok(EngineReport { error: Some(_), .. })))
    }

    async fn engine_report(
        &self,
        agent_id: &str,
        query: &[(&str, &str)],
    ) -> Result<EngineReport, String> {
        let address =
            self.find(agent_id).await?.address.ok_or("it is not registered with the master")?;
        let mut url = client::url(&address, "/engine").map_err(|error| error.message)?;
        url.query_pairs_mut().extend_pairs(query);
        read_json(send(self.client.get(url).timeout(REQUEST_TIMEOUT), StatusCode::OK).await?).await
    }

    async fn ask_engine(&self, agent_id: &str, query: &[(&str, &str)]) -> Result<bool, String> {
        match self.engine_report(agent_id, query).await? {
            EngineReport { image: Some(_), .. } => Ok(true),
            EngineReport { error: Some(cause), .. } => Err(cause),
            _ => Ok(false),
        }
    }

    /// Starts a command, and returns the connection to its executor.
    pub async fn exec(&self, agent_id: &str, exec: &Exec) -> Result<Upgraded, String> {
        self.upgrade(agent_id, exec.path(), exec::PROTOCOL, exec).await
    }

    /// Returns a connection that the agent relays to a port of an instance.
    pub async fn forward(&self, agent_id: &str, request: &Forward) -> Result<Upgraded, String> {
        self.upgrade(agent_id, FORWARD_PATH, forward::PROTOCOL, request).await
    }

    pub async fn open_volume(
        &self,
        agent_id: &str,
        volume: &OpenVolume,
    ) -> Result<Upgraded, String> {
        self.upgrade(agent_id, transfer::VOLUME_PATH, transfer::PROTOCOL, volume).await
    }

    async fn upgrade(
        &self,
        agent_id: &str,
        path: &str,
        protocol: &str,
        body: &impl Serialize,
    ) -> Result<Upgraded, String> {
        let request = self.post(&self.find(agent_id).await?, path)?.json(body);
        let request =
            request.header(header::CONNECTION, "upgrade").header(header::UPGRADE, protocol);
        let start = async {
            let response = send(request, StatusCode::SWITCHING_PROTOCOLS).await?;
            response.upgrade().await.map_err(|error| cause(&error))
        };
        timeout(REQUEST_TIMEOUT, start).await.map_err(|_| no_answer(REQUEST_TIMEOUT))?
    }

    pub async fn all(&self) -> Vec<AgentRow> {
        self.directory.all().await.unwrap_or_default()
    }

    pub async fn find(&self, agent_id: &str) -> Result<AgentRow, String> {
        self.directory.find(agent_id).await.map_err(|error| error.message)
    }

    async fn call<T: DeserializeOwned>(
        &self,
        agent: &AgentRow,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, String> {
        read_json(send(self.post(agent, path)?.json(body), StatusCode::OK).await?).await
    }

    fn post(&self, agent: &AgentRow, path: &str) -> Result<RequestBuilder, String> {
        let address = agent.address.as_ref().ok_or("it is not registered with the master")?;
        Ok(self.client.post(client::url(address, path).map_err(|error| error.message)?))
    }
}

async fn send(request: RequestBuilder, expected: StatusCode) -> Result<Response, String> {
    let response = request.send().await.map_err(|error| cause(&error))?;
    Err(match response.status() {
        status if status == expected => return Ok(response),
        StatusCode::NOT_FOUND => "it has an older version; run `mesoform up`".to_owned(),
        status => {
            let body = read_json::<ErrorBody>(response).await;
            body.map_or_else(|_| format!("status {status}"), |body| body.message)
        }
    })
}

async fn read_json<T: DeserializeOwned>(response: Response) -> Result<T, String> {
    client::read_json(Body::from_stream(response.bytes_stream())).await
}

fn no_answer(limit: Duration) -> String {
    format!("no answer within {} s", limit.as_secs())
}
