//! Finds the processes on this host that still run a module for an interrupted play. Its lock has ended with its connection.
//!
//! While a process runs a module, its name is `play-PID`, with the id of the sshd process that started it. If its parent
//! has another id, the connection has ended.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

const PREFIX: &str = "play-";
const OWN_NAME: &str = "/proc/self/comm";

/// Runs `module` so that [`find`] notices this process once `parent` has ended.
pub fn marked<T>(parent: u32, module: impl FnOnce() -> T) -> T {
    drop(fs::write(OWN_NAME, format!("{PREFIX}{parent}")));
    let result = module();
    drop(fs::write(OWN_NAME, "mesoform"));
    result
}

/// The id of such a process. Those of other users do not count, since anyone can choose a name.
pub fn find() -> Option<u32> {
    fs::read_dir("/proc").ok()?.flatten().find_map(|entry| {
        let id = entry.file_name().to_str()?.parse().ok()?;
        entry.metadata().ok().filter(|it| it.uid() == nix::unistd::geteuid().as_raw())?;
        let status = fs::read_to_string(entry.path().join("stat")).ok()?;
        let (first_parent, rest) =
            status.split_once('(')?.1.strip_prefix(PREFIX)?.split_once(") ")?;
        let [state, parent, ..] = Vec::from_iter(rest.split(' '))[..] else { return None };
        (state != "Z" && first_parent.parse::<u32>().is_ok() && parent != first_parent)
            .then_some(id)
    })
}
