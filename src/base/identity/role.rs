use crate::IdentityError;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// The role of a certificate's owner in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// A server of the bundled key-value store.
    Quorum,
    Master,
    Scheduler,
    Agent,
    /// The person or CI job that runs `mesoform up`.
    Operator,
    /// A master's intermediate CA, which renews certificates. No service uses it for its own connections.
    Issuer,
    /// The join server `mesoform serve`. Its certificate is valid only for server authentication.
    Enroller,
    Dns,
    Balancer,
    Overlay,
}

impl Role {
    pub const ALL: [Self; 10] = [
        Self::Quorum,
        Self::Master,
        Self::Scheduler,
        Self::Agent,
        Self::Operator,
        Self::Issuer,
        Self::Enroller,
        Self::Dns,
        Self::Balancer,
        Self::Overlay,
    ];

    /// The roles whose certificates a master renews.
    pub const RENEWABLE: [Self; 7] = [
        Self::Quorum,
        Self::Master,
        Self::Scheduler,
        Self::Agent,
        Self::Dns,
        Self::Balancer,
        Self::Overlay,
    ];

    /// The role's name in certificates and file names.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Quorum => "quorum",
            Self::Master => "master",
            Self::Scheduler => "scheduler",
            Self::Agent => "agent",
            Self::Operator => "operator",
            Self::Issuer => "issuer",
            Self::Enroller => "enroller",
            Self::Dns => "dns",
            Self::Balancer => "balancer",
            Self::Overlay => "overlay",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = IdentityError;

    fn from_str(value: &str) -> Result<Self, IdentityError> {
        Self::ALL
            .into_iter()
            .find(|role| role.as_str() == value)
            .ok_or_else(|| IdentityError::Role { value: value.to_owned() })
    }
}
