use jiff::Timestamp;
use mesoform_coordination::{CasResult, Coordination, Entry, Result};
use mesoform_identity::{JoinRefusal, TokenUse, VerifiedJoin};
use std::future::Future;
use thiserror::Error;

/// The prefix of the records of used tokens, by host name.
const JOINED_PREFIX: &str = "/mesoform/master/joined/";
/// Maximum number of expired records that are deleted at once.
const MAX_DELETED: usize = 64;
/// Number of attempts to write a record while other requests for the same host change it.
const ATTEMPTS: usize = 8;

/// Why a token could not be marked as used.
#[derive(Debug, Error)]
pub enum ClaimError {
    #[error(transparent)]
    Refused(#[from] JoinRefusal),
    /// The quorum (the key-value store) did not answer. The request can be retried.
    #[error("{0}")]
    Unknown(String),
}

/// Stores used tokens. All masters share it.
pub trait TokenStore: Send + Sync + 'static {
    /// Marks the token as used. Must succeed before anything is signed.
    /// # Errors
    /// Another host has used the token, or the quorum did not answer.
    fn mark_used(
        &self,
        verified_join: &VerifiedJoin,
        now: Timestamp,
    ) -> impl Future<Output = std::result::Result<(), ClaimError>> + Send;
}

/// A key-value store with compare-and-swap.
trait ClaimStore: Sync {
    async fn get(&self, key: &str) -> Result<Option<Entry>>;

    /// Writes `value` if the key still has the value `expected`, and deletes the keys `expired`.
    async fn compare_and_swap(
        &self,
        key: &str,
        value: String,
        expected: Option<&Entry>,
        expired: Vec<String>,
    ) -> Result<CasResult>;
}

/// Checks the current record of the host, and replaces it only if it has not changed. So if two
/// masters handle requests for the same host at the same time, one of them sees the record of the
/// other.
async fn mark_used(
    store: &impl ClaimStore,
    verified_join: &VerifiedJoin,
    now: Timestamp,
    expired: &[String],
) -> std::result::Result<(), ClaimError> {
    let unknown = |cause: &dyn std::fmt::Display| ClaimError::Unknown(cause.to_string());
    let new_record =
        serde_json::to_string(&TokenUse::new(verified_join, now)).map_err(|e| unknown(&e))?;
    let key = key(&verified_join.host);
    let mut current = store.get(&key).await.map_err(|e| unknown(&e))?;
    for _ in 0..ATTEMPTS {
        if let Some(entry) = &current {
            let previous: TokenUse =
                serde_json::from_slice(&entry.value).map_err(|e| unknown(&e))?;
            if !previous.can_be_forgotten(now) && !previous.is_replaced_by(verified_join)? {
                // An earlier attempt of the same request has written the record, but the quorum's
                // response to the master, or the master's response to the host, was lost.
                return Ok(());
            }
        }
        let expired = expired.iter().filter(|other| **other != key).cloned().collect();
        let claimed =
            store.compare_and_swap(&key, new_record.clone(), current.as_ref(), expired).await;
        match claimed.map_err(|e| unknown(&e))? {
            CasResult::Done => return Ok(()),
            CasResult::Conflict(changed) => current = changed,
        }
    }
    Err(unknown(&"concurrent join requests use the same host name"))
}

fn key(host: &str) -> String {
    format!("{JOINED_PREFIX}{}", host.to_ascii_lowercase())
}

/// Stores used tokens in the quorum.
pub struct QuorumTokenStore(pub Coordination);

// Each method delegates to the inherent method of the same name.
impl ClaimStore for Coordination {
    async fn get(&self, key: &str) -> Result<Option<Entry>> {
        self.get(key).await
    }

    async fn compare_and_swap(
        &self,
        key: &str,
        value: String,
        expected: Option<&Entry>,
        expired: Vec<String>,
    ) -> Result<CasResult> {
        let deletions = expired.into_iter().map(mesoform_coordination::Op::delete).collect();
        self.compare_and_swap(key, value, expected, deletions).await
    }
}

impl TokenStore for QuorumTokenStore {
    async fn mark_used(
        &self,
        verified_join: &VerifiedJoin,
        now: Timestamp,
    ) -> std::result::Result<(), ClaimError> {
        let expired =
            self.expired_keys(now).await.map_err(|error| ClaimError::Unknown(error.to_string()))?;
        mark_used(&self.0, verified_join, now, &expired).await
    }
}

impl QuorumTokenStore {
    /// The keys of expired records, at most [`MAX_DELETED`].
    async fn expired_keys(&self, now: Timestamp) -> Result<Vec<String>> {
        let (entries, _) = self.0.list(JOINED_PREFIX).await?;
        let is_expired = |entry: &Entry| {
            serde_json::from_slice(&entry.value)
                .is_ok_and(|token_use: TokenUse| token_use.can_be_forgotten(now))
        };
        Ok(entries
            .into_iter()
            .filter(is_expired)
            .map(|entry| entry.key)
            .take(MAX_DELETED)
            .collect())
    }
}

#[cfg(test)]
mod tests;
