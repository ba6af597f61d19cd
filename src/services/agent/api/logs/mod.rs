//! The output of tasks as lines, for the scheduler.

mod files;
mod lines;

use super::Api;
use crate::core::TaskKey;
use crate::executor::Exit;
use crate::paths::AgentPaths;
use crate::view::TaskView;
use axum::Json;
use axum::extract::State;
use axum::response::Response;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use files::LogFiles;
use http::StatusCode;
use mesoform_api::logs::LogStream;
use mesoform_http::error_response;
use mesoform_streams::agent::{
    Chunk, FoundTask, MAX_WAIT, Read, Search, TaskOutput, TaskRead, TaskRef,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Interval between two checks of the files while a request waits.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum of [`Read::max_bytes`].
const MAX_RESPONSE_BYTES: usize = 1 << 20;

pub async fn search(
    State(api): State<Arc<Api>>,
    Json(search): Json<Search>,
) -> Result<Json<Vec<FoundTask>>, Response> {
    let matches = |task: &TaskView| search.patterns.iter().any(|id| id.matches(&task.key.task));
    let tasks = api.view().await?.tasks.into_iter().filter(matches).map(found_task);
    let (mut ended, mut found): (Vec<_>, Vec<_>) = tasks.partition(|task| task.has_ended);
    ended.sort_by(|a, b| b.updated.total_cmp(&a.updated));
    found.extend(ended.into_iter().take(search.max_ended));
    Ok(Json(found))
}

fn found_task(view: TaskView) -> FoundTask {
    let TaskKey { framework, task, run } = view.key;
    FoundTask {
        task: TaskRef { framework, task, run },
        has_ended: view.state.is_terminal(),
        updated: view.statuses.last().and_then(|status| status.timestamp).unwrap_or_default(),
    }
}

pub async fn read(
    State(api): State<Arc<Api>>,
    Json(mut request): Json<Read>,
) -> Result<Json<Vec<TaskOutput>>, Response> {
    let tasks = request.tasks.iter_mut().map(|read| &mut read.task).collect();
    api.select_latest_runs(tasks).await?;
    // Otherwise the first tasks could fill every response.
    let first = rand::random_range(0..=request.tasks.len());
    request.tasks.rotate_left(first);
    let (request, deadline) = (Arc::new(request), Instant::now() + MAX_WAIT);
    loop {
        let (api, read) = (api.clone(), request.clone());
        let outputs = tokio::task::spawn_blocking(move || read_tasks(&api.paths, &read)).await;
        let outputs = outputs.map_err(|_| {
            error_response(StatusCode::SERVICE_UNAVAILABLE, "the agent is stopping")
        })?;
        if !outputs.is_empty() || !request.wait || Instant::now() >= deadline {
            return Ok(Json(outputs));
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn read_tasks(paths: &AgentPaths, request: &Read) -> Vec<TaskOutput> {
    let (mut outputs, mut size) = (Vec::new(), 0);
    for output in request.tasks.iter().filter_map(|task| read_task(paths, task)) {
        let lines = output.chunks.iter().flat_map(|chunk| &chunk.lines);
        size += lines.map(|line| size_of::<String>() + line.len()).sum::<usize>();
        size +=
            output.chunks.iter().flat_map(|chunk| &chunk.base64).map(String::len).sum::<usize>();
        outputs.push(output);
        if size >= request.max_bytes.min(MAX_RESPONSE_BYTES) {
            break;
        }
    }
    outputs
}

/// `None` if there is nothing new. A task that has not reached this agent yet has no output.
fn read_task(paths: &AgentPaths, read: &TaskRead) -> Option<TaskOutput> {
    let key = super::task_key(&read.task);
    // The executor records the exit after the last output, so this check must come first.
    let is_complete = read.stop_at_end || Exit::path(&paths.task(&key)).exists();
    let (mut chunks, mut is_finished) = (Vec::new(), is_complete);
    for (stream, from) in &read.streams {
        let files = LogFiles {
            paths,
            newest: paths.sandbox(&key).join(stream.name()),
            period: read.period,
            is_exact: read.is_exact && *stream == LogStream::Stdout,
        };
        let Some(batch) = files.read(from, is_complete) else {
            is_finished = false;
            continue;
        };
        is_finished &= batch.is_at_end;
        if batch.next != *from {
            let files::Batch { lines, times, bytes, next, has_gap, .. } = batch;
            let base64 = files.is_exact.then(|| BASE64_STANDARD.encode(bytes));
            chunks.push(Chunk { stream: *stream, lines, times, base64, next, has_gap });
        }
    }
    (is_finished || !chunks.is_empty()).then_some(TaskOutput {
        task: key.task,
        chunks,
        is_finished,
    })
}
