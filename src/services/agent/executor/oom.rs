//! Detects when a task runs out of memory. The kernel then kills a single process. The task's other
//! processes may not work without that process, so the executor ends the whole task.
//!
//! The executor reads the OOM kill counter of the task's cgroup. If several executors share a
//! cgroup, they do not watch it, since the killed process may belong to another task.
//!
//! Docker reports containers that run out of memory. Podman sends no OOM event, and sets
//! `OOMKilled` only since version 5, so the executor also watches the cgroups of containers.

use super::events::{Ended, Failure};
use super::{FailureReason, Outcome};
use crate::cgroup::{Group, field};
use nix::poll::{PollFd, PollFlags};
use nix::sys::eventfd::{EfdFlags, EventFd};
use std::fs::File;
use std::io::{Read as _, Seek as _};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::path::Path;
use std::time::{Duration, Instant};

/// Minimum interval between two checks. A group at its limit sends an event each time that the kernel reclaims memory.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The controller whose groups are watched.
const MEMORY: &str = "memory";
/// The outcome of a container whose main process was killed with SIGKILL.
const KILLED: Outcome = Outcome::Code(137);

/// Watches a task's cgroup: the executor's own, or the container's.
#[derive(Debug)]
pub struct MemoryWatch {
    group: Group,
    /// The memory limit in bytes, for messages.
    limit: Option<u64>,
    /// The file with the OOM kill counter. On cgroup v2, it can be polled for changes.
    kill_counter: File,
    /// On cgroup v1, the eventfd for OOM notifications.
    limit_event: Option<EventFd>,
    /// How often `limit_event` has occurred.
    limit_events: u64,
    /// The result of [`Self::count_kills`] at the last check.
    last_kills: u64,
    /// The result of [`Group::count_parent_kills`] at the start.
    initial_parent_kills: Option<u64>,
    /// Whether the task has reached its limit.
    was_at_limit: bool,
    /// Set after an event. Polling for events is paused until this time, at which the next check is
    /// due.
    paused_until: Option<Instant>,
}

/// The memory limit of the executor and its task, in bytes.
pub fn limit() -> Option<u64> {
    Group::of_this_process(MEMORY)?.limit()
}

/// The message of the task's last status. `limit`: its memory limit in bytes.
pub fn out_of_memory_message(limit: Option<u64>) -> String {
    match limit {
        Some(limit) => format!("out of memory: the limit is {} MiB", limit / (1024 * 1024)),
        None => "out of memory".to_owned(),
    }
}

/// Makes the OOM killer prefer the task over the executor, which has to report the kill. Tasks
/// reset their own `oom_score_adj`.
pub fn protect_executor() {
    // Only root may decrease the value.
    let _ = std::fs::write("/proc/self/oom_score_adj", "-900");
}

impl MemoryWatch {
    /// Watches a task without a container, which runs in the group of its executor. `None` if there
    /// is no memory controller, or if the group has other processes.
    pub fn of_this_process() -> Option<Self> {
        Self::of_only_process(Group::of_this_process(MEMORY)?, std::process::id())
    }

    /// `None` if the group has other processes than `pid`.
    fn of_only_process(group: Group, pid: u32) -> Option<Self> {
        let members = group.read("cgroup.procs")?;
        let limit = group.limit();
        if members.trim() == pid.to_string() { Self::new(group, limit) } else { None }
    }

    /// Watches the container whose main process is `pid`. `limit`: its memory limit in bytes.
    /// `None` if the container has no cgroup on this host, for example because its engine runs in a
    /// virtual machine.
    pub fn of_container(pid: i32, limit: Option<u64>) -> Option<Self> {
        let group = Group::of_process(&pid.to_string(), MEMORY)?;
        // Only on cgroup v2 does a group's counter include the OOM kills of its child groups.
        let group = match group {
            Group::V1(_) => group.of_container_with_limits(),
            Group::V2(_) => group.of_container(),
        };
        Self::of_new_group(group?, limit)
    }

    /// Watches the group of a new container. A first check is due at once, since the container may
    /// have run out of memory already.
    fn of_new_group(group: Group, limit: Option<u64>) -> Option<Self> {
        let watch = Self::new(group, limit)?;
        Some(Self { last_kills: 0, paused_until: Some(Instant::now()), ..watch })
    }

    fn new(group: Group, limit: Option<u64>) -> Option<Self> {
        let (name, is_v1) = match &group {
            Group::V1(_) => ("memory.oom_control", true),
            Group::V2(_) => ("memory.events", false),
        };
        let kill_counter = File::open(group.folder().join(name)).ok()?;
        let limit_event = if is_v1 { register_event(group.folder(), &kill_counter) } else { None };
        let mut watch = Self {
            initial_parent_kills: group.count_parent_kills(),
            group,
            limit,
            kill_counter,
            limit_event,
            limit_events: 0,
            last_kills: 0,
            was_at_limit: false,
            paused_until: None,
        };
        watch.last_kills = watch.count_kills()?;
        Some(watch)
    }

    /// The file descriptor that the main loop polls for memory events. `None` while polling is
    /// paused.
    pub fn poll_fd(&self) -> Option<PollFd<'_>> {
        if self.paused_until.is_some() {
            return None;
        }
        Some(match &self.limit_event {
            Some(event) => PollFd::new(event.as_fd(), PollFlags::POLLIN),
            None => PollFd::new(self.kill_counter.as_fd(), PollFlags::POLLPRI),
        })
    }

    /// The time until [`Self::check`] is due.
    pub fn wake_in(&self) -> Option<Duration> {
        Some(self.paused_until?.saturating_duration_since(Instant::now()))
    }

    /// Returns a failure if there was a new OOM kill. `notified`: the event of [`Self::poll_fd`] has occurred.
    /// `child_ended`: a child has ended, which the kernel may have killed.
    pub fn check(&mut self, notified: bool, child_ended: bool) -> Option<Failure> {
        let now = Instant::now();
        let is_due = self.paused_until.is_some_and(|until| until <= now);
        if !(notified || child_ended || is_due) {
            return None;
        }
        if notified {
            self.paused_until = Some(now + CHECK_INTERVAL);
        } else if is_due {
            self.paused_until = None;
        }
        let kills = self.count_kills()?;
        if kills <= self.last_kills {
            return None;
        }
        self.last_kills = kills;
        Some(self.failure())
    }

    /// Returns a failure if the OOM killer has killed the container's main process and the engine
    /// has not reported it. The container's cgroup may already be removed.
    pub fn explain_end(&mut self, ended: &Ended) -> Option<Failure> {
        if ended.outcome != KILLED || ended.reason.is_some() {
            return None;
        }
        // Updates `was_at_limit` if the group still exists.
        let _ = self.count_kills();
        let was_killed = match &self.group {
            // cgroup v1 has no counter that outlives the group.
            Group::V1(_) => true,
            Group::V2(_) => self.group.count_parent_kills() > self.initial_parent_kills,
        };
        (self.was_at_limit && was_killed).then(|| self.failure())
    }

    fn failure(&self) -> Failure {
        Failure {
            reason: FailureReason::OutOfMemory,
            message: self.group.describe_kill(self.limit),
        }
    }

    /// The number of OOM kills. Before Linux 4.13, falls back to the number of OOM notifications.
    fn count_kills(&mut self) -> Option<u64> {
        if let Some(event) = &self.limit_event {
            self.limit_events += event.read().unwrap_or_default();
        }
        let mut text = String::new();
        self.kill_counter.rewind().ok()?;
        self.kill_counter.read_to_string(&mut text).ok()?;
        // On cgroup v1, removing a group also triggers the eventfd, but then the read above has failed.
        self.was_at_limit |= self.limit_events > 0 || field(&text, "max") > Some(0);
        field(&text, "oom_kill").or(self.limit_event.as_ref().map(|_| self.limit_events))
    }
}

impl Group {
    /// The memory limit in bytes. Without a limit, v2 reports `max`, and v1 a huge number.
    fn limit(&self) -> Option<u64> {
        let name = match self {
            Self::V1(_) => "memory.limit_in_bytes",
            Self::V2(_) => "memory.max",
        };
        self.read(name)?.trim().parse().ok().filter(|limit| *limit < 1 << 60)
    }

    /// The number of OOM kills in the parent group, which includes this group.
    /// `None` on cgroup v1, whose counters do not include child groups.
    fn count_parent_kills(&self) -> Option<u64> {
        let Self::V2(folder) = self else { return None };
        field(&Self::V2(folder.parent()?.to_owned()).read("memory.events")?, "oom_kill")
    }

    /// Why the kernel has killed a process: the group's limit was reached, or the host has no memory left.
    fn describe_kill(&self, limit: Option<u64>) -> String {
        let at_limit = match self {
            // Without swap, the group reaches its limit for memory and swap first.
            Self::V1(_) => ["memory.failcnt", "memory.memsw.failcnt"]
                .into_iter()
                .filter_map(|name| self.read(name)?.trim().parse().ok())
                .max(),
            Self::V2(_) => self.read("memory.events").and_then(|events| field(&events, "oom")),
        };
        match at_limit {
            Some(0) => "killed by the kernel: the host is out of memory".to_owned(),
            _ => out_of_memory_message(limit),
        }
    }
}

/// Whether the kernel says that it has killed no process of the container whose main process is `pid`. Only cgroup v1
/// needs this question.
pub fn has_had_no_kill(pid: i32) -> bool {
    let counter = || {
        let group = Group::of_process(&pid.to_string(), MEMORY)?;
        field(&group.read("memory.oom_control")?, "oom_kill")
    };
    counter() == Some(0)
}

/// Registers an eventfd for OOM notifications on cgroup v1.
fn register_event(folder: &Path, oom_control: &File) -> Option<EventFd> {
    let event = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK).ok()?;
    let request = format!("{} {}", event.as_fd().as_raw_fd(), oom_control.as_raw_fd());
    std::fs::write(folder.join("cgroup.event_control"), request).ok()?;
    Some(event)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A temporary folder with the files of a control group.
    fn cgroup(files: &[(&str, &str)]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        for (name, content) in files {
            write(dir.path(), name, content);
        }
        dir
    }

    fn write(dir: &Path, name: &str, content: &str) {
        std::fs::write(dir.join(name), content).unwrap();
    }

    fn check_after_event(watch: &mut MemoryWatch) -> Option<Failure> {
        watch.check(true, false)
    }

    fn check_after_child_ended(watch: &mut MemoryWatch) -> Option<Failure> {
        watch.check(false, true)
    }

    #[test]
    fn a_killed_process_ends_the_task_on_v2() {
        let dir = cgroup(&[
            ("cgroup.procs", "17\n"),
            ("memory.events", "low 0\nhigh 0\nmax 5\noom 0\noom_kill 0\n"),
            ("memory.max", "67108864\n"),
        ]);
        let mut watch = MemoryWatch::of_only_process(Group::V2(dir.path().into()), 17).unwrap();
        assert_eq!(check_after_event(&mut watch), None, "reclaimed memory is not a failure");
        assert!(
            watch.poll_fd().is_none() && watch.wake_in().is_some(),
            "checks have a minimum interval"
        );
        write(dir.path(), "memory.events", "max 9\noom 1\noom_kill 1\noom_group_kill 0\n");
        let failure = check_after_child_ended(&mut watch).unwrap();
        assert_eq!(failure.message, "out of memory: the limit is 64 MiB");
        assert_eq!(check_after_child_ended(&mut watch), None, "a failure is reported once");
        write(dir.path(), "memory.events", "max 9\noom 0\noom_kill 2\n");
        assert!(
            check_after_child_ended(&mut watch)
                .unwrap()
                .message
                .contains("the host is out of memory")
        );
    }

    #[test]
    fn a_killed_process_ends_the_task_on_v1() {
        let dir = cgroup(&[
            ("cgroup.procs", "17\n"),
            ("cgroup.event_control", ""),
            ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 0\n"),
            ("memory.failcnt", "3\n"),
            ("memory.limit_in_bytes", "9223372036854771712\n"),
        ]);
        let mut watch = MemoryWatch::of_only_process(Group::V1(dir.path().into()), 17).unwrap();
        assert!(watch.poll_fd().is_some());
        assert_eq!(check_after_child_ended(&mut watch), None);
        write(dir.path(), "memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n");
        assert_eq!(check_after_event(&mut watch).unwrap().message, "out of memory");
    }

    #[test]
    fn kernels_without_a_kill_counter_use_notifications() {
        let dir = cgroup(&[
            ("cgroup.procs", "17\n"),
            ("cgroup.event_control", ""),
            ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\n"),
        ]);
        let mut watch = MemoryWatch::of_only_process(Group::V1(dir.path().into()), 17).unwrap();
        assert_eq!(check_after_child_ended(&mut watch), None);
        watch.limit_event.as_ref().unwrap().write(1).unwrap();
        assert!(check_after_event(&mut watch).is_some());
    }

    const LIMIT: Option<u64> = Some(64 << 20);

    fn killed() -> Ended {
        Ended { outcome: KILLED, message: "exited with status 137".into(), reason: None }
    }

    #[test]
    fn the_limit_for_memory_and_swap_is_the_tasks_own_on_v1() {
        let dir = cgroup(&[("memory.failcnt", "0\n"), ("memory.memsw.failcnt", "50\n")]);
        assert_eq!(Group::V1(dir.path().into()).describe_kill(None), "out of memory");
    }

    #[test]
    fn an_oom_kill_before_the_watch_starts_is_detected() {
        let dir = cgroup(&[("memory.events", "max 9\noom 1\noom_kill 1\n")]);
        let mut watch = MemoryWatch::of_new_group(Group::V2(dir.path().into()), None).unwrap();
        assert_eq!(watch.wake_in(), Some(Duration::ZERO));
        assert_eq!(watch.check(false, false).unwrap().message, "out of memory");
    }

    #[test]
    fn an_oom_kill_of_the_main_process_of_a_container_is_detected_on_v2() {
        let parent = cgroup(&[("memory.events", "max 0\noom 0\noom_kill 3\n")]);
        let child = parent.path().join("container");
        std::fs::create_dir(&child).unwrap();
        write(&child, "memory.events", "max 0\noom 0\noom_kill 0\n");
        let mut watch = MemoryWatch::of_new_group(Group::V2(child.clone()), LIMIT).unwrap();
        write(parent.path(), "memory.events", "max 0\noom 0\noom_kill 4\n");
        assert_eq!(watch.explain_end(&killed()), None, "another container ran out of memory");
        write(&child, "memory.events", "max 1\noom 0\noom_kill 0\n");
        assert_eq!(check_after_event(&mut watch), None);
        std::fs::remove_dir_all(&child).unwrap();
        let exited = Ended { outcome: Outcome::Code(1), ..killed() };
        assert_eq!(watch.explain_end(&exited), None);
        let failure = watch.explain_end(&killed()).unwrap();
        assert_eq!(failure.message, "out of memory: the limit is 64 MiB");
    }

    #[test]
    fn an_oom_kill_of_the_main_process_of_a_container_is_detected_on_v1() {
        let dir = cgroup(&[
            ("cgroup.event_control", ""),
            ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 0\n"),
        ]);
        let mut watch = MemoryWatch::of_new_group(Group::V1(dir.path().into()), LIMIT).unwrap();
        assert_eq!(watch.explain_end(&killed()), None, "the container has not reached its limit");
        // The kernel sends the OOM notification before it kills the process.
        watch.limit_event.as_ref().unwrap().write(1).unwrap();
        assert_eq!(check_after_event(&mut watch), None);
        let failure = watch.explain_end(&killed()).unwrap();
        assert_eq!(failure.message, "out of memory: the limit is 64 MiB");
    }

    #[test]
    fn a_shared_cgroup_is_not_used() {
        let dir = cgroup(&[("cgroup.procs", "1\n17\n"), ("memory.events", "oom_kill 0\n")]);
        assert!(MemoryWatch::of_only_process(Group::V2(dir.path().into()), 17).is_none());
    }
}
