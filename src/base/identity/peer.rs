use crate::{IdentityError, Result, Role, x509};
use rustls_pki_types::CertificateDer;
use std::fmt;
use std::str::FromStr;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

const SCHEME: &str = "mesoform://";
/// The common name of a cluster's root CA is this prefix followed by the cluster's name.
pub(crate) const CA_NAME_PREFIX: &str = "mesoform ";

/// The identity in the URI of a certificate: `mesoform://<cluster>/<role>/<host>`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Peer {
    pub cluster: String,
    pub role: Role,
    pub host: String,
}

/// Reads the identity in `cert`, without verifying the certificate.
///
/// # Errors
/// `cert` is malformed, or does not contain exactly one identity.
pub fn peer_of(cert: &CertificateDer<'_>) -> Result<Peer> {
    let parsed_cert = x509::parse(cert)?;
    peer_in(x509::alternative_names(&parsed_cert)?)
}

/// Reads the identity among the names of a certificate.
pub(crate) fn peer_in(names: &[GeneralName<'_>]) -> Result<Peer> {
    let mut uris = names.iter().filter_map(|name| match name {
        GeneralName::URI(uri) if uri.starts_with(SCHEME) => Some(*uri),
        _ => None,
    });
    match (uris.next(), uris.next()) {
        (Some(uri), None) => uri.parse(),
        (None, _) => Err(no_identity("it has no mesoform:// name")),
        (Some(_), Some(_)) => Err(no_identity("it has several mesoform:// names")),
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/{}/{}", self.cluster, self.role, self.host)
    }
}

impl FromStr for Peer {
    type Err = IdentityError;

    fn from_str(uri: &str) -> Result<Self> {
        let rest = uri.strip_prefix(SCHEME).ok_or_else(|| no_identity("not a mesoform:// name"))?;
        let parts: Vec<&str> = rest.split('/').collect();
        let &[cluster, role, host] = parts.as_slice() else {
            return Err(no_identity("its mesoform:// name is not <cluster>/<role>/<host>"));
        };
        check_cluster(cluster)?;
        check_host(host)?;
        Ok(Self { cluster: cluster.to_owned(), role: role.parse()?, host: host.to_owned() })
    }
}

fn no_identity(cause: &str) -> IdentityError {
    IdentityError::NoIdentity { cause: cause.to_owned() }
}

/// Reads the cluster's name from a root certificate.
pub(crate) fn cluster_of(root: &X509Certificate<'_>) -> Option<String> {
    let name = root.subject().iter_common_name().next()?.as_str().ok()?;
    let cluster = name.strip_prefix(CA_NAME_PREFIX)?;
    check_cluster(cluster).ok().map(|()| cluster.to_owned())
}

/// The cluster's name must be a valid domain name, since it is the host in the certificates' URIs. Other TLS
/// libraries, such as that of `etcdctl`, reject a URI with an invalid host.
pub(crate) fn check_cluster(name: &str) -> Result<()> {
    check("cluster name", name, 63, "")
}

/// A host name may also contain `:`, since a host may be named by an IPv6 address.
pub(crate) fn check_host(name: &str) -> Result<()> {
    check("host name", name, 253, ":")
}

/// Error messages truncate an invalid name to this length.
const MAX_SHOWN_CHARS: usize = 64;

/// Checks a name with at most `max` characters: letters, digits, `.`, `_`, `-`, and `additional_chars`. It must not
/// begin or end with `.`, `_` or `-`.
fn check(kind: &'static str, value: &str, max: usize, additional_chars: &str) -> Result<()> {
    let is_allowed_at_ends = |c: char| c.is_ascii_alphanumeric() || additional_chars.contains(c);
    let is_allowed = |c: char| is_allowed_at_ends(c) || "._-".contains(c);
    let is_valid = !value.is_empty()
        && value.len() <= max
        && value.chars().all(is_allowed)
        && value.starts_with(is_allowed_at_ends)
        && value.ends_with(is_allowed_at_ends)
        && !value.contains("..");
    // The name may come from an attacker, so it is shortened and escaped for logs.
    let printable_name =
        || value.chars().take(MAX_SHOWN_CHARS).collect::<String>().escape_debug().to_string();
    is_valid.then_some(()).ok_or_else(|| IdentityError::Name { kind, value: printable_name(), max })
}
