//! Tells the leading scheduler about the problems that only this host can see.

use crate::privacy::Guard;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::OverlayFindings;
use mesoform_problems::rules::{MIN_CRASHES, is_crash_loop};
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(10);
/// With the kind of the problem that the leader finds while the service is down.
const SERVICES: [(&str, Kind); 6] = [
    ("quorum", Kind::Voter),
    ("master", Kind::Master),
    ("scheduler", Kind::Scheduler),
    ("balancer", Kind::Balancer),
    ("dns", Kind::Dns),
    ("overlay", Kind::OverlayService),
];

/// Of one service.
#[derive(Default)]
struct Crashes {
    /// The counter of systemd at the last check.
    restarts: Option<u32>,
    /// When the last ones were noticed, oldest first.
    times: VecDeque<Instant>,
}

/// Never returns.
pub async fn report(problems: watch::Sender<Vec<Problem>>, guard: Guard, has_overlay: bool) {
    let (mut earlier, mut crashes) = (Vec::<Problem>::new(), SERVICES.map(|_| Crashes::default()));
    loop {
        // The leader would hear of a lost connection to itself only after its end.
        let of_privacy = guard.status().problem.filter(|problem| problem.kind != Kind::Agent);
        let (mut loops, mut found) = (Vec::new(), Vec::from_iter(of_privacy));
        let units = show_units().await.unwrap_or_default();
        for (((service, kind), unit), crashes) in
            SERVICES.into_iter().zip(units.split("\n\n")).zip(&mut crashes)
        {
            let restarts = value(unit, "NRestarts=").and_then(|count| count.parse().ok());
            if restarts.is_some_and(|count| crashes.is_loop(count, Instant::now())) {
                loops.push(crash_loop(service, kind));
            } else if has_overlay && kind == Kind::OverlayService {
                found.extend(overlay_problem(unit));
            }
        }
        // A single check may coincide with a restart.
        let before = std::mem::replace(&mut earlier, found.clone());
        found.retain(|problem| before.iter().any(|old| old.subject == problem.subject));
        problems.send_replace([loops, found].concat());
        sleep(INTERVAL).await;
    }
}

async fn show_units() -> Option<String> {
    let mut command = Command::new("systemctl");
    command.args(["show", "--property=ActiveState,NRestarts"]).kill_on_drop(true);
    command.args(SERVICES.map(|(name, _)| format!("mesoform-{name}.service")));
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
    let problem = Problem::new(Kind::AgentReport, "overlay", cause, "`mesoform up` starts it");
    Some(Problem { replaces: Some(Kind::OverlayService), ..problem })
}

fn crash_loop(service: &str, kind: Kind) -> Problem {
    let problem = Problem::new(
        Kind::AgentReport,
        &format!("crashes {service}"),
        format!("the {service} crashes in a loop"),
        format!("`mesoform logs {service}` has the cause"),
    );
    Problem { replaces: Some(kind), ..problem }
}

impl Crashes {
    fn is_loop(&mut self, restarts: u32, now: Instant) -> bool {
        let before = self.restarts.replace(restarts).unwrap_or(restarts);
        // An operator's restart resets the counter.
        if restarts < before {
            self.times.clear();
        }
        for _ in 0..restarts.saturating_sub(before).min(MIN_CRASHES) {
            self.times.push_back(now);
        }
        self.times.drain(..self.times.len().saturating_sub(MIN_CRASHES as usize));
        is_crash_loop(&Vec::from_iter(self.times.iter().map(|time| now - *time)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fast_loop_ends_soon_and_a_slow_one_is_found() {
        let loops = |counts: &[u32]| {
            let (mut crashes, start) = (Crashes::default(), Instant::now());
            let check = |(count, step)| crashes.is_loop(count, start + INTERVAL * step);
            String::from_iter(
                counts.iter().copied().zip(0..).map(check).map(|is| if is { 'L' } else { '-' }),
            )
        };
        assert_eq!(loops(&[7, 7, 14, 21, 21, 21]), "--LLL-");
        assert_eq!(loops(&[0, 1, 1, 2, 2, 3, 3, 3, 3, 3]), "-----LLLL-");
        assert_eq!(loops(&[0, 5, 0]), "-L-");
    }
}
