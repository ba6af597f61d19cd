//! Starts programs that keep running after `mesoform vagrant` has ended.

use super::SETSID;
use super::cgroup::ControlGroups;
use crate::MachineError;
use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};

/// A command that runs its further arguments in `group`, with their output in the file `log`.
pub(super) fn command(group: &ControlGroups, log: &Path) -> Result<Command, MachineError> {
    let groups = group.create().map_err(|error| MachineError::File {
        path: "/sys/fs/cgroup".into(),
        cause: format!("cannot create a control group for the machines: {error}"),
    })?;
    let join_groups = groups.iter().map(|file| format!("echo $$ >{}\n", file.display()));
    let script = join_groups.collect::<String>() + "exec \"$@\"";
    let stdout = File::create(log).map_err(MachineError::file(log))?;
    let stderr = stdout.try_clone().map_err(MachineError::file(log))?;
    // In a new session, the program keeps running after the terminal is closed.
    let mut command = Command::new(SETSID.path());
    command.args(["sh", "-c", &script, "sh"]);
    command.stdin(Stdio::null()).stdout(stdout).stderr(stderr);
    Ok(command)
}
