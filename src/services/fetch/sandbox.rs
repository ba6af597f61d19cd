//! Writes to the sandbox, on threads with the permissions of the task's user.

use crate::limits::Budget;
use crate::root_dir::RootDir;
use crate::{Cause, Limits};
use nix::unistd::{Gid, Uid, setfsgid, setfsuid};
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The user and group that will own the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Owner {
    uid: Uid,
    gid: Gid,
}

impl Owner {
    /// `None` if this process already runs as this user.
    pub fn new((uid, gid): (u32, u32)) -> Option<Self> {
        let owner = Self { uid: Uid::from_raw(uid), gid: Gid::from_raw(gid) };
        let current = Self { uid: nix::unistd::geteuid(), gid: nix::unistd::getegid() };
        (owner != current).then_some(owner)
    }

    /// Sets the fsuid and fsgid of the current thread, and clears its supplementary groups.
    /// Threads that it spawns inherit these credentials.
    fn apply_to_this_thread(self) -> io::Result<()> {
        // SAFETY: for an empty list, the system call reads no memory. The raw system call is used
        // because libc's `setgroups` would change all threads.
        if unsafe { libc::syscall(libc::SYS_setgroups, 0, std::ptr::null::<libc::gid_t>()) } != 0 {
            return Err(io::Error::last_os_error());
        }
        setfsgid(self.gid);
        setfsuid(self.uid);
        // `setfsuid` and `setfsgid` report no errors, but return the previous ids. So call them
        // again to check that the ids have changed.
        if (setfsuid(self.uid), setfsgid(self.gid)) == (self.uid, self.gid) {
            Ok(())
        } else {
            Err(io::ErrorKind::PermissionDenied.into())
        }
    }
}

/// The sandbox of a task. Dropping this value cancels any unpacking that is still running.
#[derive(Debug)]
pub struct Sandbox {
    state: Arc<Mutex<(RootDir, Budget)>>,
    owner: Option<Owner>,
    cancelled: Arc<AtomicBool>,
}

impl Sandbox {
    /// Opens `directory`, and makes `owner` its owner.
    pub fn open(directory: &Path, owner: Option<Owner>, limits: &Limits) -> io::Result<Self> {
        let folder = RootDir::open(directory)?;
        if let Some(Owner { uid, gid }) = owner {
            nix::unistd::fchown(folder.root(), Some(uid), Some(gid))?;
        }
        let cancelled = Arc::new(AtomicBool::new(false));
        let budget = Budget::new(limits.clone(), cancelled.clone());
        Ok(Self { state: Arc::new(Mutex::new((folder, budget))), owner, cancelled })
    }

    /// Runs the blocking `work` on its own thread, with the owner's permissions.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut RootDir, &mut Budget) -> Result<T, Cause> + Send + 'static,
    ) -> Result<T, Cause> {
        let (state, owner) = (self.state.clone(), self.owner);
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let thread = move || {
            let switched = owner.map_or(Ok(()), Owner::apply_to_this_thread);
            let result = match (switched, owner) {
                (Err(source), Some(Owner { uid, .. })) => {
                    Err(Cause::SwitchUser { uid: uid.as_raw(), source })
                }
                _ => {
                    // Poisoning is harmless: a panic leaves the folder in the same state as an incomplete archive.
                    let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
                    let (folder, budget) = &mut *state;
                    work(folder, budget)
                }
            };
            // The receiver is dropped if fetching was cancelled.
            let _ = sender.send(result);
        };
        let spawned = std::thread::Builder::new().name("fetch".into()).spawn(thread);
        spawned.map_err(Cause::Thread)?;
        receiver.await.unwrap_or(Err(Cause::Cancelled))
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::root_dir::RelativePath;
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

    #[tokio::test]
    async fn only_the_sandbox_thread_runs_as_the_owner() {
        if !nix::unistd::geteuid().is_root() {
            return; // Only root can change the owner of files.
        }
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("secret");
        std::fs::write(&secret, "x").unwrap();
        std::fs::set_permissions(&secret, std::fs::Permissions::from_mode(0o600)).unwrap();
        std::fs::create_dir(dir.path().join("sandbox")).unwrap();
        let owner = Owner::new((65534, 65533));
        let sandbox =
            Sandbox::open(&dir.path().join("sandbox"), owner, &Limits::default()).unwrap();
        let denied = sandbox
            .run(move |folder, _| {
                let file = RelativePath::parse(b"a/b").unwrap();
                folder.create_file(&file, 0o644).unwrap();
                Ok(std::fs::read(secret).unwrap_err().kind())
            })
            .await;
        assert_eq!(denied.unwrap(), io::ErrorKind::PermissionDenied);
        for path in ["sandbox", "sandbox/a", "sandbox/a/b"] {
            let metadata = dir.path().join(path).metadata().unwrap();
            assert_eq!((metadata.uid(), metadata.gid()), (65534, 65533), "{path}");
        }
        assert_eq!(
            std::fs::read(dir.path().join("secret")).unwrap(),
            b"x",
            "other threads are root"
        );
    }
}
