//! Decides which paths of the host may be mounted into containers.

use mesoform_files::normalize;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::ffi::OsString;
use std::path::{Component, Path, PathBuf};

/// Maximum number of symlinks in a path, as in the kernel.
const MAX_SYMLINKS: usize = 40;

/// Paths that give a container control of the host, or access to other containers.
const PROTECTED: [&str; 9] = [
    "/proc",
    "/sys",
    "/dev",
    "/run",
    "/boot",
    "/root/.ssh",
    "/var/lib/docker",
    "/var/lib/containerd",
    "/var/lib/containers",
];

/// Paths of the host's own software. Containers may mount them, and their parent folders, only
/// read-only.
const READ_ONLY: [&str; 12] = [
    "/etc",
    "/usr",
    "/bin",
    "/sbin",
    "/lib",
    "/lib32",
    "/lib64",
    "/libx32",
    "/root",
    "/opt/mesoform",
    "/var/lib/systemd",
    "/var/spool/cron",
];

/// The paths of the host that may be mounted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostPathPolicy {
    /// All paths.
    Any,
    /// All paths except these folders, their content, their parent folders, and the paths that are
    /// protected on every host.
    Except(Vec<PathBuf>),
}

impl HostPathPolicy {
    /// Checks whether `path` may be mounted, as it is written and after resolving symlinks.
    /// # Errors
    /// The path must not be mounted. The error is a message for users.
    pub fn check(&self, path: &Path, read_only: bool) -> Result<(), String> {
        let Self::Except(folders) = self else { return Ok(()) };
        let allow = "set mesoform_container_allow=host-paths to allow it";
        let protected = PROTECTED.iter().map(Path::new).chain(folders.iter().map(PathBuf::as_path));
        let protected: Vec<PathBuf> = protected.flat_map(normalized_and_resolved).collect();
        for alias in normalized_and_resolved(path) {
            // Mounting a parent of a protected folder gives access to that folder, too.
            let overlaps = |p: &PathBuf| alias.starts_with(p) || p.starts_with(&alias);
            let conflict = protected.iter().find(|p| overlaps(p));
            if let Some(conflict) = conflict {
                return Err(format!(
                    "{}: containers must not access {}; {allow}",
                    path.display(),
                    conflict.display()
                ));
            }
            let system = READ_ONLY.iter().flat_map(|p| normalized_and_resolved(Path::new(p)));
            if let Some(conflict) = system.filter(|_| !read_only).find(overlaps) {
                return Err(format!(
                    "{}: containers must not change {}; mount it read-only, or {allow}",
                    path.display(),
                    conflict.display()
                ));
            }
        }
        Ok(())
    }
}

fn normalized_and_resolved(path: &Path) -> [PathBuf; 2] {
    [normalize(path), resolve(path)]
}

/// Resolves symlinks. Unlike `canonicalize`, this also works for paths that are missing or inaccessible.
pub(super) fn resolve(path: &Path) -> PathBuf {
    let names = |path: &Path| {
        path.components().map(|c| c.as_os_str().to_owned()).collect::<Vec<OsString>>()
    };
    let mut remaining: VecDeque<OsString> = names(path).into();
    let mut resolved = PathBuf::from("/");
    let mut links = 0;
    while let Some(name) = remaining.pop_front() {
        match Path::new(&name).components().next() {
            Some(Component::Normal(_)) => {}
            Some(Component::ParentDir) => {
                resolved.pop();
                continue;
            }
            Some(Component::RootDir) => {
                resolved = PathBuf::from("/");
                continue;
            }
            _ => continue,
        }
        match std::fs::read_link(resolved.join(&name)) {
            Ok(target) if links < MAX_SYMLINKS => {
                links += 1;
                for part in names(&target).into_iter().rev() {
                    remaining.push_front(part);
                }
            }
            _ => resolved.push(&name),
        }
    }
    resolved
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    fn may_read(policy: &HostPathPolicy, path: &str) -> bool {
        policy.check(Path::new(path), true).is_ok()
    }

    fn may_write(policy: &HostPathPolicy, path: &str) -> bool {
        policy.check(Path::new(path), false).is_ok()
    }

    #[test]
    fn protected_folders_are_refused_and_system_folders_are_read_only() {
        let policy =
            HostPathPolicy::Except(vec!["/etc/mesoform".into(), "/var/lib/mesoform".into()]);
        for path in ["/srv/data", "/etc/mesos", "/etc/ssl/certs", "/var/lib/mysql", "/home/a"] {
            assert!(may_read(&policy, path), "{path}");
        }
        for path in [
            "/",
            "/etc",
            "/etc/mesoform/pki",
            "/var/lib",
            "/srv/../etc/mesoform",
            "/var/run/docker.sock",
            "//proc/1",
            "/dev/sda",
            "/var/lib/docker/overlay2",
        ] {
            assert!(!may_read(&policy, path), "{path}");
        }
        for path in ["/etc/cron.d", "/usr/local/bin", "/root", "/bin", "/opt", "/var/spool"] {
            assert!(!may_write(&policy, path), "{path}");
        }
        for path in ["/srv/data", "/opt/data", "/var/spool/mail"] {
            assert!(may_write(&policy, path), "{path}");
        }
        assert!(may_write(&HostPathPolicy::Any, "/"));
    }

    #[test]
    fn links_to_missing_targets_are_resolved() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        let policy = HostPathPolicy::Except(vec![dir.path().join("keys")]);
        symlink("keys", dir.path().join("direct")).unwrap();
        symlink(path("direct/deeper"), dir.path().join("indirect")).unwrap();
        symlink("circle", dir.path().join("circle")).unwrap();
        symlink("/", dir.path().join("root")).unwrap();
        for name in ["direct", "indirect", "indirect/x", "root", "root/etc/../proc", "keys"] {
            assert!(!may_read(&policy, &path(name)), "{name}");
        }
        assert!(may_write(&policy, &path("data")));
        assert!(may_read(&policy, &path("circle")), "the mount fails later");
    }
}
