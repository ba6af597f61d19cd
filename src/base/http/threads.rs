use std::io;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_util::task::AbortOnDropHandle;

/// With a single thread, one expensive request would delay all others.
const MIN_THREADS: usize = 2;
const MAX_THREADS: usize = 8;
/// Number of task runs after which a busy thread polls for IO events. Each run may send 64 KiB,
/// so Tokio's default of 61 would delay a short request by many milliseconds.
const EVENT_INTERVAL: u32 = 8;

/// A runtime with threads that serve only one HTTP server. Lease renewals, elections and health
/// checks run on the main runtime of the process, so HTTP requests cannot starve them.
/// The runtime is `None` only during `drop`.
#[derive(Debug)]
pub(crate) struct ApiThreads(Option<Runtime>);

/// The number of threads of one HTTP server.
pub(crate) fn thread_count() -> usize {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    processors.clamp(MIN_THREADS, MAX_THREADS)
}

impl ApiThreads {
    pub(crate) fn start() -> io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(thread_count())
            .event_interval(EVENT_INTERVAL)
            .thread_name("api")
            .enable_all()
            .build()?;
        Ok(Self(Some(runtime)))
    }

    pub(crate) fn handle(&self) -> Option<Handle> {
        self.0.as_ref().map(|runtime| runtime.handle().clone())
    }

    /// Runs `work` to its end, or until this future is dropped.
    pub(crate) async fn run(&self, work: impl Future<Output = ()> + Send + 'static) {
        let Some(runtime) = &self.0 else { return };
        if let Err(error) = AbortOnDropHandle::new(runtime.spawn(work)).await {
            tracing::error!(%error, "the HTTP server failed");
        }
    }
}

impl Drop for ApiThreads {
    fn drop(&mut self) {
        // A blocking shutdown would panic here, since the server is dropped in async code.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
