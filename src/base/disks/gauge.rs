//! Decides when a warning about a disk begins and ends. It ends at a lower limit than it begins, so that it does not flap.

use mesoform_api::monitoring::{Kind, Problem};
use std::time::{Duration, Instant};

const FULL_PERCENT: f64 = 85.0;
const RECOVERED_PERCENT: f64 = 80.0;
const SLOW_SYNC: Duration = Duration::from_millis(500);
const HUNG_SYNC: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy)]
pub struct Usage {
    pub used: f64,
    pub free: f64,
}

/// The options are set during a warning.
#[derive(Debug, Default)]
pub struct Gauge {
    bytes: Option<Usage>,
    inodes: Option<Usage>,
    slow_sync: Option<Duration>,
    last_syncs: [Duration; 3],
    syncing_since: Option<Instant>,
}

impl Usage {
    fn percent(self) -> f64 {
        (100.0 * self.used / (self.used + self.free).max(1.0)).ceil()
    }
}

impl Gauge {
    /// Records the usage, and that an fsync begins.
    pub fn begin(&mut self, bytes: Usage, inodes: Usage) {
        for (warning, usage) in [(&mut self.bytes, bytes), (&mut self.inodes, inodes)] {
            let limit = if warning.is_some() { RECOVERED_PERCENT } else { FULL_PERCENT };
            *warning = (usage.percent() >= limit).then_some(usage);
        }
        self.syncing_since = Some(Instant::now());
    }

    pub fn end(&mut self, sync: Duration) {
        let [_, second, third] = self.last_syncs;
        (self.last_syncs, self.syncing_since) = ([second, third, sync], None);
        let (fastest, slowest) = (sync.min(second).min(third), sync.max(second).max(third));
        let goes_on = self.slow_sync.is_some() && slowest >= SLOW_SYNC / 2;
        self.slow_sync = (goes_on || fastest >= SLOW_SYNC || sync >= HUNG_SYNC).then_some(slowest);
    }

    pub fn warnings(&self, disk: &str) -> Vec<Problem> {
        let cure = |unit| {
            format!(
                "enlarge it, or make room; `du -x {unit} -d 3 {disk} | sort -h | tail` there shows the largest folders"
            )
        };
        let bytes = self.bytes.map(|it| {
            let mib = it.free / f64::from(1 << 20);
            Problem::new(
                Kind::DiskSpace,
                disk,
                format!("the disk {disk} is {} % full, with {mib:.0} MiB left", it.percent()),
                cure("-h"),
            )
        });
        let inodes = self.inodes.map(|it| {
            Problem::new(
                Kind::DiskInodes,
                disk,
                format!(
                    "the disk {disk} uses {} % of its inodes, and has room for {} more files",
                    it.percent(),
                    it.free
                ),
                cure("--inodes"),
            )
        });
        let hung =
            self.syncing_since.map(|since| since.elapsed()).filter(|time| *time >= HUNG_SYNC);
        let slow = hung.or(self.slow_sync).map(|time| {
            Problem::new(
                Kind::DiskSpeed,
                disk,
                format!(
                    "the disk {disk} is slow: an fsync takes up to {:.1} s",
                    time.as_secs_f64()
                ),
                "stop what keeps it busy, or move the data to a faster disk",
            )
        });
        [bytes, inodes, slow].into_iter().flatten().map(Problem::into_warning).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_begin_early_and_do_not_flap() {
        let mut gauge = Gauge::default();
        let mut kinds = |bytes: f64, inodes: f64, millis| {
            let usage = |used| Usage { used, free: 100.0 - used };
            gauge.begin(usage(bytes), usage(inodes));
            gauge.end(Duration::from_millis(millis));
            Vec::from_iter(gauge.warnings("/").into_iter().map(|it| it.kind.as_str())).join(" ")
        };
        assert_eq!(
            [84.0, 85.0, 81.0, 79.0, 84.0].map(|it| kinds(it, 0.0, 1)),
            ["", "disk-space", "disk-space", "", ""]
        );
        assert_eq!(kinds(0.0, 90.0, 1), "disk-inodes");
        let is_slow = [900, 1, 900, 900, 900, 1, 300, 1, 1, 1]
            .map(|it| u8::from(kinds(0.0, 0.0, it) == "disk-speed"));
        assert_eq!(is_slow, [0, 0, 0, 0, 1, 1, 1, 1, 1, 0]);
        assert!(Usage { used: 0.0, free: 0.0 }.percent() < 1.0, "Btrfs reports no inodes");
    }
}
