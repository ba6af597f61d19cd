//! The state and the addresses of apps, as the scheduler reports them.

use crate::commands::api::{ApiClient, ErrorResponse, query_value};
use crate::render::{count, one_line};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// With more apps, the query could exceed its limit, so all apps are read.
const MAX_IDS: usize = 20;

#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AppStatus {
    pub id: String,
    /// `None` while a removed app still has instances.
    pub version: Option<String>,
    pub state: String,
    pub wanted: usize,
    /// The number of instances that a deployment waits for, if it may be less than `wanted`.
    pub required: Option<usize>,
    pub scaling: Option<Scaling>,
    pub running: usize,
    /// `None` without health checks.
    pub healthy: Option<usize>,
    pub stopping: usize,
    /// Instances of the current configuration that run, and pass their health checks.
    pub ready: usize,
    pub cpus: f64,
    pub mem: f64,
    pub image: Option<String>,
    /// The names of the containers of a pod.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<String>,
    pub deployment: Option<String>,
    /// If only other apps keep the deployment from ending: the first of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocked_by: Vec<String>,
    pub waiting: Option<String>,
    pub problem: Option<Problem>,
    pub last_failure: Option<Failure>,
    /// When the deployment is rolled back, unless it finishes.
    pub deadline: Option<String>,
    /// The rollback that has made the current version.
    pub rollback: Option<Rollback>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instances: Option<Vec<Instance>>,
}

/// The labels for autoscaling and priorities, and the current demand.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Scaling {
    pub metric: Option<String>,
    pub min: u32,
    pub max: Option<u32>,
    pub target: Option<f64>,
    pub unit: String,
    pub priority: i32,
    pub preemptible: bool,
    pub paused: bool,
    pub demand: Option<f64>,
    pub problem: Option<String>,
    pub falls_in_seconds: Option<u64>,
}

#[derive(Debug, Clone, Default, Deserialize, Serialize)]
pub struct Problem {
    pub kind: String,
    pub cause: String,
    /// The deployment that the problem blocks.
    pub deployment: Option<String>,
}

#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    pub task_id: String,
    pub host: String,
    pub message: String,
    pub timestamp: String,
    pub version: String,
}

/// A deployment that has missed its deadline.
#[derive(Debug, Clone, Deserialize, Serialize)]
pub struct Rollback {
    pub version: String,
    pub timestamp: String,
    pub reason: String,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
pub struct Instance {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    pub id: String,
    pub host: String,
    pub ports: Vec<u16>,
    pub state: String,
    pub outdated: bool,
    pub version: String,
    pub seconds: f64,
    /// It runs, but has not passed the scheduler's start check.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<Container>,
}

/// A container in an instance of a pod.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub struct Container {
    pub name: String,
    /// Such as `TASK_RUNNING`.
    pub state: String,
    pub healthy: Option<bool>,
}

impl Container {
    /// The state in the words for instances.
    pub fn condition(&self) -> String {
        match (self.state.as_str(), self.healthy) {
            ("TASK_RUNNING", Some(true)) => "healthy".to_owned(),
            ("TASK_RUNNING", Some(false)) => "unhealthy".to_owned(),
            (state, _) => state.trim_start_matches("TASK_").to_lowercase(),
        }
    }
}

#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Addresses {
    pub urls: Vec<String>,
    pub names: Vec<String>,
    /// About labels without effect.
    pub warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Apps<T> {
    apps: T,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    Counts,
    Instances,
}

/// At least the apps with these paths, and those in groups with these paths. No path selects all.
pub async fn read(
    client: &ApiClient,
    paths: &[&str],
    detail: Detail,
) -> anyhow::Result<Vec<AppStatus>> {
    let mut url = format!("/mesoform/overview?instances={}", detail == Detail::Instances);
    if paths.len() <= MAX_IDS {
        url.extend(paths.iter().map(|path| format!("&id={}", query_value(path))));
    }
    Ok(client.get::<Apps<_>>(&url).await?.apps)
}

/// Why the deployment of this version was rolled back, if it was.
pub async fn rollback_reason(client: &ApiClient, version: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Rollbacks {
        rollbacks: Vec<Rollback>,
    }
    let Rollbacks { rollbacks } = client.get("/mesoform/rollbacks").await.ok()?;
    rollbacks.into_iter().find(|it| it.version == version).map(|it| it.reason)
}

/// By app. Empty if the scheduler's version has no addresses.
pub async fn addresses(client: &ApiClient) -> anyhow::Result<BTreeMap<String, Addresses>> {
    match client.get::<Apps<_>>("/mesoform/addresses").await {
        Ok(answer) => Ok(answer.apps),
        Err(error) if error.downcast_ref().is_some_and(|it: &ErrorResponse| it.status == 404) => {
            Ok(BTreeMap::new())
        }
        Err(error) => Err(error),
    }
}

impl AppStatus {
    pub fn instances(&self) -> &[Instance] {
        self.instances.as_deref().unwrap_or_default()
    }

    pub fn is_autoscaled(&self) -> bool {
        self.scaling.as_ref().is_some_and(|scaling| scaling.metric.is_some())
    }

    /// For example `2 of 3 instances healthy`.
    pub fn readiness(&self) -> String {
        let state = if self.healthy.is_some() { "healthy" } else { "running" };
        format!("{} of {} {state}", self.ready, count(self.wanted, "instance"))
    }

    /// Why the app does not run as it is defined.
    pub fn trouble(&self) -> Option<&str> {
        self.problem.as_ref().map(|problem| problem.cause.as_str()).or(self.waiting.as_deref())
    }
}

impl Instance {
    /// The host, with the ports if there are any.
    pub fn address(&self) -> String {
        let ports: Vec<String> = self.ports.iter().map(u16::to_string).collect();
        match ports.is_empty() {
            true => self.host.clone(),
            false => format!("{}:{}", self.host, ports.join(",")),
        }
    }
}

/// The start of the UUID in the id of a task.
pub fn short_name(task: &str) -> String {
    let uuid = task.rsplit_once(".instance-").map_or(task, |(_, uuid)| uuid);
    one_line(uuid).chars().take(8).collect()
}

/// An indented line with a name and a value; nothing for an empty value.
pub fn field(name: &str, value: &str) -> String {
    match value.is_empty() {
        true => String::new(),
        false => format!("  {name:<13} {}\n", one_line(value)),
    }
}

/// Why the app does not run, and its warnings, each with its label.
pub fn remarks<'a>(
    app: &'a AppStatus,
    addresses: &'a Addresses,
) -> impl Iterator<Item = (&'static str, &'a str)> {
    let label = if app.problem.is_some() { "wrong:" } else { "waiting:" };
    let warnings = addresses.warnings.iter().map(|warning| ("warning:", warning.as_str()));
    let scaling = app.scaling.as_ref().and_then(Scaling::remark);
    app.trouble().map(|trouble| (label, trouble)).into_iter().chain(scaling).chain(warnings)
}

impl Addresses {
    pub fn fields(&self) -> String {
        field("URL", &self.urls.join("  ")) + &field("names", &self.names.join("  "))
    }
}
