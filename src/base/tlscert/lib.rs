//! Reads the certificates that the load balancer shows to the public, from PEM files as users have
//! them. The certificates of the cluster's own services are in `identity`.

use jiff::Timestamp;
use mesoform_secret::Secret;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SigningKey};
use std::sync::Arc;
use thiserror::Error;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};

/// A private key with its certificate chain.
#[derive(Debug, Clone)]
pub struct ServerCertificate {
    /// In lower case; may begin with `*.`.
    pub names: Vec<String>,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    pub key: Arc<CertifiedKey>,
    /// The key and then the chain, without empty lines.
    pub pem: Secret,
}

/// What is wrong with a file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CertificateError {
    #[error("its private key is encrypted; decrypt it with `openssl pkey`")]
    EncryptedKey,
    #[error(
        "its private key is damaged, or neither RSA of 2048 to 4096 bits, P-256, P-384 nor Ed25519"
    )]
    BadKey,
    #[error("its certificate is damaged")]
    BadCertificate,
    #[error("its certificate has no domain")]
    NoName,
    #[error("no certificate belongs to its private key")]
    NoCertificate,
    #[error("no private key belongs to its certificate")]
    NoKey,
}

impl ServerCertificate {
    /// Reads a text with one key and its chain.
    ///
    /// # Errors
    /// A part is missing or damaged, or the key does not belong to the first certificate.
    pub fn parse(pem: &str) -> Result<Self, CertificateError> {
        let (mut certificates, errors) = pair(&[pem]);
        let error = errors.into_iter().next().map_or(CertificateError::NoKey, |(_, error)| error);
        certificates.pop().ok_or(error)
    }
}

/// Finds the chain for each key in `files`, whatever their names are. Of several, it takes the one
/// that expires last, and then the longest. Also returns the errors, each with the index of its
/// file. Files without a key or a server's certificate are ignored.
pub fn pair(files: &[&str]) -> (Vec<ServerCertificate>, Vec<(usize, CertificateError)>) {
    let (mut keys, mut chains, mut errors) = (Vec::new(), Vec::new(), Vec::new());
    for (index, text) in files.iter().enumerate() {
        match Key::read(text).and_then(|key| Ok((key, Chain::read(text)?))) {
            Ok((key, chain)) => {
                keys.extend(key.map(|key| (index, key)));
                chains.extend(chain.map(|chain| (index, chain)));
            }
            Err(error) => errors.push((index, error)),
        }
    }
    let mut certificates = Vec::new();
    for (index, key) in &keys {
        let own = chains.iter().map(|(_, chain)| chain).filter(|chain| chain.belongs_to(key));
        let best = own.max_by_key(|chain| (chain.not_after, chain.certificates.len()));
        match best.ok_or(CertificateError::NoCertificate).and_then(|chain| chain.with(key)) {
            Ok(certificate) => certificates.push(certificate),
            Err(error) => errors.push((*index, error)),
        }
    }
    for (index, chain) in chains.iter().filter(|(_, chain)| !chain.is_ca) {
        if !keys.iter().any(|(_, key)| chain.belongs_to(key)) {
            errors.push((*index, CertificateError::NoKey));
        }
    }
    (certificates, errors)
}

/// Writes certificates as one text, with an empty line after each.
pub fn to_bundle(certificates: &[ServerCertificate]) -> Secret {
    let parts = certificates.iter().flat_map(|certificate| [certificate.pem.expose(), "\n"]);
    Secret::new(parts.collect::<String>())
}

/// Reads the result of [`to_bundle`].
///
/// # Errors
/// See [`ServerCertificate::parse`].
pub fn parse_bundle(text: &str) -> Result<Vec<ServerCertificate>, CertificateError> {
    text.trim().split("\n\n").map(ServerCertificate::parse).collect()
}

/// The PEM sections whose label ends with `label`, with plain line ends.
fn sections(text: &str, label: &str) -> Vec<String> {
    let sections = text.split("-----BEGIN ").skip(1);
    let has_label =
        |section: &&str| section.split("-----").next().is_some_and(|own| own.ends_with(label));
    let normalize = |section: &str| {
        let mut pem = String::from("-----BEGIN ");
        for line in section.lines().map(str::trim).filter(|line| !line.is_empty()) {
            pem.extend([line, "\n"]);
            if line.starts_with("-----END ") {
                break;
            }
        }
        pem
    };
    sections.filter(has_label).map(normalize).collect()
}

struct Key {
    signer: Arc<dyn SigningKey>,
    pem: Secret,
}

impl Key {
    fn read(text: &str) -> Result<Option<Self>, CertificateError> {
        let Some(pem) = sections(text, "PRIVATE KEY").pop().map(Secret::new) else {
            return Ok(None);
        };
        if pem.expose().contains("ENCRYPTED") {
            return Err(CertificateError::EncryptedKey);
        }
        let der = PrivateKeyDer::from_pem_slice(pem.expose().as_bytes()).ok();
        let signer = der.and_then(|der| rustls::crypto::ring::sign::any_supported_type(&der).ok());
        Ok(Some(Self { signer: signer.ok_or(CertificateError::BadKey)?, pem }))
    }
}

/// The certificates of a file. The other fields describe the first one.
struct Chain {
    certificates: Vec<CertificateDer<'static>>,
    pem: String,
    public_key: Vec<u8>,
    names: Vec<String>,
    not_before: Timestamp,
    not_after: Timestamp,
    is_ca: bool,
}

impl Chain {
    fn read(text: &str) -> Result<Option<Self>, CertificateError> {
        let pem = sections(text, "CERTIFICATE").concat();
        if pem.is_empty() {
            return Ok(None);
        }
        Self::parse(pem).map(Some).ok_or(CertificateError::BadCertificate)
    }

    fn parse(pem: String) -> Option<Self> {
        let certificates = CertificateDer::pem_slice_iter(pem.as_bytes());
        let certificates: Vec<_> = certificates.collect::<Result<_, _>>().ok()?;
        let (_, first) = X509Certificate::from_der(certificates.first()?).ok()?;
        Some(Self {
            public_key: first.public_key().raw.to_vec(),
            names: host_names(&first),
            not_before: Timestamp::from_second(first.validity().not_before.timestamp()).ok()?,
            not_after: Timestamp::from_second(first.validity().not_after.timestamp()).ok()?,
            is_ca: first.is_ca(),
            certificates: certificates.clone(),
            pem,
        })
    }

    fn belongs_to(&self, key: &Key) -> bool {
        key.signer.public_key().is_some_and(|public_key| *public_key == *self.public_key)
    }

    fn with(&self, key: &Key) -> Result<ServerCertificate, CertificateError> {
        if self.names.is_empty() {
            return Err(CertificateError::NoName);
        }
        Ok(ServerCertificate {
            names: self.names.clone(),
            not_before: self.not_before,
            not_after: self.not_after,
            key: Arc::new(CertifiedKey::new(self.certificates.clone(), key.signer.clone())),
            pem: Secret::new(format!("{}{}", key.pem.expose(), self.pem)),
        })
    }
}

/// The DNS names of a certificate, or else its common name.
fn host_names(certificate: &X509Certificate) -> Vec<String> {
    let extension = certificate.subject_alternative_name().ok().flatten();
    let alternatives = extension.iter().flat_map(|extension| &extension.value.general_names);
    let mut names: Vec<&str> = alternatives
        .filter_map(|name| if let GeneralName::DNSName(name) = name { Some(*name) } else { None })
        .collect();
    if names.is_empty() {
        names
            .extend(certificate.subject().iter_common_name().filter_map(|name| name.as_str().ok()));
    }
    names.into_iter().map(str::to_ascii_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A key and its certificate.
    fn generate(name: &str) -> (String, String) {
        let generated = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
        (generated.signing_key.serialize_pem(), generated.cert.pem())
    }

    #[test]
    fn keys_find_their_longest_chain_in_any_file() {
        let [(key_a, cert_a), (key_b, cert_b)] = ["A.example", "*.b.example"].map(generate);
        let full_chain = format!("{cert_a}\n{cert_b}");
        let from_windows = format!("\u{feff}{cert_b}comment\n\n{key_b}").replace('\n', "\r\n");
        let (paired, errors) = pair(&[&full_chain, "README", &from_windows, &cert_a, &key_a]);
        assert_eq!(errors, []);
        let read_back = parse_bundle(to_bundle(&paired).expose()).unwrap();
        let found: Vec<_> =
            read_back.iter().map(|c| (c.names[0].as_str(), c.key.cert.len())).collect();
        assert_eq!(found, [("*.b.example", 1), ("a.example", 2)]);
    }

    #[test]
    fn all_errors_are_reported() {
        use CertificateError::*;
        let [(key, _), (_, cert)] = ["a.example", "b.example"].map(generate);
        let encrypted = key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
        let (_, errors) = pair(&[&key, &cert, &encrypted, &cert[..200], &key[..100]]);
        assert_eq!(
            errors,
            [(2, EncryptedKey), (3, BadCertificate), (4, BadKey), (0, NoCertificate), (1, NoKey)]
        );
    }

    proptest! {
        #[test]
        fn arbitrary_sections_are_an_error(
            text in "(-----(BEGIN|END) (CERTIFICATE|PRIVATE KEY)-----|\n|MIIB|\\PC{0,4}){0,12}",
        ) {
            prop_assert!(parse_bundle(&text).is_err());
        }
    }
}
