//! The stored versions of an app.

use crate::commands::api::{ApiClient, query_value};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Both lists begin with the current version.
#[derive(Deserialize, Serialize)]
pub struct History {
    pub versions: Vec<String>,
    /// Empty if the scheduler's version records no outcomes.
    #[serde(default, rename = "history")]
    entries: Vec<Entry>,
}

#[derive(Deserialize, Serialize)]
struct Entry {
    version: String,
    outcome: Outcome,
    /// The fields that differ from the version before; `None` for the oldest one.
    changed: Option<Vec<String>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    Ready,
    Untested,
    NeverReady,
    #[serde(other)]
    Unknown,
}

impl History {
    pub async fn read(client: &ApiClient, app: &str) -> anyhow::Result<Self> {
        client.get(&format!("/mesoform/apps{app}/versions")).await
    }

    pub fn outcome(&self, version: &str) -> Outcome {
        self.entry(version).map_or(Outcome::Unknown, |entry| entry.outcome)
    }

    /// The earlier versions that a rollback may choose, best first.
    pub fn rollback_candidates(&self) -> Vec<&str> {
        let earlier = self.versions.iter().skip(1).map(String::as_str);
        let mut usable: Vec<_> =
            earlier.filter(|it| self.outcome(it) != Outcome::NeverReady).collect();
        usable.sort_by_key(|it| self.outcome(it) == Outcome::Untested);
        usable
    }

    /// The version with its outcome and its change.
    pub fn describe(&self, version: &str) -> String {
        let Some(entry) = self.entry(version) else { return version.to_owned() };
        let outcome = match entry.outcome {
            Outcome::Ready => "was ready",
            Outcome::Untested => "never started",
            Outcome::NeverReady => "never ready",
            Outcome::Unknown => "not recorded",
        };
        let change = match entry.changed.as_deref() {
            None => "oldest version".to_owned(),
            Some([]) => "restart".to_owned(),
            Some(fields) => format!("changed {}", fields.join(", ")),
        };
        format!("{version}  {outcome:<13}  {change}")
    }

    fn entry(&self, version: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.version == version)
    }
}

pub async fn definition(client: &ApiClient, app: &str, version: &str) -> anyhow::Result<Value> {
    client.get(&format!("/mesoform/apps{app}/versions/{}", query_value(version))).await
}
