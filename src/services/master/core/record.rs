use mesoform_mesos::{AgentId, parse_stored};
use serde::{Deserialize, Serialize};

/// The record of an agent in the registry: JSON at `/mesoform/master/agents/<id>`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AgentRecord {
    /// The version of this format.
    pub format: u32,
    pub id: AgentId,
    pub hostname: String,
    /// Seconds since the Unix epoch; set while the agent is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreachable_since: Option<f64>,
}

impl AgentRecord {
    /// The format version of new records.
    pub const FORMAT: u32 = 1;

    /// Parses a record. The error is a message for operators.
    pub fn parse(json: &[u8]) -> Result<Self, String> {
        parse_stored(json, Self::FORMAT).map_err(|error| error.to_string())
    }

    /// The record of a reachable agent.
    pub fn new(id: AgentId, hostname: impl Into<String>) -> Self {
        Self { format: Self::FORMAT, id, hostname: hostname.into(), unreachable_since: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records of earlier releases must be read without losing a field. Each fixture has the records
    /// of a reachable and of an unreachable agent. The commit in its name wrote the fixture, which
    /// must never be changed.
    #[test]
    fn records_of_the_releases_are_read_whole() {
        for fixture in [
            include_str!("tests/fixtures/agents-c2e32be.jsonl"),
            include_str!("tests/fixtures/agents-6e12f08e.jsonl"),
        ] {
            let mut unreachable = Vec::new();
            for line in fixture.lines() {
                let record = AgentRecord::parse(line.as_bytes()).unwrap();
                let stored: serde_json::Value = serde_json::from_str(line).unwrap();
                assert_eq!(serde_json::to_value(&record).unwrap(), stored);
                unreachable.push(record.unreachable_since.is_some());
            }
            assert_eq!(unreachable, [false, true]);
        }
    }

    #[test]
    fn a_record_of_a_later_format_is_refused_with_the_cause() {
        let record = AgentRecord::new("A-S0".into(), "h1");
        let json = serde_json::to_vec(&record).unwrap();
        assert_eq!(AgentRecord::parse(&json), Ok(record));
        let error = AgentRecord::parse(br#"{"format":2,"other_fields":1}"#).unwrap_err();
        assert!(error.contains("is in format 2"), "{error}");
    }
}
