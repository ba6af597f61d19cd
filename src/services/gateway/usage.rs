//! `/mesoform/usage`: the CPU time and memory of running tasks, collected from their agents.

use crate::agent_relay::STATISTICS;
use crate::client::get_json;
use crate::error::ApiError;
use crate::gateway::Gateway;
use futures::{StreamExt as _, stream};
use mesoform_api::Page;
use mesoform_api::cluster::{AgentError, TaskUsage, UsageList};
use mesoform_api::tasks::TaskRow;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The number of agents that are asked at the same time.
const CONCURRENCY: usize = 32;
/// Time limit for one agent.
const AGENT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for all agents together.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(5);

/// An entry of an agent's `/monitor/statistics`.
#[derive(Debug, Deserialize)]
struct Executor {
    framework_id: String,
    /// The id of the executor's task.
    executor_id: String,
    statistics: Statistics,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
struct Statistics {
    timestamp: Option<f64>,
    cpus_user_time_secs: Option<f64>,
    cpus_system_time_secs: Option<f64>,
    cpus_limit: Option<f64>,
    mem_rss_bytes: Option<u64>,
    mem_limit_bytes: Option<u64>,
}

/// The usage of the running tasks that match `query`, a query string of `/mesoform/tasks`.
pub async fn collect(gateway: &Gateway, query: Option<&str>) -> Result<UsageList, ApiError> {
    let is_fixed = |pair: &str| pair.starts_with("state=") || pair.starts_with("sort=");
    let pairs = query.unwrap_or_default().split('&').filter(|pair| !is_fixed(pair));
    let query = pairs.chain(["state=TASK_RUNNING", "sort=id"]).collect::<Vec<_>>().join("&");
    let Page { total, offset, items: tasks } = gateway.tasks(&query).await?;
    let mut by_agent: BTreeMap<String, Vec<TaskRow>> = BTreeMap::new();
    for task in tasks {
        by_agent.entry(task.agent_id.clone()).or_default().push(task);
    }
    let deadline = Instant::now() + TOTAL_TIMEOUT;
    let reads = stream::iter(by_agent).map(|(agent_id, tasks)| {
        read_agent(gateway.agent_client.clone(), agent_id, tasks, deadline)
    });
    let (mut items, mut errors) = (Vec::new(), Vec::new());
    let mut reads = reads.buffer_unordered(CONCURRENCY);
    while let Some((usages, error)) = reads.next().await {
        items.extend(usages);
        errors.extend(error);
    }
    items.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(UsageList { page: Page { total, offset, items }, errors })
}

/// The usage of `tasks`, which run on one agent. An agent is not trusted with the numbers of other agents' tasks.
async fn read_agent(
    client: reqwest::Client,
    agent_id: String,
    tasks: Vec<TaskRow>,
    deadline: Instant,
) -> (Vec<TaskUsage>, Option<AgentError>) {
    let read = async {
        let address = tasks.first().and_then(|task| task.agent_address.as_deref());
        let address = address.ok_or("it is not connected to the master")?;
        let read = get_json::<Vec<Executor>>(&client, address, STATISTICS, AGENT_TIMEOUT);
        timeout_at(deadline, read).await.map_err(|_| "other agents have taken too long")?
    };
    let (executors, error) = match read.await {
        Ok(executors) => (executors, None),
        Err(cause) => {
            let host = tasks.first().and_then(|task| task.host.as_ref()).unwrap_or(&agent_id);
            let message = format!("the agent on {host} cannot be read: {cause}");
            (Vec::new(), Some(AgentError { agent_id, message }))
        }
    };
    let usage = |task: TaskRow| {
        let executor = executors.iter().find(|executor| {
            executor.executor_id == task.id && executor.framework_id == task.framework_id
        });
        task_usage(task, executor.map(|executor| executor.statistics).unwrap_or_default())
    };
    (tasks.into_iter().map(usage).collect(), error)
}

fn task_usage(task: TaskRow, statistics: Statistics) -> TaskUsage {
    let cpu_times = statistics.cpus_user_time_secs.zip(statistics.cpus_system_time_secs);
    TaskUsage {
        id: task.id,
        agent_id: task.agent_id,
        host: task.host,
        timestamp: statistics.timestamp,
        cpu_seconds: cpu_times.map(|(user, system)| user + system),
        cpus_limit: statistics.cpus_limit,
        // Without the page cache, which grows up to the limit in any task that reads files.
        mem_bytes: statistics.mem_rss_bytes,
        mem_limit_bytes: statistics.mem_limit_bytes,
    }
}
