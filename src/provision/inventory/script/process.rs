use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use std::io::{self, Read};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// Scripts query cloud providers, which can take minutes. Ansible itself has no timeout.
pub(super) const SCRIPT_TIMEOUT: Duration = Duration::from_secs(600);
/// How long to wait for killed processes to exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of bytes that are read from each stream.
const MAX_OUTPUT: u64 = 512 << 20;

pub(super) struct ScriptOutput {
    pub status: ExitStatus,
    pub output: Vec<u8>,
    pub stderr: Vec<u8>,
}

/// Returns the standard output of a script.
pub(super) fn output(
    script: &Path,
    arguments: &[&str],
    timeout: Duration,
) -> Result<Vec<u8>, String> {
    let path = std::path::absolute(script).map_err(|error| error.to_string())?;
    let mut command = Command::new(path);
    command.args(arguments).stdin(Stdio::null());
    let ScriptOutput { status, output, stderr } =
        run(command, timeout).map_err(|error| match error.kind() {
            io::ErrorKind::TimedOut => {
                let (script, arguments) = (script.display(), arguments.join(" "));
                format!("the script {error}; run `{script} {arguments}` to see what it waits for")
            }
            _ => format!("cannot start the script: {error}"),
        })?;
    if status.success() {
        return Ok(output);
    }
    let stderr = String::from_utf8_lossy(&stderr);
    let last = stderr.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
    let last: String = last.chars().take(300).collect();
    Err(format!("the script ended with {status}: {last}"))
}

/// Runs a program. After `timeout`, kills it with its child processes.
pub(super) fn run(mut command: Command, timeout: Duration) -> io::Result<ScriptOutput> {
    // Start a new process group, so that child processes can be killed with the program.
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0).spawn()?;
    let pid = child.id();
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || drop(sender.send(wait(child))));
    receiver.recv_timeout(timeout).unwrap_or_else(|_| {
        if let Ok(pid) = i32::try_from(pid) {
            let _ = killpg(Pid::from_raw(pid), Signal::SIGKILL);
        }
        drop(receiver.recv_timeout(KILL_TIMEOUT));
        let cause = format!("did not end within {} s, and was killed", timeout.as_secs());
        Err(io::Error::new(io::ErrorKind::TimedOut, cause))
    })
}

/// Reads the output, and waits for the process to exit.
fn wait(mut child: Child) -> io::Result<ScriptOutput> {
    let (output, stderr) = (child.stdout.take(), child.stderr.take());
    let stderr = thread::spawn(move || read_all(stderr));
    let output = read_all(output);
    let stderr = stderr.join().unwrap_or_else(|_| Ok(Vec::new()));
    let status = child.wait()?;
    Ok(ScriptOutput { status, output: output?, stderr: stderr? })
}

fn read_all(stream: Option<impl Read>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(stream) = stream {
        stream.take(MAX_OUTPUT).read_to_end(&mut bytes)?;
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;
    use std::time::Instant;

    /// The child process holds the pipe `alive` open, so that the test can detect its exit.
    #[test]
    fn hanging_script_is_killed_with_its_children() {
        for closes_output in [true, false] {
            let folder = tempfile::tempdir().unwrap();
            let (script, alive) = (folder.path().join("script"), folder.path().join("alive"));
            nix::unistd::mkfifo(&alive, nix::sys::stat::Mode::S_IRWXU).unwrap();
            let close = if closes_output { "exec >&- 2>&-" } else { "" };
            let text =
                format!("#!/bin/sh\nexec 3>'{}'\n{close}\nsleep 300 &\nwait\n", alive.display());
            std::fs::write(&script, text).unwrap();
            std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
            let begin = Instant::now();
            let end_of_children = thread::spawn(move || std::fs::read(alive).unwrap());
            let error = output(&script, &["--list"], Duration::from_secs(1)).unwrap_err();
            assert!(error.contains("did not end within 1 s, and was killed"), "{error}");
            end_of_children.join().unwrap();
            assert!(begin.elapsed() < Duration::from_secs(60), "{:?}", begin.elapsed());
        }
    }
}
