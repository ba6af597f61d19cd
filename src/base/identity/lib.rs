//! The cluster's certificates and mutual TLS.
//!
//! The operator has the cluster's root CA. Each service has a certificate that this CA has signed, with its role
//! in one URI: `mesoform://<cluster>/<role>/<host>`. Keys are P-256, are created on the host that uses them, and
//! never leave it, except for the key of a [`MasterCa`]. The cluster's own services use only TLS 1.3 between each
//! other.

mod authority;
mod cert_info;
mod client_network;
mod error;
mod external;
mod files;
mod grant;
mod identity;
mod joining;
mod key_request;
mod master_ca;
mod peer;
mod pinned;
mod rate_limit;
mod reload;
mod reloaded_files;
mod renewal;
mod role;
mod roots;
mod service_names;
mod tls;
mod verifier;
mod x509;

pub use authority::{Authority, FolderLock, lock_folder};
pub use cert_info::{CaInfo, CertInfo, inspect, inspect_ca_file, inspect_file};
pub use client_network::ClientNetwork;
pub use error::{IdentityError, Result};
pub use external::ExternalIdentity;
pub use files::{read_secret, read_secret_up_to, write_public, write_secret};
pub use grant::{
    ApprovedRequest, BACKDATE, CertificateSpec, ISSUER_LIFETIME, ISSUER_RENEW_BEFORE, LIFETIME,
    RENEW_BEFORE,
};
pub use identity::{ClientCertificates, Identity};
pub use joining::{
    AGENT_ROLES, APP_SECRET, CREDENTIALS, ETCD_KEY, JOIN_PATH, JoinClaims, JoinOffers,
    JoinRateLimiter, JoinRefusal, JoinRequest, JoinResponse, JoinServer, JoinedHost,
    LASTING_BINARY_PATH, LASTING_JOIN_PATH, LastingRefusal, LastingRequest, LastingTicket,
    MAX_JOIN_REQUEST, MasterGroup, OFFERS_FILE, Offer, OfferedHost, REGISTRY_CONFIG, SECRETS_KEY,
    TokenUse, TokenVerifier, UsedTokens, VerifiedJoin, is_name_of_new_host, is_secret_allowed,
    placeholder_for,
};
pub use key_request::KeyRequest;
pub use master_ca::MasterCa;
pub use mesoform_secret::Secret;
pub use peer::{Peer, peer_of};
pub use pinned::pinned_client_config;
pub use rate_limit::RateLimiter;
pub use reloaded_files::{RELOAD_INTERVAL, ReloadedFiles};
pub use renewal::{
    RENEW_PATH, RenewRequest, RenewResponse, RenewalRefusal, approve_renewal, is_renewal_due,
    renewal_time,
};
pub use role::Role;
pub use roots::Root;

#[cfg(test)]
mod tests;
