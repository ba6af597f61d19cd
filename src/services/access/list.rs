//! The tokens of a cluster, and the rules for changing them. No IO.

use jiff::Timestamp;
use mesoform_api::tokens::{CreatedToken, NewToken, TokenInfo};
use mesoform_http::{Access, TOKEN_PREFIX, TokenDigest, TokenHolder};
use serde::{Deserialize, Serialize};
use thiserror::Error;

const FORMAT: u32 = 1;
/// All tokens are one value in the key-value store, which is read for each request with a token.
const MAX_TOKENS: usize = 1000;
const MAX_NAME_LENGTH: usize = 64;
const MAX_PREFIX_BYTES: usize = 256;
/// The names of other callers in the audit log.
const RESERVED_NAMES: [&str; 2] = ["admin", "anonymous"];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TokenList {
    format: u32,
    /// Sorted by name.
    tokens: Vec<StoredToken>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StoredToken {
    #[serde(flatten)]
    info: TokenInfo,
    digest: TokenDigest,
}

#[derive(Debug, Error, PartialEq, Eq)]
pub(crate) enum TokenError {
    #[error(
        "{0:?} cannot be the name of a token; use up to {MAX_NAME_LENGTH} letters, digits and \
         `.`, `_`, `-`, `@`, and begin with a letter or digit"
    )]
    InvalidName(String),
    #[error("the name `{0}` is reserved; choose another one")]
    ReservedName(String),
    #[error(
        "a prefix needs the access `kv` or `demand`, has 1 to {MAX_PREFIX_BYTES} bytes, and does not begin with `/`"
    )]
    InvalidPrefix,
    #[error("only `mesoform render --lasting` creates the token with which agents join")]
    JoinAccess,
    #[error("`token` is not a value that this route has returned; omit it to get a new token")]
    InvalidJoinToken,
    #[error("a token `{0}` exists; choose another name, or first run `mesoform token revoke {0}`")]
    Exists(String),
    #[error("there is no token {0:?}; `mesoform token list` shows the names")]
    Unknown(String),
    #[error("the token would expire at {0}, which is in the past")]
    AlreadyExpired(Timestamp),
    #[error("a cluster can have {MAX_TOKENS} tokens; revoke those that are no longer used")]
    TooMany,
    #[error("the stored tokens cannot be read ({0}); upgrade this host with `mesoform up`")]
    Unreadable(String),
    #[error("{0}")]
    Unavailable(String),
}

pub(crate) fn generate(new: NewToken, now: Timestamp) -> Result<CreatedToken, TokenError> {
    let NewToken { name, access, prefix, expires } = new;
    if access == Access::Join {
        return Err(TokenError::JoinAccess);
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-@".contains(c);
    let begins_well = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    if !begins_well || name.len() > MAX_NAME_LENGTH || !name.chars().all(is_allowed) {
        return Err(TokenError::InvalidName(name));
    }
    if RESERVED_NAMES.iter().any(|reserved| reserved.eq_ignore_ascii_case(&name)) {
        return Err(TokenError::ReservedName(name));
    }
    let is_prefix =
        |text: &str| (1..=MAX_PREFIX_BYTES).contains(&text.len()) && !text.starts_with('/');
    if prefix
        .as_deref()
        .is_some_and(|prefix| !matches!(access, Access::Kv | Access::Demand) || !is_prefix(prefix))
    {
        return Err(TokenError::InvalidPrefix);
    }
    if let Some(end) = expires.filter(|end| *end <= now) {
        return Err(TokenError::AlreadyExpired(end));
    }
    let created = Timestamp::from_second(now.as_second()).unwrap_or(now);
    let token = format!("{TOKEN_PREFIX}{}", hex::encode(rand::random::<[u8; 24]>()));
    Ok(CreatedToken {
        info: TokenInfo { name, access, prefix, created, expires },
        token: token.into(),
    })
}

impl Default for TokenList {
    fn default() -> Self {
        Self { format: FORMAT, tokens: Vec::new() }
    }
}

impl TokenList {
    pub fn parse(json: &[u8]) -> Result<Self, TokenError> {
        let unreadable = |error: serde_json::Error| TokenError::Unreadable(error.to_string());
        let list: Self = serde_json::from_slice(json).map_err(unreadable)?;
        // A later format may restrict tokens in ways that this version would ignore.
        if list.format > FORMAT {
            return Err(TokenError::Unreadable(format!("they have format {}", list.format)));
        }
        Ok(list)
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    pub fn infos(&self) -> Vec<TokenInfo> {
        self.tokens.iter().map(|token| token.info.clone()).collect()
    }

    pub fn holder(&self, digest: &TokenDigest, now: Timestamp) -> Option<TokenHolder> {
        let StoredToken { info, digest } = self.tokens.iter().find(|t| t.digest == *digest)?;
        let holder = TokenHolder {
            name: info.name.clone(),
            access: info.access,
            prefix: info.prefix.clone(),
            digest: digest.clone(),
        };
        info.expires.is_none_or(|end| now < end).then_some(holder)
    }

    /// Adding the same token again changes nothing, so a write with a lost response can be repeated.
    pub fn add(&mut self, created: &CreatedToken) -> Result<(), TokenError> {
        let digest = TokenDigest::of(created.token.expose().as_bytes());
        if let Some(namesake) = self.position(&created.info.name).map(|at| &self.tokens[at]) {
            return match namesake.digest == digest {
                true => Ok(()),
                false => Err(TokenError::Exists(namesake.info.name.clone())),
            };
        }
        if self.tokens.len() >= MAX_TOKENS {
            return Err(TokenError::TooMany);
        }
        self.tokens.push(StoredToken { info: created.info.clone(), digest });
        self.tokens.sort_by(|a, b| a.info.name.cmp(&b.info.name));
        Ok(())
    }

    pub fn remove(&mut self, name: &str) -> Option<TokenInfo> {
        self.position(name).map(|at| self.tokens.remove(at).info)
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.tokens.iter().position(|token| token.info.name.eq_ignore_ascii_case(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn generate(name: &str, expires: Option<i64>) -> Result<CreatedToken, TokenError> {
        let new = NewToken {
            name: name.into(),
            access: Access::Read,
            prefix: None,
            expires: expires.map(at),
        };
        super::generate(new, at(100))
    }

    fn digest(created: &CreatedToken) -> TokenDigest {
        TokenDigest::of(created.token.expose().as_bytes())
    }

    #[test]
    fn a_token_is_valid_until_it_expires_or_is_revoked() {
        let (mut list, created) = (TokenList::default(), generate("ci", Some(200)).unwrap());
        list.add(&created).unwrap();
        assert!(!list.to_json().contains(created.token.expose()));
        let mut list = TokenList::parse(list.to_json().as_bytes()).unwrap();
        assert_eq!(list.holder(&digest(&created), at(199)).unwrap().name, "ci");
        assert_eq!(list.holder(&digest(&created), at(200)), None);
        assert_eq!(list.holder(&TokenDigest::of(b"mft_other"), at(100)), None);
        assert_eq!(list.remove("CI"), Some(created.info.clone()));
        assert_eq!(list.holder(&digest(&created), at(100)), None);
    }

    #[test]
    fn names_are_unique_but_a_write_can_be_repeated() {
        let (mut list, created) = (TokenList::default(), generate("ci", None).unwrap());
        assert_eq!((list.add(&created), list.add(&created)), (Ok(()), Ok(())));
        assert_eq!(list.add(&generate("CI", None).unwrap()), Err(TokenError::Exists("ci".into())));
        assert_eq!(list.infos().len(), 1);
    }

    #[test]
    fn names_cannot_be_mistaken_for_others_in_the_log() {
        for name in ["", "-x", "a b", "a\nuser=admin", "a/b", "é", &"a".repeat(65)] {
            assert_eq!(generate(name, None).unwrap_err(), TokenError::InvalidName(name.into()));
        }
        assert!(matches!(generate("Admin", None), Err(TokenError::ReservedName(_))));
        assert!(matches!(generate("ci", Some(100)), Err(TokenError::AlreadyExpired(_))));
        assert!(generate("ada.lovelace@example.com", None).is_ok());
    }

    #[test]
    fn only_known_formats_are_read() {
        let json = r#"{"format":1,"tokens":[{"name":"ci","access":"full","created":"2026-12-28T05:00:00Z","expires":null,"digest":"00"}]}"#;
        assert_eq!(TokenList::parse(json.as_bytes()).unwrap().to_json(), json);
        assert!(TokenList::parse(br#"{"format":2,"tokens":[]}"#).is_err());
    }

    /// Never change the fixture, which that commit has written.
    #[test]
    fn tokens_of_release_90fa4a5d_are_read_whole() {
        let json = include_str!("fixtures/tokens-90fa4a5d.json");
        assert_eq!(TokenList::parse(json.as_bytes()).unwrap().to_json(), json);
    }
}
