//! The request to renew a certificate before it expires, and the rules for granting it. Without IO.

#[cfg(test)]
mod tests;

use crate::key_request::verified_key;
use crate::{
    ApprovedRequest, CertInfo, CertificateSpec, IdentityError, LIFETIME, MasterCa, RENEW_BEFORE,
    Role,
};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use thiserror::Error;

/// The HTTP path for renewals, on port 5056 of a master. A host sends a [`RenewRequest`] with POST,
/// over mutual TLS with the certificate to renew.
pub const RENEW_PATH: &str = "/certificates/v1/renew";

const DAY: Duration = Duration::from_secs(24 * 3600);
/// A host renews its certificates a day before `mesoform up` would.
const REQUEST_BEFORE: Duration = Duration::from_secs(RENEW_BEFORE.as_secs() + DAY.as_secs());
/// Masters approve a renewal at most this long before the certificate expires, so that an attacker
/// with a stolen key cannot get an unlimited number of certificates. This is a day more than
/// [`REQUEST_BEFORE`], to allow for clock skew.
const APPROVE_BEFORE: Duration = Duration::from_secs(REQUEST_BEFORE.as_secs() + DAY.as_secs());
/// A renewed certificate must expire at least this much later than the old one.
const MIN_EXTENSION: Duration = DAY;

/// A request with a new public key. The identity comes from the client's certificate.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewRequest {
    /// PKCS#10. Only its key is used.
    pub csr_pem: String,
}

/// The response to a [`RenewRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RenewResponse {
    /// The new certificate, and that of the master's CA.
    pub chain_pem: String,
}

/// Why a certificate is not renewed.
#[derive(Debug, Error)]
pub enum RenewalRefusal {
    #[error("this certificate belongs to the cluster `{found}`, not to `{wanted}`")]
    OtherCluster { found: String, wanted: String },
    #[error("only `mesoform up` can renew a certificate with the role {0}")]
    Role(Role),
    #[error("this certificate expired on {0}; `mesoform up` creates a new one")]
    Expired(Timestamp),
    #[error("this certificate is valid from {0} on; check the clocks")]
    NotYetValid(Timestamp),
    #[error("this certificate is valid until {0}, so it is too early to renew it")]
    TooEarly(Timestamp),
    #[error(
        "this master's CA expires on {0}, so a new certificate would expire then too; `mesoform up` renews both"
    )]
    CaExpiresTooSoon(Timestamp),
    #[error(transparent)]
    Request(#[from] IdentityError),
}

/// Whether a host should renew this certificate now.
pub fn is_renewal_due(info: &CertInfo, now: Timestamp) -> bool {
    renewal_time(info) <= now
}

/// The time from which a host should renew this certificate.
pub fn renewal_time(info: &CertInfo) -> Timestamp {
    info.not_after.checked_sub(signed_duration(REQUEST_BEFORE)).unwrap_or(Timestamp::MIN)
}

/// Checks the request `csr_pem` of a client with the certificate `presented`. The new certificate has the same role,
/// host and names.
///
/// TLS has verified `presented` when the connection was opened, but it may have expired since.
///
/// # Errors
/// See [`RenewalRefusal`].
pub fn approve_renewal(
    presented: &CertInfo,
    csr_pem: &str,
    authority: &MasterCa,
    now: Timestamp,
) -> Result<ApprovedRequest, RenewalRefusal> {
    let wanted = authority.cluster();
    if presented.cluster != wanted {
        let (found, wanted) = (presented.cluster.clone(), wanted.to_owned());
        return Err(RenewalRefusal::OtherCluster { found, wanted });
    }
    if !Role::RENEWABLE.contains(&presented.role) {
        return Err(RenewalRefusal::Role(presented.role));
    }
    check_time(presented, authority.expires_at(), now)?;
    let key = verified_key(csr_pem)?;
    let (dns, ips) = (presented.dns.clone(), presented.ips.clone());
    let grant =
        CertificateSpec { dns, ips, ..CertificateSpec::new(presented.role, &presented.host) };
    Ok(ApprovedRequest { grant, key })
}

fn check_time(
    presented: &CertInfo,
    authority_end: Timestamp,
    now: Timestamp,
) -> Result<(), RenewalRefusal> {
    if now >= presented.not_after {
        return Err(RenewalRefusal::Expired(presented.not_after));
    }
    if now < presented.not_before {
        return Err(RenewalRefusal::NotYetValid(presented.not_before));
    }
    if remaining(presented, now) > signed_duration(APPROVE_BEFORE) {
        return Err(RenewalRefusal::TooEarly(presented.not_after));
    }
    let new_lifetime = authority_end.duration_since(now).min(signed_duration(LIFETIME));
    if new_lifetime < remaining(presented, now) + signed_duration(MIN_EXTENSION) {
        return Err(RenewalRefusal::CaExpiresTooSoon(authority_end));
    }
    Ok(())
}

fn remaining(info: &CertInfo, now: Timestamp) -> SignedDuration {
    info.not_after.duration_since(now)
}

fn signed_duration(duration: Duration) -> SignedDuration {
    SignedDuration::try_from(duration).unwrap_or(SignedDuration::MAX)
}
