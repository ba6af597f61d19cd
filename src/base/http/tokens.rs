//! Named tokens as credentials. This module recognises them in requests; a [`TokenVerifier`] knows
//! which ones are valid.

use crate::credentials::parse_basic;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderValue, header};
use mesoform_api::tokens::Access;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fmt;

/// The start of each token. It tells a token from a password, and lets scanners find leaked tokens.
pub const TOKEN_PREFIX: &str = "mft_";
/// The header in which Consul's clients send a token.
pub(crate) const CONSUL_TOKEN: &str = "x-consul-token";

/// Finds the owner of a token. The verifier does not restrict requests: a server that accepts
/// tokens must also enforce their [`Access`] on its routes.
pub trait TokenVerifier: fmt::Debug + Send + Sync {
    /// `None` if the token is unknown, revoked or expired.
    ///
    /// # Errors
    /// It cannot be found out at the moment; the text is the cause.
    fn verify(
        &self,
        digest: TokenDigest,
        purpose: Purpose,
    ) -> BoxFuture<'_, Result<Option<TokenHolder>, String>>;
}

/// What a request does with its token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// During an outage, the verifier may use the last tokens that it knows.
    Read,
    /// The verifier must be certain that the token was not revoked.
    Change,
}

/// A client with a valid token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenHolder {
    pub name: String,
    pub access: Access,
    /// With [`Access::Kv`], the start of all keys that the token opens. With [`Access::Demand`],
    /// its app or group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    pub digest: TokenDigest,
}

/// The SHA-256 of a token, in hex. It needs no salt, since tokens are long and random.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TokenDigest(String);

impl TokenDigest {
    pub fn of(token: &[u8]) -> Self {
        Self(hex::encode(Sha256::digest(token)))
    }

    /// The token in the header `Authorization`: after `Bearer`, as the password of `Basic` with any
    /// user, or after `token=` as the clients for DC/OS send it. Or the token of a client for Consul.
    pub(crate) fn in_headers(headers: &HeaderMap) -> Option<Self> {
        let for_consul = headers.get(CONSUL_TOKEN).and_then(|value| Self::parse(value.as_bytes()));
        for_consul.or_else(|| Self::in_authorization(headers.get(header::AUTHORIZATION)?))
    }

    fn in_authorization(value: &HeaderValue) -> Option<Self> {
        let token = match parse_basic(value) {
            Some((_, password)) => password,
            None => {
                let (scheme, token) = value.to_str().ok()?.split_once([' ', '='])?;
                let is_known = ["bearer", "token"].iter().any(|s| s.eq_ignore_ascii_case(scheme));
                is_known.then(|| token.into())?
            }
        };
        Self::parse(&token)
    }

    fn parse(token: &[u8]) -> Option<Self> {
        // A token that was read from a file may still have the end of its line.
        let token = token.trim_ascii();
        token.starts_with(TOKEN_PREFIX.as_bytes()).then(|| Self::of(token))
    }
}

impl fmt::Debug for TokenDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenDigest(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::prelude::{BASE64_STANDARD, Engine};

    fn found_in(value: &str) -> Option<TokenDigest> {
        let headers = HeaderMap::from_iter([(header::AUTHORIZATION, value.parse().unwrap())]);
        TokenDigest::in_headers(&headers)
    }

    #[test]
    fn tokens_are_found_in_each_scheme() {
        let basic = |pair: &str| format!("Basic {}", BASE64_STANDARD.encode(pair));
        let (named, unnamed, with_line_end) =
            (basic("ci:mft_1"), basic(":mft_1"), basic("ci:mft_1\r\n"));
        for value in
            ["Bearer mft_1", "bearer  mft_1", "token=mft_1", &named, &unnamed, &with_line_end]
        {
            assert_eq!(found_in(value), Some(TokenDigest::of(b"mft_1")), "{value}");
        }
        for value in ["", "mft_1", "Bearer", "Bearer 1", "Digest mft_1", &basic("mft_1:password")] {
            assert_eq!(found_in(value), None, "{value}");
        }
    }
}
