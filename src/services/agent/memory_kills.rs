//! Reports the processes that the kernel has killed for lack of memory. An executor ends its task if one of its
//! processes is killed. Other kills show only in the host's counter.

use crate::core::Task;
use crate::task_owner::Owner;
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_mesos::reason;
use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};

const REPORT_MILLIS: i64 = 600_000;
/// How long a task may take to end after a kill.
const END_MILLIS: i64 = 20_000;
/// The scheduler accepts only a few findings from each host.
const MAX_OWNERS: usize = 5;

/// A task that has ended for lack of memory.
#[derive(Debug, Clone)]
pub struct Kill {
    owner: Owner,
    time: Timestamp,
    message: String,
}

impl Kill {
    pub fn of(task: &Task) -> Option<Self> {
        let status = task.progress.statuses.last()?;
        if status.reason.as_deref() != Some(reason::CONTAINER_LIMITATION_MEMORY) {
            return None;
        }
        Some(Self {
            owner: Owner::of(task.info()),
            time: Timestamp::from_millis((status.timestamp? * 1e3) as i64),
            message: status.message.clone().unwrap_or_default(),
        })
    }

    fn finding(&self) -> Problem {
        let Self { owner, time, message } = self;
        let cause = format!("the kernel has killed a process of {owner}: {message}");
        let cure = if owner.has_limit {
            format!("if it needs more memory, raise its limit: {}", owner.setting())
        } else {
            format!("give it a limit, so that it cannot stall the host: {}", owner.setting())
        };
        Problem::new(Kind::MemoryKill, &owner.id, cause, cure)
            .with_apps(owner.app())
            .happened_at(*time)
    }
}

#[derive(Debug, Default)]
pub struct Kills {
    /// The host's counter, and the time at which it was read.
    last: Option<(u64, Timestamp)>,
    /// The intervals in which it has risen, oldest first.
    rises: VecDeque<(Timestamp, Timestamp)>,
}

impl Kills {
    /// `counter`: the kills since the boot, if known.
    pub fn findings(
        &mut self,
        counter: Option<u64>,
        mut of_tasks: Vec<Kill>,
        now: Timestamp,
    ) -> Vec<Problem> {
        let age = |time: Timestamp| now.millis() - time.millis();
        if let Some(((earlier, read_at), count)) = self.last.zip(counter)
            && count > earlier
        {
            self.rises.push_back((read_at, now));
        }
        self.last = counter.map(|count| (count, now));
        self.rises.retain(|(_, end)| age(*end) < REPORT_MILLIS);
        let has_no_task = |(start, end): &&(Timestamp, Timestamp)| {
            let interval = start.millis()..=end.millis() + END_MILLIS;
            age(*end) > END_MILLIS
                && !of_tasks.iter().any(|kill| interval.contains(&kill.time.millis()))
        };
        let other = self.rises.iter().rfind(has_no_task).map(|(_, time)| {
            let cause = "the kernel has killed a process for lack of memory";
            let cure = "`journalctl -k | grep 'Killed process'` on that host names it";
            Problem::new(Kind::MemoryKill, "", cause, cure).happened_at(*time)
        });
        of_tasks.sort_by_key(|kill| Reverse(kill.time));
        let mut owners = BTreeSet::new();
        let recent = of_tasks.iter().filter(|kill| age(kill.time) < REPORT_MILLIS);
        let latest = recent.filter(|kill| owners.insert(&kill.owner.id));
        latest.take(MAX_OWNERS).map(Kill::finding).chain(other).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_millis(second * 1000)
    }

    fn kill(second: i64) -> Kill {
        let owner = Owner::new("shop_web.instance-1._app.1", true);
        Kill { owner, time: at(second), message: "out of memory: the limit is 64 MiB".into() }
    }

    #[test]
    fn the_last_kill_of_an_app_is_reported_for_ten_minutes() {
        let findings = |now| Kills::default().findings(None, vec![kill(5), kill(9)], at(now));
        let [found] = &findings(608)[..] else { panic!("not one finding") };
        assert_eq!((found.subject.as_str(), found.happened), ("/shop/web", Some(at(9))));
        assert_eq!(found.apps, ["/shop/web"]);
        assert_eq!(
            found.cause,
            "the kernel has killed a process of the app /shop/web: out of memory: the limit is 64 MiB"
        );
        assert_eq!(findings(609), []);
    }

    #[test]
    fn the_counter_reports_only_kills_that_end_no_task() {
        let mut kills = Kills::default();
        let mut times = |second, counter, of_tasks: &[Kill]| {
            let found = kills.findings(Some(counter), of_tasks.to_vec(), at(second));
            Vec::from_iter(found.iter().filter_map(|problem| problem.happened))
        };
        assert_eq!(times(0, 7, &[]), [], "kills before the start have no time");
        assert_eq!(times(2, 9, &[]), [], "a task may still end");
        assert_eq!(times(40, 9, &[kill(4)]), [at(4)]);
        assert_eq!(times(42, 10, &[kill(4)]), [at(4)]);
        assert_eq!(times(70, 10, &[kill(4)]), [at(4), at(42)]);
        assert_eq!(times(642, 10, &[kill(4)]), []);
    }
}
