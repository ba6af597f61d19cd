//! Finds the processes that can write to volumes.

use crate::cgroup::Group;
use crate::executor::tree::Processes;
use crate::paths::AgentPaths;
use crate::view::{TaskView, View};
use mesoform_mesos::{ContainerInfo, Resources};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::HashSet;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The running tasks that mount some volumes.
pub struct Writers(Vec<Writer>);

struct Writer {
    /// Of the main process.
    pid: i32,
    has_image: bool,
    folder: PathBuf,
}

impl Writers {
    pub fn of(volumes: &[String], view: &View, paths: &AgentPaths) -> Self {
        let mounts = |task: &TaskView| volumes_of(task).iter().any(|id| volumes.contains(id));
        let writer = |task: &TaskView| {
            let has_image = task.info.container.as_ref().and_then(ContainerInfo::image).is_some();
            Some(Writer { pid: task.pid?, has_image, folder: paths.task(&task.key) })
        };
        let tasks = view.executors().filter(|task| view.tasks_of(task).into_iter().any(mounts));
        Self(tasks.filter_map(writer).collect())
    }

    pub fn task_folders(&self) -> impl Iterator<Item = &Path> {
        self.0.iter().map(|writer| writer.folder.as_path())
    }

    /// Includes the commands of checks and of `app exec`.
    pub fn processes(&self) -> io::Result<Vec<i32>> {
        let (tree, mut all) = (std::cell::LazyCell::new(Processes::read), Vec::new());
        for Writer { pid, has_image, folder } in &self.0 {
            let found = if *has_image {
                let group = Group::of_process(&pid.to_string(), "pids");
                group.and_then(|group| group.of_container()).map(|group| members(group.folder()))
            } else {
                let executor = tree.parent_of(*pid).filter(|parent| is_executor(*parent, folder));
                executor.map(|executor| tree.descendants_of(executor))
            };
            match found {
                Some(found) => all.extend(found),
                None if !crate::executor::tree::is_alive(*pid) => {}
                None => return Err(io::Error::other("the processes of its task cannot be found")),
            }
        }
        Ok(all)
    }

    /// The numbers of the inodes that the processes have mapped for writing. Their devices are left out, since Btrfs shows other ones here.
    pub fn mapped_files(&self) -> io::Result<HashSet<u64>> {
        let mut inodes = HashSet::new();
        for pid in self.processes()? {
            match fs::read(format!("/proc/{pid}/maps")) {
                Ok(maps) => {
                    inodes.extend(String::from_utf8_lossy(&maps).lines().filter_map(written_inode))
                }
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                    let message = format!("the agent may not inspect the process {pid}");
                    return Err(io::Error::new(io::ErrorKind::Unsupported, message));
                }
                // The process has ended.
                Err(_) => {}
            }
        }
        Ok(inodes)
    }

    pub fn kill(&self) {
        for pid in self.processes().unwrap_or_default() {
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
}

/// The ids of its own volumes, and of those of other tasks.
fn volumes_of(task: &TaskView) -> Vec<String> {
    let resources = Resources::read(&task.info.resources).unwrap_or_default();
    let mounts = task.info.container.iter().flat_map(|container| &container.volumes);
    let shared = mounts.filter_map(|mount| Some(mount.as_shared()?.1.to_owned()));
    resources.volumes().map(|volume| volume.id.clone()).chain(shared).collect()
}

/// If the executor has died, the parent of its task is a process whose other descendants must be left alone.
fn is_executor(pid: i32, task_folder: &Path) -> bool {
    let arguments = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    arguments
        .split(|byte| *byte == 0)
        .any(|argument| argument == task_folder.as_os_str().as_bytes())
}

/// The processes in a control group and below it.
fn members(group: &Path) -> Vec<i32> {
    let own = fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
    let mut pids = Vec::from_iter(own.lines().filter_map(|pid| pid.parse().ok()));
    // The kernel shows 0 for a process of another namespace.
    pids.retain(|pid| *pid > 0);
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            pids.extend(members(&entry.path()));
        }
    }
    pids
}

/// A line has the addresses, the permissions, an offset, the device, the inode and a path. See proc_pid_maps(5).
fn written_inode(line: &str) -> Option<u64> {
    let mut fields = line.split_ascii_whitespace();
    let permissions = fields.nth(1)?;
    let is_written = permissions.contains('w') && permissions.ends_with('s');
    is_written.then(|| fields.nth(2)?.parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_shared_mappings_for_writing_change_their_files() {
        let line = |permissions| format!("7f10-7f20 {permissions} 00000000 fe:00 4711   /data/a b");
        let found = ["rw-s", "r--s", "rw-p"].map(|permissions| written_inode(&line(permissions)));
        assert_eq!(found, [Some(4711), None, None]);
    }
}
