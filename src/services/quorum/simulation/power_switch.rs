use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use tokio_util::sync::CancellationToken;

/// The argument of [`PowerSwitch::fail_after`] with which the power never fails.
pub const NEVER: i64 = -1;

/// The power switch of a voter. The voter gets a new switch at each start. When the switch is off,
/// the voter's disks and connections fail.
#[derive(Debug, Clone, Default)]
pub struct PowerSwitch(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    off: AtomicBool,
    /// The number of flushes before the power fails, or [`NEVER`].
    flushes_left: AtomicI64,
    token: CancellationToken,
}

impl Default for Inner {
    fn default() -> Self {
        let flushes_left = AtomicI64::new(NEVER);
        Self { off: AtomicBool::new(false), flushes_left, token: CancellationToken::new() }
    }
}

impl PowerSwitch {
    pub fn is_off(&self) -> bool {
        self.0.off.load(Ordering::SeqCst)
    }

    pub fn switch_off(&self) {
        self.0.off.store(true, Ordering::SeqCst);
        self.0.token.cancel();
    }

    pub async fn wait_until_off(&self) {
        self.0.token.cancelled().await;
    }

    /// Makes the power fail during a flush, after this number of successful flushes. [`NEVER`]
    /// disables the failure.
    pub fn fail_after(&self, flushes: i64) {
        self.0.flushes_left.store(flushes, Ordering::SeqCst);
    }

    /// Must be called for each flush.
    ///
    /// # Errors
    /// The power fails during this flush.
    pub fn count_flush(&self) -> io::Result<()> {
        let remaining = self.0.flushes_left.load(Ordering::SeqCst);
        match remaining {
            0 => self.switch_off(),
            1.. => self.0.flushes_left.store(remaining - 1, Ordering::SeqCst),
            _ => {}
        }
        if self.is_off() { Err(io::Error::other("the power failed")) } else { Ok(()) }
    }
}
