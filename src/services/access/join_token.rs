//! The token of lasting user data. Unlike the others, it is stored as it is, since each `render` must give the same bytes.
//! It has a key of its own, which older versions ignore.

use crate::list::TokenError;
use jiff::Timestamp;
use mesoform_api::tokens::{Access, CreatedToken, JOIN_TOKEN, TokenInfo};
use mesoform_coordination::{CasResult, Coordination, Entry};
use mesoform_http::TokenDigest;
use serde::{Deserialize, Serialize};

const KEY: &str = "/mesoform/join-token";
const PREFIX: &str = "mfj_";

#[derive(Debug, Clone)]
pub struct JoinTokenStore(pub Coordination);

/// The stored value is `null` after a revocation.
#[derive(Serialize, Deserialize)]
struct StoredToken {
    token: String,
    created: Timestamp,
    /// The fingerprint of the CA. So a backup from before a rotation brings no valid token back.
    ca: String,
}

impl StoredToken {
    fn info(&self) -> TokenInfo {
        let (name, created) = (JOIN_TOKEN.to_owned(), self.created);
        TokenInfo { name, access: Access::Join, prefix: None, created, expires: None }
    }
}

impl JoinTokenStore {
    /// Whether `token` admits agents to the cluster whose CA has the fingerprint `ca`.
    ///
    /// # Errors
    /// The quorum does not answer.
    pub async fn is_valid(&self, token: &str, ca: &str) -> Result<bool, String> {
        let (_, stored) = self.read().await.map_err(|error| error.to_string())?;
        let digest = |text: &str| TokenDigest::of(text.as_bytes());
        Ok(stored.is_some_and(|stored| stored.ca == ca && digest(&stored.token) == digest(token)))
    }

    pub(crate) async fn info(&self) -> Result<Option<TokenInfo>, TokenError> {
        Ok(self.read().await?.1.as_ref().map(StoredToken::info))
    }

    pub(crate) async fn ensure(&self, ca: &str) -> Result<CreatedToken, TokenError> {
        let (entry, mut stored) = self.read().await?;
        if stored.as_ref().is_none_or(|stored| stored.ca != ca) {
            let token = format!("{PREFIX}{}", hex::encode(rand::random::<[u8; 24]>()));
            let now = Timestamp::now();
            let created = Timestamp::from_second(now.as_second()).unwrap_or(now);
            stored = self
                .replace(entry, Some(StoredToken { token, created, ca: ca.to_owned() }))
                .await?;
        }
        let stored = stored.ok_or_else(changed_meanwhile)?;
        Ok(CreatedToken { info: stored.info(), token: stored.token.into() })
    }

    pub(crate) async fn revoke(&self) -> Result<TokenInfo, TokenError> {
        let (entry, stored) = self.read().await?;
        let revoked = stored.ok_or_else(|| TokenError::Unknown(JOIN_TOKEN.to_owned()))?;
        match self.replace(entry, None).await? {
            None => Ok(revoked.info()),
            Some(_) => Err(changed_meanwhile()),
        }
    }

    /// Returns what is stored afterwards, which another client may have written.
    async fn replace(
        &self,
        old: Option<Entry>,
        new: Option<StoredToken>,
    ) -> Result<Option<StoredToken>, TokenError> {
        let json = serde_json::to_string(&new).unwrap_or_default();
        match self.0.compare_and_swap(KEY, json, old.as_ref(), Vec::new()).await? {
            CasResult::Done => Ok(new),
            CasResult::Conflict(current) => parse(current.as_ref()),
        }
    }

    async fn read(&self) -> Result<(Option<Entry>, Option<StoredToken>), TokenError> {
        let entry = self.0.get(KEY).await?;
        let stored = parse(entry.as_ref())?;
        Ok((entry, stored))
    }
}

fn parse(entry: Option<&Entry>) -> Result<Option<StoredToken>, TokenError> {
    let stored = entry.map_or(Ok(None), |entry| serde_json::from_slice(&entry.value));
    // The parser's message could contain a part of the token.
    stored.map_err(|_| TokenError::Unreadable(format!("{JOIN_TOKEN} has an unknown format")))
}

fn changed_meanwhile() -> TokenError {
    TokenError::Unavailable(format!("another client has just changed {JOIN_TOKEN}; try again"))
}
