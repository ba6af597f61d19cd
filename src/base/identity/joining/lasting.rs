//! The protocol of the lasting token, with which any number of agents join through the masters.
//!
//! User data of all ages speaks it, so the paths, the token's file and the request for the binary must never change.

use super::Offer;
use crate::key_request::verified_key;
use crate::{ApprovedRequest, IdentityError, Role};
use rcgen::PublicKeyData as _;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use thiserror::Error;

/// Takes a [`LastingTicket`], and the architecture as its query. Answers with the binary.
pub const LASTING_BINARY_PATH: &str = "/join/v2/binary";
/// Takes a [`LastingRequest`]. Answers with a [`super::JoinResponse`] that has a plan.
pub const LASTING_JOIN_PATH: &str = "/join/v2";

/// The file with the token on a new machine. It has no `Debug`, since that would show the token.
#[derive(Serialize, Deserialize)]
pub struct LastingTicket {
    pub token: String,
}

#[derive(Serialize, Deserialize)]
pub struct LastingRequest {
    pub token: String,
    /// The machine's host name, without a domain.
    pub name: String,
    /// The address with which it reaches the master.
    pub address: IpAddr,
    /// Certificate requests (PKCS#10, PEM) for all of [`super::AGENT_ROLES`].
    pub requests: BTreeMap<Role, String>,
    /// A public key of its sshd, as in `known_hosts`.
    pub host_key: Option<String>,
}

/// Why a machine may not join with the lasting token.
#[derive(Debug, Error)]
pub enum LastingRefusal {
    #[error("this token was revoked, or is that of another cluster; render the user data again")]
    InvalidToken,
    #[error("this cluster admits no agents; set mesoform_join_from, and run `mesoform up`")]
    SwitchedOff,
    #[error("the address {0} is not in mesoform_join_from; add it, and run `mesoform up`")]
    Address(IpAddr),
    #[error(
        "this machine has the address {own}, but connects from {from}; agents must reach the masters without NAT"
    )]
    Translated { own: IpAddr, from: IpAddr },
    #[error("{0:?} cannot be the name of a new agent; give this machine another host name")]
    InvalidName(String),
    #[error("{0} is more than an agent, so only `mesoform up` can set it up")]
    NoAgent(String),
    #[error(
        "the inventory has {host} at {listed}, but this machine has {from}; correct the inventory, and run `mesoform up`"
    )]
    OtherAddress { host: String, listed: String, from: IpAddr },
    #[error("the agent {0} is alive; this machine can take its place when that one has stopped")]
    Alive(String),
    #[error(
        "{host} has just joined with this name or address; unless its agent starts, this machine can take its place within {minutes} min"
    )]
    JustJoined { host: String, minutes: i64 },
    #[error(
        "the agent {0} has persistent volumes, which this machine lacks; move or wipe them (`mesoform volume list`), or give this machine another name"
    )]
    HoldsVolumes(String),
    #[error("too many agents have joined; remove some")]
    TooManyAgents,
    #[error("the request lacks a certificate request for the role {0}")]
    MissingRequest(Role),
    #[error(transparent)]
    Request(#[from] IdentityError),
}

impl LastingRequest {
    /// The certificates of `offer` with the keys of this request, and a hash of these keys.
    ///
    /// # Errors
    /// A certificate request is missing or invalid.
    pub fn approve(
        &self,
        offer: &Offer,
    ) -> Result<(BTreeMap<Role, ApprovedRequest>, String), LastingRefusal> {
        let (mut approved, mut keys) = (BTreeMap::new(), Context::new(&SHA256));
        for (role, grant) in &offer.grants {
            let key = verified_key(
                self.requests.get(role).ok_or(LastingRefusal::MissingRequest(*role))?,
            )?;
            keys.update(key.der_bytes());
            approved.insert(*role, ApprovedRequest { grant: grant.clone(), key });
        }
        Ok((approved, hex::encode(keys.finish())))
    }
}
