//! Runs commands as root with sudo, su or doas.
//!
//! The password is sent over standard input, never on a command line. If sudo does not need it
//! (NOPASSWD, a cached ticket), the root shell receives it as input. So, once the shell reports
//! that it has started, mesoform sends a marker line, and the shell skips all input up to this
//! line. If sudo asks for the password a second time, mesoform closes sudo's input, since more
//! attempts could lock the account.

use crate::TransportError;
use crate::auth_restriction::AuthRestriction;
use crate::exit::Exit;
use crate::one_line::one_line;
use crate::shell::quote;
use mesoform_secret::Secret;

/// The program that starts the root shell (`ansible_become_method`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum BecomeMethod {
    /// sudo or sudo-rs.
    #[default]
    Sudo,
    /// Asks for the password of root. `SudoOptions::exe` may call su through sudo (`sudo su -`).
    Su,
    /// Works only without a password, since doas reads passwords from terminals only.
    Doas,
}

impl BecomeMethod {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Sudo => "sudo",
            Self::Su => "su",
            Self::Doas => "doas",
        }
    }
}

/// How to become root.
#[derive(Debug, Clone, Default)]
pub struct SudoOptions {
    pub method: BecomeMethod,
    /// If there is no password, sudo is called with `-n`, so that it does not ask for one.
    pub password: Option<Secret>,
    /// Command to call instead of the method's program (`ansible_become_exe`).
    pub exe: Option<String>,
    /// Further options for sudo, su or doas (`ansible_become_flags`).
    pub flags: Option<String>,
    /// Name of the password variable and where it is defined, for messages.
    pub password_from: Option<String>,
}

impl SudoOptions {
    /// The effective method. With `ansible_become_exe=sudo su -`, `su` runs the command even if the
    /// method is sudo.
    pub(crate) fn method(&self) -> BecomeMethod {
        let calls_su = |exe: &String| exe.split_whitespace().skip(1).any(|word| word == "su");
        match self.method {
            BecomeMethod::Sudo if self.exe.as_ref().is_some_and(calls_su) => BecomeMethod::Su,
            method => method,
        }
    }
}

/// The user who calls sudo, su or doas for a command, for messages.
#[derive(Debug, Clone)]
pub(crate) struct SudoUser {
    pub user: String,
    pub method: BecomeMethod,
    /// Name of the password variable and where it is defined, or `None` if there is no password.
    pub password_from: Option<String>,
    pub password: Option<Secret>,
}

impl SudoUser {
    /// Removes lines that end with the password. Some hosts echo their input.
    pub fn without_password(&self, text: &str) -> String {
        let password = self.password.as_ref().map(Secret::expose).unwrap_or_default();
        let echoes_password =
            |line: &str| !password.is_empty() && line.trim_end().ends_with(password);
        text.split_inclusive('\n').filter(|line| !echoes_password(line)).collect()
    }
}

/// The name of the password variable in messages, if it is unknown where the password is defined.
pub(crate) const PASSWORD_VARIABLE: &str = "ansible_become_password";

/// Returns the command line that runs `command` as root. If there is a password, sudo asks for it
/// with `prompt`. No newlines are added, since csh does not accept them in quotes. Command and
/// flags of the inventory are inserted as they are, as in Ansible.
pub(crate) fn wrap(command: &str, options: &SudoOptions, prompt: &str) -> String {
    let method = options.method();
    let exe = options.exe.as_deref().unwrap_or(method.name());
    let flags = options.flags.as_deref();
    let password_options = match options.password {
        None => "-n".to_owned(),
        Some(_) => format!("-S -p {}", quote(prompt)),
    };
    let quoted = quote(command);
    let line = match method {
        BecomeMethod::Sudo => {
            let flags = allow_prompt(flags.unwrap_or("-H"), options.password.is_some());
            format!("{exe} {password_options} {flags} -- sh -c {quoted}")
        }
        BecomeMethod::Su => {
            let flags = flags.unwrap_or_default();
            match exe.split_once(' ') {
                Some((sudo, su)) if sudo.ends_with("sudo") => {
                    format!("{sudo} {password_options} {su} {flags} root -c {quoted}")
                }
                _ => format!("{exe} {flags} root -c {quoted}"),
            }
        }
        BecomeMethod::Doas => format!("{exe} -n {} -- sh -c {quoted}", flags.unwrap_or_default()),
    };
    // Not `env`: that of uutils 0.0.30 takes sudo's `-S` for its own. csh has no `NAME=value command`.
    format!("sh -c 'LC_ALL=C exec \"$@\"' sh {line}")
}

/// Removes `-n` from the flags of sudo if there is a password, as Ansible does.
fn allow_prompt(flags: &str, has_password: bool) -> String {
    let kept = flags.split_whitespace().map(|flag| match flag.strip_prefix('-') {
        Some(letters) if has_password && letters.chars().all(char::is_alphabetic) => {
            format!("-{}", letters.replace('n', ""))
        }
        _ => flag.to_owned(),
    });
    kept.filter(|flag| flag != "-").collect::<Vec<_>>().join(" ")
}

/// Start of the prompts that [`prompt`] returns.
const PROMPT: &str = "password for mesoform-";

/// sudo's password prompt for the command with this `marker`, which starts with `mesoform-`.
pub(crate) fn prompt(marker: &str) -> String {
    format!("password for {marker}:")
}

/// Removes the prompts that [`prompt`] generates from standard error. sudo-rs wraps them as `[sudo:
/// PROMPT] Password: `.
pub(crate) fn without_prompt(stderr: &str) -> String {
    let (mut kept, mut rest) = (String::new(), stderr);
    while let Some((before, after)) = rest.split_once(PROMPT) {
        kept.push_str(before.strip_suffix("[sudo: ").unwrap_or(before));
        let after = after.split_once(':').map_or("", |(_, after)| after);
        rest = after.strip_prefix("] Password: ").unwrap_or(after);
    }
    kept + rest
}

/// Whether sudo has refused the password and asks again. PAM may use a prompt of its own, so this
/// function also looks for sudo's error message.
pub(crate) fn asks_again(stderr: &str, prompt: &str) -> bool {
    stderr.matches(prompt).count() > 1 || contains_any(stderr, &TRY_AGAIN)
}

/// Whether the shell that starts sudo in the command line of [`wrap`] has not found sudo.
fn reports_missing_sudo(line: &str) -> bool {
    line.contains("exec: ") && line.contains("sudo: not found")
}

/// Returns an error if sudo itself failed. This is recognised by sudo's messages, which are in
/// English because of `LC_ALL=C`.
pub(crate) fn sudo_error(
    host: &str,
    sudo_user: &SudoUser,
    exit: &Exit,
    stderr: &str,
) -> Option<TransportError> {
    if sudo_user.method != BecomeMethod::Sudo {
        return None;
    }
    let (host, user) = (host.to_owned(), sudo_user.user.clone());
    match exit {
        Exit::Code(127) if stderr.lines().any(reports_missing_sudo) => {
            Some(TransportError::SudoMissing { host, user })
        }
        Exit::Code(1) => {
            let line = stderr.lines().rfind(|line| is_refusal(line))?;
            let is_wrong = contains_any(stderr, &TRY_AGAIN) || contains_any(line, &PASSWORD_WRONG);
            let is_needed = contains_any(line, &PASSWORD_NEEDED);
            match &sudo_user.password_from {
                None if is_needed => Some(TransportError::SudoPassword { host, user }),
                // sudo has not refused the password, so the unanswered prompt was another one.
                Some(_) if !is_wrong && contains_any(line, &INPUT_CLOSED) => {
                    let cause = "it accepts the password, and asks for a second factor".to_owned();
                    let remedy = AuthRestriction::SecondFactor.remedy("sudo", &user).into();
                    Some(TransportError::BecomeRefused {
                        host,
                        program: "sudo",
                        user,
                        cause,
                        remedy,
                    })
                }
                Some(variable) if is_needed || contains_any(line, &PASSWORD_WRONG) => {
                    let variable = variable.clone();
                    Some(TransportError::SudoWrongPassword { host, user, variable })
                }
                _ if AuthRestriction::find(line).is_some() => Some(refusal(&host, sudo_user, line)),
                _ => {
                    let cause = line.trim().to_owned();
                    Some(TransportError::SudoRefused { host, user, cause })
                }
            }
        }
        _ => None,
    }
}

/// Messages of sudo and sudo-rs after a wrong password, before the next prompt.
const TRY_AGAIN: [&str; 2] = ["sorry, try again.", "authentication failed, try again."];

/// Their last messages if the input ends at a prompt.
const INPUT_CLOSED: [&str; 2] = ["password is required", "required but not attempted"];

/// Their messages about a missing password.
const PASSWORD_NEEDED: [&str; 6] = [
    "password is required",
    "required but not attempted",
    "authentication is required",
    "interaction is required",
    "terminal is required",
    "no password was provided",
];

/// Their messages about a wrong password.
const PASSWORD_WRONG: [&str; 2] =
    ["incorrect password attempt", "incorrect authentication attempt"];

/// Their messages about a user who may not become root.
const USER_REFUSED: [&str; 7] = [
    "not in the sudoers file",
    "is not allowed to",
    "may not run",
    "i'm afraid i can't do that",
    "you must have a tty",
    "account validation failure",
    "account expired",
];

fn is_refusal(line: &str) -> bool {
    [&PASSWORD_NEEDED[..], &PASSWORD_WRONG, &USER_REFUSED]
        .iter()
        .any(|messages| contains_any(line, messages))
}

/// `messages` are in lower case, since sudo and the versions of sudo-rs differ in their capitals.
fn contains_any(text: &str, messages: &[&str]) -> bool {
    let text = text.to_lowercase();
    messages.iter().any(|message| text.contains(message))
}

/// The error if sudo, su or doas does not start the root shell. `message` is that program's output.
pub(crate) fn refusal(host: &str, sudo_user: &SudoUser, message: &str) -> TransportError {
    let (program, user) = (sudo_user.method.name(), sudo_user.user.clone());
    let remedy: Box<str> = match (AuthRestriction::find(message), sudo_user.method) {
        (Some(restriction), _) => restriction.remedy(program, &user).into(),
        (None, BecomeMethod::Doas) => {
            "allow it without a password in doas.conf (`permit nopass`), since doas reads passwords from terminals only"
                .into()
        }
        (None, _) => "set ansible_become_password to the password that it asks for".into(),
    };
    let cause = one_line(&sudo_user.without_password(message));
    TransportError::BecomeRefused { host: host.to_owned(), program, user, cause, remedy }
}

#[cfg(test)]
mod tests;
