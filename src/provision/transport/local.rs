//! Runs commands on this machine instead of a remote host.

use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, ChildStderr, Command};
use tokio_util::sync::CancellationToken;

use crate::channel::{Channel, ChannelEnd, ChannelReader, ChannelWriter, ExitSender, StderrTail};
use crate::exit::Exit;
use crate::transport::Transport;
use crate::{Result, TransportError};

/// Runs commands with `sh`.
pub(crate) struct Local {
    host: Arc<str>,
}

impl Local {
    pub fn new(host: &str) -> Self {
        Self { host: host.into() }
    }

    fn spawn(&self, command: &str) -> Result<Channel> {
        let mut shell = Command::new("sh");
        shell.args(["-c", command]);
        let failed = |cause| TransportError::LocalShell { host: self.host.to_string(), cause };
        start(&self.host, shell, None).map_err(failed)
    }
}

/// Starts a program on this machine, and connects its input and output. `lost_exit_code` is the exit code with which
/// the program reports a lost connection to the host.
pub(crate) fn start(
    host: &Arc<str>,
    mut program: Command,
    lost_exit_code: Option<i32>,
) -> Result<Channel, String> {
    program.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = program.kill_on_drop(true).spawn().map_err(|error| error.to_string())?;
    let pipes = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (Some(stdin), Some(stdout), Some(stderr)) = pipes else {
        return Err("the program has no input and output pipes".to_owned());
    };
    let tail = StderrTail::default();
    let (end, exit_sender, exit_watcher, hangup) = ChannelEnd::new(host.clone(), tail.clone());
    tokio::spawn(watch(child, stderr, tail, exit_sender, hangup, lost_exit_code));
    Ok(Channel {
        stdin: ChannelWriter::new(stdin),
        stdout: ChannelReader { inner: Box::new(stdout), exit_watcher },
        end,
    })
}

impl Transport for Local {
    fn start<'a>(&'a self, command: &'a str) -> BoxFuture<'a, Result<Channel>> {
        Box::pin(async move { self.spawn(command) })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}

/// Collects standard error and reports the exit status.
async fn watch(
    mut child: Child,
    stderr: ChildStderr,
    tail: StderrTail,
    exit_sender: ExitSender,
    hangup: CancellationToken,
    lost_exit_code: Option<i32>,
) {
    // Background processes may keep standard error open after the end of the command.
    let collector = tokio::spawn(collect(stderr, tail));
    let status = tokio::select! {
        status = child.wait() => status,
        () = hangup.cancelled() => {
            let _ = child.kill().await;
            collector.abort();
            return;
        }
    };
    let _ = tokio::time::timeout(std::time::Duration::from_millis(200), collector).await;
    match status {
        Ok(status) if lost_exit_code.is_some() && status.code() == lost_exit_code => {
            exit_sender.lost(&format!("the program ended with {status}"));
        }
        Ok(status) => exit_sender.exited(exit_of(status)),
        Err(error) => exit_sender.lost(&error.to_string()),
    }
}

async fn collect(mut stderr: ChildStderr, tail: StderrTail) {
    let mut buffer = vec![0; 16 * 1024];
    while let Ok(read) = stderr.read(&mut buffer).await {
        match buffer.get(..read) {
            Some(data) if read > 0 => tail.push(data),
            _ => return,
        }
    }
}

fn exit_of(status: ExitStatus) -> Exit {
    match (status.code(), status.signal()) {
        (Some(code), _) => Exit::Code(code.unsigned_abs()),
        (None, Some(signal)) => Exit::Signal(signal.to_string()),
        (None, None) => Exit::Code(u32::MAX),
    }
}
