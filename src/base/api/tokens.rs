//! Named tokens.

use jiff::Timestamp;
use mesoform_secret::Secret;
use serde::{Deserialize, Serialize};

/// What a token allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Access {
    Read,
    Full,
    /// Only the key-value store for apps.
    Kv,
    /// Only pushes to the autoscaler.
    Demand,
    /// No route: only lets agents join. This is the token with the name `@join`.
    Join,
}

/// The name of the token in lasting user data. No other token can have it.
pub const JOIN_TOKEN: &str = "@join";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct JoinTokenRequest {
    /// The fingerprint of the cluster's CA. The token ends when that CA is replaced.
    pub ca: String,
    /// The value for the token, if there is none. `mesoform restore` passes the token that was valid just before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub token: Option<Secret>,
}

/// The client, and what it may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Session {
    pub name: String,
    pub access: Access,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    pub name: String,
    pub access: Access,
    /// Limits the access `kv` to the keys that begin with it, and `demand` to this app or group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub expires: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TokenList {
    pub tokens: Vec<TokenInfo>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct TokenInfo {
    pub name: String,
    pub access: Access,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    #[cfg_attr(test, schemars(with = "String"))]
    pub created: Timestamp,
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub expires: Option<Timestamp>,
}

/// The only answer in which the token itself appears.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CreatedToken {
    #[serde(flatten)]
    pub info: TokenInfo,
    #[cfg_attr(test, schemars(with = "String"))]
    pub token: Secret,
}
