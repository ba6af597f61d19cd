use std::fmt::Debug;
use tokio::sync::watch;

/// The data that a response is built from. Tracks whether a cached response is still valid.
pub trait DataSource: Debug + Send + 'static {
    /// Marks all changes so far as seen.
    fn ignore_changes(&mut self);

    /// Whether nothing has changed since the last call of [`Self::ignore_changes`].
    fn is_unchanged(&self) -> bool;
}

/// `()` stands for data that does not report its changes, such as the time.
impl DataSource for () {
    fn ignore_changes(&mut self) {}

    fn is_unchanged(&self) -> bool {
        false
    }
}

impl<T: Debug + Send + Sync + 'static> DataSource for watch::Receiver<T> {
    fn ignore_changes(&mut self) {
        self.mark_unchanged();
    }

    /// Returns false if the sender was dropped, since changes are then no longer reported.
    fn is_unchanged(&self) -> bool {
        matches!(self.has_changed(), Ok(false))
    }
}

impl<A: DataSource, B: DataSource> DataSource for (A, B) {
    fn ignore_changes(&mut self) {
        self.0.ignore_changes();
        self.1.ignore_changes();
    }

    fn is_unchanged(&self) -> bool {
        self.0.is_unchanged() && self.1.is_unchanged()
    }
}
