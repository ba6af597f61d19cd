use tokio::task::JoinError;

/// Runs `work` on a thread that may block.
///
/// # Errors
/// `work` panicked, or the runtime is shutting down.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    // A simulation must be deterministic, so it uses one thread.
    #[cfg(test)]
    if crate::simulation::is_running() {
        return Ok(work());
    }
    tokio::task::spawn_blocking(work).await
}
