//! Measures what the host and each app really use, and remembers the last day.

mod ring;

use super::process_times::ProcessTimes;
use super::{Api, statistics};
use crate::host;
use crate::view::{TaskView, View};
use axum::Json;
use axum::extract::{Query, State};
use mesoform_api::Timestamp;
use mesoform_api::monitoring::Load;
use mesoform_streams::load::{AgentLoad, LoadQuery};
use nix::sys::statvfs::statvfs;
use serde_json::Value;
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;

const INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct Loads {
    latest: AgentLoad,
    rings: ring::Rings,
}

/// The CPU times at a measurement.
struct Counters {
    at: Instant,
    /// Busy and all ticks.
    host: (u64, u64),
    /// Seconds, by task.
    tasks: BTreeMap<String, f64>,
}

pub async fn show(State(api): State<Arc<Api>>, Query(query): Query<LoadQuery>) -> Json<AgentLoad> {
    let loads = api.loads.borrow();
    let day = query.day.map(|name| loads.rings.day(&name)).unwrap_or_default();
    Json(AgentLoad { day, ..loads.latest.clone() })
}

/// Never returns.
pub async fn keep_measuring(api: Api) {
    let mut counters = None;
    loop {
        let is_first = counters.is_none();
        if let Ok(view) = api.view().await {
            let (before, folder) = (counters.take(), api.paths.volumes());
            if let Ok((latest, after)) =
                spawn_blocking(move || measure(&view, &folder, before)).await
            {
                counters = Some(after);
                api.loads.send_modify(|loads| {
                    loads.rings.add(&latest.now, Timestamp::now());
                    loads.latest = latest;
                });
            }
        }
        tokio::time::sleep(if is_first { INTERVAL / 10 } else { INTERVAL }).await;
    }
}

/// The first measurement only reads the counters.
fn measure(view: &View, volumes: &Path, before: Option<Counters>) -> (AgentLoad, Counters) {
    let statistics = statistics::of(view);
    let entries = statistics.as_array().into_iter().flatten();
    let tasks = entries.filter_map(|it| Some((it["source"].as_str()?, &it["statistics"])));
    let seconds = tasks.clone().map(|(id, fields)| {
        (id.to_owned(), statistics::CPU_TIMES.iter().filter_map(|name| fields[name].as_f64()).sum())
    });
    let after = Counters { at: Instant::now(), host: host_ticks(), tasks: seconds.collect() };
    let Some(before) = before else { return (AgentLoad::default(), after) };

    let (mut used, capacity) = host_load(volumes);
    let (busy, all) =
        (after.host.0.saturating_sub(before.host.0), after.host.1.saturating_sub(before.host.1));
    used.cpus = capacity.cpus * busy as f64 / all.max(1) as f64;
    let mut load =
        AgentLoad { capacity, now: [(String::new(), used)].into(), ..AgentLoad::default() };
    let mut add = |app: Option<(&str, &str)>, part: Load| {
        if let Some((app, _)) = app.filter(|(app, _)| !app.is_empty()) {
            *load.now.entry(app.to_owned()).or_default() += part;
        }
    };
    let processes: LazyCell<ProcessTimes> = LazyCell::new(ProcessTimes::read);
    for (id, fields) in tasks {
        let [earlier, later] =
            [&before, &after].map(|it| it.tasks.get(id).copied().unwrap_or_default());
        let cpus = (later - earlier).max(0.0) / (after.at - before.at).as_secs_f64();
        let memory_bytes = memory_of(view, id, fields, &processes);
        add(id.rsplit_once(".instance-"), Load { cpus, memory_bytes, disk_bytes: 0 });
    }
    for (id, disk_bytes) in view.volume_usage.iter().filter_map(|it| Some((&it.id, it.used_bytes?)))
    {
        add(id.split_once('#'), Load { disk_bytes, ..Load::default() });
        load.volumes.insert(id.clone(), disk_bytes);
    }
    (load, after)
}

/// The memory of each running task in bytes, without the page cache.
pub fn memory_of_tasks(view: &View) -> Vec<(&TaskView, u64)> {
    let statistics = statistics::of(view);
    let processes: LazyCell<ProcessTimes> = LazyCell::new(ProcessTimes::read);
    let running = view.executors().filter(|task| !task.state.is_terminal());
    let entries = running.zip(statistics.as_array().into_iter().flatten());
    entries
        .map(|(task, entry)| {
            (task, memory_of(view, task.executor_id(), &entry["statistics"], &processes))
        })
        .collect()
}

/// `fields` are the statistics of the task `id`. They lack its memory if it has no cgroup.
fn memory_of(view: &View, id: &str, fields: &Value, processes: &LazyCell<ProcessTimes>) -> u64 {
    let without_cgroup = || {
        let task = view
            .tasks
            .iter()
            .find(|task| task.key.task.as_str() == id && !task.state.is_terminal())?;
        Some(processes.memory_of_tree(task.pid?))
    };
    fields["mem_rss_bytes"].as_u64().or_else(without_cgroup).unwrap_or_default()
}

/// The value of `name`, with its colon, in the text of `/proc/meminfo`.
pub fn meminfo_bytes(meminfo: &str, name: &str) -> u64 {
    let kib = meminfo.split_whitespace().skip_while(|word| *word != name).nth(1);
    kib.and_then(|kib| kib.parse::<u64>().ok()).unwrap_or_default() << 10
}

/// The first line of `/proc/stat`: user, nice, system, idle, iowait, irq, softirq, steal.
fn host_ticks() -> (u64, u64) {
    let text = std::fs::read_to_string("/proc/stat").unwrap_or_default();
    let ticks = text.split_whitespace().skip(1).take(8).filter_map(|word| word.parse::<u64>().ok());
    let all: u64 = ticks.clone().sum();
    (all - ticks.skip(3).take(2).sum::<u64>(), all)
}

/// The used memory and disk, and the capacity. The disk is that of `volumes`, which may not exist yet.
fn host_load(volumes: &Path) -> (Load, Load) {
    let meminfo = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let [memory, available] =
        ["MemTotal:", "MemAvailable:"].map(|name| meminfo_bytes(&meminfo, name));
    // As in `df`, the blocks that are reserved for root do not count.
    let [disk, free] =
        volumes.ancestors().find_map(|dir| statvfs(dir).ok()).map_or([0; 2], |stat| {
            [stat.blocks().saturating_sub(stat.blocks_free()), stat.blocks_available()]
                .map(|blocks| blocks.saturating_mul(stat.fragment_size()))
        });
    (
        Load { cpus: 0.0, memory_bytes: memory.saturating_sub(available), disk_bytes: disk },
        Load {
            cpus: host::cores().unwrap_or(1.0),
            memory_bytes: memory,
            disk_bytes: disk.saturating_add(free),
        },
    )
}
