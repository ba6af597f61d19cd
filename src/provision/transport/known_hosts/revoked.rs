//! `RevokedHostKeys`: a list of public keys, or a binary key revocation list (`ssh-keygen -k`).

use std::io::ErrorKind;
use std::path::Path;
use std::process::Stdio;

use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Certificate, PublicKey, PublicKeyOrCertificate};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use super::check::fingerprint;
use super::command::COMMAND_TIMEOUT;
use crate::error::TransportError;
use crate::file_line::FileLine;

/// First bytes of a key revocation list.
const REVOCATION_LIST: &[u8] = b"SSHKRL\n\0";

/// Refuses `host` if `file` revokes the key or certificate that the host presents, or if `file`
/// cannot be read completely. OpenSSH does the same (`sshkey_check_revoked`).
pub(crate) async fn check_revoked(
    file: &Path,
    host: &str,
    presented: &PublicKeyOrCertificate,
) -> Result<(), TransportError> {
    let unreadable = |cause: String| TransportError::SshConfig {
        host: host.to_owned(),
        context: format!("RevokedHostKeys {}", file.display()),
        cause,
    };
    let content = tokio::fs::read(file).await.map_err(|error| match error.kind() {
        ErrorKind::NotFound => unreadable("there is no such file".to_owned()),
        _ => unreadable(error.to_string()),
    })?;
    if !content.starts_with(REVOCATION_LIST) {
        return check_lines(&String::from_utf8_lossy(&content), file, host, presented);
    }
    let at = file.display().to_string();
    let key = presented.public_key();
    let text = key.to_openssh().map_err(|error| unreadable(error.to_string()))?;
    if is_in_revocation_list(file, &text).await.map_err(unreadable)? {
        return Err(revoked_key(host, at, key.key_data()));
    }
    // For a certificate, ssh-keygen also checks the serial number, the key ID and the CA's key.
    if let Some(certificate) = presented.certificate() {
        let text = certificate.to_openssh().map_err(|error| unreadable(error.to_string()))?;
        if is_in_revocation_list(file, &text).await.map_err(unreadable)? {
            return Err(revoked_certificate(host, at, certificate));
        }
    }
    Ok(())
}

/// Compares each line with the host key and with the CA's key, up to the first invalid line.
fn check_lines(
    text: &str,
    file: &Path,
    host: &str,
    presented: &PublicKeyOrCertificate,
) -> Result<(), TransportError> {
    let key = presented.public_key();
    for (index, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let at = FileLine { file: file.to_path_buf(), line: index + 1 };
        let Some(revoked) = parse_key(line) else {
            return Err(TransportError::InvalidRevokedKey { host: host.to_owned(), at });
        };
        if revoked == *key.key_data() {
            return Err(revoked_key(host, at.to_string(), &revoked));
        }
        if let Some(certificate) = presented.certificate()
            && revoked == *certificate.signature_key()
        {
            return Err(revoked_certificate(host, at.to_string(), certificate));
        }
    }
    Ok(())
}

/// Reads a public key. A certificate stands for the key that it certifies.
fn parse_key(line: &str) -> Option<KeyData> {
    let mut fields = line.split([' ', '\t']).filter(|field| !field.is_empty());
    let text = format!("{} {}", fields.next()?, fields.next()?);
    match PublicKey::from_openssh(&text) {
        Ok(key) => Some(key.key_data().clone()),
        Err(_) => Some(Certificate::from_openssh(&text).ok()?.public_key().clone()),
    }
}

/// Runs `ssh-keygen -Q`, which exits with code 1 if `key` is revoked. `key` is a public key or a
/// certificate.
async fn is_in_revocation_list(file: &Path, key: &str) -> Result<bool, String> {
    let run_keygen = async {
        let mut process = Command::new("ssh-keygen");
        process.arg("-Qf").arg(file).arg("/dev/stdin").kill_on_drop(true);
        process.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut process = process.spawn()?;
        if let Some(mut stdin) = process.stdin.take() {
            stdin.write_all(format!("{key}\n").as_bytes()).await?;
        }
        process.wait().await
    };
    let result = tokio::time::timeout(COMMAND_TIMEOUT, run_keygen).await;
    let status = result.map_err(|_| "ssh-keygen does not answer".to_owned())?;
    let status = status.map_err(|error| format!("ssh-keygen: {error}"))?;
    match status.code() {
        Some(0) => Ok(false),
        Some(1) => Ok(true),
        _ => Err(format!("ssh-keygen: {status}")),
    }
}

/// The error for a host key that is revoked at `at`.
pub(crate) fn revoked_key(host: &str, at: String, key: &KeyData) -> TransportError {
    TransportError::HostKeyRevoked { host: host.to_owned(), at, fingerprint: fingerprint(key) }
}

/// The error for a host certificate if the certificate or its CA is revoked at `at`.
pub(crate) fn revoked_certificate(
    host: &str,
    at: String,
    certificate: &Certificate,
) -> TransportError {
    let authority = fingerprint(certificate.signature_key());
    TransportError::HostCertificateRevoked { host: host.to_owned(), at, authority }
}
