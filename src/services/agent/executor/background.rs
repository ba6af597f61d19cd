//! The executor's second thread, for async work: calls of the container engine, downloads, health checks.

use std::io;
use std::time::Duration;
use tokio::runtime::{Builder, Handle};
use tokio::task::AbortHandle;

/// Number of threads for blocking calls, such as name resolution.
const MAX_BLOCKING_THREADS: usize = 4;

/// A thread with an async runtime. It starts lazily on the first `spawn`, since plain processes do not
/// need it, and ends with the executor.
/// The thread inherits the executor's blocked signals. Only the main thread may start processes:
/// it reaps them, and the kernel kills them when the thread that started them ends (`PR_SET_PDEATHSIG`).
#[derive(Default)]
pub struct Background {
    runtime: Option<Handle>,
}

impl Background {
    /// Runs `work` until it ends or is aborted with the returned handle.
    /// # Errors
    /// The thread cannot be started.
    pub fn spawn<F>(&mut self, work: F) -> io::Result<AbortHandle>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let runtime = match &self.runtime {
            Some(runtime) => runtime,
            None => self.runtime.insert(start()?),
        };
        Ok(runtime.spawn(work).abort_handle())
    }
}

fn start() -> io::Result<Handle> {
    let runtime = Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(MAX_BLOCKING_THREADS)
        .thread_keep_alive(Duration::from_secs(1))
        .build()?;
    let handle = runtime.handle().clone();
    let run = move || runtime.block_on(std::future::pending::<()>());
    std::thread::Builder::new().name("background".into()).spawn(run)?;
    Ok(handle)
}
