//! Follows the undo of a failed release, and says what it has left.

use super::logs::plain_text;
use super::status::{self, Detail, short_name};
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::session::{Session, print_event};
use crate::exit::CommandError;
use crate::render::one_line;
use anyhow::bail;
use mesoform_api::Route as _;
use mesoform_api::apps::Verdict;
use mesoform_api::apps::{AppStatus, KeptBecause, Rollback, Undo};
use mesoform_api::releases::FailureOutput;
use mesoform_api::routes::ShowFailureOutput;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the leader may need to store the output of the failed task.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(5);
const SHOWN_LINES: usize = 15;

/// Waits for the end of the undo, at most until `deadline`. Returns the message for the failure.
pub async fn explain(
    session: &Session,
    failed: &Rollback,
    undo: &Undo,
    deadline: Instant,
) -> anyhow::Result<String> {
    session.say("the release has failed; undoing it", "undoing", failed)?;
    let (apps, output) = tokio::select! {
        results = async { tokio::join!(await_end(session, undo, deadline), read_output(session, failed)) } => results,
        _ = ctrl_c() => bail!(CommandError::Interrupted(format!(
            "interrupted; the cluster goes on undoing the release, since {}", one_line(&failed.reason)
        ))),
    };
    let lines = output.lines.unwrap_or_default();
    let lines = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
    if session.is_json() {
        let Rollback { app, reason, .. } = failed;
        print_event(
            "failure",
            json!({ "app": app, "cause": reason, "task": output.task, "log": lines, "undo": undo }),
        );
    }
    let mut text = Vec::from_iter(undo.unprotected.iter().map(|app| {
        format!("{app} does NOT have the password or other protection that this release would have added")
    }));
    text.push(format!("the deployment is rolled back, since {}", failed.reason));
    if let Some(task) = output.task.filter(|_| !lines.is_empty()) {
        text.push(format!("last lines of the instance {}:", short_name(&task)));
        text.extend(lines.iter().map(|line| format!("  | {}", plain_text(line))));
    }
    text.extend(what_is_left(session, undo, apps.as_deref()));
    Ok(Vec::from_iter(text.iter().map(|line| one_line(line))).join("\n"))
}

/// The restored apps; `None` if the undo has not ended in time.
async fn await_end(session: &Session, undo: &Undo, deadline: Instant) -> Option<Vec<AppStatus>> {
    let ids = Vec::from_iter(undo.restored.iter().chain(undo.kept.keys()).map(String::as_str));
    let poll = async {
        loop {
            // A change of the leader does not end the undo.
            if let Ok(mut apps) = status::read(&session.client, &ids, Detail::Instances).await
                && apps.iter().all(|app| app.deployment != undo.deployment)
            {
                apps.retain(|app| undo.restored.contains(&app.id));
                return apps;
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout_at(deadline, poll).await.ok()
}

async fn read_output(session: &Session, failed: &Rollback) -> FailureOutput {
    let poll = async {
        loop {
            match session.client.ask(ShowFailureOutput.at(&[&failed.deployment])).await {
                Ok(output) if output.task.is_none() || output.lines.is_some() => return output,
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    };
    timeout(OUTPUT_TIMEOUT, poll).await.unwrap_or_default()
}

fn what_is_left(session: &Session, undo: &Undo, restored: Option<&[AppStatus]>) -> Vec<String> {
    let mut lines = Vec::new();
    let names = undo.restored.join(", ");
    match restored {
        _ if names.is_empty() => {}
        Some(_) => lines.push(format!("as before the release: {names}")),
        None => lines.push(format!("still returning to the state before the release: {names}")),
    }
    for app in restored.into_iter().flatten() {
        let Some(problem) = &app.problem else { continue };
        let also = if app.verdict == Some(Verdict::Failed) { " fails, too" } else { "" };
        let remedy = problem.remedy.as_ref().map(|it| format!("; {it}")).unwrap_or_default();
        lines.push(format!("{}{also}: {}{remedy}", app.id, problem.cause));
    }
    for (app, reason) in &undo.kept {
        let show = session.command(&format!("show {app}"));
        let rollback = session.command(&format!("rollback {app} VERSION"));
        lines.push(match reason {
            KeptBecause::Starting => format!(
                "{app} keeps running with its new version, which is not ready and may be converting its volume; {show} shows its state and its versions, and {rollback} goes back"
            ),
            _ => format!("{app} keeps its new version, which is ready and may have changed its volume; {show} lists its versions, and {rollback} goes back"),
        });
    }
    lines.extend(undo.has_migrated.then(|| "what the migration has changed stays".to_owned()));
    lines
}
