//! Tests fetching files before a task starts, and health checks while it runs.

use crate::support::{ExecutorClient, Task, children_of, eventually};
use mesoform_agent::executor::protocol::ExecutorMessage;
use mesoform_agent::executor::{Exit, FailureReason, Outcome};
use mesoform_mesos::{CommandInfo, CommandUri, HealthCheck, HealthCheckType, TcpCheck};

fn uri(value: impl Into<String>) -> CommandUri {
    CommandUri { value: value.into(), ..CommandUri::default() }
}

/// A health check without pauses that kills the task after two failures.
fn quick_check(kind: HealthCheckType) -> HealthCheck {
    HealthCheck {
        kind: Some(kind),
        delay_seconds: Some(0.0),
        interval_seconds: Some(0.0),
        grace_period_seconds: Some(0.0),
        consecutive_failures: Some(2),
        ..HealthCheck::default()
    }
}

fn command(line: &str) -> HealthCheck {
    let command = Some(CommandInfo::shell(line));
    HealthCheck { command, ..quick_check(HealthCheckType::Command) }
}

/// The exit, and the last reported health message.
fn exit_of(mut agent: ExecutorClient) -> (Exit, Option<String>) {
    let mut health = None;
    loop {
        match agent.next_message() {
            ExecutorMessage::Running { health_message, .. } => health = health_message,
            ExecutorMessage::Exited(exit) => return (exit, health),
            _ => {}
        }
    }
}

#[test]
fn files_are_fetched_before_the_task_starts() {
    let mut task = Task::shell("ls -l stdout bin/start; bin/start");
    let source = task.dir.path().join("run");
    std::fs::write(&source, "#!/bin/sh\necho fetched\n").unwrap();
    let output_file = Some("bin/start".to_owned());
    let run =
        CommandUri { executable: Some(true), output_file, ..uri(source.display().to_string()) };
    task.file.uris = vec![run];
    let mut task = task.start();
    assert_eq!(task.wait_for_outcome(), Outcome::Code(0), "{}", task.read("stderr"));
    assert!(task.read("stdout").ends_with("fetched\n"), "{}", task.read("stdout"));
}

#[test]
fn a_task_whose_files_are_missing_does_not_start() {
    let mut task = Task::shell("echo started > started");
    task.file.uris = vec![uri("/no/such.tgz"), uri("file:///no/such.conf")];
    let mut task = task.start();
    let exit = task.wait_for_exit();
    assert_eq!(exit.outcome, Outcome::NotStarted);
    assert!(
        exit.message.starts_with("cannot fetch /no/such.tgz: cannot read the file"),
        "{}",
        exit.message
    );
    assert_eq!(task.read("started"), "");
}

#[test]
fn a_command_check_runs_in_the_tasks_environment() {
    let mut task = Task::shell("exec sleep 1000");
    // The check runs with the task's working directory and environment.
    task.file.health_check = Some(command("test -e ill && exit 7; test $PWD = $MESOS_SANDBOX"));
    let mut task = task.start();
    let mut agent = task.connect();
    while !matches!(agent.next_message(), ExecutorMessage::Running { healthy: Some(true), .. }) {}
    std::fs::write(task.file.sandbox.join("ill"), "").unwrap();
    let (exit, health) = exit_of(agent);
    let failure = "the health check failed: exited with status 7";
    assert_eq!(health.as_deref(), Some(failure), "a change of health is reported before the end");
    assert_eq!(exit.reason, Some(FailureReason::Unhealthy));
    assert_eq!(exit.message, format!("unhealthy: {failure} (2 in a row)"));
    task.wait_for_executor();
}

#[test]
fn a_command_check_that_hangs_counts_as_failed() {
    let mut task = Task::shell("exec sleep 1000");
    let check = command("exec sleep 1000");
    task.file.health_check = Some(HealthCheck { timeout_seconds: Some(0.1), ..check });
    let exit = task.start().wait_for_exit();
    assert!(exit.message.contains("timed out after 100ms"), "{}", exit.message);
}

#[test]
fn a_command_check_is_killed_at_its_time_limit() {
    let mut task = Task::shell("exec sleep 1000");
    let check = command("exec sleep 1000");
    // The next check would only start after the end of this test.
    let (timeout_seconds, interval_seconds) = (Some(0.1), Some(3600.0));
    task.file.health_check = Some(HealthCheck { timeout_seconds, interval_seconds, ..check });
    let task = task.start();
    let mut agent = task.connect();
    let pid = loop {
        if let ExecutorMessage::Running { pid, healthy: Some(false), .. } = agent.next_message() {
            break pid;
        }
    };
    eventually("only the task's own process is left", || {
        (children_of(task.executor_pid()) == [pid]).then_some(())
    });
}

#[test]
fn a_tcp_check_fails_once_the_port_is_closed() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = u32::from(listener.local_addr().unwrap().port());
    let mut task = Task::shell("exec sleep 1000");
    let tcp = Some(TcpCheck { port, ..TcpCheck::default() });
    task.file.health_check = Some(HealthCheck { tcp, ..quick_check(HealthCheckType::Tcp) });
    let mut task = task.start();
    let agent = task.connect();
    listener.accept().unwrap();
    drop(listener);
    let (exit, _) = exit_of(agent);
    assert_eq!(exit.message, "unhealthy: the health check failed: connection refused (2 in a row)");
    task.wait_for_executor();
}
