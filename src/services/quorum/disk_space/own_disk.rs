use super::{DiskSpace, FreeSpace, Headroom, ReusableBytes, SpaceGauge};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// How long a measurement of the free space is valid, unless commands of [`REMEASURE_BYTES`] were admitted since.
const MEASUREMENT_LIFETIME: Duration = Duration::from_millis(20);
/// The free space is measured again after commands with this many bytes. Writing these commands
/// takes only a small part of the smallest reserve.
pub const REMEASURE_BYTES: usize = 256 * 1024;

/// The disk of this voter, with a reserve that stays free.
pub struct OwnDisk {
    folder: PathBuf,
    probe: FreeSpace,
    reusable: ReusableBytes,
    reserve: u64,
    gauge: SpaceGauge,
    /// The last measurement: when, and the result.
    pub(super) last_measurement: (Option<Instant>, DiskSpace),
    /// Bytes of commands that were admitted since the free space was measured.
    admitted_bytes: usize,
    /// Set while less than twice the reserve is free, so that the state machine is flushed more
    /// often.
    is_low: Arc<AtomicBool>,
}

impl OwnDisk {
    /// # Errors
    /// The free space cannot be determined.
    pub fn new(
        folder: PathBuf,
        probe: FreeSpace,
        reusable: ReusableBytes,
        is_low: Arc<AtomicBool>,
    ) -> std::io::Result<Self> {
        let reserve = probe.reserve(&folder)?;
        Ok(Self {
            folder,
            probe,
            reusable,
            reserve,
            gauge: SpaceGauge::new(reserve),
            last_measurement: (None, DiskSpace::Plenty),
            admitted_bytes: 0,
            is_low,
        })
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub fn space(&mut self, now: Instant) -> DiskSpace {
        let (measured_at, before) = self.last_measurement;
        let fresh = measured_at.is_some_and(|measured_at| {
            now.saturating_duration_since(measured_at) < MEASUREMENT_LIFETIME
        });
        if fresh && self.admitted_bytes < REMEASURE_BYTES {
            return before;
        }
        self.admitted_bytes = 0;
        // If the free space cannot be read, the last result remains.
        let space = match self.probe.free(&self.folder) {
            Ok(free) => {
                self.is_low.store(free < self.reserve * 2, Ordering::Relaxed);
                self.gauge.update(free.saturating_add(self.reusable_space(free)))
            }
            Err(_) => before,
        };
        if (space == DiskSpace::Plenty) != (before == DiskSpace::Plenty) {
            log_change(space, &self.folder);
        }
        self.last_measurement = (Some(now), space);
        space
    }

    /// Whether less than twice the reserve is free, not counting reusable pages.
    pub fn is_low(&mut self, now: Instant) -> bool {
        // Measures again if needed, which updates the flag.
        self.space(now);
        self.is_low.load(Ordering::Relaxed)
    }

    /// Counts the bytes of a command that will be written.
    pub fn count_admitted(&mut self, bytes: usize) {
        self.admitted_bytes = self.admitted_bytes.saturating_add(bytes);
    }

    /// Whether the disk is nearly full although much of the voter's database file is unused.
    pub fn would_defragmentation_help(&mut self, now: Instant) -> bool {
        self.space(now) != DiskSpace::Plenty && self.reusable.bytes() >= self.reserve
    }

    /// The free-space check for data received from other voters: half of the reserve stays free.
    pub fn headroom(&self) -> Headroom {
        self.headroom_above(self.reserve / 2)
    }

    /// Like [`Self::headroom`], but for a defragmented copy of the state machine. The copy must not
    /// cause writes to be refused. If writes are already refused, the copy may use most of the
    /// reserve, since the defragmentation frees space in the end.
    pub fn headroom_to_defragment(&mut self, now: Instant) -> Headroom {
        let reserved = match self.space(now) {
            DiskSpace::Plenty if self.reusable.bytes() < self.reserve => self.reserve,
            // The reusable pages count as free space here, so writes are accepted as long as half
            // of the reserve is free on the disk itself.
            DiskSpace::Plenty => self.reserve / 2,
            DiskSpace::Scarce | DiskSpace::Critical => self.reserve / 4,
        };
        self.headroom_above(reserved)
    }

    /// Whether the disk has space for entries of these sizes, in bytes. Always true until half of
    /// the reserve is used. After that, the entries must leave an eighth of the reserve free.
    pub fn has_space_for(&mut self, entries: impl Iterator<Item = usize>, now: Instant) -> bool {
        // Each entry is written to the log and then to the state machine.
        const COPIES: u64 = 2;
        if self.space(now) != DiskSpace::Critical {
            return true;
        }
        let bytes = entries.sum::<usize>() as u64;
        let headroom = self.headroom_above(self.reserve / 8);
        bytes == 0 || headroom.check_in_state(bytes.saturating_mul(COPIES)).is_ok()
    }

    fn headroom_above(&self, reserved: u64) -> Headroom {
        Headroom {
            folder: self.folder.clone(),
            probe: self.probe.clone(),
            reusable: self.reusable.clone(),
            reserved,
        }
    }

    /// The unused bytes of the database file that count as free: none if they are fewer than the
    /// reserve, and never more than the `free` bytes on the disk.
    fn reusable_space(&self, free: u64) -> u64 {
        let reusable = self.reusable.bytes();
        if reusable < self.reserve { 0 } else { reusable.min(free) }
    }
}

fn log_change(space: DiskSpace, folder: &Path) {
    let folder = folder.display();
    if space == DiskSpace::Plenty {
        tracing::info!(%folder, "the disk has space again");
    } else {
        tracing::warn!(%folder, "the disk is nearly full; free some space there");
    }
}
