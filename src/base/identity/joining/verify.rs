use super::{JoinClaims, JoinRefusal, JoinServer};
use crate::key_request::verified_key;
use crate::peer::{check_host, cluster_of};
use crate::{ApprovedRequest, CertificateSpec, IdentityError, Result, Role, x509};
use jiff::Timestamp;
use rcgen::PublicKeyData;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// A request to join. It has no `Debug`, since it contains the token.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    pub token: String,
    pub host: String,
    /// The host's address, if it is not in the inventory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<IpAddr>,
    /// Certificate requests (PKCS#10, PEM). Only their keys are used.
    pub requests: BTreeMap<Role, String>,
    /// The names of the secret files that the host needs.
    pub secrets: Vec<String>,
    /// Whether the host also needs its plan: the description of what to install on it. `settings`
    /// is the name of this field in the JSON.
    #[serde(default, rename = "settings", skip_serializing_if = "std::ops::Not::not")]
    pub wants_plan: bool,
}

/// The answer to a [`JoinRequest`]. It has no `Debug`, since it contains secrets.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinResponse {
    /// Certificate chains (PEM), which begin with the host's certificate.
    pub chains: BTreeMap<Role, String>,
    pub secrets: BTreeMap<String, String>,
    /// The host's plan as JSON, if it was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
}

/// A valid request to join. Whether its token was used before is checked in [`super::UsedTokens`].
#[derive(Debug)]
pub struct VerifiedJoin {
    pub claims: JoinClaims,
    pub host: String,
    /// The host's address, if it is not in the inventory.
    pub address: Option<IpAddr>,
    /// SHA-256 of all requested roles and their public keys, in hexadecimal.
    pub keys: String,
    /// The certificates to sign.
    pub approved: BTreeMap<Role, ApprovedRequest>,
}

impl VerifiedJoin {
    pub fn is_master(&self) -> bool {
        self.claims.roles.contains(&Role::Master)
    }
}

/// Verifies the requests that a join server receives.
#[derive(Debug, Clone)]
pub struct TokenVerifier {
    server: JoinServer,
    cluster: String,
    /// The public key of the cluster's root CA.
    root_key: Vec<u8>,
}

impl TokenVerifier {
    /// Creates a verifier for the cluster with this root certificate.
    ///
    /// # Errors
    /// `ca_pem` is not the root certificate of a cluster.
    pub fn new(server: JoinServer, ca_pem: &str) -> Result<Self> {
        let input = "the CA certificate";
        let der = x509::first_certificate(ca_pem, input)?;
        let root = x509::parse(&der)?;
        let cluster = cluster_of(&root)
            .ok_or_else(|| IdentityError::malformed(input, "it is not a mesoform CA"))?;
        let root_key = root.public_key().subject_public_key.data.to_vec();
        Ok(Self { server, cluster, root_key })
    }

    /// Verifies a request and its token.
    ///
    /// # Errors
    /// The token is forged, expired, or for another cluster, server or host; a certificate request is missing or
    /// invalid.
    pub fn verify(
        &self,
        request: &JoinRequest,
        now: Timestamp,
    ) -> std::result::Result<VerifiedJoin, JoinRefusal> {
        let claims = JoinClaims::read(&request.token, &self.root_key)?;
        self.check_claims(&claims, request, now)?;
        if request.requests.is_empty() {
            return Err(JoinRefusal::NoRequests);
        }
        let mut keys = Context::new(&SHA256);
        let mut approved = BTreeMap::new();
        for (role, csr_pem) in &request.requests {
            if !claims.roles.contains(role) {
                return Err(JoinRefusal::Role(*role));
            }
            let key = verified_key(csr_pem)?;
            keys.update(role.as_str().as_bytes());
            keys.update(key.der_bytes());
            approved.insert(*role, ApprovedRequest { grant: claims.grant(*role, request), key });
        }
        let (host, keys) = (request.host.clone(), hex::encode(keys.finish()));
        let address = request.address.filter(|_| claims.unlisted_hosts.is_some());
        Ok(VerifiedJoin { claims, host, address, keys, approved })
    }

    fn check_claims(
        &self,
        claims: &JoinClaims,
        request: &JoinRequest,
        now: Timestamp,
    ) -> std::result::Result<(), JoinRefusal> {
        if claims.cluster != self.cluster {
            let (found, wanted) = (claims.cluster.clone(), self.cluster.clone());
            return Err(JoinRefusal::OtherCluster { found, wanted });
        }
        if now >= claims.expires_at() {
            return Err(JoinRefusal::Expired(claims.expires_at()));
        }
        if claims.server != self.server {
            return Err(JoinRefusal::OtherServer(claims.server));
        }
        if claims.unlisted_hosts.is_some() {
            // Only the operator's machine has the inventory to which such hosts are added.
            if self.server != JoinServer::Operator {
                return Err(JoinRefusal::OtherServer(JoinServer::Operator));
            }
            check_host(&request.host)?;
            return request.address.map(drop).ok_or(JoinRefusal::NoAddress);
        }
        if claims.host != request.host {
            let found = request.host.chars().take(64).collect();
            return Err(JoinRefusal::OtherHost { found, wanted: claims.host.clone() });
        }
        Ok(())
    }
}

impl JoinClaims {
    /// The content of the certificate for `role`. A master's CA gets no DNS names or addresses,
    /// since no server uses its certificate. For a host that is not in the inventory, the names and
    /// addresses are added later, from the host's plan.
    fn grant(&self, role: Role, request: &JoinRequest) -> CertificateSpec {
        let grant = CertificateSpec::new(role, &request.host);
        match role == Role::Issuer || self.unlisted_hosts.is_some() {
            true => grant,
            false => CertificateSpec { dns: self.names_for(role), ips: self.ips.clone(), ..grant },
        }
    }

    /// `dns` has the names of the host and those of all its services. A service gets no name of another one.
    fn names_for(&self, role: Role) -> Vec<String> {
        let of_services: Vec<String> =
            self.roles.iter().flat_map(|role| role.names_in_dns(&self.host)).collect();
        let of_host = self.dns.iter().filter(|name| !of_services.contains(name)).cloned();
        let own = role.names_in_dns(&self.host).into_iter().filter(|name| self.dns.contains(name));
        of_host.chain(own).collect()
    }
}
