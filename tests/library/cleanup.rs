//! Removes a rig (the hosts and the network of a test) when it is dropped, or in a later run if
//! its process was killed.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::mount::{MntFlags, umount2};

use crate::base::store;
use crate::binary;
use crate::cgroup;
use crate::network::Network;
use crate::process::Process;

/// Removes rigs whose test process has ended.
pub(crate) fn remove_abandoned_rigs() {
    for entry in fs::read_dir(store().join("run")).into_iter().flatten().flatten() {
        let dir = entry.path();
        let owner = Process::read(&dir.join("owner"));
        if owner.is_some_and(|owner| !owner.is_alive()) {
            remove_rig(&dir);
        }
    }
}

/// Kills the hosts of a rig, each of which has a folder in `dir`, and removes its network and `dir`.
pub(crate) fn remove_rig(dir: &Path) {
    let Some(name) = dir.file_name().map(|name| name.to_string_lossy().into_owned()) else {
        return;
    };
    if dir.join("vagrant/machines.json").exists() {
        // Machines that a test started with `mesoform vagrant`.
        let mut destroy = Command::new(binary::tested());
        let _ = destroy.args(["vagrant", "destroy", "--yes"]).current_dir(dir).output();
    }
    for entry in fs::read_dir(dir.join("hosts")).into_iter().flatten().flatten() {
        let machine = format!("{name}-{}", entry.file_name().to_string_lossy());
        remove_host(&entry.path(), &machine);
    }
    Network::remove(&name);
    let _ = fs::remove_dir_all(dir);
}

fn remove_host(dir: &Path, machine: &str) {
    cgroup::kill(machine);
    // A cgroup can be removed only after its last process has exited.
    wait_for(|| cgroup::remove(machine));
    wait_for(|| umount2(&dir.join("root"), MntFlags::UMOUNT_NOFOLLOW) != Err(nix::Error::EBUSY));
    // nspawn removes these folders when it exits, unless it is killed.
    for folder in ["propagate", "unix-export"] {
        let _ = fs::remove_dir(Path::new("/run/systemd/nspawn").join(folder).join(machine));
    }
}

/// Waits until `done` returns true, for a minute at most. Ignores a timeout, since a failed cleanup
/// must not fail a test.
fn wait_for(mut done: impl FnMut() -> bool) {
    for _ in 0..2400 {
        if done() {
            return;
        }
        std::thread::sleep(Duration::from_millis(25));
    }
}
