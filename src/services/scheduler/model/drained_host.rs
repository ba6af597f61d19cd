use super::Timestamp;
use serde::{Deserialize, Serialize};

/// A drained host. No instances are launched there, and its instances are replaced on other hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainedHost {
    /// The host name in offers.
    pub host: String,
    pub since: Timestamp,
}
