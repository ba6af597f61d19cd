use super::JoinServer;
use crate::{IdentityError, Role};
use jiff::Timestamp;
use std::net::IpAddr;
use thiserror::Error;

/// Why a host may not join.
#[derive(Debug, Error)]
pub enum JoinRefusal {
    #[error(
        "this token is not signed by this cluster's CA; create a new boot configuration for the host"
    )]
    InvalidToken,
    #[error("this token is for the cluster `{found}`, not for `{wanted}`")]
    OtherCluster { found: String, wanted: String },
    #[error(
        "this token expired on {0}; create a new boot configuration for the host, or run `mesoform up`"
    )]
    Expired(Timestamp),
    #[error("this token is only accepted by {0}")]
    OtherServer(JoinServer),
    #[error("this token is for the host {wanted}, not for {found:?}")]
    OtherHost { found: String, wanted: String },
    #[error("this token does not allow a certificate with the role {0}")]
    Role(Role),
    #[error("the request contains no certificate request")]
    NoRequests,
    #[error(
        "this token was used on {at} with another key; if this host did not do that, consider its certificates stolen; \
         run `mesoform up`, which needs no token"
    )]
    AlreadyUsed { at: Timestamp },
    #[error(
        "{host} has joined on {at} with another key; if this host did not do that, consider its certificates stolen; \
         run `mesoform up`, which needs no token"
    )]
    AlreadyJoined { host: String, at: Timestamp },
    #[error(
        "{host} has joined from the same address, {address}, on {at}, and a host cannot have two names; if this is \
         another host, run `mesoform up`, which needs no token"
    )]
    SameAddress { host: String, address: IpAddr, at: Timestamp },
    #[error(
        "the name {host} was used on {at} from {address}, with another key: give this host another name, or, if it \
         replaces that one, run `mesoform serve --forget {host}`"
    )]
    NameTaken { host: String, address: IpAddr, at: Timestamp },
    #[error(
        "masters have joined with a newer boot configuration: start this host with the newer configuration too"
    )]
    Superseded,
    #[error("a host that is not in the inventory must send its address")]
    NoAddress,
    #[error(
        "this token is for {0} hosts, and all of them have joined; create a new boot configuration"
    )]
    TokenExhausted(u32),
    #[error("the list of used tokens is full; try again later")]
    TooManyTokens,
    #[error(transparent)]
    Request(#[from] IdentityError),
}
