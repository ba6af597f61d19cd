//! Runs the hosts of a batch in parallel, each in a thread.

use super::connection::call_on;
use super::{Event, Hosts, Observer};
use crate::model::Vars;
use crate::run::{
    Answers, Controller, ControllerRequest, Cursor, EndReason, HostState, Permit, PlayContext,
    Position, Recap, Report, ReportQueue, Segment, SegmentEnd, interpret,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Condvar, Mutex, PoisonError};

/// Stack size in bytes. Rendering a template recurses into other templates. Unused pages take no memory.
pub const STACK_SIZE: usize = 256 * 1024 * 1024;

/// Beyond this size in bytes, the files of earlier loop items leave the cache.
const MAX_CACHED_SIZE: usize = 10 * 1024 * 1024;

/// A host of a batch.
#[derive(Default)]
pub struct BatchHost {
    pub name: String,
    pub state: HostState,
    pub inventory: Vars,
    pub common: Arc<PlayContext>,
    pub answers: Arc<Answers>,
    /// The host's pending request, if its answer depends on other hosts.
    pub request: Option<ControllerRequest>,
    /// The position of the task that made the host's last request.
    pub asked_at: Position,
    /// The position of the task that the host ran last, and the cursor before that task. Set only
    /// if the hosts wait for each other after every task.
    pub last_task: (Position, Cursor),
}

/// Passes reports to the observer in the order of the tasks, and counts them for the recap.
pub struct ReportSink<'a> {
    queue: Mutex<(ReportQueue, Recap)>,
    observer: &'a dyn Observer,
    /// The warnings that were already reported. As in Ansible, a run reports each warning once.
    warnings: &'a Mutex<BTreeSet<String>>,
}

impl<'a> ReportSink<'a> {
    pub fn new(
        hosts: &[String],
        is_free: bool,
        recap: Recap,
        observer: &'a dyn Observer,
        warnings: &'a Mutex<BTreeSet<String>>,
    ) -> Self {
        Self { queue: Mutex::new((ReportQueue::new(hosts, is_free), recap)), observer, warnings }
    }

    pub fn into_recap(self) -> Recap {
        self.queue.into_inner().unwrap_or_else(PoisonError::into_inner).1
    }

    /// Marks these hosts as running again after a wait.
    fn start<'h>(&self, hosts: impl Iterator<Item = &'h str>) {
        let mut queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        hosts.for_each(|host| queue.0.start(host));
    }

    /// Updates the queue, and forwards the reports that have become printable.
    fn forward(&self, change: impl FnOnce(&mut ReportQueue) -> Vec<(String, Report)>) {
        let mut queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        let ready = change(&mut queue.0);
        for (host, report) in ready {
            if self.is_repeated(&report) {
                continue;
            }
            queue.1.count(&host, &report);
            self.observer.on(Event::Report { host: &host, report: &report });
        }
    }

    /// Whether the report is a warning that was reported before. Remembers new ones.
    fn is_repeated(&self, report: &Report) -> bool {
        let Report::Warning { text, .. } = report else { return false };
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        !warnings.insert(text.clone())
    }
}

/// Runs the hosts of a batch in parallel.
pub struct HostRunner<'a> {
    pub hosts: &'a dyn Hosts,
    pub controller: &'a Controller<'a>,
    pub sink: &'a ReportSink<'a>,
    pub slots: Slots,
}

/// A host and why its segment ended.
type Ended = (usize, EndReason);

impl HostRunner<'_> {
    /// Runs each host in `runs` until it must wait for other hosts or has ended the play.
    pub fn run(&self, hosts: &mut [BatchHost], runs: Vec<(usize, Permit)>) -> Vec<Ended> {
        let mut permits: BTreeMap<usize, Permit> = runs.into_iter().collect();
        self.sink.start(permits.keys().map(|host| hosts[*host].name.as_str()));
        let mut spawn_failures = Vec::new();
        let (send, ended) = channel();
        std::thread::scope(|scope| {
            for (number, host) in hosts.iter_mut().enumerate() {
                let Some(permit) = permits.remove(&number) else { continue };
                let send: Sender<Ended> = send.clone();
                let work = move || drop(send.send((number, self.run_host(host, &permit))));
                let thread =
                    std::thread::Builder::new().stack_size(STACK_SIZE).spawn_scoped(scope, work);
                spawn_failures.extend(thread.err().map(|error| (number, error)));
            }
            drop(send);
        });
        let mut all: Vec<Ended> = ended.into_iter().collect();
        for (number, error) in spawn_failures {
            let host = &hosts[number];
            let cause = format!("cannot start a thread: {error}");
            let report = Report::unreachable(&host.state, &cause);
            self.sink.forward(|queue| queue.add(&host.name, report));
            self.sink.forward(|queue| queue.reached(&host.name, None));
            all.push((number, EndReason::Unreachable));
        }
        all.sort_by_key(|(host, _)| *host);
        all
    }

    fn run_host(&self, host: &mut BatchHost, permit: &Permit) -> EndReason {
        loop {
            let segment = Segment {
                host: host.name.clone(),
                program: self.controller.program(),
                state: std::mem::take(&mut host.state),
                common: Arc::clone(&host.common),
                inventory: Arc::clone(&host.inventory),
                answers: Arc::clone(&host.answers),
                permit: permit.clone(),
            };
            let mut forward =
                |report: Report| self.sink.forward(|queue| queue.add(&host.name, report));
            let SegmentEnd { state, reason } =
                self.slots.run_in_slot(|| interpret(segment, self.hosts, &mut forward));
            host.state = state;
            let (position, request) = match reason {
                EndReason::Ask { position, request } => (position, request),
                EndReason::Wait { position, wait } => {
                    // Meanwhile, tasks of other hosts may change files of the operator's machine.
                    host.answers.mark_outdated();
                    host.answers.end_task();
                    self.sink.forward(|queue| queue.reached(&host.name, Some(&position)));
                    return EndReason::Wait { position, wait };
                }
                end => {
                    self.sink.forward(|queue| queue.reached(&host.name, None));
                    return end;
                }
            };
            if position != host.asked_at {
                host.answers.limit_size();
            }
            host.asked_at.clone_from(&position);
            if request.needs_other_hosts() {
                self.sink.forward(|queue| queue.reached(&host.name, Some(&position)));
                host.request = Some((*request).clone());
                return EndReason::Ask { position, request };
            }
            self.answer(host, *request);
        }
    }

    fn answer(&self, host: &BatchHost, request: ControllerRequest) {
        let answer = match &request {
            ControllerRequest::RunOnHost { target, call, user } => {
                // `fetch` changes a file of the operator's machine.
                host.answers.mark_outdated();
                self.slots.run_in_slot(|| call_on(self.hosts, target, call, user.clone()))
            }
            other => self.controller.answer(other),
        };
        host.answers.evict_to_fit(answer.size(), MAX_CACHED_SIZE);
        host.answers.add(request, answer);
    }
}

/// Limits the number of hosts that run at the same time (`--forks`).
pub struct Slots {
    free: Mutex<usize>,
    freed: Condvar,
}

impl Slots {
    pub fn new(count: usize) -> Self {
        Self { free: Mutex::new(count.max(1)), freed: Condvar::new() }
    }

    /// Waits for a free slot, and runs `work` in it.
    pub fn run_in_slot<T>(&self, work: impl FnOnce() -> T) -> T {
        let mut free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        while *free == 0 {
            free = self.freed.wait(free).unwrap_or_else(PoisonError::into_inner);
        }
        *free -= 1;
        drop(free);
        let result = work();
        *self.free.lock().unwrap_or_else(PoisonError::into_inner) += 1;
        self.freed.notify_one();
        result
    }
}
