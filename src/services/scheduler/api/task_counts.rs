//! Numbers of tasks, and the statistics of `embed=apps.taskStats`.

use crate::core::View;
use crate::model::{AppDefinition, Instance, Timestamp, VersionInfo};
use mesoform_mesos::TaskState;
use serde_json::{Map, Value, json};
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

/// Tasks without health checks or without a result yet are neither healthy nor unhealthy.
#[derive(Debug, Default)]
pub struct TaskCounts {
    pub staged: usize,
    pub running: usize,
    pub healthy: usize,
    pub unhealthy: usize,
}

impl TaskCounts {
    pub fn of<'a>(view: &View, instances: impl IntoIterator<Item = &'a Arc<Instance>>) -> Self {
        let mut counts = Self::default();
        for instance in instances {
            counts.staged += usize::from(is_staged(instance));
            counts.running += usize::from(is_running(view, instance));
            let results = view.health.get(&instance.app);
            let Some(checks) = results.and_then(|results| results.get(&instance.id)) else {
                continue;
            };
            let is_healthy = checks.iter().all(|check| check.alive == Some(true));
            let is_unhealthy = checks.iter().any(|check| check.alive == Some(false));
            counts.healthy += usize::from(is_healthy);
            counts.unhealthy += usize::from(is_unhealthy);
        }
        counts
    }
}

/// Statistics about the tasks of `app`, grouped by the version that they were launched from. Empty
/// groups are left out.
pub fn task_stats(view: &View, app: &AppDefinition, now: Timestamp) -> Value {
    let VersionInfo { last_scaling_at, last_config_change_at } = app.version_info;
    let groups = [
        ("startedAfterLastScaling", (Bound::Included(last_scaling_at), Bound::Unbounded)),
        ("withLatestConfig", (Bound::Included(last_config_change_at), Bound::Unbounded)),
        ("withOutdatedConfig", (Bound::Unbounded, Bound::Excluded(last_config_change_at))),
        ("totalSummary", (Bound::Unbounded, Bound::Unbounded)),
    ];
    let mut stats = Map::new();
    for (name, versions) in groups {
        let all = view.state.instances_of(&app.id);
        let tasks: Vec<&Arc<Instance>> = all.filter(|i| versions.contains(&i.version)).collect();
        if !tasks.is_empty() {
            stats.insert(name.to_owned(), json!({ "stats": group_stats(view, &tasks, now) }));
        }
    }
    stats.into()
}

fn group_stats(view: &View, tasks: &[&Arc<Instance>], now: Timestamp) -> Value {
    let counts = TaskCounts::of(view, tasks.iter().copied());
    let mut stats = json!({ "counts": {
        "staged": counts.staged,
        "running": counts.running,
        "healthy": counts.healthy,
        "unhealthy": counts.unhealthy,
    } });
    let running = tasks.iter().filter(|task| is_running(view, task));
    let mut ages: Vec<f64> =
        running.filter_map(|task| Some(task.started_at?.seconds_until(now))).collect();
    ages.sort_by(f64::total_cmp);
    if let Some(median) = ages.get(ages.len() / 2) {
        let average = ages.iter().sum::<f64>() / ages.len() as f64;
        stats["lifeTime"] = json!({ "averageSeconds": average, "medianSeconds": median });
    }
    stats
}

pub fn is_staged(instance: &Instance) -> bool {
    matches!(instance.state, TaskState::Staging | TaskState::Starting)
}

pub fn is_running(view: &View, instance: &Instance) -> bool {
    view.state_of(instance) == TaskState::Running
}
