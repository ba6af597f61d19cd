//! Command lines that every login shell understands: POSIX shells, fish and csh.

use std::fmt::Display;

/// A substitute for newlines, which csh does not accept in quotes.
pub(crate) const NEWLINE: char = '\u{1f}';

/// Quotes a string. Backslashes and exclamation marks are escaped, since fish interprets
/// backslashes and csh interprets exclamation marks even in single quotes.
pub(crate) fn quote(text: &str) -> String {
    let mut quoted = String::from("'");
    for character in text.chars() {
        match character {
            '\'' | '\\' | '!' => quoted.extend(['\'', '\\', character, '\'']),
            other => quoted.push(other),
        }
    }
    quoted.push('\'');
    quoted
}

/// Formats an argument for a command that the operator may paste into a shell. Quotes it only if necessary.
pub fn shell_word(word: impl Display) -> String {
    let word = word.to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_@%+=:,./-".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) { word } else { quote(&word) }
}

/// The command line that runs `command` with `sh`.
pub(crate) fn with_sh(command: &str) -> String {
    if !command.contains('\n') {
        return format!("exec sh -c {}", quote(command));
    }
    // `tr` restores the newlines: \037 is `NEWLINE` in octal.
    let program = r#"exec sh -c "$(printf %s "${1}" | tr "\037" "\n")""#;
    let command = command.replace('\n', &NEWLINE.to_string());
    format!("exec sh -c {} sh {}", quote(program), quote(&command))
}

/// The command line that runs the one-line `command` with a controlling terminal from util-linux's `script`. Input and
/// output bypass the terminal, unlike with `ssh -t`, so binary data, standard error and the end of the input are kept.
pub(crate) fn with_terminal(command: &str) -> String {
    let restore = "exec <&3 >&4 2>&5 3<&- 4>&- 5>&-; SHELL=$login_shell; unset login_shell";
    let inner = quote(&format!("{restore}; {command}"));
    // Old versions of `script` exit at the end of their input. /dev/ptmx has neither data nor an end.
    with_sh(&format!(
        "exec env login_shell=\"$SHELL\" SHELL=/bin/sh script -qec {inner} /dev/null \
         3<&0 4>&1 5>&2 </dev/ptmx >&2"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn only_special_words_are_quoted() {
        for (word, quoted) in [
            ("/etc/ssl/ca-1.crt", "/etc/ssl/ca-1.crt"),
            ("https://a:1,https://b:1", "https://a:1,https://b:1"),
            ("https://[fd00::1]:1", "'https://[fd00::1]:1'"),
            ("/my keys/ca.crt", "'/my keys/ca.crt'"),
            ("it's", r"'it'\''s'"),
            ("~", "'~'"),
            ("", "''"),
        ] {
            assert_eq!(shell_word(word), quoted);
        }
    }

    /// Compares the results of all installed shells.
    #[test]
    fn commands_are_the_same_in_every_login_shell() {
        let tricky = "it's \"$HOME\" `x` \\ \\\\ \\' !! a!b *\n~ \\n";
        let command = with_sh(&format!("printf %s {}", quote(tricky)));
        for shell in ["sh", "bash", "zsh", "fish", "tcsh", "bsd-csh"] {
            match Command::new(shell).args(["-c", &command]).output() {
                Ok(output) => {
                    assert_eq!(String::from_utf8_lossy(&output.stdout), tricky, "{shell}");
                }
                Err(_) => assert_ne!(shell, "sh"),
            }
        }
    }
}
