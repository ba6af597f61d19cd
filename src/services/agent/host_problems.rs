//! Tells the leading scheduler about the problems that only this host can see.

use crate::privacy::Guard;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::OverlayFindings;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(10);
const SERVICES: [&str; 6] = ["quorum", "master", "scheduler", "balancer", "dns", "overlay"];
/// This many restarts by systemd within so many checks are a crash loop.
const LOOP_RESTARTS: u32 = 3;
const LOOP_CHECKS: usize = 12;

/// The counters of systemd at the last checks, by service.
#[derive(Default)]
struct Restarts(BTreeMap<&'static str, VecDeque<u32>>);

/// Never returns.
pub async fn report(problems: watch::Sender<Vec<Problem>>, guard: Guard, has_overlay: bool) {
    let (mut earlier, mut restarts) = (Vec::<Problem>::new(), Restarts::default());
    // Crashes before the first check count, too.
    let units = show_units().await.unwrap_or_default();
    for (service, unit) in SERVICES.into_iter().zip(units.split("\n\n")) {
        restarts.problem(service, unit);
    }
    loop {
        sleep(INTERVAL).await;
        let (mut found, units) = (Vec::new(), show_units().await.unwrap_or_default());
        for (service, unit) in SERVICES.into_iter().zip(units.split("\n\n")) {
            found.extend(restarts.problem(service, unit));
            if has_overlay && service == "overlay" {
                found.extend(overlay_problem(unit));
            }
        }
        found.extend(guard.status().problem);
        // A single check may coincide with a restart.
        let before = std::mem::replace(&mut earlier, found.clone());
        found.retain(|problem| before.iter().any(|old| old.subject == problem.subject));
        problems.send_replace(found);
    }
}

async fn show_units() -> Option<String> {
    let mut command = Command::new("systemctl");
    command.args(["show", "--property=ActiveState,NRestarts"]).kill_on_drop(true);
    command.args(SERVICES.map(|name| format!("mesoform-{name}.service")));
    String::from_utf8(timeout(INTERVAL, command.output()).await.ok()?.ok()?.stdout).ok()
}

fn value<'a>(unit: &'a str, prefix: &str) -> Option<&'a str> {
    unit.lines().find_map(|line| line.strip_prefix(prefix))
}

/// A service that cannot start may name the cause itself.
fn overlay_problem(unit: &str) -> Option<Problem> {
    let state = value(unit, "ActiveState=")?;
    if state == "active" || !OverlayFindings::read().findings.is_empty() {
        return None;
    }
    let cause = format!("the overlay service is {state}");
    Some(Problem::new(Kind::AgentReport, "overlay", cause, "`mesoform up` starts it"))
}

impl Restarts {
    fn problem(&mut self, service: &'static str, unit: &str) -> Option<Problem> {
        let (count, counts) =
            (value(unit, "NRestarts=")?.parse().ok()?, self.0.entry(service).or_default());
        counts.push_front(count);
        counts.truncate(LOOP_CHECKS);
        (count - counts.iter().min()? >= LOOP_RESTARTS).then(|| {
            Problem::new(
                Kind::AgentReport,
                &format!("crashes {service}"),
                format!("the {service} crashes in a loop"),
                format!("`mesoform logs {service}` has the cause"),
            )
        })
    }
}
