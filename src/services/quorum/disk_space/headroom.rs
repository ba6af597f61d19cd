use super::FreeSpace;
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;

const MIB: u64 = 1024 * 1024;

/// Returns how many bytes of the state machine's file are unused. Writes reuse these bytes before
/// the file grows.
#[derive(Clone)]
pub struct ReusableBytes(Arc<dyn Fn() -> u64 + Send + Sync>);

impl ReusableBytes {
    pub fn from_fn(bytes: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self(Arc::new(bytes))
    }

    pub fn bytes(&self) -> u64 {
        (self.0)()
    }
}

impl fmt::Debug for ReusableBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReusableBytes")
    }
}

/// Why a large write was refused.
#[derive(Debug, Error)]
pub enum SpaceError {
    #[error(
        "not enough disk space for {} MiB: {} MiB are free, of which {} MiB are reserved; free some space in {}",
        .needed.div_ceil(MIB), .free / MIB, .reserved.div_ceil(MIB), .folder.display()
    )]
    Full { folder: PathBuf, needed: u64, free: u64, reserved: u64 },
    #[error("{}: the free disk space cannot be read: {cause}", .folder.display())]
    Unknown { folder: PathBuf, cause: io::Error },
}

/// Checks the free space during a large write.
#[derive(Debug, Clone)]
pub struct Headroom {
    pub(super) folder: PathBuf,
    pub(super) probe: FreeSpace,
    pub(super) reusable: ReusableBytes,
    /// Bytes that must stay free.
    pub(super) reserved: u64,
}

impl Headroom {
    /// Checks that the disk has space for `needed` more bytes.
    ///
    /// # Errors
    /// The disk has too little space.
    pub fn check(&self, needed: u64) -> Result<(), SpaceError> {
        self.check_free(needed, 0)
    }

    /// Like [`Self::check`], but for writes to the state machine's file, whose unused bytes also
    /// count as free.
    ///
    /// # Errors
    /// The disk has too little space.
    pub fn check_in_state(&self, needed: u64) -> Result<(), SpaceError> {
        self.check_free(needed, self.reusable.bytes())
    }

    fn check_free(&self, needed: u64, reusable: u64) -> Result<(), SpaceError> {
        let (folder, reserved) = (self.folder.clone(), self.reserved);
        match self.probe.free(&self.folder) {
            Ok(free) if free.saturating_add(reusable) >= needed.saturating_add(reserved) => Ok(()),
            Ok(free) => {
                let free = free.saturating_add(reusable);
                Err(SpaceError::Full { folder, needed, free, reserved })
            }
            Err(cause) => Err(SpaceError::Unknown { folder, cause }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headroom_with(free: u64, reusable: u64) -> Headroom {
        Headroom {
            folder: PathBuf::from("/data"),
            probe: FreeSpace::of_small_disk(move |_| free),
            reusable: ReusableBytes::from_fn(move || reusable),
            reserved: 8 * MIB,
        }
    }

    #[test]
    fn reserve_stays_free() {
        let headroom = headroom_with(20 * MIB, 0);
        assert!(headroom.check(12 * MIB).is_ok());
        let error = headroom.check(12 * MIB + 1).unwrap_err().to_string();
        assert_eq!(
            error,
            "not enough disk space for 13 MiB: 20 MiB are free, of which 8 MiB are reserved; free some \
             space in /data"
        );
    }

    #[test]
    fn reusable_pages_count_only_for_the_state() {
        let headroom = headroom_with(10 * MIB, 50 * MIB);
        assert!(headroom.check(30 * MIB).is_err());
        assert!(headroom.check_in_state(30 * MIB).is_ok());
        assert!(headroom.check_in_state(53 * MIB).is_err());
    }
}
