//! Reads the crashes of a service from systemd's journal.

use super::SERVICE_TIMEOUT;
use super::crashes::CrashHistory;
use super::systemd::UnitState;
use jiff::Timestamp;
use mesoform_cluster::Service;
use mesoform_cluster::report::{CrashLoop, RESTART_PENDING};
use mesoform_problems::rules::{CRASH_WINDOW, MIN_CRASHES};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

const MAX_ENTRIES: &str = "300";
/// The journal may receive the last output of a process before or after systemd's message about its end.
const OUTPUT_DELAY: Duration = Duration::from_secs(2);
/// A process that crashes this soon after a file was written may still have read the previous file.
const CHANGE_DELAY: Duration = Duration::from_secs(3);

/// The crash loop of a unit, if it is in one. `etc` is the folder with its settings and certificates.
pub async fn crash_loop(service: Service, state: &UnitState, etc: &Path) -> Option<CrashLoop> {
    let now = Timestamp::now();
    let is_stable = state.started_at.is_some_and(|at| age(at, now) > CRASH_WINDOW);
    if state.restarts < MIN_CRASHES || is_stable || state.active == "inactive" {
        return None;
    }
    let history = parse(&read(service).await.unwrap_or_default(), state.restarts, now);
    // A host may keep no journal.
    let is_loop = history.is_loop() || (history.ages.is_empty() && state.status == RESTART_PENDING);
    // New settings or a new certificate may have repaired the service, so only a later crash continues the loop.
    let files = [format!("{service}.yml"), format!("pki/{}.crt", service.role())];
    let file_age = |name| etc.join(name).metadata().ok()?.modified().ok()?.elapsed().ok();
    let change_age = files.into_iter().filter_map(file_age).min();
    let is_repaired = change_age
        .zip(history.ages.last())
        .is_some_and(|(change, crash)| change < *crash + CHANGE_DELAY);
    (is_loop && !is_repaired).then(|| history.into_loop())
}

async fn read(service: Service) -> Option<String> {
    let output = Command::new("journalctl")
        .args(["--no-pager", "--all", "--output", "json", "--lines", MAX_ENTRIES, "--unit"])
        .arg(service.unit())
        .kill_on_drop(true)
        .output();
    let output = tokio::time::timeout(SERVICE_TIMEOUT, output).await.ok()?.ok()?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Parses one JSON object per line, oldest first.
fn parse(text: &str, restarts: u32, now: Timestamp) -> CrashHistory {
    let mut history = CrashHistory { restarts, ..CrashHistory::default() };
    let mut output = Vec::new();
    for entry in text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        let micros = entry["__REALTIME_TIMESTAMP"].as_str().and_then(|micros| micros.parse().ok());
        let time = micros.and_then(|micros| Timestamp::from_microsecond(micros).ok());
        let (Some(time), Some(message)) = (time, entry["MESSAGE"].as_str()) else { continue };
        if entry["_PID"] != "1" {
            output.push((age(time, now), message.to_owned()));
        } else if let Some(exit) = exit_of(message) {
            history.ages.push(age(time, now));
            history.exit = Some(exit);
        }
    }
    let max_age = history.ages.last().map_or(Duration::MAX, |age| *age + OUTPUT_DELAY);
    let recent = output.into_iter().filter(|(age, _)| *age <= max_age);
    CrashHistory { output: recent.map(|(_, line)| line).collect(), ..history }
}

/// Translates `UNIT: Main process exited, code=killed, status=9/KILL`.
fn exit_of(message: &str) -> Option<String> {
    let (_, result) = message.split_once("Main process exited, code=")?;
    let (code, status) = result.split_once(", status=")?;
    let (number, name) = status.split_once('/')?;
    Some(match code {
        "exited" => format!("exited with code {number}"),
        _ => format!("was killed by SIG{name}"),
    })
}

fn age(time: Timestamp, now: Timestamp) -> Duration {
    Duration::try_from(now.duration_since(time)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn history(entries: &[(i64, &str, &str)]) -> CrashHistory {
        let line = |(second, pid, message): &(i64, &str, &str)| {
            let time = (second * 1_000_000).to_string();
            json!({ "__REALTIME_TIMESTAMP": time, "_PID": pid, "MESSAGE": message }).to_string()
        };
        let text = entries.iter().map(line).collect::<Vec<_>>().join("\n");
        parse(&format!("-- No entries --\n{text}"), 37, Timestamp::from_second(100).unwrap())
    }

    #[test]
    fn last_exit_and_its_error_are_read() {
        let failed = "mesoform-master.service: Main process exited, code=exited, status=1/FAILURE";
        let killed = "mesoform-master.service: Main process exited, code=killed, status=9/KILL";
        let mut entries = vec![
            (90, "1", failed),
            (91, "1", failed),
            (92, "1", failed),
            (92, "7", "mesoform: no"),
        ];
        assert!(history(&entries).is_loop());
        let found = history(&entries).into_loop();
        assert_eq!(
            (found.exit.unwrap(), found.error.unwrap()),
            ("exited with code 1".into(), "no".into())
        );
        entries.push((99, "1", killed));
        let found = history(&entries).into_loop();
        assert_eq!((found.exit.unwrap(), found.error), ("was killed by SIGKILL".into(), None));
    }
}
