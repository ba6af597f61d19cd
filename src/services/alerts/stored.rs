//! A value as JSON at one key of the quorum. Only the leader writes it.

use mesoform_coordination::{CasResult, Coordination, Result};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::timeout;

/// A write gives up early, since notifications must also work while the quorum refuses writes.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Stored<T> {
    coordination: Coordination,
    key: &'static str,
    /// What the quorum has.
    pub value: T,
}

impl<T: Clone + Default + PartialEq + Serialize + DeserializeOwned> Stored<T> {
    pub async fn load(coordination: &Coordination, key: &'static str) -> Result<Self> {
        let entry = coordination.get(key).await?;
        let value = entry.and_then(|entry| serde_json::from_slice(&entry.value).ok());
        Ok(Self { coordination: coordination.clone(), key, value: value.unwrap_or_default() })
    }

    /// After a failure, the next call tries again.
    pub async fn update(&mut self, value: &T) {
        if self.value != *value
            && timeout(WRITE_TIMEOUT, self.write(value)).await == Ok(Some(CasResult::Done))
        {
            self.value = value.clone();
        }
    }

    async fn write(&self, value: &T) -> Option<CasResult> {
        let json = serde_json::to_string(value).ok()?;
        let entry = self.coordination.get(self.key).await.ok()?;
        // On a slow disk, the last write succeeds after its time limit.
        if entry.as_ref().is_some_and(|entry| entry.value == json.as_bytes()) {
            return Some(CasResult::Done);
        }
        self.coordination.compare_and_swap(self.key, json, entry.as_ref(), Vec::new()).await.ok()
    }
}
