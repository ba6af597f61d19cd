use super::unlisted_hosts::UnlistedHost;
use super::{JoinRefusal, VerifiedJoin};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum number of recorded uses. Keeps the JSON below [`UsedTokens::MAX_BYTES`].
pub(super) const MAX_USES: usize = 20_000;
/// A use is kept for this time after [`TokenUse::expires_at`], since clocks can jump, and differ
/// between masters.
const KEEP_AFTER_EXPIRY: SignedDuration = SignedDuration::from_hours(24);
/// The longest lifetime of a token (`--token-ttl`).
const MAX_TOKEN_LIFETIME: SignedDuration = SignedDuration::from_hours(168);

/// The first use of a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenUse {
    pub host: String,
    /// The token's id.
    #[serde(default)]
    pub token: String,
    /// The hash of the host's public keys ([`VerifiedJoin::keys`]).
    pub keys: String,
    /// When the token was used.
    pub at: Timestamp,
    /// When this use can be removed. For a host in the inventory, this is when all tokens that were
    /// created before the host joined have expired, since these tokens must be refused until then.
    /// `until` is the stored name.
    #[serde(rename = "until")]
    pub expires_at: Timestamp,
    /// Set if the host was not in the inventory when it joined. `guest` is the stored name.
    #[serde(rename = "guest", default, skip_serializing_if = "Option::is_none")]
    pub(super) unlisted_host: Option<UnlistedHost>,
}

impl TokenUse {
    pub fn new(join: &VerifiedJoin, now: Timestamp) -> Self {
        let unlisted_host = join.address.map(|address| UnlistedHost::new(join, address));
        let end = join.claims.expires_at();
        let older_tokens_expire_at = now.saturating_add(MAX_TOKEN_LIFETIME).unwrap_or(end);
        Self {
            host: join.host.clone(),
            token: join.claims.id.clone(),
            keys: join.keys.clone(),
            at: now,
            expires_at: if unlisted_host.is_some() { end } else { end.max(older_tokens_expire_at) },
            unlisted_host,
        }
    }

    /// Checks whether `join` may use the token again. This is allowed only with the same keys, so
    /// that a host can repeat its request if the response was lost.
    ///
    /// # Errors
    /// The keys differ.
    pub fn check_same_keys(&self, join: &VerifiedJoin) -> Result<(), JoinRefusal> {
        if self.keys == join.keys {
            return Ok(());
        }
        let at = self.at;
        Err(match &self.unlisted_host {
            Some(host) => {
                JoinRefusal::NameTaken { host: self.host.clone(), address: host.address, at }
            }
            None => JoinRefusal::AlreadyUsed { at },
        })
    }

    /// Checks that `join`, which has another token, does not conflict with this recorded use. The
    /// same host may join again with other keys only if it is in the inventory, and the operator
    /// has created the token of `join` after the recorded use.
    ///
    /// # Errors
    /// The host has joined with other keys.
    pub fn check_other_token(&self, join: &VerifiedJoin) -> Result<(), JoinRefusal> {
        let claims = &join.claims;
        let is_new_token =
            claims.unlisted_hosts.is_none() && claims.issued_at > self.at.as_second();
        let is_same_host = self.host.eq_ignore_ascii_case(&join.host);
        match is_same_host && !is_new_token && self.keys != join.keys {
            true => Err(JoinRefusal::AlreadyJoined { host: self.host.clone(), at: self.at }),
            false => Ok(()),
        }
    }

    /// For callers that store one use per host: returns true if `join` has another token and replaces this use, and
    /// false if it repeats this use.
    ///
    /// # Errors
    /// The host has joined with other keys.
    pub fn is_replaced_by(&self, join: &VerifiedJoin) -> Result<bool, JoinRefusal> {
        match self.token == join.claims.id {
            true => self.check_same_keys(join).map(|()| false),
            false => self.check_other_token(join).map(|()| true),
        }
    }

    pub fn can_be_forgotten(&self, now: Timestamp) -> bool {
        now.duration_since(self.expires_at) > KEEP_AFTER_EXPIRY
    }
}

/// The used tokens that a join server has recorded.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct UsedTokens {
    /// The uses by token id. Hosts that are not in the inventory (unlisted hosts) share tokens, so
    /// their key is `guest/<host>`.
    pub(super) uses: BTreeMap<String, TokenUse>,
}

impl UsedTokens {
    /// Maximum size of the JSON encoding.
    pub const MAX_BYTES: u64 = 16 << 20;

    /// Records the use of a token. Returns whether anything has changed: then the caller must save the record before
    /// it signs certificates.
    ///
    /// # Errors
    /// The token was used with other keys, the host has joined with other keys, or the record is
    /// full.
    pub fn record_use(&mut self, join: &VerifiedJoin, now: Timestamp) -> Result<bool, JoinRefusal> {
        let new_use = TokenUse::new(join, now);
        let key = match new_use.unlisted_host {
            Some(_) => format!("guest/{}", join.host.to_ascii_lowercase()),
            None => join.claims.id.clone(),
        };
        self.uses.retain(|_, earlier| !earlier.can_be_forgotten(now));
        self.remove_older_master_groups(&new_use)?;
        if let Some(earlier) = self.uses.get(&key) {
            earlier.check_same_keys(join)?;
            return self.update_address(&key, new_use);
        }
        self.uses.values().try_for_each(|earlier| earlier.check_other_token(join))?;
        if let (Some(host), Some(max_hosts)) = (&new_use.unlisted_host, join.claims.unlisted_hosts)
        {
            self.check_host_limit(&new_use.token, max_hosts)?;
            self.check_address(host)?;
        }
        if self.uses.len() >= MAX_USES {
            return Err(JoinRefusal::TooManyTokens);
        }
        self.uses.insert(key, new_use);
        Ok(true)
    }

    /// Records the new address of an unlisted host, since a reboot can change the address. Returns
    /// whether the address has changed. A host in the inventory keeps its address.
    fn update_address(&mut self, key: &str, new_use: TokenUse) -> Result<bool, JoinRefusal> {
        let Some(new) = new_use.unlisted_host else { return Ok(false) };
        let keeps_address = |host: &UnlistedHost| host.listed || host.address == new.address;
        let earlier = self.uses.get(key).and_then(|earlier| earlier.unlisted_host.as_ref());
        if earlier.is_none_or(keeps_address) {
            return Ok(false);
        }
        self.check_address(&new)?;
        if let Some(host) =
            self.uses.get_mut(key).and_then(|earlier| earlier.unlisted_host.as_mut())
        {
            host.address = new.address;
        }
        Ok(true)
    }

    fn check_host_limit(&self, token: &str, max_hosts: u32) -> Result<(), JoinRefusal> {
        let joined = self.unlisted_hosts().filter(|(other, _)| other.token == token).count();
        match joined >= usize::try_from(max_hosts).unwrap_or(usize::MAX) {
            true => Err(JoinRefusal::TokenExhausted(max_hosts)),
            false => Ok(()),
        }
    }

    /// Refuses a second host with the same address. Any process on an unlisted host can read its token, which is valid
    /// for more hosts, and could otherwise join under other names.
    fn check_address(&self, host: &UnlistedHost) -> Result<(), JoinRefusal> {
        match self.unlisted_hosts().find(|(_, other)| other.address == host.address) {
            Some((one, _)) => Err(JoinRefusal::SameAddress {
                host: one.host.clone(),
                address: host.address,
                at: one.at,
            }),
            None => Ok(()),
        }
    }
}
