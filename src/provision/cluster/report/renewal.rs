use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// Result of the last automatic renewal of a host's certificates.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RenewalView {
    /// Time of the last attempt.
    pub at: Option<Timestamp>,
    /// Time of the first failure since the last success.
    pub failing_since: Option<Timestamp>,
    /// Errors of the last attempt. `trouble` is the name in JSON.
    #[serde(rename = "trouble")]
    pub errors: Vec<String>,
}

impl RenewalView {
    /// Reads the result from `path`. Returns `None` if it is missing or not valid.
    pub fn read(path: &Path) -> Option<Self> {
        serde_json::from_str(&std::fs::read_to_string(path).ok()?).ok()
    }

    /// Builds the result of a new attempt that ended with `errors`. Carries over `failing_since`
    /// from `previous`.
    pub fn after(previous: Option<Self>, at: Timestamp, errors: Vec<String>) -> Self {
        let since = previous.and_then(|previous| previous.failing_since).unwrap_or(at);
        let failing_since = (!errors.is_empty()).then_some(since);
        Self { at: Some(at), failing_since, errors }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_of_the_first_failure_is_kept_until_a_success() {
        let [one, two, three]: [Timestamp; 3] =
            [1, 2, 3].map(|n| Timestamp::from_second(n).unwrap());
        let errors = || vec!["agent: connection refused".to_owned()];
        let first = RenewalView::after(None, one, errors());
        let second = RenewalView::after(Some(first), two, errors());
        assert_eq!((second.at, second.failing_since), (Some(two), Some(one)));
        let success = RenewalView::after(Some(second), three, Vec::new());
        assert_eq!(success, RenewalView { at: Some(three), ..RenewalView::default() });
    }
}
