use super::ConnectionMonitor;
use futures::task::AtomicWaker;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::Context;

/// An extension of requests with a password or token. It can end their connection also
/// after an upgrade to another protocol, when there is no response body left to break off.
#[derive(Debug, Clone)]
pub struct ConnectionHandle(Weak<ConnectionMonitor>);

impl ConnectionHandle {
    pub(crate) fn of(monitor: &Arc<ConnectionMonitor>) -> Self {
        Self(Arc::downgrade(monitor))
    }

    pub fn is_open(&self) -> bool {
        self.0.strong_count() > 0
    }

    /// Makes all further reads and writes fail.
    pub fn abort(&self) {
        if let Some(monitor) = self.0.upgrade() {
            monitor.abort.is_set.store(true, Ordering::Release);
            monitor.abort.reader.wake();
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct AbortSignal {
    is_set: AtomicBool,
    reader: AtomicWaker,
}

impl AbortSignal {
    pub fn check_read(&self, context: &Context<'_>) -> io::Result<()> {
        self.reader.register(context.waker());
        self.check_write()
    }

    pub fn check_write(&self) -> io::Result<()> {
        match self.is_set.load(Ordering::Acquire) {
            true => Err(io::ErrorKind::ConnectionAborted.into()),
            false => Ok(()),
        }
    }
}
