//! Control groups of the hosts. Each host has its own; otherwise their systemd instances would
//! share a tree and stop each other's services.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::unistd::Pid;

/// Creates a group in every hierarchy (v1: one per controller; v2: one).
pub(crate) fn create(name: &str) -> Vec<PathBuf> {
    let mut groups = Vec::new();
    for hierarchy in hierarchies() {
        let group = hierarchy.join(name);
        if fs::create_dir_all(&group).is_ok() {
            inherit_cpus(&hierarchy, &group);
            groups.push(group);
        }
    }
    groups
}

/// Shell commands that move the shell into the groups.
pub(crate) fn join_commands(groups: &[PathBuf]) -> String {
    let lines = groups.iter().map(|group| format!("echo $$ >{}/cgroup.procs\n", group.display()));
    lines.collect()
}

/// Removes the groups, starting with the deepest. Returns false if processes are still running.
pub(crate) fn remove(name: &str) -> bool {
    let groups = hierarchies().into_iter().map(|hierarchy| hierarchy.join(name));
    groups.fold(true, |removed, group| {
        remove_tree(&group);
        removed && !group.exists()
    })
}

/// Freezes the processes of the group. Returns false if the machine has no freezer.
pub(crate) fn freeze(name: &str) -> bool {
    write_freezer_state(name, "FROZEN", "1")
}

/// Undoes [`freeze`].
pub(crate) fn thaw(name: &str) -> bool {
    write_freezer_state(name, "THAWED", "0")
}

fn write_freezer_state(name: &str, v1_state: &str, v2_state: &str) -> bool {
    let v1 = Path::new("/sys/fs/cgroup/freezer").join(name).join("freezer.state");
    if v1.exists() {
        return fs::write(v1, v1_state).is_ok();
    }
    let v2 = Path::new("/sys/fs/cgroup").join(name).join("cgroup.freeze");
    fs::write(v2, v2_state).is_ok()
}

/// Returns false if the machine has no controller for memory.
pub(crate) fn limit_memory(name: &str, mib: Option<u32>) -> bool {
    let limit = |unlimited: &str| mib.map_or(unlimited.to_owned(), |mib| format!("{mib}M"));
    let v1 = Path::new("/sys/fs/cgroup/memory").join(name).join("memory.limit_in_bytes");
    if v1.exists() {
        return fs::write(v1, limit("-1")).is_ok();
    }
    fs::write(Path::new("/sys/fs/cgroup").join(name).join("memory.max"), limit("max")).is_ok()
}

/// Processes in the groups and their subgroups.
pub(crate) fn processes(name: &str) -> Vec<i32> {
    let mut pids = Vec::new();
    for hierarchy in hierarchies() {
        collect_pids(&hierarchy.join(name), &mut pids);
    }
    pids.sort_unstable();
    pids.dedup();
    pids
}

fn collect_pids(group: &Path, pids: &mut Vec<i32>) {
    let listed = fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
    pids.extend(listed.lines().filter_map(|line| line.parse::<i32>().ok()));
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            collect_pids(&entry.path(), pids);
        }
    }
}

/// Kills all processes of the groups at the same time, like a power failure: freezes them first, so
/// that no process sees another one exit. Waits up to about a minute until all have exited.
pub(crate) fn kill(name: &str) {
    for _ in 0..6000 {
        let pids = processes(name);
        if pids.is_empty() {
            return;
        }
        freeze(name);
        for pid in pids {
            let _ = nix::sys::signal::kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
        thaw(name);
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn hierarchies() -> Vec<PathBuf> {
    let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    mounts
        .lines()
        .filter_map(|line| {
            let mut fields = line.split(' ');
            let (mount_point, kind) = (fields.nth(1)?, fields.next()?);
            kind.starts_with("cgroup").then(|| PathBuf::from(mount_point))
        })
        .collect()
}

/// New cpuset groups in v1 have no CPUs, and accept no processes without them.
fn inherit_cpus(hierarchy: &Path, group: &Path) {
    for file in ["cpuset.cpus", "cpuset.mems"] {
        if let Ok(value) = fs::read(hierarchy.join(file)) {
            let _ = fs::write(group.join(file), value);
        }
    }
}

fn remove_tree(group: &Path) {
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_tree(&entry.path());
        }
    }
    let _ = fs::remove_dir(group);
}
