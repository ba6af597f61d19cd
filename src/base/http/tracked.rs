use std::ops::{Deref, DerefMut};
use tokio::sync::watch;

/// Data that reports its changes, so that [`crate::SharedResponses`] can reuse a response until
/// the data changes. Each mutable access counts as a change.
/// A change is reported before it is made. Other tasks must therefore request the data from the
/// task that owns this value: if they read it directly, they could still see the old value.
#[derive(Debug)]
pub struct Tracked<T> {
    data: T,
    changes: watch::Sender<()>,
}

impl<T> Tracked<T> {
    pub fn new(data: T) -> Self {
        Self { data, changes: watch::Sender::new(()) }
    }

    /// Returns a receiver that is notified before each change. The channel closes when the data is
    /// dropped.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }
}

impl<T> Deref for Tracked<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.data
    }
}

impl<T> DerefMut for Tracked<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.changes.send_replace(());
        &mut self.data
    }
}
