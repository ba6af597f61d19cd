use crate::Root;
use crate::peer::{cluster_of, peer_in};
use crate::{IdentityError, Peer, Result, Role, files, x509};
use jiff::Timestamp;
use rustls_pki_types::CertificateDer;
use std::net::IpAddr;
use std::path::Path;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

/// Longest chain without the root: a certificate and the CA of a master.
const CHAIN_MAX: usize = 2;

/// The content of a certificate of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertInfo {
    pub cluster: String,
    pub role: Role,
    pub host: String,
    pub dns: Vec<String>,
    pub ips: Vec<IpAddr>,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    /// SHA-256 of the certificate's DER, hex.
    pub fingerprint: String,
}

impl CertInfo {
    /// Reads `cert`, without verifying it.
    ///
    /// # Errors
    /// `cert` is malformed, or contains no identity.
    pub fn of(cert: &CertificateDer<'_>) -> Result<Self> {
        describe(&x509::parse(cert)?, cert)
    }

    pub fn peer(&self) -> Peer {
        Peer { cluster: self.cluster.clone(), role: self.role, host: self.host.clone() }
    }
}

/// Reads the first certificate in `cert_pem`, after verifying that the CA in `ca_pem` has signed it, directly or
/// through the other certificates in `cert_pem`. The caller must check `not_before` and `not_after`.
///
/// # Errors
/// The certificate is malformed, not signed by that CA, or contains no identity.
pub fn inspect(cert_pem: &str, ca_pem: &str) -> Result<CertInfo> {
    let chain = x509::certificates(cert_pem, "the certificate")?;
    let root = x509::first_certificate(ca_pem, "the CA certificate")?;
    verify_chain(&chain, &root)?;
    let leaf = x509::parse(&chain[0])?;
    describe(&leaf, &chain[0])
}

/// Like [`inspect`], but any root in `ca_pem` may have signed the certificate, not only the first one.
pub(crate) fn inspect_trusted(cert_pem: &str, ca_pem: &str) -> Result<CertInfo> {
    let by_other = || Root::all(ca_pem).iter().find_map(|root| inspect(cert_pem, &root.pem).ok());
    inspect(cert_pem, ca_pem).or_else(|error| by_other().ok_or(error))
}

/// Like [`inspect`], but for files.
///
/// # Errors
/// A file cannot be read; see also [`inspect`].
pub fn inspect_file(cert: &Path, ca: &Path) -> Result<CertInfo> {
    inspect(&files::read_text(cert)?, &files::read_text(ca)?)
}

/// The content of a cluster's root certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaInfo {
    pub cluster: String,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    /// SHA-256 of the certificate's DER, hex.
    pub fingerprint: String,
}

/// Reads the root certificate in `ca`.
///
/// # Errors
/// The file cannot be read, or is not a cluster's root certificate.
pub fn inspect_ca_file(ca: &Path) -> Result<CaInfo> {
    let input = ca.display().to_string();
    let der = x509::first_certificate(&files::read_text(ca)?, &input)?;
    let root = x509::parse(&der)?;
    let cluster = cluster_of(&root)
        .ok_or_else(|| IdentityError::malformed(&input, "it is not a mesoform CA"))?;
    Ok(CaInfo {
        cluster,
        not_before: timestamp(root.validity().not_before.timestamp())?,
        not_after: timestamp(root.validity().not_after.timestamp())?,
        fingerprint: x509::fingerprint(&der),
    })
}

fn verify_chain(chain: &[CertificateDer<'_>], root: &CertificateDer<'_>) -> Result<()> {
    if chain.len() > CHAIN_MAX {
        return Err(untrusted("its chain is too long"));
    }
    let issuers = chain.iter().skip(1).chain([root]);
    for (cert, issuer) in chain.iter().zip(issuers) {
        let issuer = x509::parse(issuer)?;
        if !issuer.is_ca() {
            return Err(untrusted("a certificate in its chain is not a CA"));
        }
        x509::parse(cert)?.verify_signature(Some(issuer.public_key())).map_err(untrusted)?;
    }
    Ok(())
}

fn untrusted(cause: impl ToString) -> IdentityError {
    IdentityError::Untrusted { cause: cause.to_string() }
}

fn describe(cert: &X509Certificate<'_>, der: &CertificateDer<'_>) -> Result<CertInfo> {
    let names = x509::alternative_names(cert)?;
    let peer = peer_in(names)?;
    let (dns, ips) = host_names(names);
    Ok(CertInfo {
        cluster: peer.cluster,
        role: peer.role,
        host: peer.host,
        dns,
        ips,
        not_before: timestamp(cert.validity().not_before.timestamp())?,
        not_after: timestamp(cert.validity().not_after.timestamp())?,
        fingerprint: x509::fingerprint(der),
    })
}

fn host_names(names: &[GeneralName<'_>]) -> (Vec<String>, Vec<IpAddr>) {
    let mut dns = Vec::new();
    let mut ips = Vec::new();
    for name in names {
        match name {
            GeneralName::DNSName(name) => dns.push((*name).to_owned()),
            GeneralName::IPAddress(octets) => ips.extend(address(octets)),
            _ => {}
        }
    }
    (dns, ips)
}

fn address(octets: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(octets)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from))
        .ok()
}

fn timestamp(seconds: i64) -> Result<Timestamp> {
    Timestamp::from_second(seconds).map_err(|e| IdentityError::malformed("the certificate", e))
}
