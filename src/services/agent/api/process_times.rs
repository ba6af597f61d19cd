//! The CPU time and the memory of process trees, from /proc. Tasks without a cgroup, as in the cluster on one
//! machine, have no better source. Processes that leave their tree do not count.

use crate::executor::tree::pids;
use std::collections::BTreeMap;

/// User and system time, in ticks.
pub type Ticks = [u64; 2];

/// All processes, by the pid of their parent.
#[derive(Debug, Default)]
pub struct ProcessTimes {
    children: BTreeMap<i32, Vec<i32>>,
    /// Includes the children that have ended.
    ticks: BTreeMap<i32, Ticks>,
}

impl ProcessTimes {
    pub fn read() -> Self {
        let mut times = Self::default();
        for pid in pids() {
            times.add(
                pid,
                &std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default(),
            );
        }
        times
    }

    /// The format is `pid (name) state parent …`, with the times in the fields 14 to 17; see proc(5).
    fn add(&mut self, pid: i32, stat: &str) -> Option<()> {
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        self.ticks.insert(pid, [field(14)? + field(16)?, field(15)? + field(17)?]);
        self.children.entry(field(4)?.try_into().ok()?).or_default().push(pid);
        Some(())
    }

    pub fn of_tree(&self, root: i32) -> Option<Ticks> {
        let add = |[user, system]: Ticks, pid| {
            self.ticks.get(pid).map(|it| [user + it[0], system + it[1]])
        };
        self.tree(root).iter().try_fold([0; 2], add)
    }

    /// The anonymous memory in bytes. Pages that forked processes share count for each.
    pub fn memory_of_tree(&self, root: i32) -> u64 {
        let kib = |pid: &i32| {
            let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
            status.split_once("\nRssAnon:")?.1.split_whitespace().next()?.parse::<u64>().ok()
        };
        self.tree(root).iter().filter_map(kib).sum::<u64>() << 10
    }

    fn tree(&self, root: i32) -> Vec<i32> {
        let (mut all, mut next) = (vec![root], 0);
        while let Some(parent) = all.get(next) {
            // If a pid is reused while /proc is read, `root` may seem to be its own descendant.
            all.extend(self.children.get(parent).into_iter().flatten().filter(|pid| **pid != root));
            next += 1;
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_and_ended_descendants_count() {
        let mut times = ProcessTimes::default();
        for (pid, parent, ticks) in
            [(2, 1, "1 2 10 20"), (3, 2, "100 0 0 0"), (4, 3, "0 200 0 0"), (5, 1, "7 7 7 7")]
        {
            times.add(pid, &format!("{pid} (a) b) S {parent} 0 0 0 -1 0 0 0 0 0 {ticks} 20 0"));
        }
        assert_eq!(
            [2, 4, 9].map(|pid| times.of_tree(pid)),
            [Some([111, 222]), Some([0, 200]), None]
        );
    }
}
