//! Watches the host's memory. A host without memory stalls and cannot report, so the warning must come before.

mod gauge;
mod source;

use crate::api::Api;
use crate::api::load::memory_of_tasks;
use crate::event::Event;
use crate::memory_kills::Kills;
use crate::task_owner::Owner;
use gauge::{Gauge, Level, MIB, Sample};
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use source::Source;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(1);
const KILL_INTERVAL: Duration = Duration::from_secs(5);
/// While memory is short, the tasks are measured this often.
const TASK_INTERVAL: Duration = Duration::from_secs(4);

/// The memory of each owner's tasks, in bytes.
type Usage = BTreeMap<Owner, u64>;

/// Keeps the finding of the kind `Memory` current. Never returns.
pub async fn watch_host(api: &Api) {
    let (mut gauge, mut usage, mut next_measurement) =
        (Gauge::default(), Usage::new(), Instant::now());
    let (source, mut shown) = (Source::of_this_host(), Sample::default());
    loop {
        let sample = source.sample();
        let level = gauge.add(sample, Instant::now());
        // After a kill, the finding still describes the shortage.
        let is_current = level.is_some_and(|level| gauge.is_current(level));
        if is_current {
            shown = sample;
        }
        if is_current && Instant::now() >= next_measurement {
            // The main loop may wait for the disk.
            if let Ok(Some(measured)) = timeout(INTERVAL, measure_tasks(api)).await {
                (usage, next_measurement) = (measured, Instant::now() + TASK_INTERVAL);
            }
        }
        publish(api, Kind::Memory, level.map(|level| shortage(level, shown, &usage)));
        sleep(INTERVAL).await;
    }
}

/// Keeps the findings of the kind `MemoryKill` current. Never returns.
pub async fn watch_kills(api: &Api, owns_host: bool) {
    let (mut kills, source) = (Kills::default(), owns_host.then(Source::of_this_host));
    loop {
        if let Ok(of_tasks) = api.ask(Event::MemoryKills).await {
            let counter = source.as_ref().and_then(Source::count_kills);
            let found = kills.findings(counter, of_tasks, Timestamp::now());
            publish(api, Kind::MemoryKill, found);
        }
        sleep(KILL_INTERVAL).await;
    }
}

/// Whether this module keeps the finding current.
pub fn is_about_memory(finding: &Problem) -> bool {
    [Kind::Memory, Kind::MemoryKill].contains(&finding.kind)
}

/// Does not wait for the other checks, which stall with the host.
fn publish(api: &Api, kind: Kind, found: impl IntoIterator<Item = Problem>) {
    api.findings.send_modify(|all| {
        all.retain(|finding| finding.kind != kind);
        all.extend(found);
        // The scheduler accepts only the first findings.
        all.sort_by_key(|finding| finding.kind != Kind::Memory);
    });
}

async fn measure_tasks(api: &Api) -> Option<Usage> {
    let view = api.view().await.ok()?;
    let measure = move || {
        let mut usage = Usage::new();
        for (task, bytes) in memory_of_tasks(&view) {
            *usage.entry(Owner::of(&task.info)).or_default() += bytes;
        }
        usage
    };
    spawn_blocking(measure).await.ok()
}

fn shortage(level: Level, sample: Sample, usage: &Usage) -> Problem {
    let state = match level {
        Level::Short => "memory is running short",
        Level::Exhausted => "memory has run out",
    };
    let (available, total) = (sample.available / MIB, sample.total / MIB);
    let mut cause = format!("{state}: {available} of {total} MiB are available");
    let largest = usage.iter().max_by_key(|(_, bytes)| **bytes);
    if let Some((owner, bytes)) = largest {
        cause += &format!("; the largest is {owner}, with {} MiB", bytes / MIB);
    }
    let used = sample.total.saturating_sub(sample.available);
    let are_tasks_the_cause = usage.values().sum::<u64>() >= used / 3;
    let cure = match largest {
        Some((owner, _)) if are_tasks_the_cause && owner.has_limit => {
            format!("add memory or a host, or lower its limit: {}", owner.setting())
        }
        Some((owner, _)) if are_tasks_the_cause => format!("give it a limit: {}", owner.setting()),
        _ => "`ps -eo rss,comm --sort=-rss | head` on that host names the largest programs".into(),
    };
    let problem = Problem::new(Kind::Memory, "", cause, cure)
        .with_apps(largest.and_then(|(owner, _)| owner.app()));
    match level {
        Level::Short => problem.into_warning(),
        Level::Exhausted => problem,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortage_names_the_largest_app_and_its_cure() {
        let sample = Sample { total: 700 * MIB, available: 80 * MIB, ..Sample::default() };
        let describe = |level, task_id, has_limit, mib: u64| {
            let database = (Owner::new("db.instance-2._app.1", true), 20 * MIB);
            let usage = [database, (Owner::new(task_id, has_limit), mib * MIB)].into();
            let Problem { cause, cure, warning, apps, .. } = shortage(level, sample, &usage);
            format!("{cause}\n  {cure}\n  warning: {warning}, apps: {apps:?}")
        };
        let texts = [
            describe(Level::Short, "shop_web.instance-1._app.1", false, 430),
            describe(Level::Exhausted, "JOB_report_17.instance-1._app.1", true, 430),
            describe(Level::Short, "spark-7", true, 30),
        ];
        insta::assert_snapshot!(texts.join("\n"), @r#"
        memory is running short: 80 of 700 MiB are available; the largest is the app /shop/web, with 430 MiB
          give it a limit: `mem_limit` in its Compose file, or `mem` in its app file
          warning: true, apps: ["/shop/web"]
        memory has run out: 80 of 700 MiB are available; the largest is the job report, with 430 MiB
          add memory or a host, or lower its limit: `mem` in its job file
          warning: false, apps: []
        memory is running short: 80 of 700 MiB are available; the largest is the task spark-7, with 30 MiB
          `ps -eo rss,comm --sort=-rss | head` on that host names the largest programs
          warning: true, apps: []
        "#);
    }
}
