//! A program for tests: executes its arguments in order, then waits for a signal.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a program for tests")]

use mesoform_supervise::{SUPERVISOR_FD, Supervisor, SupervisorLock, Unit};
use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::FromRawFd;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

fn main() {
    // Streams that stay open until the process ends.
    let mut connections = Vec::new();
    for argument in std::env::args().skip(1) {
        let (command, value) = argument.split_once('=').unwrap_or((&argument, ""));
        match command {
            "ready" => notify("READY=1\n"),
            "status" => notify(&format!("STATUS={value}\n")),
            "say" => println!("{value}"),
            "exit" => std::process::exit(value.parse().unwrap()),
            "ignore-term" => ignore_term(),
            "end-with-supervisor" => end_with_supervisor(),
            "connect" => connections.push(connect(value)),
            "orphan" => orphan(value),
            "expect-file" => assert!(Path::new(value).exists(), "{value} is missing"),
            "touch" => drop(File::create(value).unwrap()),
            "supervise" => supervise(Path::new(value)),
            other => {
                // This message goes to the unit's log, which a failed test shows.
                println!("{other:?} is not a command of this program");
                std::process::exit(64);
            }
        }
    }
    loop {
        std::thread::park();
    }
}

fn notify(message: &str) {
    let path = std::env::var_os("NOTIFY_SOCKET").unwrap();
    UnixDatagram::unbound().unwrap().send_to(message.as_bytes(), path).unwrap();
}

fn ignore_term() {
    use nix::sys::signal::{SigHandler, Signal, signal};
    // SAFETY: no handler runs.
    unsafe { signal(Signal::SIGTERM, SigHandler::SigIgn) }.unwrap();
}

/// Ends the process when the supervisor has ended, as mesoform's services do.
fn end_with_supervisor() {
    let fd = std::env::var(SUPERVISOR_FD).unwrap().parse().unwrap();
    // SAFETY: the supervisor passed this descriptor.
    let mut socket = unsafe { File::from_raw_fd(fd) };
    std::thread::spawn(move || {
        while socket.read(&mut [0; 16]).is_ok_and(|read| read > 0) {}
        std::process::exit(0);
    });
}

/// Connects to the test's socket. `value` is `<path>,<name>`. Sends the name and process id, and keeps the connection
/// open, so that the test detects the end of the process.
fn connect(value: &str) -> UnixStream {
    let (path, name) = value.split_once(',').unwrap();
    let mut stream = UnixStream::connect(path).unwrap();
    writeln!(stream, "{name} {}", std::process::id()).unwrap();
    stream
}

/// Starts a process in a separate process group. The process ends only with the supervisor.
fn orphan(value: &str) {
    let program = std::env::current_exe().unwrap();
    let mut command = Command::new(program);
    command.args(["ignore-term", "end-with-supervisor", &format!("connect={value}")]);
    drop(command.process_group(0).spawn().unwrap());
}

/// Runs a supervisor with two units, one of which leaves a process behind.
fn supervise(directory: &Path) {
    let program = std::env::current_exe().unwrap().into_os_string();
    let listener = directory.join("listener").display().to_string();
    let unit = |name: &str, args: &[&str]| {
        let mut command = vec![program.clone()];
        command.extend(args.iter().map(Into::into));
        Unit::new(name, command, directory.join(format!("{name}.log")))
    };
    let connect = |name: &str| format!("connect={listener},{name}");
    let orphan = format!("orphan={listener},orphan");
    let first = unit("first", &["end-with-supervisor", &connect("first"), "ready"]);
    let mut second = unit("second", &["end-with-supervisor", &connect("second"), &orphan, "ready"]);
    second.needs = vec!["first".to_owned()];
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let (events, _receiver) = tokio::sync::mpsc::channel(64);
        let lock = SupervisorLock::take(directory).unwrap();
        let handle = Supervisor::start(lock, vec![first, second], events).unwrap();
        handle.wait_until_ready().await.unwrap();
        println!("ready");
        tokio::time::sleep(Duration::from_secs(600)).await;
    });
}
