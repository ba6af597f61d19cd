//! Collects the load from the agents, only while a client asks for it.

use super::Monitoring;
use crate::api::reply::{self, HandlerResult};
use crate::api::request::{ApiRequest, app_id};
use crate::model::AppId;
use futures::{StreamExt as _, stream};
use mesoform_api::agents::{AgentRow, AgentState};
use mesoform_api::monitoring::{HostLoad, Load, LoadPoint, LoadReport};
use mesoform_api::routes::ShowLoad;
use mesoform_gateway::client::get_json;
use mesoform_streams::load::{AgentLoad, LOAD_PATH};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

const CONCURRENCY: usize = 32;
const AGENT_TIMEOUT: Duration = Duration::from_secs(2);
const TOTAL_TIMEOUT: Duration = Duration::from_secs(4);

impl Monitoring {
    pub(in crate::api) async fn show_load(&self, request: &ApiRequest) -> HandlerResult {
        let app = request.param("app").map(|id| app_id(&[id])).transpose()?;
        let name = app.map(|app| app.safe_path()).unwrap_or_default();
        let agents = match request.param("host") {
            Some(host) => vec![self.gateway.agents().find(host).await?],
            None => self.gateway.agents().all().await?,
        };
        let (mut report, mut day) = (LoadReport::default(), BTreeMap::<_, Load>::new());
        for (host, load) in self.read_loads(agents, &format!("day={name}")).await {
            let Some(load) = load else {
                report.missing.push(host);
                continue;
            };
            report.capacity += load.capacity;
            if let Some(now) = load.now.get(&name) {
                *report.now.get_or_insert_default() += *now;
                report.hosts.insert(host, HostLoad { now: *now, capacity: load.capacity });
            }
            if name.is_empty() {
                for (path, now) in load.now.iter().filter(|(path, _)| !path.is_empty()) {
                    if let Some(app) = AppId::from_safe_path(path) {
                        *report.apps.entry(app.to_string()).or_default() += *now;
                    }
                }
            }
            load.day.iter().for_each(|point| *day.entry(point.time).or_default() += point.load);
        }
        report.day = day.into_iter().map(|(time, load)| LoadPoint { time, load }).collect();
        Ok(reply::answer(ShowLoad, report))
    }

    /// By host, without the unreachable agents.
    pub(super) async fn read_loads(
        &self,
        mut agents: Vec<AgentRow>,
        query: &str,
    ) -> BTreeMap<String, Option<AgentLoad>> {
        agents.retain(|agent| agent.state != AgentState::Unreachable);
        let (target, deadline) = (&format!("{LOAD_PATH}?{query}"), Instant::now() + TOTAL_TIMEOUT);
        let read = |AgentRow { host, address, .. }| async move {
            let read =
                async { get_json(&self.agent_client, &address?, target, AGENT_TIMEOUT).await.ok() };
            (host, timeout_at(deadline, read).await.ok().flatten())
        };
        stream::iter(agents).map(read).buffer_unordered(CONCURRENCY).collect().await
    }
}
