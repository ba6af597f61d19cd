//! Gives a command its own `/etc/hosts` and `/etc/resolv.conf`, if its folder has such files.

use super::runtime::{bind, enter_new_namespace};
use nix::poll::{PollFd, PollFlags, poll};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const NAMES: [&str; 2] = ["hosts", "resolv.conf"];
/// The mounts of a busy host change often.
const MIN_PAUSE: Duration = Duration::from_millis(100);
/// For a file that was missing for a moment, in milliseconds.
const RETRY_INTERVAL: u16 = 5000;

/// The file that replaces `/etc/NAME` for the task with the folder `dir`.
pub fn path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("etc-{name}"))
}

/// Applies to this thread, and to all processes that it starts later. The task's `volumes` take precedence.
pub fn mount(dir: &Path, volumes: &[&Path]) -> io::Result<()> {
    let files = NAMES.map(|name| (path(dir, name), Path::new("/etc").join(name)));
    let is_wanted = |(own, target): &(PathBuf, PathBuf)| {
        own.exists() && !volumes.iter().any(|volume| target.starts_with(volume))
    };
    let files: Vec<_> = files.into_iter().filter(is_wanted).collect();
    if files.is_empty() {
        return Ok(());
    }
    enter_new_namespace()?;
    mount_missing(&files)?;
    let mounts = File::open("/proc/thread-self/mountinfo")?;
    // The kernel removes a mount when the host replaces the file below it, as resolvers and DHCP clients do.
    let repair = move || {
        while poll(&mut [PollFd::new(mounts.as_fd(), PollFlags::POLLPRI)], RETRY_INTERVAL).is_ok() {
            let _ = mount_missing(&files);
            std::thread::sleep(MIN_PAUSE);
        }
    };
    std::thread::Builder::new()
        .name("etc-files".into())
        .stack_size(128 << 10)
        .spawn(repair)
        .map(drop)
}

fn mount_missing(files: &[(PathBuf, PathBuf)]) -> io::Result<()> {
    let identity = |path| fs::metadata(path).map(|it| (it.dev(), it.ino()));
    for (own, target) in files {
        if identity(target).is_ok_and(|found| identity(own).ok() != Some(found)) {
            bind(own, target)?;
        }
    }
    Ok(())
}
