//! Sorts the reports of hosts that run at different speeds into task order.

use super::{Position, Report};
use std::collections::{BTreeSet, HashMap, VecDeque};

/// Holds reports back until no host can still report an earlier task.
#[derive(Debug, Default)]
pub struct ReportQueue {
    hosts: Vec<HostStream>,
    /// Indices into `hosts`, by host name.
    host_indices: HashMap<String, usize>,
    /// For each host with queued reports: the task position of its oldest report, and the host's
    /// index.
    first_reports: BTreeSet<(Position, usize)>,
    /// For each host that has not ended: the latest task that it has reached, and the host's index.
    active: BTreeSet<(Position, usize)>,
    /// The latest task of which a report was forwarded.
    forwarded: Position,
    /// `strategy: free`: reports are forwarded immediately.
    is_free: bool,
}

/// The reports of a host that were not forwarded yet, and the host's progress.
#[derive(Debug)]
struct HostStream {
    host: String,
    reports: VecDeque<Report>,
    /// The latest task that the host is known to have reached.
    at: Position,
    /// The host has sent a report about the task at `at`.
    has_begun: bool,
    /// The host is running, as opposed to waiting for other hosts.
    is_running: bool,
    has_ended: bool,
}

impl HostStream {
    /// The entries of the host in `first_reports` and `active`.
    fn entries(&self) -> [Option<Position>; 2] {
        let first_report = self.reports.front().map(|report| report.position().clone());
        [first_report, (!self.has_ended).then(|| self.at.clone())]
    }
}

impl ReportQueue {
    pub fn new(hosts: &[String], is_free: bool) -> Self {
        let stream = |host: &String| HostStream {
            host: host.clone(),
            reports: VecDeque::new(),
            at: Position::new(),
            has_begun: false,
            is_running: false,
            has_ended: false,
        };
        Self {
            hosts: hosts.iter().map(stream).collect(),
            host_indices: hosts.iter().cloned().zip(0..).collect(),
            first_reports: BTreeSet::new(),
            active: (0..hosts.len()).map(|index| (Position::new(), index)).collect(),
            forwarded: Position::new(),
            is_free,
        }
    }

    /// Marks the host as running. It continues with the task at which it waited, or with a `rescue`
    /// after it had ended the play.
    pub fn start(&mut self, host: &str) {
        self.change(host, |stream| (stream.is_running, stream.has_ended) = (true, false));
    }

    /// Adds a report. Returns the reports that can be printed.
    pub fn add(&mut self, host: &str, report: Report) -> Vec<(String, Report)> {
        self.change(host, |stream| {
            stream.at.clone_from(report.position());
            stream.has_begun = true;
            stream.reports.push_back(report);
        });
        self.take_ready()
    }

    /// Records that the host waits at the task `position`, or that it has ended the play if
    /// `position` is `None`. Returns the reports that can be printed.
    pub fn reached(&mut self, host: &str, position: Option<&Position>) -> Vec<(String, Report)> {
        self.change(host, |stream| {
            stream.is_running = false;
            match position {
                Some(position) => {
                    stream.has_begun &= stream.at == *position;
                    stream.at.clone_from(position);
                }
                None => stream.has_ended = true,
            }
        });
        self.take_ready()
    }

    fn change(&mut self, host: &str, change: impl FnOnce(&mut HostStream)) {
        if let Some(index) = self.host_indices.get(host).copied() {
            self.change_by_index(index, change);
        }
    }

    fn change_by_index(&mut self, index: usize, change: impl FnOnce(&mut HostStream)) {
        let stream = &mut self.hosts[index];
        let before = stream.entries();
        change(stream);
        let after = stream.entries();
        let sets = [&mut self.first_reports, &mut self.active];
        for (set, (before, after)) in sets.into_iter().zip(before.into_iter().zip(after)) {
            if before != after {
                if let Some(position) = before {
                    set.remove(&(position, index));
                }
                set.extend(after.map(|position| (position, index)));
            }
        }
    }

    /// Removes the reports that can be printed, and returns them.
    fn take_ready(&mut self) -> Vec<(String, Report)> {
        let mut ready = Vec::new();
        while let Some(host) = self.next_host() {
            let mut next = None;
            self.change_by_index(host, |stream| next = stream.reports.pop_front());
            let Some(report) = next else { break };
            self.forwarded.clone_from(report.position());
            ready.push((self.hosts[host].host.clone(), report));
        }
        ready
    }

    /// The host whose first report can be forwarded.
    fn next_host(&self) -> Option<usize> {
        let (position, next) = self.first_reports.first()?;
        // The title of a task can have variables. As in Ansible, the first host's values are used, so the first report
        // of a task must wait for the hosts before `next`.
        let hosts_before = if self.forwarded == *position { 0 } else { *next };
        let mut earlier = self.active.range(..(position.clone(), hosts_before));
        let must_wait = earlier.any(|(at, host)| {
            let stream = &self.hosts[*host];
            at < position || (stream.is_running && !stream.has_begun)
        });
        (self.is_free || !must_wait).then_some(*next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For a play with the strategy `linear`.
    fn linear_queue(hosts: &[String]) -> ReportQueue {
        ReportQueue::new(hosts, false)
    }

    fn begin(position: u32) -> Report {
        let (title, path) = (String::new(), String::new());
        Report::Begin { position: vec![position], title, is_handler: false, path }
    }

    #[test]
    fn reports_wait_for_slower_hosts() {
        let mut queue = linear_queue(&["a".to_owned(), "b".to_owned()]);
        let shown = |ready: Vec<(String, Report)>| {
            ready
                .iter()
                .map(|(host, report)| format!("{host}{}", report.position()[0]))
                .collect::<Vec<_>>()
                .join(" ")
        };
        assert_eq!(shown(queue.add("a", begin(1))), "");
        assert_eq!(shown(queue.add("a", begin(2))), "");
        assert_eq!(shown(queue.add("b", begin(1))), "a1 b1");
        assert_eq!(shown(queue.add("a", begin(3))), "");
        assert_eq!(shown(queue.reached("b", Some(&vec![3]))), "a2 a3");
        assert_eq!(shown(queue.add("a", begin(4))), "");
        assert_eq!(shown(queue.reached("b", None)), "a4");
    }

    #[test]
    fn first_running_host_is_reported_first() {
        let hosts = ["a", "b", "c"].map(str::to_owned);
        let mut queue = linear_queue(&hosts);
        let names = |ready: Vec<(String, Report)>| {
            ready.into_iter().map(|(host, _)| host).collect::<String>()
        };
        hosts.iter().for_each(|host| drop(queue.reached(host, Some(&vec![1]))));
        hosts.iter().for_each(|host| queue.start(host));
        assert_eq!(names(queue.add("b", begin(1))), "");
        assert_eq!(names(queue.add("a", begin(1))), "ab");
        assert_eq!(names(queue.add("c", begin(1))), "c");
        // Only `b` runs the next task, as with `run_once`.
        hosts.iter().for_each(|host| drop(queue.reached(host, Some(&vec![2]))));
        queue.start("b");
        assert_eq!(names(queue.add("b", begin(2))), "b");
    }

    /// This test would be very slow if adding a report took time linear in the number of hosts.
    #[test]
    fn thousands_of_hosts_are_ordered() {
        let hosts: Vec<String> = (0..5_000).map(|index| format!("h{index}")).collect();
        let mut queue = linear_queue(&hosts);
        hosts.iter().for_each(|host| queue.start(host));
        for task in 1..4 {
            let (first, others) = hosts.split_first().unwrap();
            for host in others.iter().rev() {
                assert!(
                    queue.add(host, begin(task)).is_empty(),
                    "{first} may report an earlier task"
                );
            }
            let ready = queue.add(first, begin(task)).into_iter().map(|(host, _)| host);
            assert_eq!(ready.collect::<Vec<_>>(), hosts);
        }
    }
}
