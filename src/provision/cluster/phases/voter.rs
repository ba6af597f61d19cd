//! Runs `mesoform voter …` on a host. That command administers the host's voter (its server of the
//! key-value store), and authenticates with the voter's certificate.

use super::copy::copy_stream;
use crate::run::{HostRun, Run, RunError};
use crate::{HostPaths, RunEvent};
use futures::future::{Either, select};
use mesoform_transport::{Channel, Exit};
use serde::Deserialize;
use std::pin::pin;
use std::time::Duration;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Timeout for operations whose duration depends on the size of the data. Excludes the transfer.
const TIMEOUT: Duration = Duration::from_secs(1800);
/// Maximum size of the output in bytes.
const MAX_OUTPUT: u64 = 64 * 1024;
/// Exit code for unknown arguments.
const UNKNOWN_ARGUMENTS: u32 = 5;
/// The subcommand of `mesoform voter` that moves a voter's data aside, so that the voter starts
/// without data and joins as a new member.
pub(super) const RESET_DATA_COMMAND: &str = "renew";

/// The command line that runs `mesoform voter` with the installed binary.
pub(super) fn command(args: &str) -> String {
    format!("{} voter {args}", HostPaths::system().bin.join("mesoform").display())
}

/// Runs `mesoform voter` with these arguments. Returns the output, or an error text.
pub(super) async fn run_command(host: &HostRun, args: &str) -> Result<Vec<u8>, String> {
    let connection = host.connection().map_err(|error| error.to_string())?;
    let output = connection.exec_as_root(&command(args), b"").await.map_err(|e| e.to_string())?;
    match output.exit {
        Exit::Code(0) => Ok(output.stdout),
        exit => Err(failure_message(&exit, &output.stderr)),
    }
}

/// Same as [`run_command`], for long operations, with `input` on standard input.
pub(super) async fn run_with_input(
    host: &HostRun,
    args: &str,
    input: Option<File>,
) -> Result<Vec<u8>, RunError> {
    let name = &host.spec.name;
    let channel = host.connection()?.stream_as_root(&command(args)).await?;
    let Channel { mut stdin, stdout, mut end } = channel;
    let send_input = async move {
        // If the command stopped reading early, its exit status tells why.
        if let Some(mut input) = input {
            drop(copy_stream(&mut input, &mut stdin).await);
        }
        drop(stdin.shutdown().await);
    };
    let mut output = Vec::new();
    let mut stdout = stdout.take(MAX_OUTPUT);
    let timeout_error = |_| RunError::Failed(format!("{name}: `mesoform voter {args}` timed out"));
    // The timeout starts after the input has been sent.
    let read = match select(pin!(send_input), pin!(stdout.read_to_end(&mut output))).await {
        Either::Left(((), reading)) => tokio::time::timeout(TIMEOUT, reading).await.map(drop),
        Either::Right(_) => Ok(()),
    };
    read.map_err(timeout_error)?;
    let ended = tokio::time::timeout(TIMEOUT, end.wait()).await.map_err(timeout_error)?;
    match ended.map_err(|e| RunError::from(e).on_host(name))? {
        Exit::Code(0) => Ok(output),
        exit => Err(RunError::Failed(failure_message(&exit, &end.stderr())).on_host(name)),
    }
}

/// The host `name` if it is reachable.
pub(super) fn reachable_host<'r>(
    run: &'r mut Run,
    name: &str,
) -> Result<&'r mut HostRun, RunError> {
    let found = run.hosts.iter_mut().find(|h| h.spec.name == name && h.failure.is_none());
    found.ok_or_else(|| RunError::Refused(format!("{name} is not among the reachable voters")))
}

/// Replaces the data of a stopped voter. `args` are the arguments of `mesoform voter`: with
/// [`RESET_DATA_COMMAND`], the voter starts without data; with the subcommand `begin`, it starts
/// with the prepared data of a new quorum.
/// The old data is moved aside, and the operator is told where it is.
pub(super) async fn replace_data(run: &mut Run, name: &str, args: &str) -> Result<(), RunError> {
    #[derive(Deserialize)]
    struct ReplacedData {
        /// The folder to which the old data was moved. `aside` is the name in JSON.
        #[serde(rename = "aside")]
        old_data_dir: Option<String>,
    }
    let output = run_command(reachable_host(run, name)?, args).await;
    let output = output.map_err(|message| RunError::Failed(message).on_host(name))?;
    if let Ok(ReplacedData { old_data_dir: Some(path) }) = serde_json::from_slice(&output) {
        let message = format!(
            "{name}: the old data of its voter is in {path}; delete it when you are sure that you \
             do not need it"
        );
        run.observer.on_event(RunEvent::Notice { message });
    }
    Ok(())
}

/// Describes why the command failed.
pub(super) fn failure_message(exit: &Exit, stderr: &str) -> String {
    let output = stderr.trim();
    let output = output.strip_prefix("mesoform: ").unwrap_or(output);
    match exit {
        Exit::Code(UNKNOWN_ARGUMENTS) => format!(
            "the installed mesoform does not support this; `mesoform up` installs the current \
             version ({output})"
        ),
        _ if output.is_empty() => format!("mesoform failed without a message ({exit:?})"),
        _ => output.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_name_is_removed_from_errors() {
        let message = |code, output| failure_message(&Exit::Code(code), output);
        assert_eq!(message(1, "mesoform: /x: is full\n"), "/x: is full");
        assert!(
            message(UNKNOWN_ARGUMENTS, "error: unrecognized subcommand").contains("`mesoform up`")
        );
        assert!(message(137, "").contains("137"));
    }
}
