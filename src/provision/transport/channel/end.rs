use std::sync::Arc;

use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::tail::StderrTail;
use crate::exit::Exit;
use crate::sudo::{self, SudoUser};
use crate::{Result, TransportError};

/// How the command ended.
#[derive(Debug, Clone)]
enum Outcome {
    Exit(Exit),
    /// The connection was lost.
    Lost(String),
    /// The host did not start the command.
    Refused(String),
}

/// Reports how a command ended. Dropping the sender without a report means that the connection was
/// lost.
#[derive(Debug)]
pub(crate) struct ExitSender(watch::Sender<Option<Outcome>>);

impl ExitSender {
    pub fn exited(self, exit: Exit) {
        self.0.send_replace(Some(Outcome::Exit(exit)));
    }

    pub fn lost(self, cause: &str) {
        self.0.send_replace(Some(Outcome::Lost(cause.to_owned())));
    }

    pub fn refused(self, cause: &str) {
        self.0.send_replace(Some(Outcome::Refused(cause.to_owned())));
    }
}

/// Lets a reader distinguish a real EOF from a lost connection.
#[derive(Debug, Clone)]
pub(crate) struct ExitWatcher(watch::Receiver<Option<Outcome>>);

impl ExitWatcher {
    /// The cause if the connection was lost, or the host did not start the command.
    pub fn lost(&self) -> Option<String> {
        match &*self.0.borrow() {
            Some(Outcome::Lost(cause) | Outcome::Refused(cause)) => Some(cause.clone()),
            _ => None,
        }
    }
}

/// Waits for the end of a command. Dropping it kills a local command, and closes the SSH channel of a remote one.
#[derive(Debug)]
pub struct ChannelEnd {
    host: Arc<str>,
    outcome: watch::Receiver<Option<Outcome>>,
    stderr: StderrTail,
    /// Set if sudo, su or doas starts the command.
    pub(crate) sudo_user: Option<SudoUser>,
    _hangup: DropGuard,
}

impl ChannelEnd {
    /// Returns the `ChannelEnd`, the sender of the exit status, the watcher for readers, and a
    /// token that is cancelled when the `ChannelEnd` is dropped.
    pub(crate) fn new(
        host: Arc<str>,
        stderr: StderrTail,
    ) -> (Self, ExitSender, ExitWatcher, CancellationToken) {
        let (sender, outcome) = watch::channel(None);
        let hangup = CancellationToken::new();
        let exit_watcher = ExitWatcher(outcome.clone());
        let guard = hangup.clone().drop_guard();
        let end = Self { host, outcome, stderr, sudo_user: None, _hangup: guard };
        (end, ExitSender(sender), exit_watcher, hangup)
    }

    /// The last part of standard error, without sudo's password prompt.
    pub fn stderr(&self) -> String {
        let text = self.stderr.text();
        match &self.sudo_user {
            Some(SudoUser { password_from: Some(_), .. }) => sudo::without_prompt(&text),
            _ => text,
        }
    }

    /// Standard error, including sudo's password prompts.
    pub(crate) fn tail(&self) -> StderrTail {
        self.stderr.clone()
    }

    /// Waits until the command has ended. Its output must be read at the same time; otherwise the
    /// command may block.
    pub async fn wait(&mut self) -> Result<Exit> {
        let outcome = match self.outcome.wait_for(Option::is_some).await {
            Ok(outcome) => outcome.clone(),
            Err(_) => None,
        };
        let outcome =
            outcome.unwrap_or_else(|| Outcome::Lost("the connection was closed".to_owned()));
        match outcome {
            Outcome::Exit(exit) => self.check_sudo(exit),
            Outcome::Refused(cause) => {
                Err(TransportError::CommandRefused { host: self.host(), cause })
            }
            Outcome::Lost(cause) => {
                Err(TransportError::Lost { host: self.host(), during: "a command ran", cause })
            }
        }
    }

    /// Turns a failure of sudo itself into an error, so that it is not mistaken for the command's exit code.
    fn check_sudo(&self, exit: Exit) -> Result<Exit> {
        let error = self
            .sudo_user
            .as_ref()
            .and_then(|sudo_user| sudo::sudo_error(&self.host, sudo_user, &exit, &self.stderr()));
        error.map_or(Ok(exit), Err)
    }

    fn host(&self) -> String {
        self.host.to_string()
    }
}
