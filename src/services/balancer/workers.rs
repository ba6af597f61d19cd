//! The threads that serve connections. Each has a runtime and a pool of connections to instances
//! of its own, so a request stays on one core and waits for no other thread.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::runtime::{Builder, Handle};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Dropping it aborts all connections.
#[derive(Debug)]
pub(crate) struct Workers {
    runtimes: Vec<Handle>,
    next: AtomicUsize,
    _stop: DropGuard,
}

impl Workers {
    /// Starts `count` threads, each of which runs `background` beside its connections.
    pub fn start<F>(count: usize, background: fn() -> F) -> io::Result<Self>
    where
        F: Future<Output = ()> + 'static,
    {
        let stop = CancellationToken::new();
        let guard = stop.clone().drop_guard();
        let mut runtimes = Vec::new();
        for _ in 0..count.max(1) {
            let runtime = Builder::new_current_thread().enable_all().build()?;
            runtimes.push(runtime.handle().clone());
            let stop = stop.clone();
            let run = move || runtime.block_on(stop.run_until_cancelled(background()));
            std::thread::Builder::new().name("proxy".into()).spawn(run)?;
        }
        Ok(Self { runtimes, next: AtomicUsize::new(0), _stop: guard })
    }

    pub fn runtimes(&self) -> &[Handle] {
        &self.runtimes
    }

    /// Gives the threads their connections in turn.
    pub fn spawn(&self, connection: impl Future<Output = ()> + Send + 'static) {
        let index = self.next.fetch_add(1, Ordering::Relaxed) % self.runtimes.len();
        self.runtimes[index].spawn(connection);
    }
}
