//! Identifies processes by id and start time, since ids are reused.

use std::fs;
use std::path::Path;

/// The test process that owns a rig (the hosts and the network of a test).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Process {
    pub pid: i32,
    /// Clock ticks since boot: field 22 of /proc/PID/stat.
    started: u64,
}

impl Process {
    pub fn current() -> Self {
        let pid = std::process::id() as i32;
        Self { pid, started: start_time(pid).unwrap_or_default() }
    }

    pub fn is_alive(&self) -> bool {
        start_time(self.pid) == Some(self.started)
    }

    pub fn write(&self, file: &Path) {
        fs::write(file, format!("{} {}", self.pid, self.started)).unwrap();
    }

    pub fn read(file: &Path) -> Option<Self> {
        let text = fs::read_to_string(file).ok()?;
        let (pid, started) = text.trim().split_once(' ')?;
        Some(Self { pid: pid.parse().ok()?, started: started.parse().ok()? })
    }
}

/// Whether the process is PID 1 of a direct child PID namespace. Excludes PID 1 of nested containers.
pub(crate) fn is_init(pid: i32) -> bool {
    let (own, target) = (namespace_pids("self"), namespace_pids(&pid.to_string()));
    target.len() == own.len() + 1 && target.last().is_some_and(|number| number == "1")
}

/// The PIDs of a process in each nested PID namespace, outermost first.
fn namespace_pids(process: &str) -> Vec<String> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
    line.unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

/// The start time of a process; `None` for zombies.
fn start_time(pid: i32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    let state = fields.next()?;
    if state == "Z" { None } else { fields.nth(18)?.parse().ok() }
}
