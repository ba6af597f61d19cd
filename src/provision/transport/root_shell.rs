//! One root shell for all commands of a connection. sudo may need tens of seconds if the host
//! cannot resolve its own name, so it is called only once.

mod starting;

use std::convert::Infallible;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

use crate::channel::{Channel, ChannelEnd, ChannelReader, ChannelWriter, StderrTail};
use crate::exit::{Exit, Output};
use crate::shell::{NEWLINE, quote};
use crate::sudo::{self, asks_again};
use crate::{Result, TransportError};
use starting::StartingShell;

/// Maximum size of a command's captured output, in bytes.
pub(crate) const OUTPUT_LIMIT: usize = 16 * 1024 * 1024;
const PROGRAM: &str = include_str!("root_shell.sh");
/// Interval at which sudo's standard error is checked for a second password prompt.
const PROMPT_CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// If sudo takes longer, the user is told the likely reason.
pub(crate) const SLOW_SUDO: Duration = Duration::from_secs(5);

/// A shell that runs as root, either through sudo or because the login user is root.
pub(crate) struct RootShell {
    host: String,
    /// The prefix of the line that the shell prints after each command (see `root_shell.sh`).
    marker: String,
    input: ChannelWriter,
    output: BufReader<ChannelReader>,
    end: ChannelEnd,
}

/// The command that starts the shell.
pub(crate) fn command(marker: &str) -> String {
    let lines = PROGRAM.lines().filter(|line| !line.starts_with('#'));
    let program = lines.collect::<Vec<_>>().join(" ");
    format!("exec sh -c {} mesoform {marker}", quote(&program))
}

/// Replaces the newlines in a string, since the shell reads commands and their input as single lines. Returns `None` for
/// binary data.
pub(crate) fn encode_newlines(text: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(text).ok()?;
    (!text.contains([NEWLINE, '\0'])).then(|| text.replace('\n', &NEWLINE.to_string()))
}

impl RootShell {
    /// Waits until the shell runs. `on_slow` is called once if this takes longer than [`SLOW_SUDO`].
    ///
    /// # Errors
    /// sudo refuses, asks a question that only the operator can answer, or does not answer at all.
    pub async fn wait_until_ready(
        host: &str,
        user: &str,
        marker: String,
        channel: Channel,
        on_slow: impl Fn(Duration),
    ) -> Result<Self> {
        let Channel { mut stdin, stdout, mut end } = channel;
        let mut output = BufReader::new(stdout);
        let stderr = end.tail();
        let prompt = sudo::prompt(&marker);
        {
            let shell = StartingShell { host, user, marker: &marker, prompt: &prompt };
            let mut ready = std::pin::pin!(shell.wait_until_ready(&mut output, &mut end));
            let mut second_prompt =
                std::pin::pin!(refuse_second_prompt(&mut stdin, &stderr, &prompt));
            let mut slow_timer = std::pin::pin!(tokio::time::sleep(SLOW_SUDO));
            let mut is_reported = false;
            loop {
                tokio::select! {
                    ready = &mut ready => break ready?,
                    never = &mut second_prompt => match never {},
                    () = &mut slow_timer, if !is_reported => {
                        on_slow(SLOW_SUDO);
                        is_reported = true;
                    }
                }
            }
        }
        let mut shell = Self { host: host.to_owned(), marker, input: stdin, output, end };
        // The shell skips its input up to this line.
        let marker_line = format!("{}\n", shell.marker);
        shell.send(&marker_line).await?;
        Ok(shell)
    }

    /// Runs a command to completion. Both strings must come from [`encode_newlines`].
    pub async fn run(&mut self, command: &str, input: &str) -> Result<Output> {
        self.send(&format!("run\n{command}\n{input}\n")).await?;
        let mut stdout = Vec::new();
        loop {
            let line_start = stdout.len();
            let mut bounded = (&mut self.output).take((OUTPUT_LIMIT + 1 - line_start) as u64);
            let read = bounded.read_until(b'\n', &mut stdout).await;
            if !matches!(read, Ok(read) if read > 0) {
                return Err(self.end_error().await);
            }
            if stdout.len() > OUTPUT_LIMIT {
                let (host, command) = (self.host.clone(), command.chars().take(80).collect());
                return Err(TransportError::OutputTooLong { host, command, limit: OUTPUT_LIMIT });
            }
            if let Some(result) = stdout[line_start..].strip_prefix(self.marker.as_bytes()) {
                let (exit, stderr) = parse_result(&String::from_utf8_lossy(result));
                // Remove the marker line, and the newline that the shell prints before it.
                stdout.truncate(line_start.saturating_sub(1));
                return Ok(Output { exit, stdout, stderr });
            }
        }
    }

    /// Replaces the shell by a command, which must come from [`encode_newlines`], and returns the command's channel.
    pub async fn into_command(mut self, command: &str) -> Result<Channel> {
        // The request `become` makes the shell `exec` the command. It does not change the user.
        self.send(&format!("become\n{command}\n")).await?;
        let exit_watcher = self.output.get_ref().exit_watcher.clone();
        let stdout = ChannelReader { inner: Box::new(self.output), exit_watcher };
        Ok(Channel { stdin: self.input, stdout, end: self.end })
    }

    async fn send(&mut self, request: &str) -> Result<()> {
        let write_request = async {
            self.input.write_all(request.as_bytes()).await?;
            self.input.flush().await
        };
        match write_request.await {
            Ok(()) => Ok(()),
            Err(_) => Err(self.end_error().await),
        }
    }

    /// The error after the shell has ended, or its connection was lost.
    async fn end_error(&mut self) -> TransportError {
        let lost = |cause: String| TransportError::Lost {
            host: self.host.clone(),
            during: "a command ran",
            cause,
        };
        match self.end.wait().await {
            Ok(exit) => lost(format!("the root shell ended ({exit})")),
            Err(error) => error,
        }
    }
}

/// Closes the input when sudo asks for the password a second time. Never returns.
async fn refuse_second_prompt(
    input: &mut ChannelWriter,
    stderr: &StderrTail,
    prompt: &str,
) -> Infallible {
    while !asks_again(&stderr.text(), prompt) {
        tokio::time::sleep(PROMPT_CHECK_INTERVAL).await;
    }
    let _ = input.shutdown().await;
    std::future::pending().await
}

/// Parses the exit code and standard error, which the shell prints after each command.
fn parse_result(text: &str) -> (Exit, String) {
    let text = text.trim_ascii().replace(NEWLINE, "\n");
    let (stderr, code) = text.rsplit_once('\n').unwrap_or(("", &text));
    let exit = code.trim().parse().map_or(Exit::Code(u32::MAX), Exit::Code);
    (exit, stderr.to_owned())
}

#[cfg(test)]
mod tests;
