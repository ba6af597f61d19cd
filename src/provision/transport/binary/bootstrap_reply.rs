use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::timeout;

use crate::channel::Channel;

/// Prefix of the messages of `bootstrap.sh` and of `mesoform pass-on`, which serves the binary to
/// other hosts. Other output comes from the login shell and is ignored.
pub(super) const PREFIX: &str = "mesoform-carry ";
/// The message with which a host reports that it serves its binary. The port follows.
pub(super) const OFFERS: &str = "offers";
/// Maximum number of bytes that a login shell may print before the message.
const MAX_LOGIN_OUTPUT: usize = 64 * 1024;
/// Time limit for a message. The host may first have to verify the binary, and to move it to its folder.
const REPLY_TIMEOUT: Duration = Duration::from_secs(120);
/// How long to wait for the exit of a command that has closed its output without a message.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// A status message of the host about the binary.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum BootstrapReply {
    /// The host has the binary, and executes it next.
    Ready,
    /// The host waits for the binary. Contains the error of the last download attempt, if there was one.
    Missing(String),
    /// The host serves the binary at this port.
    Offers(u16),
}

/// An error message of `bootstrap.sh`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BootstrapError {
    pub kind: String,
    pub message: String,
}

/// Reads the next message. Does not read beyond the end of the message's line.
async fn read_reply(
    stdout: &mut (impl AsyncRead + Unpin),
) -> Result<Result<BootstrapReply, BootstrapError>, String> {
    let read_line = async {
        let mut line = Vec::new();
        let mut bytes_read = 0;
        while bytes_read < MAX_LOGIN_OUTPUT {
            let byte =
                stdout.read_u8().await.map_err(|_| "the host closed the connection".to_owned())?;
            bytes_read += 1;
            if byte != b'\n' {
                line.push(byte);
                continue;
            }
            if let Some(reply) = parse(&String::from_utf8_lossy(&line)) {
                return Ok(reply);
            }
            line.clear();
        }
        Err(format!("the login shell prints more than {MAX_LOGIN_OUTPUT} bytes"))
    };
    timeout(REPLY_TIMEOUT, read_line)
        .await
        .unwrap_or_else(|_| Err("the host does not answer".to_owned()))
}

/// Why there is no [`BootstrapReply`].
pub(super) enum BootstrapFailure {
    /// The script has reported an error.
    Reported(BootstrapError),
    /// There is no message at all.
    NoMessage(String),
}

/// Reads the next message. If there is none, the exit status and standard error give the reason,
/// for example an error of sudo, a lost connection, or a login shell that cannot run commands.
pub(super) async fn next_message(
    channel: &mut Channel,
) -> crate::Result<Result<BootstrapReply, BootstrapFailure>> {
    match read_reply(&mut channel.stdout).await {
        Ok(reply) => Ok(reply.map_err(BootstrapFailure::Reported)),
        Err(cause) => {
            // If the output was too long or the read timed out, the command may still be running,
            // so wait only briefly for its exit.
            let exit = match timeout(EXIT_TIMEOUT, channel.end.wait()).await {
                Ok(exit) => format!(" ({})", exit?),
                Err(_) => String::new(),
            };
            let stderr = channel.end.stderr();
            let last = stderr.trim().lines().last().unwrap_or_default();
            Ok(Err(BootstrapFailure::NoMessage(format!("{cause}{exit} {last}"))))
        }
    }
}

fn parse(line: &str) -> Option<Result<BootstrapReply, BootstrapError>> {
    let reply = line.trim_end().strip_prefix(PREFIX)?;
    let (word, rest) = reply.split_once(' ').unwrap_or((reply, ""));
    match word {
        "ready" => Some(Ok(BootstrapReply::Ready)),
        "missing" => Some(Ok(BootstrapReply::Missing(rest.trim().to_owned()))),
        OFFERS => rest.parse().ok().map(|port| Ok(BootstrapReply::Offers(port))),
        "error" => {
            let (kind, message) = rest.split_once(' ').unwrap_or((rest, ""));
            Some(Err(BootstrapError { kind: kind.to_owned(), message: message.trim().to_owned() }))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::channel::{ChannelEnd, ChannelReader, ChannelWriter, StderrTail};

    #[tokio::test]
    async fn other_output_is_skipped() {
        let mut input: &[u8] = b"Welcome!\n\nmesoform-carry ready\n{\"first\":1}\n";
        assert_eq!(read_reply(&mut input).await, Ok(Ok(BootstrapReply::Ready)));
        assert_eq!(input, b"{\"first\":1}\n");
    }

    #[tokio::test]
    async fn error_messages_are_kept() {
        let mut input: &[u8] = b"mesoform-carry error full 12 KiB\n";
        let error = BootstrapError { kind: "full".to_owned(), message: "12 KiB".to_owned() };
        assert_eq!(read_reply(&mut input).await, Ok(Err(error)));
        assert!(read_reply(&mut input).await.is_err());
    }

    #[tokio::test]
    async fn all_replies_are_parsed() {
        let mut input: &[u8] = b"mesoform-carry missing (7) refused\nmesoform-carry offers 40123\n\
            mesoform-carry offers 70000\nmesoform-carry missing \n";
        let missing = |reason: &str| Ok(Ok(BootstrapReply::Missing(reason.to_owned())));
        assert_eq!(read_reply(&mut input).await, missing("(7) refused"));
        assert_eq!(read_reply(&mut input).await, Ok(Ok(BootstrapReply::Offers(40123))));
        assert_eq!(read_reply(&mut input).await, missing(""), "70000 is not a valid port");
    }

    #[tokio::test]
    async fn endless_output_is_an_error() {
        let flood = vec![b'x'; MAX_LOGIN_OUTPUT * 2];
        assert!(read_reply(&mut flood.as_slice()).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_login_shell_that_does_not_end_is_an_error() {
        let (silent, _host) = tokio::io::duplex(1);
        let outputs: [(Box<dyn AsyncRead + Send + Unpin>, &str); 2] =
            [(Box::new(silent), "does not answer"), (Box::new(tokio::io::repeat(b'x')), "prints")];
        for (inner, expected) in outputs {
            let (end, _exit, exit_watcher, _hangup) =
                ChannelEnd::new("h1".into(), StderrTail::default());
            let stdin = ChannelWriter::new(tokio::io::sink());
            let mut channel = Channel { stdin, stdout: ChannelReader { inner, exit_watcher }, end };
            let reply = timeout(REPLY_TIMEOUT * 2, next_message(&mut channel))
                .await
                .expect("next_message must time out by itself");
            let Ok(Err(BootstrapFailure::NoMessage(cause))) = reply else { panic!("{expected}") };
            assert!(cause.contains(expected), "{cause}");
        }
    }
}
