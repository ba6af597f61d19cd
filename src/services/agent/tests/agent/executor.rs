//! Tests executors with real processes.

use crate::support::{Task, eventually, is_alive};
use mesoform_agent::executor::protocol::{ExecutorMessage, ExecutorRequest};
use mesoform_agent::executor::{Exit, Outcome, SUPERVISOR_FD, StopCause};
use std::io::Read as _;
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;

#[test]
fn the_exit_status_is_recorded() {
    let exit = Task::shell("exit 3").start().wait_for_exit();
    assert_eq!((exit.outcome, exit.cause), (Outcome::Code(3), None));
    assert_eq!(exit.message, "exited with status 3");
    assert_eq!(Task::argv(&["true"]).start().wait_for_outcome(), Outcome::Code(0));
}

#[test]
fn a_signal_is_reported_by_its_number() {
    let exit = Task::shell("kill -9 $$").start().wait_for_exit();
    assert_eq!(exit.outcome, Outcome::Signal(9));
    assert_eq!(exit.message, "killed by signal 9");
    assert_eq!(Task::shell("kill -40 $$").start().wait_for_outcome(), Outcome::Signal(40));
}

#[test]
fn the_output_is_kept_in_the_sandbox() {
    let mut task = Task::shell("echo out; echo err >&2; pwd > where").start();
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0));
    assert_eq!((task.read("stdout"), task.read("stderr")), ("out\n".into(), "err\n".into()));
    assert_eq!(task.read("where").trim(), task.file.sandbox.to_str().unwrap());
}

#[test]
fn long_output_is_rotated_and_its_end_is_complete() {
    let mut task = Task::shell("seq 1 100000; echo last; seq 1 3 >&2").start();
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0));
    let names = ["stdout.5", "stdout.4", "stdout.3", "stdout.2", "stdout.1", "stdout"];
    let files = names.map(|name| task.read(name));
    assert!(files.iter().all(|file| !file.is_empty() && file.len() <= 100_000));
    let all = files.concat();
    assert!(all.ends_with("99999\n100000\nlast\n"), "the end of the output is complete");
    let numbers: Vec<u32> = all.lines().filter_map(|line| line.parse().ok()).collect();
    assert!(
        numbers.windows(2).all(|pair| pair[0] + 1 == pair[1]),
        "the rotated files have no gaps"
    );
    assert_eq!(task.read("stderr"), "1\n2\n3\n");
    assert!(!task.file.sandbox.join("stderr.1").exists());
}

#[test]
fn a_task_that_writes_without_end_can_be_killed() {
    let mut task = Task::shell("echo up > up; exec cat /dev/zero").start();
    task.wait_for_line("up");
    let mut agent = task.connect();
    agent.wait_until_running();
    agent.send_request(ExecutorRequest::Kill { grace_ms: 0 });
    assert!(
        matches!(agent.next_message(), ExecutorMessage::Exited(_)),
        "a task that never stops writing can be ended"
    );
    drop(agent);
    task.wait_for_exit();
    let sizes = ["stdout", "stdout.1"].map(|name| task.read(name).len());
    assert!(sizes.iter().all(|size| *size <= 100_000), "{sizes:?}");
}

#[test]
fn the_task_inherits_no_variables_and_no_open_files() {
    let secret = std::fs::File::open("/etc/passwd").unwrap();
    let fd = secret.as_raw_fd();
    let mut task = Task::shell(
        "env > env; ls -l /proc/$$/fd > fds; umask > umask; grep SigBlk /proc/self/status > signals",
    );
    task.file.environment.insert("PORT0".into(), "31000".into());
    let mut task = task.start_with(|command| {
        command.env("LEAKED", "yes");
        // SAFETY: a system call with a descriptor that stays open until after the start.
        unsafe { command.pre_exec(move || inherit_fd(fd)) };
    });
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0));
    let env = task.read("env");
    assert!(env.contains("PORT0=31000\n") && env.contains("MESOS_SANDBOX="), "{env}");
    assert!(!env.contains("LEAKED"), "{env}");
    assert!(!task.read("fds").contains("passwd"), "{}", task.read("fds"));
    assert_eq!(task.read("umask").trim(), "0022");
    assert!(task.read("signals").contains("SigBlk:\t0000000000000000"), "{}", task.read("signals"));
}

fn inherit_fd(fd: i32) -> std::io::Result<()> {
    // SAFETY: the descriptor is only borrowed for this call.
    let fd = unsafe { std::os::fd::BorrowedFd::borrow_raw(fd) };
    nix::fcntl::fcntl(fd, nix::fcntl::FcntlArg::F_SETFD(nix::fcntl::FdFlag::empty()))?;
    Ok(())
}

#[test]
fn a_failed_start_reports_the_cause() {
    let exit = Task::argv(&["no-such-command-here"]).start().wait_for_exit();
    assert_eq!(exit.outcome, Outcome::NotStarted);
    assert_eq!(exit.message, "command not found: no-such-command-here");

    let mut task = Task::argv(&["./plain"]);
    let plain = task.file.sandbox.join("plain");
    std::fs::write(&plain, "x").unwrap();
    assert_eq!(task.start().wait_for_exit().message, "permission denied: ./plain");

    task = Task::shell("true");
    task.file.user = Some("no-such-user".into());
    assert_eq!(
        task.start().wait_for_exit().message,
        "there is no user 'no-such-user' on this host"
    );
    let exit = Task::shell("no-such-command-here").start().wait_for_exit();
    assert_eq!(exit.message, "exited with status 127 (command not found?)");
}

#[test]
#[ignore = "needs root"]
fn a_task_runs_as_its_user() {
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip("only root can switch users");
    }
    let mut task = Task::shell(
        "id -un > who; id -G > groups; echo again > /dev/stdout; grep NoNewPrivs /proc/self/status",
    );
    run_as_nobody(&mut task);
    let mut task = task.start();
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0), "{}", task.read("stderr"));
    assert_eq!(task.read("who").trim(), "nobody");
    assert!(!task.read("groups").split_whitespace().any(|g| g == "0"));
    assert_eq!(task.read("stdout"), "again\nNoNewPrivs:\t1\n");
    let owners = [&task.file.sandbox, &task.file.sandbox.join("stdout")].map(|path| {
        use std::os::unix::fs::MetadataExt as _;
        path.metadata().unwrap().uid()
    });
    let nobody = nix::unistd::User::from_name("nobody").unwrap().unwrap().uid.as_raw();
    assert_eq!(owners, [nobody; 2]);
}

/// Sets the task's user, who needs access to the task's folder.
fn run_as_nobody(task: &mut Task) {
    use std::os::unix::fs::PermissionsExt as _;
    std::fs::set_permissions(task.dir.path(), std::fs::Permissions::from_mode(0o711)).unwrap();
    task.file.user = Some("nobody".into());
}

#[test]
#[ignore = "needs root"]
fn the_task_can_write_to_all_folders_that_are_created_for_its_volumes() {
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip("only root can mount volumes");
    }
    let mut task = Task::shell("touch a/file c/file c/d/file && ls a/b");
    run_as_nobody(&mut task);
    let target = task.file.sandbox.join("c/d");
    let volume =
        serde_json::json!({"source": {"sandbox": "a/b"}, "target": target, "read_only": false});
    let volumes = serde_json::json!({"mounts": [volume], "host_paths": "any"});
    task.file.volumes = serde_json::from_value(volumes).unwrap();
    let mut task = task.start();
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0), "{}", task.read("stderr"));
    assert_eq!(task.read("stdout"), "file\n");
}

#[test]
fn the_task_keeps_running_while_the_agent_reconnects() {
    let mut task = Task::shell("echo $$ > pid; read x < fifo; exit 7");
    nix::unistd::mkfifo(&task.file.sandbox.join("fifo"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    task = task.start();
    let pid = task.connect().wait_until_running(); // The connection is closed at once.
    assert_eq!(pid, task.wait_for_pid("pid"));
    let mut second = task.connect();
    assert_eq!(second.wait_until_running(), pid);
    std::fs::write(task.file.sandbox.join("fifo"), "go\n").unwrap();
    let ExecutorMessage::Exited(exit) = second.next_message() else { panic!() };
    assert_eq!(exit.outcome, Outcome::Code(7));
    let stored: Exit =
        serde_json::from_slice(&std::fs::read(Exit::path(task.dir.path())).unwrap()).unwrap();
    assert_eq!(stored, exit, "the exit is stored before it is reported");
    assert!(is_alive(task.executor_pid()), "the executor waits for the acknowledgement");
    second.send_request(ExecutorRequest::Acknowledge);
    assert_eq!(task.wait_for_outcome(), Outcome::Code(7));
    assert!(!task.file.socket.exists());
}

#[test]
fn a_task_that_ends_at_sigterm_gets_no_sigkill() {
    let mut task =
        Task::shell("trap 'echo bye; exit 5' TERM; echo up > up; while :; do sleep 0.01; done")
            .start();
    task.wait_for_line("up");
    let mut agent = task.connect();
    agent.wait_until_running();
    agent.send_request(ExecutorRequest::Kill { grace_ms: 60_000 });
    let ExecutorMessage::Exited(exit) = agent.next_message() else { panic!() };
    drop(agent);
    assert_eq!((exit.outcome, exit.cause), (Outcome::Code(5), Some(StopCause::Requested)));
    assert_eq!(task.wait_for_outcome(), Outcome::Code(5));
    assert_eq!(task.read("stdout"), "bye\n");
}

#[test]
fn each_process_gets_sigterm_and_the_grace_period() {
    let server = "trap 'sleep 0.3; echo done > done; exit' TERM; echo up > up; \
                  while :; do sleep 0.01; done";
    for command in ["sh server; echo next", "setsid sh server & wait", "(sh server &); sleep 1000"]
    {
        let task = Task::shell(command);
        std::fs::write(task.file.sandbox.join("server"), server).unwrap();
        let task = task.start();
        task.wait_for_line("up");
        let mut agent = task.connect();
        agent.wait_until_running();
        // The task must end with its last process, long before this time.
        agent.send_request(ExecutorRequest::Kill { grace_ms: 600_000 });
        let ExecutorMessage::Exited(exit) = agent.next_message() else { panic!() };
        assert_eq!(exit.outcome, Outcome::Signal(15), "{command}");
        assert_eq!(task.read("done"), "done\n", "{command}");
    }
}

#[test]
fn a_process_that_outlives_its_shell_is_killed_after_the_grace_period() {
    let task = Task::shell(r#"sh -c 'trap "" TERM; echo $$ > child; exec sleep 1000'; :"#).start();
    let child = task.wait_for_pid("child");
    let mut agent = task.connect();
    agent.wait_until_running();
    agent.send_request(ExecutorRequest::Kill { grace_ms: 200 });
    assert!(matches!(agent.next_message(), ExecutorMessage::Exited(_)));
    assert!(!is_alive(child));
}

/// A task that ignores SIGTERM, with a child that also ignores SIGTERM, and an orphaned grandchild
/// in its own session.
const IGNORES_SIGTERM: &str = r#"
trap "" TERM
(trap "" TERM; sh -c 'echo $$ > child; exec sleep 1000') &
setsid sh -c '(trap "" TERM; sh -c "echo \$\$ > grandchild; exec sleep 1000") & exit 0'
while [ ! -s child ] || [ ! -s grandchild ]; do sleep 0.01; done
echo up > up
while :; do sleep 1000; done
"#;

#[test]
fn after_the_grace_period_the_whole_process_tree_is_killed() {
    let mut task = Task::shell(IGNORES_SIGTERM).start();
    task.wait_for_line("up");
    let descendants = [task.wait_for_pid("child"), task.wait_for_pid("grandchild")];
    let mut agent = task.connect();
    agent.wait_until_running();
    agent.send_request(ExecutorRequest::Kill { grace_ms: 50 });
    let ExecutorMessage::Exited(exit) = agent.next_message() else { panic!() };
    assert_eq!((exit.outcome, exit.cause), (Outcome::Signal(9), Some(StopCause::Requested)));
    assert!(
        !descendants.into_iter().any(is_alive),
        "all processes have ended before the exit is reported"
    );
    drop(agent);
    task.wait_for_exit();
}

#[test]
fn background_processes_end_with_their_task() {
    let mut task = Task::shell("setsid sleep 1000 & echo $! > child; exit 0").start();
    let child = task.wait_for_pid("child");
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0));
    assert!(!is_alive(child));
}

#[test]
fn the_end_of_the_supervisor_ends_the_process_tree() {
    let (mut own_end, executor_end) = std::os::unix::net::UnixStream::pair().unwrap();
    let fd = executor_end.as_raw_fd();
    let mut task = Task::shell(IGNORES_SIGTERM).start_with(|command| {
        command.env(SUPERVISOR_FD, fd.to_string());
        // SAFETY: a system call with a descriptor that stays open until after the start.
        unsafe { command.pre_exec(move || inherit_fd(fd)) };
    });
    drop(executor_end);
    task.wait_for_line("up");
    let descendants = [task.wait_for_pid("child"), task.wait_for_pid("grandchild")];
    assert!(descendants.into_iter().all(is_alive));
    own_end.shutdown(std::net::Shutdown::Write).unwrap();
    // The executor keeps its end of the connection open while any process of the task exists.
    own_end.read_to_end(&mut Vec::new()).unwrap();
    assert!(!descendants.into_iter().any(is_alive));
    let exit = task.wait_for_exit();
    assert_eq!((exit.outcome, exit.cause), (Outcome::Signal(9), Some(StopCause::SupervisorEnded)));
}

#[test]
fn sigterm_to_the_executor_gives_the_task_its_grace_period() {
    let mut task =
        Task::shell("trap 'exit 0' TERM; echo up > up; while :; do sleep 0.01; done").start();
    task.wait_for_line("up");
    let executor = nix::unistd::Pid::from_raw(task.executor_pid());
    nix::sys::signal::kill(executor, nix::sys::signal::Signal::SIGTERM).unwrap();
    let exit = task.wait_for_exit();
    assert_eq!((exit.outcome, exit.cause), (Outcome::Code(0), Some(StopCause::Terminated)));
}

#[test]
fn a_task_dies_with_its_executor() {
    let task = Task::shell("exec sleep 1000").start();
    let pid = task.connect().wait_until_running();
    let executor = nix::unistd::Pid::from_raw(task.executor_pid());
    nix::sys::signal::kill(executor, nix::sys::signal::Signal::SIGKILL).unwrap();
    eventually("the task has ended", || (!is_alive(pid)).then_some(()));
}

#[test]
fn an_executor_starts_no_task_if_an_exit_is_already_recorded() {
    let mut task = Task::shell("touch ran");
    let lost = Exit::now(Outcome::Lost, None, "given up".into());
    std::fs::write(Exit::path(task.dir.path()), serde_json::to_vec(&lost).unwrap()).unwrap();
    task = task.start();
    assert_eq!(task.wait_for_outcome(), Outcome::Lost);
    assert!(!task.file.sandbox.join("ran").exists());
}

#[test]
fn malformed_messages_on_the_socket_are_ignored() {
    use std::io::Write as _;
    let mut task = Task::shell("read x < fifo");
    nix::unistd::mkfifo(&task.file.sandbox.join("fifo"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    task = task.start();
    task.connect().wait_until_running();
    let mut stream = std::os::unix::net::UnixStream::connect(&task.file.socket).unwrap();
    let _ = stream.write_all(&[b'{'; 200_000]);
    let mut agent = task.connect();
    agent.wait_until_running();
    agent.send_request(ExecutorRequest::Unknown);
    std::fs::write(task.file.sandbox.join("fifo"), "go\n").unwrap();
    assert!(matches!(agent.next_message(), ExecutorMessage::Exited(_)));
    drop(agent);
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0));
}

#[test]
fn an_executor_whose_folder_is_gone_ends() {
    let mut task = Task::shell("echo $$ > pid; exec sleep 1000").start();
    task.wait_for_pid("pid");
    let mut agent = task.connect();
    let pid = agent.wait_until_running();
    std::fs::remove_dir_all(task.dir.path()).unwrap();
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGKILL)
        .unwrap();
    assert!(matches!(agent.next_message(), ExecutorMessage::Exited(_)));
    drop(agent);
    assert!(task.wait_for_executor().success());
}
