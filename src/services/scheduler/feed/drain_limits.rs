use std::collections::BTreeMap;
use std::time::Duration;

const TIMEOUT_LABEL: &str = "MESOFORM_DRAIN_TIMEOUT_SECONDS";
const DELAY_LABEL: &str = "MESOFORM_DRAIN_DELAY_SECONDS";
/// The default of AWS's load balancers is 300 s, and Kubernetes' grace period is 30 s.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_SECONDS: u64 = 24 * 3600;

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
    pub fn of(labels: &BTreeMap<String, String>) -> Self {
        let mut warnings = Vec::new();
        let mut read = |label: &str| {
            let value = labels.get(label)?;
            let seconds = value.trim().parse().ok().filter(|seconds| *seconds <= MAX_SECONDS);
            if seconds.is_none() {
                warnings.push(format!(
                    "the label {label} has no effect, since it is {value:?}; set it to an integer \
                     from 0 to {MAX_SECONDS}"
                ));
            }
            seconds.map(Duration::from_secs)
        };
        let delay = read(DELAY_LABEL).unwrap_or_default();
        let timeout = read(TIMEOUT_LABEL).unwrap_or(DEFAULT_TIMEOUT);
        Self { delay, timeout, warnings }
    }
}
