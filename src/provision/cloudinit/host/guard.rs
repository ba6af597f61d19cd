use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

/// The guard's shell script. It reads a process group id from stdin when a command starts, and an
/// empty line when the command exits. If stdin is closed while a command is running, the script
/// sends SIGTERM to that command's process group.
const SCRIPT: &str = r#"while read -r group; do under_way=$group; done
[ -z "$under_way" ] || kill -s TERM -- "-$under_way""#;

/// Kills the running command if this process ends, even by SIGKILL.
pub struct CommandGuard(Child);

impl CommandGuard {
    /// # Errors
    /// There is no shell.
    pub fn start() -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", SCRIPT]).current_dir("/").stdin(Stdio::piped());
        // A separate process group, so that signals of the terminal do not reach the shell.
        shell.stdout(Stdio::null()).stderr(Stdio::null()).process_group(0).spawn().map(Self)
    }

    pub fn command_started(&mut self, group: u32) {
        self.send(&format!("{group}\n"));
    }

    pub fn command_ended(&mut self) {
        self.send("\n");
    }

    /// Ignores errors: the command can run without this protection.
    fn send(&mut self, line: &str) {
        if let Some(pipe) = &mut self.0.stdin {
            drop(pipe.write_all(line.as_bytes()));
        }
    }
}

impl Drop for CommandGuard {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        drop(self.0.wait());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt as _;

    /// A command with a child process in the same group.
    fn command() -> Child {
        Command::new("/bin/sh").args(["-c", "sleep 300 & wait"]).process_group(0).spawn().unwrap()
    }

    #[test]
    fn running_commands_end_with_their_parent() {
        let (mut ended, mut running) = (command(), command());
        let mut guard = CommandGuard::start().unwrap();
        guard.command_started(ended.id());
        guard.command_ended();
        guard.command_started(running.id());
        // Dropping the guard closes the shell's stdin, as the end of this process would.
        drop(guard);
        assert_eq!(running.wait().unwrap().signal(), Some(15));
        assert_eq!(ended.try_wait().unwrap(), None, "a background process continues to run");
        nix::sys::signal::killpg(
            nix::unistd::Pid::from_raw(ended.id().cast_signed()),
            nix::sys::signal::Signal::SIGKILL,
        )
        .unwrap();
        ended.wait().unwrap();
    }
}
