//! Finds and kills process trees, with the information in /proc.

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getsid};
use std::collections::BTreeMap;
use std::path::Path;

/// Kills all descendants of this process, and returns their number.
/// The caller must be a subreaper, so that orphaned processes become its children.
pub fn kill_descendants() -> usize {
    kill_all(&descendants_of(Pid::this().as_raw()))
}

/// The running descendants of a process: first its children by their pids, then their children.
pub(crate) fn descendants_of(pid: i32) -> Vec<i32> {
    descendants(&parents(), pid)
}

/// The parent of each process at one time, for several questions.
pub(crate) struct Processes(BTreeMap<i32, i32>);

impl Processes {
    pub fn read() -> Self {
        Self(parents())
    }

    pub fn parent_of(&self, pid: i32) -> Option<i32> {
        self.0.get(&pid).copied()
    }

    pub fn descendants_of(&self, pid: i32) -> Vec<i32> {
        descendants(&self.0, pid)
    }
}

/// Sends a signal to a command that leads a session, to the other processes of its session, and to
/// its descendants.
pub(crate) fn signal_command(command: Pid, signal: Signal) {
    let descendants = descendants_of(command.as_raw());
    let is_in_session = |pid: &i32| getsid(Some(Pid::from_raw(*pid))) == Ok(command);
    for pid in pids().filter(|pid| is_in_session(pid) || descendants.contains(pid)) {
        let _ = kill(Pid::from_raw(pid), signal);
    }
}

/// Whether the process exists, and is no zombie.
pub(crate) fn is_alive(pid: i32) -> bool {
    parent_of(pid).is_some()
}

/// Whether the process catches or ignores the signal.
pub(crate) fn handles_signal(pid: i32, signal: Signal) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let masks = status.lines().filter_map(|line| {
        let mask = line.strip_prefix("SigCgt:").or_else(|| line.strip_prefix("SigIgn:"))?;
        u64::from_str_radix(mask.trim(), 16).ok()
    });
    masks.fold(0, |all, mask| all | mask) & (1 << (signal as i32 - 1)) != 0
}

/// Kills all processes with `sandbox` in their environment, and returns their number. Such
/// processes remain if an executor has died before its task.
pub fn kill_processes_of_sandbox(sandbox: &Path) -> usize {
    let variable = format!("MESOS_SANDBOX={}", sandbox.display());
    let found: Vec<i32> = pids().filter(|pid| has_in_environment(*pid, &variable)).collect();
    kill_all(&found)
}

fn kill_all(pids: &[i32]) -> usize {
    for pid in pids {
        // Processes that have ended are ignored.
        let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
    }
    pids.len()
}

pub(crate) fn has_in_environment(pid: i32, variable: &str) -> bool {
    let Ok(environment) = std::fs::read(format!("/proc/{pid}/environ")) else { return false };
    environment.split(|b| *b == 0).any(|entry| entry == variable.as_bytes())
}

pub(crate) fn pids() -> impl Iterator<Item = i32> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// The parent of each process. Zombies are ignored.
fn parents() -> BTreeMap<i32, i32> {
    pids().filter_map(|pid| Some((pid, parent_of(pid)?))).collect()
}

fn parent_of(pid: i32) -> Option<i32> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    parse_parent(&stat)
}

/// The format is `pid (name) state parent …`. The name may contain any characters, see proc(5).
fn parse_parent(stat: &str) -> Option<i32> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    if matches!(fields.next()?, "Z" | "X") {
        return None;
    }
    fields.next()?.parse().ok()
}

fn descendants(parents: &BTreeMap<i32, i32>, root: i32) -> Vec<i32> {
    let mut found = vec![root];
    let mut next = 0;
    while let Some(parent) = found.get(next).copied() {
        // If a pid is reused while /proc is read, `root` may seem to be its own descendant.
        let children = parents.iter().filter(|(pid, p)| **p == parent && **pid != root);
        found.extend(children.map(|(pid, _)| *pid));
        next += 1;
    }
    found.split_off(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parent_is_found_after_any_process_name() {
        assert_eq!(parse_parent("17 (a) R 1 (b) S 4 17 17 0"), Some(4));
        assert_eq!(parse_parent("17 (x) Z 4 17"), None);
        assert_eq!(parse_parent("nonsense"), None);
    }

    #[test]
    fn all_descendants_of_a_process_are_found() {
        let parents = BTreeMap::from([(1, 0), (2, 1), (3, 2), (4, 3), (5, 1), (6, 4)]);
        assert_eq!(descendants(&parents, 2), [3, 4, 6]);
        assert_eq!(descendants(&parents, 6), Vec::<i32>::new());
    }
}
