//! Control groups of a machine. The machine's systemd needs groups of its own, and the groups
//! identify the processes of the machine.

use mesoform_hostfiles::Mount;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;
use std::path::{Path, PathBuf};

/// A group in each hierarchy: cgroup v1 has a hierarchy per controller, v2 has only one.
pub(super) struct ControlGroups {
    name: String,
}

impl ControlGroups {
    pub fn new(name: String) -> Self {
        Self { name }
    }

    /// Creates the groups, and returns their `cgroup.procs` files. Fails only if no hierarchy accepts a group.
    pub fn create(&self) -> std::io::Result<Vec<PathBuf>> {
        let (mut files, mut error) = (Vec::new(), None);
        for hierarchy in hierarchies() {
            let group = hierarchy.join(&self.name);
            match fs::create_dir_all(&group) {
                Ok(()) => {
                    inherit_cpus(&hierarchy, &group);
                    files.push(group.join("cgroup.procs"));
                }
                Err(cause) => error = Some(cause),
            }
        }
        match error {
            Some(error) if files.is_empty() => Err(error),
            _ => Ok(files),
        }
    }

    pub fn processes(&self) -> Vec<i32> {
        let mut pids = Vec::new();
        hierarchies().iter().for_each(|folder| collect_pids(&folder.join(&self.name), &mut pids));
        pids.sort_unstable();
        pids.dedup();
        pids
    }

    /// Sends SIGTERM to systemd-nspawn, which then shuts the container down.
    pub fn shut_down(&self) {
        self.signal(self.processes().into_iter().filter(|pid| is_nspawn(*pid)), Signal::SIGTERM);
    }

    /// The first process of the container, which is the child of systemd-nspawn.
    pub fn init_process(&self) -> Option<i32> {
        self.processes().into_iter().find(|pid| parent(*pid).is_some_and(is_nspawn))
    }

    /// Sends SIGKILL to all processes in the groups. Call this until no process is left, since
    /// processes may fork in the meantime.
    pub fn kill(&self) {
        self.signal(self.processes().into_iter(), Signal::SIGKILL);
    }

    /// Removes the groups. Returns false if one still has processes.
    pub fn remove(&self) -> bool {
        let groups = hierarchies().into_iter().map(|hierarchy| hierarchy.join(&self.name));
        groups.fold(true, |removed, group| {
            remove(&group);
            removed && !group.exists()
        })
    }

    fn signal(&self, pids: impl Iterator<Item = i32>, signal: Signal) {
        for pid in pids {
            let _ = kill(Pid::from_raw(pid), signal);
        }
    }
}

fn is_nspawn(pid: i32) -> bool {
    fs::read_to_string(format!("/proc/{pid}/comm"))
        .is_ok_and(|name| name.trim() == "systemd-nspawn")
}

fn parent(pid: i32) -> Option<i32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("PPid:"))?.trim().parse().ok()
}

fn hierarchies() -> Vec<PathBuf> {
    let is_hierarchy = |mount: &Mount| matches!(mount.kind.as_str(), "cgroup" | "cgroup2");
    Mount::current()
        .into_iter()
        .filter(is_hierarchy)
        .map(|mount| mount.mount_point.into())
        .collect()
}

/// A new cpuset group of cgroup v1 accepts processes only after its processors are set.
fn inherit_cpus(hierarchy: &Path, group: &Path) {
    for file in ["cpuset.cpus", "cpuset.mems"] {
        if let Ok(value) = fs::read(hierarchy.join(file)) {
            let _ = fs::write(group.join(file), value);
        }
    }
}

fn children(group: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(group).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .map(|entry| entry.path())
}

fn collect_pids(group: &Path, pids: &mut Vec<i32>) {
    let listed = fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
    // Processes outside of this PID namespace are listed as 0. Skip them: `kill(0, …)` would
    // signal this program's own process group.
    pids.extend(listed.lines().filter_map(|line| line.parse::<i32>().ok()).filter(|pid| *pid > 1));
    children(group).for_each(|child| collect_pids(&child, pids));
}

/// Removes the subgroups first.
fn remove(group: &Path) {
    children(group).for_each(|child| remove(&child));
    let _ = fs::remove_dir(group);
}
