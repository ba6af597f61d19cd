use mesoform_api::labels::{DRAIN_DELAY_SECONDS, DRAIN_TIMEOUT_SECONDS, Kind as _, Labels};
use std::time::Duration;

/// The time between an instance leaving the table and its kill, from the labels of its app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrainLimits {
    /// The shortest time, for clients that use DNS and send no acknowledgements.
    pub delay: Duration,
    /// The longest time for requests through balancers. A longer `delay` takes precedence.
    pub timeout: Duration,
    /// About labels with invalid values.
    pub warnings: Vec<String>,
}

impl DrainLimits {
    pub fn of(labels: &Labels) -> Self {
        let mut warnings = Vec::new();
        let [delay, timeout] = [DRAIN_DELAY_SECONDS, DRAIN_TIMEOUT_SECONDS].map(|label| {
            if let Some(value) = label.text(labels).filter(|_| label.is_invalid(labels)) {
                let expected = label.kind.expected();
                warnings.push(format!(
                    "the label {label} has no effect, since it is {value:?}; set it to {expected}"
                ));
            }
            Duration::from_secs(label.get_or_default(labels))
        });
        Self { delay, timeout, warnings }
    }
}
