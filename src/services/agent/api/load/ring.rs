//! The last day of the host and of each app, in steps of five minutes. No IO.

use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Load, LoadPoint};
use std::collections::{BTreeMap, VecDeque};

const STEP_MILLIS: i64 = 5 * 60 * 1000;
const DAY_MILLIS: i64 = 24 * 3600 * 1000;
/// A full ring has 16 KiB.
const MAX_RINGS: usize = 256;

#[derive(Debug, Default)]
pub struct Rings(BTreeMap<String, Ring>);

#[derive(Debug, Default)]
struct Ring {
    points: VecDeque<LoadPoint>,
    /// The number of measurements in the last point.
    count: u32,
}

impl Rings {
    pub fn add(&mut self, loads: &BTreeMap<String, Load>, now: Timestamp) {
        let time = now.plus_millis(-now.millis().rem_euclid(STEP_MILLIS));
        self.0.retain(|_, ring| {
            ring.points
                .retain(|point| time.plus_millis(-DAY_MILLIS) < point.time && point.time <= time);
            !ring.points.is_empty()
        });
        for (name, load) in loads {
            self.0.entry(name.clone()).or_default().add(LoadPoint { time, load: *load });
        }
        // Each run of a job has a ring of its own. Those that have ended go first, the shortest first.
        let rank = |(name, ring): (&String, &Ring)| {
            (name.is_empty(), loads.contains_key(name), ring.points.len(), name.clone())
        };
        let mut ranks = Vec::from_iter(self.0.iter().map(rank));
        ranks.sort_unstable();
        ranks.iter().rev().skip(MAX_RINGS).for_each(|(.., name)| drop(self.0.remove(name)));
    }

    pub fn day(&self, name: &str) -> Vec<LoadPoint> {
        self.0.get(name).map(|ring| ring.points.clone().into()).unwrap_or_default()
    }
}

impl Ring {
    fn add(&mut self, new: LoadPoint) {
        let Some(LoadPoint { load, .. }) =
            self.points.back_mut().filter(|last| last.time == new.time)
        else {
            self.count = 1;
            return self.points.push_back(new);
        };
        self.count += 1;
        load.cpus += (new.load.cpus - load.cpus) / f64::from(self.count);
        load.memory_bytes = load.memory_bytes.max(new.load.memory_bytes);
        load.disk_bytes = load.disk_bytes.max(new.load.disk_bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_has_means_and_peaks_however_many_jobs_run() {
        let mut rings = Rings::default();
        for step in 0..800 {
            let load = Load { cpus: (step % 2) as f64, memory_bytes: 9 - step % 2, disk_bytes: 0 };
            let loads = [("web".to_owned(), load), (format!("run-{step}"), load)].into();
            rings.add(&loads, Timestamp::from_millis(step as i64 * STEP_MILLIS / 2));
        }
        let loads = Vec::from_iter(rings.day("web").iter().map(|point| point.load));
        assert_eq!(loads, [Load { cpus: 0.5, memory_bytes: 9, disk_bytes: 0 }; 288]);
        assert_eq!(rings.0.len(), MAX_RINGS);
    }
}
