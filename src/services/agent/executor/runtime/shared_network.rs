//! Moves a task without an image into the network of its group.

use crate::executor::{SharedNetwork, etc_files};
use nix::sched::{CloneFlags, setns};
use std::fs::File;
use std::io;
use std::path::Path;

/// Applies to this thread and all processes that it starts later. `dir` is the task's folder.
///
/// # Errors
/// The network has ended, or this process may not enter it. The message is for users.
pub fn enter(network: &SharedNetwork, dir: &Path) -> Result<(), String> {
    let owner = Path::new("/proc").join(network.pid.to_string());
    let enter = || -> io::Result<()> {
        setns(File::open(owner.join("ns/net"))?, CloneFlags::CLONE_NEWNET)?;
        // The host's name server may listen only on the host's loopback interface.
        let Ok(servers) = std::fs::read(owner.join("root/etc/resolv.conf")) else { return Ok(()) };
        mesoform_files::write_atomic(&etc_files::path(dir, "resolv.conf"), &servers, 0o644)
    };
    enter().map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied => "a command can enter the network of its pod only if \
             the agent is root; give the container an image, or use the host's network"
            .to_owned(),
        _ => format!("the network of the task group cannot be entered: {error}"),
    })
}
