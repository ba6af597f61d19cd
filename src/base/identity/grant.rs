use crate::peer::{check_cluster, check_host};
use crate::{IdentityError, Peer, Result, Role};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, KeyUsagePurpose,
    PublicKey, SanType, SerialNumber, string::Ia5String,
};
use ring::rand::{SecureRandom, SystemRandom};
use std::net::IpAddr;
use std::time::{Duration, SystemTime};

/// The default lifetime of a certificate.
pub const LIFETIME: Duration = Duration::from_secs(90 * 24 * 3600);
/// `mesoform up` renews a certificate this long before it expires.
pub const RENEW_BEFORE: Duration = Duration::from_secs(30 * 24 * 3600);
/// The lifetime of a master's intermediate CA ([`Role::Issuer`]).
pub const ISSUER_LIFETIME: Duration = Duration::from_secs(365 * 24 * 3600);
/// `mesoform up` renews a master's CA this long before it expires.
pub const ISSUER_RENEW_BEFORE: Duration = Duration::from_secs(180 * 24 * 3600);
/// A certificate's `not_before` is backdated by this much, to allow for clock skew between hosts.
pub const BACKDATE: Duration = Duration::from_secs(5 * 60);

/// The length limit for common names in RFC 5280. A longer name is truncated, but the certificate's
/// URI contains the complete name.
const COMMON_NAME_MAX: usize = 64;
const DNS_NAME_MAX: usize = 253;

/// The content of a certificate that a CA is to sign, except for the public key. Fields and
/// variables of this type are named `grant`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateSpec {
    pub role: Role,
    pub host: String,
    /// The host's DNS names. `localhost` is not added automatically.
    pub dns: Vec<String>,
    /// The host's addresses. 127.0.0.1 is not added automatically.
    pub ips: Vec<IpAddr>,
    pub lifetime: Duration,
}

impl CertificateSpec {
    /// A spec without DNS names or addresses, with the role's default lifetime.
    pub fn new(role: Role, host: impl Into<String>) -> Self {
        let lifetime = if role == Role::Issuer { ISSUER_LIFETIME } else { LIFETIME };
        Self { role, host: host.into(), dns: Vec::new(), ips: Vec::new(), lifetime }
    }

    /// The parameters of the certificate, which expires no later than `end`.
    pub(crate) fn params(&self, cluster: &str, end: SystemTime) -> Result<CertificateParams> {
        self.params_at(SystemTime::now(), cluster, end)
    }

    /// Like [`Self::params`], but takes the current time as a parameter.
    pub(crate) fn params_at(
        &self,
        now: SystemTime,
        cluster: &str,
        end: SystemTime,
    ) -> Result<CertificateParams> {
        check_cluster(cluster)?;
        check_host(&self.host)?;
        let mut params = CertificateParams::default();
        let name = format!("{}@{}", self.role, self.host);
        params.distinguished_name.push(DnType::CommonName, truncate_common_name(name));
        params.subject_alt_names = self.names(cluster)?;
        (params.is_ca, params.key_usages) = match self.role {
            // A master's CA may sign certificates of services, but no other CA. It has no name constraints,
            // since TLS libraries do not support them for URIs.
            Role::Issuer => {
                (IsCa::Ca(BasicConstraints::Constrained(0)), vec![KeyUsagePurpose::KeyCertSign])
            }
            _ => (IsCa::ExplicitNoCa, vec![KeyUsagePurpose::DigitalSignature]),
        };
        params.extended_key_usages = usages(self.role);
        params.serial_number = Some(random_serial()?);
        params.use_authority_key_identifier_extension = true;
        params.not_before = (now - BACKDATE).into();
        params.not_after = now.checked_add(self.lifetime).unwrap_or(end).min(end).into();
        Ok(params)
    }

    fn names(&self, cluster: &str) -> Result<Vec<SanType>> {
        let cluster = cluster.to_owned();
        let peer = Peer { cluster, role: self.role, host: self.host.clone() };
        let mut names = vec![SanType::URI(ascii(peer.to_string())?)];
        for dns in &self.dns {
            names.push(SanType::DnsName(ascii(dns.clone())?));
        }
        names.extend(self.ips.iter().copied().map(SanType::IpAddress));
        Ok(names)
    }
}

fn usages(role: Role) -> Vec<ExtendedKeyUsagePurpose> {
    match role {
        Role::Operator => vec![ExtendedKeyUsagePurpose::ClientAuth],
        Role::Enroller => vec![ExtendedKeyUsagePurpose::ServerAuth],
        _ => vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth],
    }
}

/// A positive serial number of 16 bytes, with 126 random bits.
pub(crate) fn random_serial() -> Result<SerialNumber> {
    let mut bytes = [0; 16];
    SystemRandom::new().fill(&mut bytes).map_err(IdentityError::creation_failed)?;
    bytes[0] = (bytes[0] & 0x7f) | 0x40;
    Ok(SerialNumber::from_slice(&bytes))
}

/// A certificate request that was checked and may be signed.
#[derive(Debug)]
pub struct ApprovedRequest {
    pub grant: CertificateSpec,
    pub(crate) key: PublicKey,
}

fn ascii(name: String) -> Result<Ia5String> {
    let fail = || IdentityError::Name { kind: "DNS name", value: name.clone(), max: DNS_NAME_MAX };
    if name.is_empty() || name.len() > DNS_NAME_MAX {
        return Err(fail());
    }
    Ia5String::try_from(name.as_str()).map_err(|_| fail())
}

/// `name` must be ASCII, as checked host names are: `truncate` panics unless it cuts at a character boundary.
fn truncate_common_name(mut name: String) -> String {
    name.truncate(COMMON_NAME_MAX);
    name
}
