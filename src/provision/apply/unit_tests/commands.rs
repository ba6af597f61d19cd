use crate::commands::run_checked;
use crate::{ApplyError, CommandLine, CommandRunner, SystemCommands};
use nix::fcntl::OFlag;
use nix::sys::stat::Mode;
use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::{Duration, Instant};

#[test]
fn command_returns_exit_status() {
    let done = SystemCommands
        .run(&CommandLine::new("sh", &["-c", "echo out; echo err >&2; exit 3"]))
        .unwrap();
    assert_eq!(
        (done.code, done.stdout.as_str(), done.stderr.as_str()),
        (Some(3), "out\n", "err\n")
    );
    let error =
        run_checked(&SystemCommands, &CommandLine::new("sh", &["-c", "echo no space >&2; exit 1"]))
            .unwrap_err();
    assert!(error.to_string().contains("exited with code 1: no space"), "{error}");
    let error = SystemCommands.run(&CommandLine::new("no-such-program", &[])).unwrap_err();
    assert!(matches!(error, ApplyError::NoCommand { .. }));
}

#[test]
fn hanging_command_is_killed_with_children() {
    let dir = tempfile::tempdir().unwrap();
    let pipe = dir.path().join("pipe");
    nix::unistd::mkfifo(&pipe, Mode::S_IRWXU).unwrap();
    let mut reader =
        File::options().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(&pipe).unwrap();
    let script = "exec 3>\"$0\"; sleep 600 & sleep 600";
    let call = CommandLine::new("sh", &["-c", script, &pipe.display().to_string()])
        .with_timeout(Duration::from_millis(100));
    let error = SystemCommands.run(&call).unwrap_err();
    assert!(error.to_string().contains("did not end within"), "{error}");
    // While a process of the command has the pipe open, reading fails with EAGAIN.
    let since = Instant::now();
    while reader.read(&mut [0]).is_err() {
        assert!(since.elapsed() < Duration::from_secs(60), "a child process still runs");
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn long_output_is_truncated() {
    let call = CommandLine::new("head", &["-c", "3000000", "/dev/zero"]);
    assert_eq!(SystemCommands.run(&call).unwrap().stdout.len(), 1024 * 1024);
}
