//! Text for terminals: colours, units, and text from hosts.

use crate::cli::ColorChoice;
use std::io::{ErrorKind, IsTerminal, Write};

/// Reads the usual environment variables: NO_COLOR, then CLICOLOR_FORCE.
fn supports_colors(variable: impl Fn(&str) -> String, is_terminal: bool) -> bool {
    let is_set = |name: &str| !matches!(variable(name).as_str(), "" | "0");
    if !variable("NO_COLOR").is_empty() {
        return false;
    }
    is_set("CLICOLOR_FORCE")
        || (is_terminal && variable("CLICOLOR") != "0" && variable("TERM") != "dumb")
}

/// Formats text with or without colours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Style {
    colored: bool,
}

impl Style {
    /// For standard error. With `auto`, respects `NO_COLOR`.
    pub fn of(choice: ColorChoice) -> Self {
        Self::for_stream(choice, &std::io::stderr())
    }

    /// For standard output.
    pub fn of_stdout(choice: ColorChoice) -> Self {
        Self::for_stream(choice, &std::io::stdout())
    }

    fn for_stream(choice: ColorChoice, stream: &impl IsTerminal) -> Self {
        let colored = match choice {
            ColorChoice::Always => true,
            ColorChoice::Never => false,
            ColorChoice::Auto => supports_colors(
                |name| std::env::var(name).unwrap_or_default(),
                stream.is_terminal(),
            ),
        };
        Self { colored }
    }

    pub fn good(self, text: &str) -> String {
        self.paint("32", text)
    }

    pub fn changed(self, text: &str) -> String {
        self.paint("33", text)
    }

    pub fn bad(self, text: &str) -> String {
        self.paint("31;1", text)
    }

    /// Ansible's colour for a failure on a host.
    pub fn failed(self, text: &str) -> String {
        self.paint("31", text)
    }

    /// Ansible's colour for warnings and ignored failures.
    pub fn warning(self, text: &str) -> String {
        self.paint("1;35", text)
    }

    /// Ansible's colour for retries.
    pub fn retry(self, text: &str) -> String {
        self.paint("1;30", text)
    }

    pub fn skipped(self, text: &str) -> String {
        self.paint("36", text)
    }

    pub fn strong(self, text: &str) -> String {
        self.paint("1", text)
    }

    pub fn faint(self, text: &str) -> String {
        self.paint("2", text)
    }

    /// One of several colours that distinguish sources of text.
    pub fn numbered(self, number: usize, text: &str) -> String {
        const COLORS: [&str; 5] = ["36", "33", "32", "35", "34"];
        self.paint(COLORS[number % COLORS.len()], text)
    }

    fn paint(self, code: &str, text: &str) -> String {
        if self.colored { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }

    /// An indented unified diff with coloured lines.
    pub fn diff(self, diff: &str) -> String {
        self.unindented_diff(diff).lines().map(|line| format!("    {line}\n")).collect()
    }

    /// A unified diff with coloured lines.
    pub fn unindented_diff(self, diff: &str) -> String {
        diff.lines()
            .map(|line| match line.as_bytes().first() {
                Some(b'+') => self.good(line),
                Some(b'-') => self.paint("31", line),
                Some(b'@') => self.paint("36", line),
                _ => line.to_owned(),
            })
            .map(|line| line + "\n")
            .collect()
    }
}

/// A duration such as `80 ms` or `3.5 s`.
pub fn seconds(millis: u64) -> String {
    match millis {
        0..1000 => format!("{millis} ms"),
        _ => format!("{}.{} s", millis / 1000, millis % 1000 / 100),
    }
}

/// `1 host`, `2 hosts`.
pub fn count(number: usize, noun: &str) -> String {
    match number {
        1 => format!("1 {noun}"),
        _ => format!("{number} {noun}s"),
    }
}

/// Prints the result of a command. A closed pipe (`| head`) is not an error.
///
/// # Errors
/// Standard output cannot be written to.
pub fn print_result(text: &str) -> std::io::Result<()> {
    let mut out = std::io::stdout();
    match super::live::above_progress(|| out.write_all(text.as_bytes()).and_then(|()| out.flush()))
    {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// Width of the terminal in characters, or `None` if standard output is not a terminal.
pub fn width() -> Option<usize> {
    let (width, _) = terminal_size::terminal_size_of(std::io::stdout())?;
    Some(width.0.into())
}

/// Removes control sequences and directional formatting from text that a host sent, so that it cannot
/// manipulate the terminal. Keeps tabs, which may be the only difference in a diff.
pub fn printable(text: &str) -> String {
    super::stored::readable(text)
        .filter(|c| matches!(c, '\n' | '\t') || !(c.is_control() || is_directional_formatting(*c)))
        .collect()
}

/// Unicode's explicit directional formatting characters.
pub(super) fn is_directional_formatting(c: char) -> bool {
    matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Same as [`printable`], on one line.
pub fn one_line(text: &str) -> String {
    printable(&text.replace(['\n', '\t'], " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn color_variables_are_respected() {
        let colored = |variables: &[(&str, &str)], is_terminal| {
            let value = |name: &str| variables.iter().find(|(n, _)| *n == name).map(|(_, v)| *v);
            supports_colors(|name| value(name).unwrap_or_default().to_owned(), is_terminal)
        };
        assert!(colored(&[], true) && !colored(&[], false));
        for (variables, on_terminal, in_pipe) in [
            (&[("NO_COLOR", "1"), ("CLICOLOR_FORCE", "1")][..], false, false),
            (&[("NO_COLOR", "")], true, false),
            (&[("CLICOLOR_FORCE", "1"), ("TERM", "dumb")], true, true),
            (&[("CLICOLOR_FORCE", "0")], true, false),
            (&[("CLICOLOR", "0")], false, false),
            (&[("TERM", "dumb")], false, false),
        ] {
            let actual = (colored(variables, true), colored(variables, false));
            assert_eq!(actual, (on_terminal, in_pipe), "{variables:?}");
        }
    }

    #[test]
    fn count_has_singular_and_plural() {
        let texts = [0, 1, 2].map(|number| count(number, "host"));
        assert_eq!(texts, ["0 hosts", "1 host", "2 hosts"]);
    }

    #[test]
    fn printable_removes_control_characters() {
        let text = "a\tb\r\x1b[2J\u{9b}2J\u{202e}c\nd";
        assert_eq!(printable(text), "a\tb[2J2Jc\nd");
        assert_eq!(one_line(text), "a b[2J2Jc d");
    }
}
