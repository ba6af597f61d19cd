//! Decides whether the host is short of memory, without IO.

use std::time::{Duration, Instant};

pub const MIB: u64 = 1 << 20;
/// The kernel evicts the code of running programs before it kills one, so a host stalls with some memory left.
const MIN_RESERVE: u64 = 100 * MIB;
const MAX_RESERVE: u64 = 1024 * MIB;
/// The percentage of the time in which all processes wait for memory, from which the host stalls.
const STALL_PERCENT: f64 = 10.0;
/// A longer time between two samples shows a stall, too. Not all kernels measure the pressure.
const STALL_TIME: Duration = Duration::from_secs(4);
/// A steady loss is extrapolated by this many samples, so that the warning leaves the host before a stall.
const FORECAST_SAMPLES: u64 = 10;
/// A level stays this long, so that a host near a threshold has one finding.
const HOLD_TIME: Duration = Duration::from_secs(30);

/// Sizes are in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Sample {
    pub total: u64,
    pub available: u64,
    pub free_swap: u64,
    pub stall_percent: f64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Level {
    Short,
    Exhausted,
}

#[derive(Debug, Default)]
pub struct Gauge {
    /// The available memory of the last two samples, oldest first.
    earlier: [u64; 2],
    last_sample: Option<Instant>,
    last_short: Option<Instant>,
    last_exhausted: Option<Instant>,
}

impl Gauge {
    pub fn add(&mut self, sample: Sample, now: Instant) -> Option<Level> {
        let Sample { total, available, free_swap, stall_percent } = sample;
        let reserve = (total / 10).clamp(MIN_RESERVE, MAX_RESERVE).min(total / 4);
        let [second_last, last] = self.earlier;
        self.earlier = [last, available];
        let steady_loss = second_last.saturating_sub(last).min(last.saturating_sub(available));
        let forecast = available.saturating_sub(steady_loss.saturating_mul(FORECAST_SAMPLES));
        if forecast < reserve && available < total / 2 {
            self.last_short = Some(now);
        }
        let is_late = self.last_sample.replace(now).is_some_and(|last| now > last + STALL_TIME);
        // On a host with enough memory, a task at its own limit causes the pressure.
        let stalls = (is_late || stall_percent >= STALL_PERCENT) && available < 2 * reserve;
        if stalls || available.saturating_add(free_swap) < reserve / 2 {
            self.last_exhausted = Some(now);
        }
        let is_recent = |time: Option<Instant>| time.is_some_and(|time| now < time + HOLD_TIME);
        if is_recent(self.last_exhausted) {
            Some(Level::Exhausted)
        } else {
            is_recent(self.last_short).then_some(Level::Short)
        }
    }

    /// Whether the last sample has shown the level. Otherwise an earlier one has.
    pub fn is_current(&self, level: Level) -> bool {
        self.last_sample
            == if level == Level::Short { self.last_short } else { self.last_exhausted }
    }
}

#[cfg(test)]
mod tests {
    use super::Level::{Exhausted, Short};
    use super::*;

    fn sample(total_mib: u64, available_mib: u64) -> Sample {
        Sample { total: total_mib * MIB, available: available_mib * MIB, ..Sample::default() }
    }

    /// The level after one sample for each second.
    fn level(samples: impl IntoIterator<Item = Sample>) -> Option<Level> {
        let (mut gauge, start) = (Gauge::default(), Instant::now());
        let add = |(sample, second)| gauge.add(sample, start + Duration::from_secs(second));
        samples.into_iter().zip(0..).map(add).collect::<Vec<_>>().pop().flatten()
    }

    #[test]
    fn the_thresholds_follow_the_size_of_the_host() {
        for (total, enough, short, exhausted) in
            [(700, 100, 50, 49), (4000, 400, 399, 199), (256_000, 1024, 512, 511)]
        {
            let levels = [enough, short, exhausted].map(|mib| level([sample(total, mib)]));
            assert_eq!(levels, [None, Some(Short), Some(Exhausted)], "{total} MiB");
        }
        assert_eq!(level([Sample::default()]), None);
    }

    #[test]
    fn a_fast_leak_is_foreseen_but_one_large_allocation_is_none() {
        assert_eq!(level([1200, 1100, 1000].map(|mib| sample(4000, mib))), Some(Short));
        assert_eq!(level([3000, 1000, 1000].map(|mib| sample(4000, mib))), None);
        assert_eq!(level([3900, 3400, 2900].map(|mib| sample(4000, mib))), None);
    }

    #[test]
    fn swap_helps_until_the_host_stalls() {
        let swapping = Sample { free_swap: 1000 * MIB, ..sample(700, 20) };
        assert_eq!(level([swapping]), Some(Short));
        assert_eq!(level([Sample { stall_percent: 25.0, ..swapping }]), Some(Exhausted));
        assert_eq!(level([Sample { stall_percent: 90.0, ..sample(700, 400) }]), None);
    }

    #[test]
    fn a_late_sample_with_little_memory_is_a_stall() {
        let after_pause = |available_mib| {
            let (mut gauge, start) = (Gauge::default(), Instant::now());
            gauge.add(sample(700, available_mib), start);
            gauge.add(sample(700, available_mib), start + 2 * STALL_TIME)
        };
        assert_eq!([after_pause(150), after_pause(300)], [Some(Exhausted), None]);
    }

    #[test]
    fn a_level_outlasts_a_short_recovery() {
        let after =
            |seconds| level([vec![sample(700, 10)], vec![sample(700, 500); seconds]].concat());
        assert_eq!([after(29), after(30)], [Some(Exhausted), None]);

        let (mut gauge, start) = (Gauge::default(), Instant::now());
        let is_current = [(10, 0), (500, 1)].map(|(mib, second)| {
            let level = gauge.add(sample(700, mib), start + Duration::from_secs(second));
            gauge.is_current(level.unwrap())
        });
        assert_eq!(is_current, [true, false]);
    }
}
