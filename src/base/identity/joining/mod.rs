//! Join tokens. A new host sends a token and its certificate requests to a join server, and gets
//! certificates and secret files. This module does no IO.
//!
//! The operator signs tokens with the key of the cluster's root CA. A join server verifies them with the root
//! certificate alone, so it holds no secret with which tokens could be forged.

mod claims;
mod lasting;
mod offers;
mod rate_limit;
mod refusal;
mod secrets;
#[cfg(test)]
mod tests;
mod unlisted_hosts;
mod used_tokens;
mod verify;

pub use claims::{JoinClaims, JoinServer};
pub use lasting::{
    LASTING_BINARY_PATH, LASTING_JOIN_PATH, LastingRefusal, LastingRequest, LastingTicket,
};
pub use offers::{
    AGENT_ROLES, JoinOffers, OFFERS_FILE, Offer, OfferedHost, is_name_of_new_host, placeholder_for,
};
pub use rate_limit::{JoinRateLimiter, MAX_JOIN_REQUEST};
pub use refusal::JoinRefusal;
pub use secrets::{
    APP_SECRET, CREDENTIALS, ETCD_KEY, REGISTRY_CONFIG, SECRETS_KEY, is_secret_allowed,
};
pub use unlisted_hosts::{JoinedHost, MasterGroup};
pub use used_tokens::{TokenUse, UsedTokens};
pub use verify::{JoinRequest, JoinResponse, TokenVerifier, VerifiedJoin};

/// The HTTP path to which hosts POST a [`JoinRequest`], over TLS without a client certificate.
pub const JOIN_PATH: &str = "/join/v1";
