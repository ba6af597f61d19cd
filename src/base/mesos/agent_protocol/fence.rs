use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::str::FromStr;

/// The id of the quorum (the key-value store), which etcd calls the cluster id. It is written in
/// hexadecimal, as in etcd. A quorum that is created again after a loss of data has another id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuorumId(pub u64);

impl fmt::Display for QuorumId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

/// The text is not a quorum id.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is not a quorum id (up to 16 hexadecimal digits)")]
pub struct InvalidQuorumId(String);

impl FromStr for QuorumId {
    type Err = InvalidQuorumId;

    fn from_str(text: &str) -> Result<Self, InvalidQuorumId> {
        let is_hex = !text.is_empty() && text.chars().all(|c| c.is_ascii_hexdigit());
        let id = is_hex.then(|| u64::from_str_radix(text, 16).ok()).flatten();
        id.map(Self).ok_or_else(|| InvalidQuorumId(text.chars().take(40).collect()))
    }
}

impl Serialize for QuorumId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for QuorumId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

/// A fencing token, which identifies one term of a leading master. `revision` is the quorum's
/// revision at the master's election. It grows with each election, and restarts in a new quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingToken {
    pub quorum: QuorumId,
    pub revision: i64,
}

impl FencingToken {
    pub fn new(quorum: QuorumId, revision: i64) -> Self {
        Self { quorum, revision }
    }

    /// Whether an agent that has accepted messages with the token `self` may accept messages with
    /// the token `other`. It must refuse an earlier leader, and a leader of another quorum, whose
    /// revisions cannot be compared. Agents use this to check messages, and a master uses it to
    /// find out whether an agent would refuse its messages.
    pub fn admits(self, other: Self) -> bool {
        self.quorum == other.quorum && other.revision >= self.revision
    }
}

impl fmt::Display for FencingToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "quorum {}, revision {}", self.quorum, self.revision)
    }
}

/// The body of a response with status 409: the agent must not accept messages of this master.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fenced {
    /// The cause and the remedy, for the operator.
    pub message: String,
    /// The token of the last master whose messages the agent has accepted. `seen` is its name in
    /// the protocol.
    #[serde(rename = "seen")]
    pub accepted: FencingToken,
    /// The token of the master that sends this response. `leadership` is its name in the protocol.
    #[serde(rename = "leadership")]
    pub master: FencingToken,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_and_later_leaders_of_the_same_quorum_are_accepted() {
        let fence = |quorum, revision| FencingToken::new(QuorumId(quorum), revision);
        let last = fence(7, 100);
        for (other, allowed) in [
            (fence(7, 100), true),
            (fence(7, 101), true),
            (fence(7, 99), false),
            (fence(8, 101), false),
            (fence(8, 3), false),
        ] {
            assert_eq!(last.admits(other), allowed, "{other}");
        }
    }

    #[test]
    fn quorum_ids_are_written_in_hexadecimal_as_in_etcd() {
        let fence = FencingToken::new(QuorumId(0xcdf8_1819_4e3a_8c32), 5);
        let json = serde_json::to_string(&fence).unwrap();
        assert_eq!(json, r#"{"quorum":"cdf818194e3a8c32","revision":5}"#);
        assert_eq!(serde_json::from_str::<FencingToken>(&json).unwrap(), fence);
        for invalid in ["", "x", "+7", "cdf818194e3a8c321"] {
            assert!(invalid.parse::<QuorumId>().is_err(), "{invalid}");
        }
    }
}
