//! Finds the cgroups of processes, for cgroup v1 and v2. See cgroups(7) and proc(5).

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// Length of the ids of containers, in hexadecimal digits.
const CONTAINER_ID_LENGTH: usize = 64;
/// With systemd, crun (Podman's default runtime) runs a container in a group with this name inside the container's own
/// group.
const CRUN_GROUP: &str = "container";

/// The folder of a control group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Group {
    V1(PathBuf),
    V2(PathBuf),
}

impl Group {
    /// The group of this process for a controller, such as `memory`.
    pub fn of_this_process(controller: &str) -> Option<Self> {
        Self::of_process("self", controller)
    }

    /// The group of a process for a controller. `pid`: a process id, or `self` for this process.
    pub fn of_process(pid: &str, controller: &str) -> Option<Self> {
        let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
        let mounts = std::fs::read_to_string("/proc/self/mountinfo").ok()?;
        Self::find(controller, &groups, &mounts)
    }

    /// The group of a process for a controller. `groups`: the process's `/proc/PID/cgroup`. `mounts`: this process's
    /// `mountinfo`.
    pub fn find(controller: &str, groups: &str, mounts: &str) -> Option<Self> {
        let lines = || groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
        let v1 = lines().find(|(controllers, _)| controllers.split(',').any(|c| c == controller));
        if let Some((_, group)) = v1 {
            return folder(mounts, "cgroup", controller, group).map(Self::V1);
        }
        let (_, group) = lines().find(|(controllers, _)| controllers.is_empty())?;
        folder(mounts, "cgroup2", "", group).map(Self::V2)
    }

    /// Returns the nearest group, starting with this one and going up, whose name matches `predicate`.
    pub fn with_name(&self, predicate: impl Fn(&str) -> bool) -> Option<Self> {
        let name = |folder: &Path| folder.file_name().and_then(OsStr::to_str).map(&predicate);
        let found = self.folder().ancestors().find(|folder| name(folder) == Some(true))?.to_owned();
        Some(match self {
            Self::V1(_) => Self::V1(found),
            Self::V2(_) => Self::V2(found),
        })
    }

    /// The group of the container that this group belongs to.
    pub fn of_container(&self) -> Option<Self> {
        self.with_name(has_container_id)
    }

    /// The group with the container's limits and all its processes. With crun, it is inside [`Self::of_container`].
    pub fn of_container_with_limits(&self) -> Option<Self> {
        self.of_container()?;
        self.with_name(|name| name == CRUN_GROUP || has_container_id(name))
    }

    pub fn folder(&self) -> &Path {
        let (Self::V1(folder) | Self::V2(folder)) = self;
        folder
    }

    /// The content of a file of the group.
    pub fn read(&self, name: &str) -> Option<String> {
        std::fs::read_to_string(self.folder().join(name)).ok()
    }
}

/// Engines name the group of a container after its id.
fn has_container_id(name: &str) -> bool {
    name.split(|c: char| !c.is_ascii_hexdigit()).any(|part| part.len() == CONTAINER_ID_LENGTH)
}

/// The folder of the control group `group`, which is a path in `/proc/PID/cgroup`. `mounts`: this process's
/// `mountinfo`. `kind`: the type of the file system. `controller`: empty in version 2, which has one folder for all
/// controllers.
fn folder(mounts: &str, kind: &str, controller: &str, group: &str) -> Option<PathBuf> {
    mounts.lines().find_map(|line| {
        let (mount, filesystem) = line.split_once(" - ")?;
        let mut filesystem = filesystem.split(' ');
        let options = (filesystem.next()? == kind).then(|| filesystem.next_back())??;
        if !controller.is_empty() && !options.split(',').any(|option| option == controller) {
            return None;
        }
        let mut fields = mount.split(' ').skip(3);
        let (root, mount_point) = (fields.next()?, fields.next()?);
        let relative = Path::new(group).strip_prefix(root).ok()?;
        Some(Path::new(mount_point).join(relative))
    })
}

/// Parses the value of the key `name` in a file with lines such as `oom_kill 1`.
pub fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroups_are_found_on_both_versions() {
        let v1 =
            "4:cpu,memory:/mesoform-tasks.slice/a.service\n0::/mesoform-tasks.slice/a.service\n";
        let mounts = "32 23 0:29 / /sys/fs/cgroup rw - tmpfs tmpfs rw,mode=755\n\
                      33 32 0:30 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n\
                      36 32 0:33 / /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory\n\
                      42 32 0:39 / /sys/fs/cgroup/unified rw shared:9 - cgroup2 cgroup2 rw\n";
        let service = "mesoform-tasks.slice/a.service";
        for controller in ["cpu", "memory"] {
            let found = Group::find(controller, v1, mounts).unwrap();
            let folder = Path::new("/sys/fs/cgroup").join(controller).join(service);
            assert_eq!(found, Group::V1(folder));
        }
        let find = |groups, mounts| Group::find("memory", groups, mounts);
        let v2 = find("0::/machine/a.service\n", "1 1 0:1 /machine /c rw - cgroup2 x rw\n");
        assert_eq!(v2, Some(Group::V2("/c/a.service".into())));
        assert_eq!(find("0::/a\n", "1 1 0:1 /machine /c rw - cgroup2 x rw\n"), None);
        assert_eq!(find("", ""), None);
    }

    #[test]
    fn the_innermost_group_with_a_name_is_found() {
        let group = Group::V2("/c/a.scope/b/a.scope/container".into());
        let found = group.with_name(|name| name == "a.scope");
        assert_eq!(found, Some(Group::V2("/c/a.scope/b/a.scope".into())));
        assert_eq!(group.with_name(|name| name == "scope"), None);
    }

    #[test]
    fn containers_have_groups_with_their_ids() {
        let id = "0123456789abcdef".repeat(4);
        let (docker, scope) = (format!("/c/docker/{id}"), format!("/c/a.slice/libpod-{id}.scope"));
        let crun = format!("{scope}/container");
        for (process, container, with_limits) in [
            (&docker, &docker, &docker),
            (&format!("{docker}/init.scope"), &docker, &docker),
            (&scope, &scope, &scope),
            (&crun, &scope, &crun),
        ] {
            let group = |path: &str| Some(Group::V2(path.into()));
            let found = Group::V2(process.into());
            assert_eq!(found.of_container(), group(container));
            assert_eq!(found.of_container_with_limits(), group(with_limits));
        }
        let other = Group::V2("/c/user.slice/container".into());
        assert_eq!((other.of_container(), other.of_container_with_limits()), (None, None));
    }
}
