//! Functions for reading certificates.

use crate::{IdentityError, Result};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer;

/// All certificates in `pem`, at least one. Errors begin with `input`, the path or the kind of this text.
pub(crate) fn certificates(pem: &str, input: &str) -> Result<Vec<CertificateDer<'static>>> {
    let found = CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<std::result::Result<Vec<_>, _>>()
        .map_err(|e| IdentityError::malformed(input, e))?;
    if found.is_empty() {
        return Err(IdentityError::malformed(input, "it contains no PEM certificate"));
    }
    Ok(found)
}

/// Like [`certificates`], but returns only the first one.
pub(crate) fn first_certificate(pem: &str, input: &str) -> Result<CertificateDer<'static>> {
    certificates(pem, input).map(|mut found| found.remove(0))
}

pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>> {
    match X509Certificate::from_der(der.as_ref()) {
        Ok(([], cert)) => Ok(cert),
        Ok(_) => Err(IdentityError::malformed("the certificate", "it has trailing data")),
        Err(e) => Err(IdentityError::malformed("the certificate", e)),
    }
}

/// The subject alternative names, which may be empty.
pub(crate) fn alternative_names<'a, 'b>(
    cert: &'a X509Certificate<'b>,
) -> Result<&'a [GeneralName<'b>]> {
    let mut found: &[GeneralName<'b>] = &[];
    for extension in cert.extensions() {
        if let ParsedExtension::SubjectAlternativeName(names) = extension.parsed_extension() {
            if !found.is_empty() {
                return Err(IdentityError::malformed(
                    "the certificate",
                    "it has two lists of names",
                ));
            }
            found = &names.general_names;
        }
    }
    Ok(found)
}

/// SHA-256 of the certificate, in hexadecimal.
pub(crate) fn fingerprint(der: &CertificateDer<'_>) -> String {
    hex::encode(ring::digest::digest(&ring::digest::SHA256, der.as_ref()))
}
