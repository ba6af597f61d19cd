//! Waits until the root shell runs, or finds out why it does not start.

use std::time::{Duration, Instant};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::time::timeout;

use crate::auth_restriction::AuthRestriction;
use crate::channel::{ChannelEnd, ChannelReader};
use crate::exit::Exit;
use crate::one_line::one_line;
use crate::sudo::{self, BecomeMethod, SudoUser};
use crate::{Result, TransportError};

/// Maximum size of the login shell's output, in bytes.
const MAX_LOGIN_OUTPUT: u64 = 64 * 1024;
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval at which incomplete lines are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A program that stays silent for this long after a prompt is assumed to be waiting for input.
const PROMPT_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// sshd prints this if it does not run the command because of an expired password.
const REFUSED_BY_SSHD: &str = "Password change required";

/// A root shell that has not started yet.
pub(super) struct StartingShell<'a> {
    pub host: &'a str,
    pub user: &'a str,
    pub marker: &'a str,
    /// sudo's password prompt.
    pub prompt: &'a str,
}

impl StartingShell<'_> {
    /// Waits for the line with the marker, and skips what login scripts print before it.
    pub async fn wait_until_ready(
        &self,
        output: &mut BufReader<ChannelReader>,
        end: &mut ChannelEnd,
    ) -> Result<()> {
        let ready = format!("{} ready", self.marker);
        let mut login_output = output.take(MAX_LOGIN_OUTPUT);
        let (mut line, mut earlier_lines) = (Vec::new(), String::new());
        let started_at = Instant::now();
        let (mut size, mut last_output) = (0, Instant::now());
        loop {
            if started_at.elapsed() >= START_TIMEOUT {
                return Err(self.timeout_error(end));
            }
            // If the line is not complete within `CHECK_INTERVAL`, `line` keeps its beginning.
            let read_line = login_output.read_until(b'\n', &mut line);
            let is_complete = timeout(CHECK_INTERVAL, read_line).await.is_ok();
            let text = String::from_utf8_lossy(&line).into_owned();
            if !is_complete {
                let stderr = end.tail().text();
                let new_size = earlier_lines.len() + text.len() + stderr.len();
                if new_size != size {
                    (size, last_output) = (new_size, Instant::now());
                }
                if last_output.elapsed() >= PROMPT_IDLE_TIMEOUT
                    && let Some(question) = self.unanswered_prompt(&text, &stderr, end)
                    && AuthRestriction::find(&question).is_some()
                {
                    return Err(self.restriction_error(&question, end));
                }
                continue;
            }
            if text.trim() == ready {
                return Ok(());
            }
            if let Some(instead) = suggested_user(&text) {
                return Err(TransportError::OtherUser {
                    host: self.host.to_owned(),
                    user: self.user.to_owned(),
                    message: one_line(&text),
                    instead: instead.to_owned(),
                });
            }
            earlier_lines += &text;
            line.clear();
            if !text.ends_with('\n') {
                break;
            }
        }
        if login_output.limit() == 0 {
            let cause = format!("its login shell prints more than {MAX_LOGIN_OUTPUT} bytes");
            return Err(TransportError::CommandRefused { host: self.host.to_owned(), cause });
        }
        let wait_result =
            timeout(START_TIMEOUT.saturating_sub(started_at.elapsed()), end.wait()).await;
        let Ok(exit) = wait_result else { return Err(self.timeout_error(end)) };
        let exit = exit?;
        let message =
            format!("{}\n{}", last_lines(earlier_lines.trim()), last_lines(end.stderr().trim()));
        Err(self.exit_error(&exit, &message, end))
    }

    /// Returns the last prompt that a program printed, with the preceding line, unless that prompt
    /// has been answered.
    fn unanswered_prompt(&self, stdout: &str, stderr: &str, end: &ChannelEnd) -> Option<String> {
        if is_question(stdout) {
            return Some(stdout.to_owned());
        }
        // Without a password, `start_root_shell` has sent an empty line to su.
        let is_answered = |sudo_user: &SudoUser| {
            sudo_user.password.is_some() || sudo_user.method == BecomeMethod::Su
        };
        // The password prompt is answered, so only the text after it can be another prompt.
        let rest = match stderr.rsplit_once(self.prompt) {
            Some((_, rest)) => rest,
            None if end.sudo_user.as_ref().is_some_and(is_answered) => {
                stderr.split_once("assword: ")?.1
            }
            None => stderr,
        };
        is_question(rest).then(|| last_lines(rest))
    }

    /// The error after the shell, or the program that should start it, has ended.
    fn exit_error(&self, exit: &Exit, message: &str, end: &ChannelEnd) -> TransportError {
        if AuthRestriction::find(message).is_some() {
            return self.restriction_error(message, end);
        }
        let (program, message) = match &end.sudo_user {
            Some(sudo_user) if sudo_user.method != BecomeMethod::Sudo => {
                return sudo::refusal(self.host, sudo_user, &format!("{exit} {message}"));
            }
            Some(sudo_user) => ("sudo", sudo_user.without_password(message)),
            None => ("the shell", message.to_owned()),
        };
        let cause = one_line(&format!("{program} ended ({exit}) {message}"));
        TransportError::CommandRefused { host: self.host.to_owned(), cause }
    }

    /// The error for a message with an [`AuthRestriction`].
    fn restriction_error(&self, message: &str, end: &ChannelEnd) -> TransportError {
        match (&end.sudo_user, AuthRestriction::find(message)) {
            (Some(sudo_user), _) if !message.contains(REFUSED_BY_SSHD) => {
                sudo::refusal(self.host, sudo_user, message)
            }
            (_, restriction) => TransportError::UserRefused {
                host: self.host.to_owned(),
                user: self.user.to_owned(),
                message: one_line(message),
                remedy: restriction
                    .map(|restriction| restriction.remedy("ssh", self.user))
                    .unwrap_or_default(),
            },
        }
    }

    /// The error if the shell has not started in time. Quotes the last line of its output if that is a question.
    fn timeout_error(&self, end: &ChannelEnd) -> TransportError {
        let (host, seconds) = (self.host.to_owned(), START_TIMEOUT.as_secs());
        let stderr = end.stderr();
        let last = stderr.lines().last().filter(|line| is_question(line)).map(one_line);
        match (&end.sudo_user, last) {
            (Some(sudo_user), Some(question)) => {
                let cause = format!("no result within {seconds} s after {question:?}");
                sudo::refusal(self.host, sudo_user, &cause)
            }
            (Some(_), None) => TransportError::SudoSilent { host, seconds },
            (None, question) => {
                let after = question.map(|text| format!(" after {text:?}")).unwrap_or_default();
                let cause = format!("its shell has not answered for {seconds} s{after}");
                TransportError::CommandRefused { host, cause }
            }
        }
    }
}

/// Whether the text ends with a prompt: `:` or `?` without a following newline.
fn is_question(text: &str) -> bool {
    !text.ends_with('\n') && text.trim_end().ends_with([':', '?'])
}

/// The last two lines of `text`.
fn last_lines(text: &str) -> String {
    let mut last: Vec<&str> = text.lines().rev().take(2).collect();
    last.reverse();
    last.join("\n")
}

/// Extracts the user name that a cloud image suggests after a login as root: `Please login as the user "debian"
/// rather than the user "root".`, or `Please login as the ubuntu user rather than the root user.`
fn suggested_user(line: &str) -> Option<&str> {
    let (_, rest) = line.split_once("login as the ")?;
    let name = match rest.strip_prefix("user ") {
        Some(quoted) => quoted.split('"').nth(1)?,
        None => rest.split_once(" user")?.0,
    };
    let is_name = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    (!name.is_empty() && name.chars().all(is_name)).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_user_is_extracted_from_cloud_image_messages() {
        for (line, user) in [
            (
                "Please login as the user \"debian\" rather than the user \"root\".\n",
                Some("debian"),
            ),
            ("Please login as the ubuntu user rather than root user.", Some("ubuntu")),
            ("You may login as the user you like", None),
            ("Please login as the $(id) user", None),
        ] {
            assert_eq!(suggested_user(line), user, "{line}");
        }
    }
}
