//! The requests of a call that streams in both directions.

use futures::stream::{Stream, StreamExt, iter, pending};
use tokio_util::sync::{CancellationToken, DropGuard};

/// A stream with one request, which stays open until the guard is dropped.
///
/// Dropping the responses does not end a call. Without the guard, client and voter would keep it as long as their connection.
pub(crate) fn open_with<T>(request: T) -> (impl Stream<Item = T>, DropGuard) {
    let end = CancellationToken::new();
    (iter([request]).chain(pending().take_until(end.clone().cancelled_owned())), end.drop_guard())
}
