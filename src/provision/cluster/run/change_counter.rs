use crate::{RunEvent, RunObserver};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Forwards events and counts the changes.
pub(super) struct ChangeCounter {
    inner: Arc<dyn RunObserver>,
    changes: AtomicUsize,
}

impl ChangeCounter {
    pub fn new(inner: Arc<dyn RunObserver>) -> Self {
        Self { inner, changes: AtomicUsize::new(0) }
    }

    pub fn count(&self) -> usize {
        self.changes.load(Ordering::Relaxed)
    }
}

impl RunObserver for ChangeCounter {
    fn on_event(&self, event: RunEvent) {
        if matches!(event, RunEvent::Change { .. }) {
            self.changes.fetch_add(1, Ordering::Relaxed);
        }
        self.inner.on_event(event);
    }
}
