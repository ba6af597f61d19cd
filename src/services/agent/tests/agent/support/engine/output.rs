//! The output of containers, as Docker streams it.

use super::{Entry, Shared, find};
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt as _;

/// Docker's `/attach` endpoint: the output after the first `log_offset` entries, without timestamps.
pub(super) async fn write_output(
    shared: Shared,
    name: String,
    log_offset: usize,
    upgrade: hyper::upgrade::OnUpgrade,
) {
    let mut stream = TokioIo::new(upgrade.await.unwrap());
    let (sender, mut entries) = tokio::sync::mpsc::channel(1);
    tokio::spawn(follow(shared, name, log_offset, true, sender));
    while let Some((kind, _, text)) = entries.recv().await {
        let _ = stream.write_all(&frame(kind, &text)).await;
    }
}

/// Docker's `/logs` endpoint: the whole output, with timestamps.
pub(super) fn logs(shared: Shared, name: String, should_follow: bool) -> Response {
    let (sender, entries) = tokio::sync::mpsc::channel(1);
    tokio::spawn(follow(shared, name, 0, should_follow, sender));
    let frames = tokio_stream::wrappers::ReceiverStream::new(entries);
    let frames = futures::StreamExt::map(frames, |(kind, time, text)| {
        Ok::<_, std::io::Error>(frame(kind, &format!("{time} {text}")))
    });
    Body::from_stream(frames).into_response()
}

/// Sends the container's output after the first `log_offset` entries. With `should_follow`, keeps streaming
/// until the container exits.
async fn follow(
    shared: Shared,
    name: String,
    mut log_offset: usize,
    should_follow: bool,
    entries: tokio::sync::mpsc::Sender<Entry>,
) {
    let mut changes = shared.changes.subscribe();
    while let Some(container) = find(&shared, &name) {
        for entry in container.log.iter().skip(log_offset) {
            if entries.send(entry.clone()).await.is_err() {
                return;
            }
        }
        log_offset = container.log.len();
        if !should_follow || (container.started && !container.running) {
            return;
        }
        changes.changed().await.unwrap();
    }
}

/// Docker's stream format: the stream's number, three zeros, the length, and the data.
fn frame(kind: u8, text: &str) -> Vec<u8> {
    let length = u32::try_from(text.len()).unwrap().to_be_bytes();
    [&[kind, 0, 0, 0], &length[..], text.as_bytes()].concat()
}
