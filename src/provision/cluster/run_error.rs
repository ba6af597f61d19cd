//! The error of a run, or of the work on one host.

use mesoform_transport::TransportError;
use thiserror::Error;

/// Why a run, or the work on one host, failed. The variant determines the exit code.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RunError {
    /// Nothing was changed (exit code 1).
    #[error("{0}")]
    Refused(String),
    /// A host failed (exit code 2).
    #[error("{0}")]
    Failed(String),
    /// A host could not be reached (exit code 4).
    #[error("{0}")]
    Unreachable(String),
}

impl RunError {
    /// Summarizes the hosts' errors, each of which was already reported. Returns `None` without
    /// errors. As in Ansible, unreachable hosts have priority over failed ones.
    pub(crate) fn of_hosts<'s>(errors: impl Iterator<Item = &'s Self>) -> Option<Self> {
        let (mut refused, mut failed, mut unreachable) = (0, 0, 0);
        for error in errors {
            match error {
                Self::Refused(_) => refused += 1,
                Self::Failed(_) => failed += 1,
                Self::Unreachable(_) => unreachable += 1,
            }
        }
        let summary = [
            count_hosts(unreachable, "could not be reached", "could not be reached"),
            count_hosts(failed, "failed", "failed"),
            count_hosts(refused, "is not ready for this command", "are not ready for this command"),
        ];
        let summary =
            format!("{} (see above)", summary.into_iter().flatten().collect::<Vec<_>>().join(", "));
        match (refused, failed, unreachable) {
            (0, 0, 0) => None,
            (_, 0, 0) => Some(Self::Refused(format!("nothing was changed: {summary}"))),
            (_, _, 0) => Some(Self::Failed(summary)),
            _ => Some(Self::Unreachable(summary)),
        }
    }

    /// Adds the name of the host before the message.
    pub(crate) fn on_host(self, name: &str) -> Self {
        self.without_host(name).map_message(|text| format!("{name}: {text}"))
    }

    /// Appends `suffix` to the message.
    pub(crate) fn with_suffix(self, suffix: &str) -> Self {
        self.map_message(|text| text + suffix)
    }

    /// Removes the name of the host from the start of the message, for output that shows it
    /// separately.
    pub(crate) fn without_host(self, name: &str) -> Self {
        let strip = |text: String| {
            let message = text.strip_prefix(name).and_then(|rest| rest.strip_prefix(": "));
            message.map(str::to_owned).unwrap_or(text)
        };
        self.map_message(strip)
    }

    pub(crate) fn map_message(self, change: impl FnOnce(String) -> String) -> Self {
        match self {
            Self::Refused(text) => Self::Refused(change(text)),
            Self::Failed(text) => Self::Failed(change(text)),
            Self::Unreachable(text) => Self::Unreachable(change(text)),
        }
    }
}

fn count_hosts(count: usize, one: &str, many: &str) -> Option<String> {
    match count {
        0 => None,
        1 => Some(format!("one host {one}")),
        _ => Some(format!("{count} hosts {many}")),
    }
}

impl From<TransportError> for RunError {
    fn from(error: TransportError) -> Self {
        let message = error.to_string();
        match error.exit_code() {
            1 => Self::Refused(message),
            4 => Self::Unreachable(message),
            _ => Self::Failed(message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn worst_host_determines_result() {
        let refused = RunError::Refused(String::new());
        let (failed, lost) =
            (RunError::Failed(String::new()), RunError::Unreachable(String::new()));
        let end = |errors: &[&RunError]| RunError::of_hosts(errors.iter().copied());
        assert_eq!(end(&[]), None);
        let one = "nothing was changed: one host is not ready for this command (see above)";
        assert_eq!(end(&[&refused]), Some(RunError::Refused(one.into())));
        let some = "one host failed, 2 hosts are not ready for this command (see above)";
        assert_eq!(end(&[&refused, &failed, &refused]), Some(RunError::Failed(some.into())));
        let both = "one host could not be reached, 2 hosts failed (see above)";
        assert_eq!(end(&[&failed, &lost, &failed]), Some(RunError::Unreachable(both.into())));
    }

    #[test]
    fn host_name_is_not_repeated() {
        let error = RunError::Failed("web: the disk is full".into());
        assert_eq!(error.clone().without_host("web"), RunError::Failed("the disk is full".into()));
        assert_eq!(error.clone().without_host("we"), error);
        assert_eq!(error.clone().on_host("web"), error);
        assert_eq!(
            error.with_suffix("; free some space").to_string(),
            "web: the disk is full; free some space"
        );
    }
}
