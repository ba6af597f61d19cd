//! Decides which folders of ended tasks are removed: by age and by count. The maximum age depends on the free disk
//! space, and also applies to unused images.

use crate::core::TaskKey;
use std::collections::BTreeMap;
use std::time::Duration;

/// Mesos' default for `--gc_delay`. [`max_age`] reduces it by the used fraction of the disk.
const GC_DELAY: Duration = Duration::from_secs(7 * 24 * 3600);
/// Mesos' default for `--gc_disk_headroom`: the fraction of the disk that should stay free.
const HEADROOM: f64 = 0.1;
/// Maximum number of ended tasks that are kept.
const MAX_ENDED: usize = 1000;

/// An ended task whose final update was acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndedTask {
    pub key: TaskKey,
    /// Milliseconds since 1970.
    pub ended_ms: u64,
}

/// The tasks to remove. `usage` is the used fraction of the disk (0 to 1).
pub fn tasks_to_remove(mut ended: Vec<EndedTask>, usage: f64, now_ms: u64) -> Vec<TaskKey> {
    ended.sort_by_key(|task| std::cmp::Reverse(task.ended_ms));
    // Each app and job keeps its latest tasks, however many tasks the others have.
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    let mut ranked = Vec::new();
    for task in ended {
        let count = counts.entry(series(&task.key.task).to_owned()).or_default();
        *count += 1;
        ranked.push((*count, task));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    let ended = ranked.into_iter().map(|(_, task)| task);
    let max_age = max_age(usage).as_millis();
    let is_old = |task: &EndedTask| u128::from(now_ms.saturating_sub(task.ended_ms)) >= max_age;
    let chosen = ended.enumerate().filter(|(n, task)| *n >= MAX_ENDED || is_old(task));
    chosen.map(|(_, task)| task.key).collect()
}

/// The part of an id that the tasks of an app or a job share: `shop_web` or `JOB_backup`. Tasks of
/// other frameworks count as one series.
pub fn series(task_id: &str) -> &str {
    let path = task_id.rsplit_once(".instance-").map_or("", |(path, _)| path);
    path.rsplit_once('_').filter(|_| path.starts_with("JOB_")).map_or(path, |(job, _)| job)
}

/// As in Mesos, the maximum age decreases with the disk usage.
pub fn max_age(usage: f64) -> Duration {
    GC_DELAY.mul_f64((1.0 - HEADROOM - usage).clamp(0.0, 1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 3600 * 1000;

    fn ended(task: &str, ended_ms: u64) -> EndedTask {
        EndedTask { key: TaskKey { framework: "f".into(), task: task.into(), run: 0 }, ended_ms }
    }

    #[test]
    fn sandboxes_are_removed_by_age() {
        let all = vec![ended("old", 0), ended("young", 6 * DAY)];
        assert_eq!(tasks_to_remove(all.clone(), 0.0, 7 * DAY), [all[0].key.clone()]);
        assert_eq!(tasks_to_remove(all, 0.0, 5 * DAY), []);
    }

    #[test]
    fn on_a_full_disk_all_old_sandboxes_are_removed() {
        let all = vec![ended("a", 0), ended("b", 1)];
        assert_eq!(tasks_to_remove(all, 0.95, 2).len(), 2);
    }

    #[test]
    fn the_oldest_sandboxes_above_the_limit_are_removed() {
        let all: Vec<EndedTask> =
            (0..MAX_ENDED as u64 + 3).map(|n| ended(&n.to_string(), n)).collect();
        let removed = tasks_to_remove(all, 0.0, 2000);
        let names: Vec<&str> = removed.iter().map(|key| key.task.as_str()).collect();
        assert_eq!(names, ["2", "1", "0"]);
    }

    #[test]
    fn a_frequent_job_does_not_displace_the_sandbox_of_a_rare_one() {
        let frequent =
            (1..=MAX_ENDED as u64).map(|n| ended(&format!("JOB_ping_{n}.instance-1"), n));
        let all = frequent.chain([ended("JOB_backup_0.instance-1", 0)]).collect();
        assert_eq!(tasks_to_remove(all, 0.0, 2000), [ended("JOB_ping_1.instance-1", 1).key]);
    }

    #[test]
    fn a_clock_that_went_back_removes_nothing() {
        assert_eq!(tasks_to_remove(vec![ended("a", DAY)], 0.0, 0), []);
    }
}
