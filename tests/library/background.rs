use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};

/// Runs `work` while `background` runs in another thread, and returns both results. The flag that
/// `background` receives is set when `work` returns or panics; `background` must then return soon.
pub fn with_background<T, B: Send>(
    background: impl FnOnce(&AtomicBool) -> B + Send,
    work: impl FnOnce() -> T,
) -> (T, B) {
    let stopped = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| background(&stopped));
        let outcome = catch_unwind(AssertUnwindSafe(work));
        stopped.store(true, Ordering::Relaxed);
        let background_result = thread.join();
        let result = outcome.unwrap_or_else(|panic| resume_unwind(panic));
        (result, background_result.unwrap())
    })
}
