//! The token of lasting user data. Unlike the others, it is stored as it is, since each `render` must give the same bytes.
//! It has a key of its own, which older versions ignore.

use crate::list::TokenError;
use jiff::Timestamp;
use mesoform_api::tokens::{Access, CreatedToken, JOIN_TOKEN, JoinTokenRequest, TokenInfo};
use mesoform_coordination::{CasResult, Coordination, Entry, Position};
use mesoform_http::TokenDigest;
use serde::{Deserialize, Serialize};

const KEY: &str = "/mesoform/join-token";
const PREFIX: &str = "mfj_";
const TOKEN_BYTES: usize = 24;

#[derive(Debug, Clone)]
pub struct JoinTokenStore(pub Coordination);

/// The stored value is `null` after a revocation.
#[derive(Serialize, Deserialize)]
struct StoredToken {
    token: String,
    created: Timestamp,
    /// The fingerprint of the CA, so that a rotation ends the token.
    ca: String,
    /// The id of the quorum. A restored one has another id, so a backup brings no revoked token back.
    #[serde(default)]
    quorum: u64,
}

/// The result of a read.
struct Current {
    entry: Option<Entry>,
    quorum: u64,
    token: Option<StoredToken>,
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
        let stored = self.read().await.map_err(|error| error.to_string())?.token;
        let digest = |text: &str| TokenDigest::of(text.as_bytes());
        Ok(stored.is_some_and(|stored| stored.ca == ca && digest(&stored.token) == digest(token)))
    }

    pub(crate) async fn info(&self) -> Result<Option<TokenInfo>, TokenError> {
        Ok(self.read().await?.token.as_ref().map(StoredToken::info))
    }

    pub(crate) async fn ensure(
        &self,
        request: &JoinTokenRequest,
    ) -> Result<CreatedToken, TokenError> {
        let current = self.read().await?;
        let stored = match &current.token {
            Some(stored) if stored.ca == request.ca => current.token,
            _ => {
                let token = match &request.token {
                    Some(token) if is_well_formed(token.expose()) => token.expose().to_owned(),
                    Some(_) => return Err(TokenError::InvalidJoinToken),
                    None => format!("{PREFIX}{}", hex::encode(rand::random::<[u8; TOKEN_BYTES]>())),
                };
                let now = Timestamp::now();
                let created = Timestamp::from_second(now.as_second()).unwrap_or(now);
                let (ca, quorum) = (request.ca.clone(), current.quorum);
                self.replace(&current, Some(StoredToken { token, created, ca, quorum })).await?
            }
        };
        let stored = stored.ok_or_else(changed_meanwhile)?;
        Ok(CreatedToken { info: stored.info(), token: stored.token.into() })
    }

    pub(crate) async fn revoke(&self) -> Result<TokenInfo, TokenError> {
        let current = self.read().await?;
        let revoked = current.token.as_ref();
        let revoked = revoked.ok_or_else(|| TokenError::Unknown(JOIN_TOKEN.to_owned()))?;
        match self.replace(&current, None).await? {
            None => Ok(revoked.info()),
            Some(_) => Err(changed_meanwhile()),
        }
    }

    /// Returns what is stored afterwards, which another client may have written.
    async fn replace(
        &self,
        old: &Current,
        new: Option<StoredToken>,
    ) -> Result<Option<StoredToken>, TokenError> {
        let json = serde_json::to_string(&new).unwrap_or_default();
        match self.0.compare_and_swap(KEY, json, old.entry.as_ref(), Vec::new()).await? {
            CasResult::Done => Ok(new),
            CasResult::Conflict(current) => parse(current.as_ref(), old.quorum),
        }
    }

    async fn read(&self) -> Result<Current, TokenError> {
        let (entries, Position { quorum_id: quorum, .. }) = self.0.list(KEY).await?;
        let entry = entries.into_iter().find(|entry| entry.key == KEY);
        Ok(Current { token: parse(entry.as_ref(), quorum)?, entry, quorum })
    }
}

fn parse(entry: Option<&Entry>, quorum: u64) -> Result<Option<StoredToken>, TokenError> {
    let stored: Result<Option<StoredToken>, _> =
        entry.map_or(Ok(None), |entry| serde_json::from_slice(&entry.value));
    // The parser's message could contain a part of the token.
    let stored = stored
        .map_err(|_| TokenError::Unreadable(format!("{JOIN_TOKEN} has an unknown format")))?;
    Ok(stored.filter(|stored| stored.quorum == quorum))
}

fn is_well_formed(token: &str) -> bool {
    let bytes = token.strip_prefix(PREFIX).and_then(|digits| hex::decode(digits).ok());
    bytes.is_some_and(|bytes| bytes.len() == TOKEN_BYTES)
}

fn changed_meanwhile() -> TokenError {
    TokenError::Unavailable(format!("another client has just changed {JOIN_TOKEN}; try again"))
}
