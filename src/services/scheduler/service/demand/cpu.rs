//! The CPU time that instances use, from the statistics of their agents.

use super::{Reporter, every, metrics};
use crate::core::{Demand, Measurement, View};
use crate::model::{AppId, Instance, InstanceId, Metric, Timestamp};
use futures::{StreamExt as _, stream};
use mesoform_gateway::{AgentDirectory, client};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(2);
const CONCURRENCY: usize = 64;
/// Many programs are busy while they start. Counting that would start ever more instances.
const WARM_UP_SECONDS: f64 = 10.0;

/// An entry of an agent's `/monitor/statistics`.
#[derive(Deserialize)]
struct Executor {
    /// The id of its task.
    executor_id: String,
    statistics: Statistics,
}

#[derive(Deserialize)]
struct Statistics {
    timestamp: f64,
    cpus_user_time_secs: Option<f64>,
    cpus_system_time_secs: Option<f64>,
}

/// Both in seconds.
#[derive(Debug, Clone, Copy)]
struct CpuTime {
    at: f64,
    used: f64,
}

/// The times of the instances on each agent, or why it cannot be read, by the agent's id.
type Readings = BTreeMap<String, Result<BTreeMap<InstanceId, CpuTime>, String>>;

pub async fn run(reporter: &Reporter, agents: &AgentDirectory, client: &reqwest::Client) {
    let (mut ticks, mut before) = (every(INTERVAL), Readings::new());
    loop {
        ticks.tick().await;
        let view = reporter.view();
        let apps = metrics(&view).filter(|(_, metric)| **metric == Metric::Cpu);
        let apps: Vec<AppId> = apps.map(|(id, _)| id.clone()).collect();
        let instances = apps.iter().flat_map(|id| view.state.instances_of(id));
        let ids: BTreeSet<String> = instances.map(|it| it.agent_id.clone()).collect();
        let reads = stream::iter(ids).map(|id| read(agents, client, id));
        let after: Readings = reads.buffer_unordered(CONCURRENCY).collect().await;
        let demands = apps.into_iter().map(|id| {
            let measurement = measure(&view, &id, [&before, &after], Timestamp::now());
            (id, Demand::Measured(measurement))
        });
        let demands = demands.collect();
        reporter.send(demands).await;
        before = after;
    }
}

async fn read(
    agents: &AgentDirectory,
    client: &reqwest::Client,
    id: String,
) -> (String, Result<BTreeMap<InstanceId, CpuTime>, String>) {
    let executors = async {
        let agent = agents.find(&id).await.map_err(|error| error.message)?;
        let address = agent.address.ok_or("it is not connected to the master")?;
        client::get_json::<Vec<Executor>>(client, &address, "/monitor/statistics", TIMEOUT).await
    };
    let times = executors.await.map(cpu_times);
    (id, times)
}

/// The tasks of a pod are added up.
fn cpu_times(executors: Vec<Executor>) -> BTreeMap<InstanceId, CpuTime> {
    let mut times = BTreeMap::new();
    for Executor { executor_id, statistics } in executors {
        let used = statistics.cpus_user_time_secs.zip(statistics.cpus_system_time_secs);
        if let (Some((id, _)), Some((user, system))) = (InstanceId::of_task(&executor_id), used) {
            let time = times.entry(id).or_insert(CpuTime { at: statistics.timestamp, used: 0.0 });
            time.used += user + system;
        }
    }
    times
}

/// The sum of the instances' use, each in percent of what it has reserved.
fn measure(view: &View, app: &AppId, readings: [&Readings; 2], now: Timestamp) -> Measurement {
    let (mut total, mut gap) = (None, None);
    for instance in view.state.instances_of(app).filter(|instance| instance.is_running()) {
        let reserved = view.state.launched_from(instance).map_or(1.0, |launched| launched.cpus);
        match used_cpus(instance, readings, now) {
            Ok(used) => *total.get_or_insert(0.0) += 100.0 * used / reserved,
            Err(cause) => gap = Some(cause),
        }
    }
    match (total, gap) {
        (Some(total), None) => Measurement::Complete(total),
        (Some(total), Some(cause)) => Measurement::AtLeast(total, cause),
        (None, cause) => {
            Measurement::Failed(cause.unwrap_or_else(|| "no instance runs".to_owned()))
        }
    }
}

fn used_cpus(instance: &Instance, readings: [&Readings; 2], now: Timestamp) -> Result<f64, String> {
    let host = &instance.host;
    if instance.started_at.is_none_or(|at| at.seconds_until(now) < WARM_UP_SECONDS) {
        return Err(format!("an instance on {host} has just started"));
    }
    let [before, after] = readings.map(|readings| match readings.get(&instance.agent_id) {
        Some(Ok(times)) => times.get(&instance.id).copied().ok_or_else(|| {
            format!("the agent on {host} does not know the CPU time of an instance")
        }),
        Some(Err(cause)) => Err(format!("the agent on {host} cannot be read: {cause}")),
        None => Err("the first measurement takes a few seconds".to_owned()),
    });
    let (after, before) = (after?, before?);
    let used = (after.used - before.used) / (after.at - before.at);
    let is_valid = after.at > before.at && after.used >= before.used && used.is_finite();
    is_valid.then_some(used).ok_or_else(|| format!("a clock or counter on {host} went backwards"))
}
