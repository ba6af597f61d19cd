use std::fmt;

/// How a unit's process ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnitExit {
    Code(i32),
    Signal(i32),
    /// The program could not be started, for this reason.
    NotStarted(String),
}

impl fmt::Display for UnitExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exited with code {code}"),
            Self::Signal(signal) => match nix::sys::signal::Signal::try_from(*signal) {
                Ok(name) => write!(f, "was killed by {}", name.as_str()),
                Err(_) => write!(f, "was killed by signal {signal}"),
            },
            Self::NotStarted(cause) => write!(f, "could not be started: {cause}"),
        }
    }
}
