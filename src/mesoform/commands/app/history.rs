//! The stored versions of an app.

use crate::commands::api::ApiClient;
use mesoform_api::Route as _;
use mesoform_api::apps::{Version, VersionList, VersionOutcome as Outcome};
use mesoform_api::routes::{ListVersions, ShowVersion};
use serde::Serialize;
use serde_json::Value;

#[derive(Serialize)]
pub struct History(VersionList);

impl History {
    pub async fn read(client: &ApiClient, app: &str) -> anyhow::Result<Self> {
        client.ask(ListVersions.at(&[app])).await.map(Self)
    }

    /// Begins with the current version.
    pub fn versions(&self) -> &[String] {
        &self.0.versions
    }

    pub fn outcome(&self, version: &str) -> Outcome {
        self.entry(version).map_or(Outcome::Unknown, |entry| entry.outcome)
    }

    /// The earlier versions that a rollback may choose, best first.
    pub fn rollback_candidates(&self) -> Vec<&str> {
        let earlier = self.versions().iter().skip(1).map(String::as_str);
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

    fn entry(&self, version: &str) -> Option<&Version> {
        self.0.history.iter().find(|entry| entry.version == version)
    }
}

pub async fn definition(client: &ApiClient, app: &str, version: &str) -> anyhow::Result<Value> {
    client.ask(ShowVersion.at(&[app, version])).await
}
