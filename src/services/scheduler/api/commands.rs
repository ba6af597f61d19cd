//! Migrations and single commands: their routes, and the copy of their output. That of failed releases is copied, too.

use super::apps::internal_error;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use super::streams::{Agents, task_of};
use crate::core::{Command, CommandResult, RequestSource, State};
use crate::model::Timestamp;
use crate::secrets::Secrets;
use axum::response::IntoResponse as _;
use http::StatusCode;
use mesoform_api::deploy::HIDDEN;
use mesoform_api::logs::LogStream;
use mesoform_api::releases::{CommandList, CommandRequest, CommandRun};
use mesoform_api::routes::{ListCommands, StartCommand};
use mesoform_streams::agent::{Read, ReadFrom, TaskRead};
use serde::Deserialize as _;
use std::cmp::Reverse;
use std::time::Duration;

const MAX_LINES: usize = 200;
const MAX_BYTES: usize = 16 << 10;
const MAX_LINE_CHARS: usize = 1000;
const READ_BYTES: usize = 1 << 20;
const INTERVAL: Duration = Duration::from_secs(1);
/// How long after the end of a command its agent is asked for the output.
const MAX_WAIT_SECONDS: f64 = 3600.0;
/// Hiding a shorter value would garble the text, and so show it.
const MIN_HIDDEN_BYTES: usize = 4;

pub fn list(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let (view, id) = (handle.view(), request.param("id"));
    let records =
        view.state.commands_of(&app_id(path)?).filter(|it| id.is_none_or(|id| it.status.id == id));
    let mut commands = Vec::from_iter(records.map(|record| match view.queue_item(&record.run) {
        Some(item) => {
            CommandRun { message: view.reason(&item, Timestamp::now()), ..record.status.clone() }
        }
        None => record.status.clone(),
    }));
    commands.reverse();
    Ok(reply::answer(ListCommands, CommandList { commands }))
}

pub async fn start(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let body =
        CommandRequest::deserialize(request.json()?).map_err(|it| ErrorResponse::bad_json(&it))?;
    match handle.execute(request, Command::RunOnce { app: app_id(path)?, request: body }).await? {
        CommandResult::Started(started) => Ok(reply::answer(StartCommand, started)),
        _ => Err(internal_error()),
    }
}

pub async fn stop(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let id = request.param("id").unwrap_or_default().to_owned();
    handle.execute(request, Command::StopOnce { app: app_id(path)?, id }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Copies the last lines of each ended command and each failed release to its record, since sandboxes and hosts do not
/// last. Never returns.
pub async fn keep_output(agents: &Agents, secrets: &Secrets, handle: &LeaderHandle) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let (view, now) = (handle.view(), Timestamp::now());
        let is_recent = |end: Timestamp| end.seconds_until(now) < MAX_WAIT_SECONDS;
        let read = async |task: &str, agent_id: &str, names: Vec<String>| {
            let lines = read_output(agents, task, agent_id, &view.state).await?;
            Some(last_lines(lines, &values_of(&names, secrets, &view.state)))
        };
        // After an error, the next round repeats it.
        let store =
            async |command| drop(handle.execute_from(RequestSource::default(), command).await);
        for record in Vec::from_iter(view.state.commands.values().cloned()) {
            if record.status.ended_at.is_some_and(is_recent)
                && record.status.output.is_none()
                && let Some((task, agent_id)) =
                    record.status.task.as_ref().zip(record.agent_id.as_ref())
                && let Some(lines) = read(task, agent_id, record.secrets.clone()).await
            {
                store(Command::StoreOutput { key: record.key(), lines }).await;
            }
        }
        for failed in view.state.rollbacks.values() {
            if is_recent(failed.timestamp)
                && let Some(task) = failed.undo.as_ref().and_then(|undo| undo.task.as_ref())
                && task.output.is_none()
                && let Some(lines) =
                    read(&task.id, &task.agent_id, Vec::from_iter(task.secrets.clone())).await
            {
                store(Command::StoreFailureOutput { version: failed.version, lines }).await;
            }
        }
    }
}

async fn read_output(
    agents: &Agents,
    task: &str,
    agent_id: &str,
    state: &State,
) -> Option<Vec<String>> {
    let task = TaskRead {
        task: task_of(task.to_owned(), state),
        streams: LogStream::ALL.map(|stream| (stream, ReadFrom::Tail(MAX_LINES))).to_vec(),
        stop_at_end: true,
        period: Default::default(),
        is_exact: false,
    };
    let read = Read { tasks: vec![task], max_bytes: READ_BYTES, wait: false };
    let output = agents.read(agent_id, &read).await.ok()?;
    let mut lines = Vec::new();
    for chunk in output.into_iter().flat_map(|it| it.chunks) {
        let mut times = chunk.times.into_iter();
        lines.extend(chunk.lines.into_iter().map(|line| (times.next(), line)));
    }
    lines.sort_by_key(|(time, _)| *time);
    Some(lines.into_iter().map(|(_, line)| line).collect())
}

/// The values that a task with these secrets may have had, as lines.
fn values_of(names: &[String], secrets: &Secrets, state: &State) -> String {
    let values = names.iter().flat_map(|name| secrets.known_values(name, &state.secrets));
    values.map(|value| String::from_utf8_lossy(&value).into_owned() + "\n").collect()
}

fn last_lines(lines: Vec<String>, hidden: &str) -> Vec<String> {
    let mut hidden =
        Vec::from_iter(hidden.lines().map(str::trim).filter(|it| it.len() >= MIN_HIDDEN_BYTES));
    hidden.sort_by_key(|value| Reverse(value.len()));
    let (mut kept, mut bytes) = (Vec::new(), 0);
    for line in lines.into_iter().rev().take(MAX_LINES) {
        let line = hidden.iter().fold(line, |line, value| line.replace(value, HIDDEN));
        let line = String::from_iter(line.chars().take(MAX_LINE_CHARS));
        bytes += line.len();
        if bytes > MAX_BYTES {
            break;
        }
        kept.push(line);
    }
    kept.reverse();
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_output_is_the_end_without_secrets() {
        let mut lines = vec!["é".repeat(5000); 300];
        lines.push("cannot log in with sesame2 as 1".to_owned());
        let kept = last_lines(lines, "sesame\nsesame2\n1\n");
        assert_eq!(kept.last().unwrap(), "cannot log in with (hidden) as 1");
        assert!((MAX_BYTES / 2..=MAX_BYTES).contains(&kept.concat().len()));
    }
}
