//! The exit status and the output of a command.

use std::fmt;

/// How a command ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    Code(u32),
    /// The name without "SIG", or the number if the command ran on this machine.
    Signal(String),
}

impl Exit {
    pub fn success(&self) -> bool {
        *self == Self::Code(0)
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exit code {code}"),
            Self::Signal(number) if number.parse::<u32>().is_ok() => {
                write!(f, "killed by signal {number}")
            }
            Self::Signal(name) => write!(f, "killed by SIG{name}"),
        }
    }
}

/// The result of a command that has ended.
#[derive(Debug, Clone)]
pub struct Output {
    pub exit: Exit,
    pub stdout: Vec<u8>,
    /// The last 64 KiB.
    pub stderr: String,
}

impl Output {
    /// Standard output as text, without trailing whitespace.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.stdout).trim_end().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_shown_by_name_or_number() {
        assert_eq!(Exit::Signal("KILL".to_owned()).to_string(), "killed by SIGKILL");
        assert_eq!(Exit::Signal("9".to_owned()).to_string(), "killed by signal 9");
    }
}
