use super::AppId;
use mesoform_api::releases::CommandRun;
use serde::{Deserialize, Serialize};

/// A migration or a single command. The record outlasts the run, and the app.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CommandRecord {
    pub run: AppId,
    pub status: CommandRun,
    pub agent_id: Option<String>,
    /// The names of the secrets whose values are hidden in the stored output.
    pub secrets: Vec<String>,
}

impl CommandRecord {
    /// The keys of an app are in the order of time.
    pub fn key(&self) -> String {
        format!("{}#{}", self.status.app, self.status.id)
    }

    pub fn is_open(&self) -> bool {
        self.status.ended_at.is_none()
    }
}
