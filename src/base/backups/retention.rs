//! Decides what pruning keeps. No IO.

use crate::Catalog;
use mesoform_api::Timestamp;
use mesoform_api::backups::{Backup, Retention, SavedVolume};
use std::collections::BTreeSet;

const DAY_MILLIS: i64 = 86_400_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    /// A volume that the new backup lacks keeps all its copies.
    AfterBackup,
    Request,
}

impl Catalog {
    /// What stays at the time `now`. That includes the last copy of the quorum and of each volume, and the last large one
    /// before a sharp shrink.
    #[must_use]
    pub fn pruned(&self, retention: Retention, now: Timestamp, occasion: Occasion) -> Self {
        let newest = self.0.last().filter(|_| occasion == Occasion::AfterBackup);
        let failing =
            BTreeSet::from_iter(newest.iter().flat_map(|it| &it.unsaved).map(|it| it.key()));
        // What later backups have. The key `None` stands for the quorum.
        let (mut seen, mut seen_good, mut seen_on_day) =
            (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        let mut kept = Vec::new();
        for backup in self.0.iter().rev() {
            let is_within = |seconds: u64| backup.time.seconds_until(now) <= seconds as f64;
            let is_recent =
                is_within(retention.keep_seconds) && retention.thin_seconds.is_none_or(is_within);
            let mut is_needed = |volume: Option<&SavedVolume>| {
                let key = volume.map(SavedVolume::key);
                let is_last = seen.insert(key.clone());
                let is_last_good =
                    volume.is_some_and(|it| it.is_good() && seen_good.insert(it.key()));
                let is_last_of_day =
                    seen_on_day.insert((backup.time.millis() / DAY_MILLIS, key.clone()));
                is_recent
                    || is_last
                    || is_last_good
                    || is_last_of_day && is_within(retention.keep_seconds)
                    || key.is_some_and(|it| failing.contains(&it))
            };
            let mut rest =
                Backup { has_quorum: backup.has_quorum && is_needed(None), ..backup.clone() };
            rest.volumes.retain(|it| is_needed(Some(it)));
            rest.content.retain(|_| rest.has_quorum);
            if is_recent || rest.has_quorum || !rest.volumes.is_empty() {
                kept.push(rest);
            }
        }
        Self(kept.into_iter().rev().collect())
    }

    /// The times of the backups of which `rest` lacks anything.
    pub fn lost_in(&self, rest: &Self) -> Vec<Timestamp> {
        let is_kept = |backup: &&Backup| {
            rest.0
                .binary_search_by_key(&backup.time, |it| it.time)
                .is_ok_and(|index| rest.0[index] == **backup)
        };
        self.0.iter().filter(|it| !is_kept(it)).map(|it| it.time).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_good_dump_is_not_mixed_with_the_files_of_a_failed_one() {
        let mut catalog = catalog(&[5, 0]);
        catalog.0[0].volumes[0].covers.push("rows".into());
        catalog.0[1]
            .volumes
            .push(SavedVolume { container_path: Some("rows".into()), ..SavedVolume::default() });
        assert_eq!(catalog.last_of(""), [(catalog.0[0].time, &catalog.0[0].volumes[0])]);
    }

    /// One backup every twelve hours, with a volume of this many MiB. For 0, it has failed.
    fn catalog(sizes: &[u64]) -> Catalog {
        let mut catalog = Catalog::default();
        for (number, size) in (0..).zip(sizes) {
            let mut volume = SavedVolume { bytes: size << 20, ..SavedVolume::default() };
            volume.shrunk_from = catalog.shrink_of(&volume, |_| false);
            let mut backup = Backup {
                time: Timestamp::from_millis(number * DAY_MILLIS / 2),
                has_quorum: true,
                ..Backup::default()
            };
            if *size == 0 {
                backup.unsaved.push(volume.unsaved())
            } else {
                backup.volumes.push(volume)
            }
            catalog.0.push(backup);
        }
        catalog
    }

    fn kept(
        sizes: &[u64],
        keep_days: u64,
        thin_seconds: Option<u64>,
        occasion: Occasion,
    ) -> Vec<u64> {
        let (all, retention) =
            (catalog(sizes), Retention { keep_seconds: keep_days * 86_400, thin_seconds });
        all.pruned(retention, all.0.last().unwrap().time, occasion)
            .copies()
            .map(|(_, it)| it.bytes >> 20)
            .collect()
    }

    #[test]
    fn only_a_request_prunes_a_failing_volume_and_never_its_last_copy() {
        assert_eq!(kept(&[1, 2, 0, 0], 0, None, Occasion::AfterBackup), [1, 2]);
        assert_eq!(kept(&[1, 2, 0, 0], 0, None, Occasion::Request), [2]);
    }

    #[test]
    fn the_last_large_copy_stays_until_the_volume_is_large_again() {
        assert_eq!(kept(&[90, 91, 1, 2, 3], 0, None, Occasion::Request), [91, 3]);
        assert_eq!(kept(&[90, 91, 1, 2, 80], 0, None, Occasion::Request), [80]);
    }

    #[test]
    fn thinning_keeps_the_last_good_copy_of_each_day() {
        assert_eq!(
            kept(&[1, 2, 3, 0, 5, 6, 7, 8], 9, Some(43_200), Occasion::AfterBackup),
            [2, 3, 6, 7, 8]
        );
    }
}
