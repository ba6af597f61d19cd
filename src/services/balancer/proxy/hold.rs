//! Holds the requests of an app that is scaled to zero, until its first instance is ready.

use super::Client;
use super::refusal::Refusal;
use crate::routing::Backend;
use tokio::time::{Instant, timeout_at};

/// Returns at once if the app has an instance, or if requests do not start it. The request must
/// already count as in flight.
pub(super) async fn await_instance(client: &Client, backend: &Backend) -> Result<(), Refusal> {
    let Some(limit) = backend.options.hold.filter(|_| backend.pool.size() == 0) else {
        return Ok(());
    };
    let (state, deadline) = (&client.state, Instant::now() + limit);
    if backend.metrics.in_flight.get() > state.limits.held_requests {
        return Err(Refusal::Overloaded);
    }
    state.request_is_held.notify_one();
    loop {
        let changed = backend.pool.changed.notified();
        if backend.pool.size() > 0 {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(Refusal::NotStarted(limit));
        }
        // The connection's own time-outs must not end the wait.
        client.note_progress();
        let _ = timeout_at(deadline.min(Instant::now() + state.limits.tick), changed).await;
    }
}
