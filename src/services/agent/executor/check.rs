//! Mesos' `check`: like a health check, but the framework gets the result, and the task is never killed.

use super::events::{Event, EventSender, Started};
use super::health::{Check, Finding, timing};
use mesoform_mesos::{HealthCheck, HealthCheckType, TaskInfo};
use serde_json::{Value, json};
use std::time::Duration;

const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// The task's check in the form of a health check. One that cannot be read has no type.
pub fn of(task: &TaskInfo) -> Option<HealthCheck> {
    let mut check = task.extra.get("check").filter(|check| check.is_object())?.clone();
    check["command"] = check.pointer("/command/command").cloned().unwrap_or_default();
    Some(serde_json::from_value(check).unwrap_or_default())
}

/// `CheckStatusInfo` without a result.
pub fn empty_status(check: &HealthCheck) -> Value {
    status(check, json!({}))
}

fn status(check: &HealthCheck, result: Value) -> Value {
    let kind = json!(check.kind);
    mesoform_mesosapi::views::tagged(kind.as_str().unwrap_or("UNKNOWN"), result)
}

/// Reports each change of the result.
pub(super) async fn run(check: HealthCheck, task: Started, events: EventSender) {
    // The agent rejects invalid checks.
    let Ok(parsed) = Check::parse(&check) else { return };
    let (timing, mut last) = (timing(&check), json!({}));
    // 0 stands for no limit.
    let limit = if timing.timeout.is_zero() { Duration::MAX } else { timing.timeout };
    tokio::time::sleep(timing.delay).await;
    loop {
        let result = match parsed.run(&task, limit, &events).await {
            result if check.kind == Some(HealthCheckType::Tcp) => {
                json!({ "succeeded": result.is_ok() })
            }
            Ok(Finding::ExitCode(code)) => json!({ "exit_code": code }),
            Ok(Finding::Status(code)) => json!({ "status_code": code }),
            Err(_) => json!({}),
        };
        if result != last {
            last = result.clone();
            events.send(Event::Checked(status(&check, result))).await;
        }
        tokio::time::sleep(timing.interval.max(MIN_INTERVAL)).await;
    }
}
