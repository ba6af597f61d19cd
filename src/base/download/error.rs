use rustls::pki_types::pem;
use std::error::Error;
use std::io;
use std::path::PathBuf;

/// Why a client cannot be built.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("{variable} is not a valid URL")]
    Proxy { variable: &'static str },
    #[error("cannot read the {content} in {}: {source}", path.display())]
    Pem { content: &'static str, path: PathBuf, source: pem::Error },
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error("{0}")]
    Build(String),
}

/// Why a request with [`crate::Trust::Host`] has failed. Unlike the message of `error`, the text does not contain the URL, which
/// may have a password.
pub fn cause(error: &reqwest::Error) -> String {
    let cause = match (error.source(), error.status()) {
        (Some(source), _) => mesoform_errors::cause(source),
        (None, Some(status)) => format!("status {status}"),
        (None, None) => "the request failed".to_owned(),
    };
    if !is_certificate_error(error) {
        cause
    } else if rustls_native_certs::load_native_certs().certs.is_empty() {
        format!("this host has no CA certificates: install the package ca-certificates ({cause})")
    } else {
        format!("the host does not trust its certificate ({cause})")
    }
}

/// Whether the client has refused the server's certificate.
pub fn is_certificate_error(error: &reqwest::Error) -> bool {
    mesoform_errors::chain(error).any(is_invalid_certificate)
}

fn is_invalid_certificate(error: &(dyn Error + 'static)) -> bool {
    // The source of an IO error skips the error that it wraps.
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(wrapped) => is_invalid_certificate(wrapped),
        None => matches!(error.downcast_ref(), Some(rustls::Error::InvalidCertificate(_))),
    }
}
