//! The variables for HTTPS at the load balancer: the operator's certificates, and ACME.

use super::paths::{NamedFile, resolve_path};
use super::reader::Reader;
use mesoform_identity::Secret;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

pub(super) const CERTIFICATES: &str = "mesoform_balancer_certificates";
const HTTPS_PORT: &str = "mesoform_balancer_https_port";
pub(super) const ACME: &str = "mesoform_acme";
const ACME_EMAIL: &str = "mesoform_acme_email";
const ACME_CA: &str = "mesoform_acme_ca_file";
const EAB_KEY_ID: &str = "mesoform_acme_eab_key_id";
const EAB_KEY_FILE: &str = "mesoform_acme_eab_key_file";
const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
const LETS_ENCRYPT_STAGING: &str = "https://acme-staging-v02.api.letsencrypt.org/directory";
const MAX_FILES: usize = 1000;
const MAX_FILE_SIZE: u64 = 1 << 20;
/// Enough for `live/NAME/privkey.pem` of certbot.
const MAX_DEPTH: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BalancerTls {
    pub port: u16,
    /// All of the operator's certificates, with their keys.
    pub bundle: Option<Secret>,
    pub acme: Option<AcmeOptions>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcmeOptions {
    pub directory: String,
    pub email: Option<String>,
    /// The content of the CA's file.
    pub ca: Option<String>,
    /// The id and the HMAC key of an account at the CA.
    pub external_account: Option<(String, Secret)>,
}

/// Paths may be relative to `folder`, the inventory's folder.
pub(super) fn read(reader: &mut Reader, folder: &Path) -> Option<BalancerTls> {
    let errors_before = reader.spec_errors.errors.len();
    let mut tls =
        BalancerTls { port: 443, bundle: bundle(reader, folder), acme: acme(reader, folder) };
    reader.port(HTTPS_PORT, &mut tls.port);
    let is_on = tls.bundle.is_some() || tls.acme.is_some();
    if !is_on && reader.spec_errors.errors.len() == errors_before {
        report_unused(reader, HTTPS_PORT, &format!("{CERTIFICATES} or {ACME}"));
    }
    is_on.then_some(tls)
}

pub(super) fn report_unused(reader: &mut Reader, name: &str, needed: &str) {
    if let Some(var) = reader.get(name) {
        let cause = format!("{name} has no effect without {needed}");
        reader.spec_errors.add(&var.origin, cause, format!("remove it, or set {needed}"));
    }
}

fn acme(reader: &mut Reader, folder: &Path) -> Option<AcmeOptions> {
    let Some(var) = reader.get(ACME) else {
        for name in [ACME_EMAIL, ACME_CA, EAB_KEY_ID, EAB_KEY_FILE] {
            report_unused(reader, name, ACME);
        }
        return None;
    };
    let directory = match var.as_text().as_deref() {
        _ if var.as_bool() == Some(false) => return None,
        Some("letsencrypt") => LETS_ENCRYPT.to_owned(),
        Some("letsencrypt-staging") => LETS_ENCRYPT_STAGING.to_owned(),
        Some(url) if url.strip_prefix("https://").is_some_and(is_one_word) => url.to_owned(),
        _ => {
            let wanted = "letsencrypt, letsencrypt-staging, the https:// URL of a directory, or no";
            reader.report_invalid(ACME, var, wanted);
            return None;
        }
    };
    let email = reader.get(ACME_EMAIL).and_then(|var| {
        let email = var.as_text().filter(|text| is_one_word(text) && text.contains('@'));
        if email.is_none() {
            reader.report_invalid(ACME_EMAIL, var, "an e-mail address");
        }
        email
    });
    let ca = reader.get(ACME_CA).and_then(|var| {
        let file = NamedFile::new(&var.as_text().unwrap_or_default(), folder, &var.origin);
        let text = file.read_text(reader.spec_errors)?;
        if !text.contains("BEGIN CERTIFICATE") || text.contains("PRIVATE KEY") {
            reader.report_invalid(ACME_CA, var, "a PEM file with certificates, and without keys");
        }
        Some(text.trim_start_matches('\u{feff}').to_owned())
    });
    Some(AcmeOptions { directory, email, ca, external_account: external_account(reader, folder) })
}

fn external_account(reader: &mut Reader, folder: &Path) -> Option<(String, Secret)> {
    let (Some(id), Some(file)) = (reader.get(EAB_KEY_ID), reader.get(EAB_KEY_FILE)) else {
        report_unused(reader, EAB_KEY_ID, EAB_KEY_FILE);
        report_unused(reader, EAB_KEY_FILE, EAB_KEY_ID);
        return None;
    };
    let key_id = id.as_text().filter(|text| is_one_word(text));
    if key_id.is_none() {
        reader.report_invalid(EAB_KEY_ID, id, "the id of the key, as the CA shows it");
    }
    let named = NamedFile::new(&file.as_text().unwrap_or_default(), folder, &file.origin);
    let text = named.read_key(reader.spec_errors)?;
    // Some CAs show the key in standard base64.
    let key = text.expose().trim_start_matches('\u{feff}').trim().trim_end_matches('=');
    let key = key.replace('+', "-").replace('/', "_");
    if key.len() < 2
        || !key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    {
        reader.report_invalid(EAB_KEY_FILE, file, "a file with only the HMAC key, in base64url");
    }
    Some((key_id?, Secret::new(key)))
}

fn is_one_word(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic())
}

fn bundle(reader: &mut Reader, folder: &Path) -> Option<Secret> {
    let var = reader.get(CERTIFICATES)?;
    let wanted = "a folder with the PEM files of certificates and keys, or one such file";
    let Some(text) = var.as_text().filter(|text| !text.trim().is_empty()) else {
        reader.report_invalid(CERTIFICATES, var, wanted);
        return None;
    };
    let mut found = PemFiles::default();
    found.add(&resolve_path(text.trim(), folder), 0);
    let texts: Vec<&str> = found.files.iter().map(|(_, text)| text.expose()).collect();
    let (certificates, errors) = mesoform_tlscert::pair(&texts);
    let describe =
        |(index, error): (usize, _)| format!("{}: {error}", found.files[index].0.display());
    let errors: Vec<String> =
        found.errors.iter().cloned().chain(errors.into_iter().map(describe)).collect();
    if errors.is_empty() && certificates.is_empty() {
        reader.report_invalid(CERTIFICATES, var, wanted);
    }
    errors.into_iter().for_each(|error| reader.spec_errors.add(&var.origin, error, ""));
    (!certificates.is_empty()).then(|| mesoform_tlscert::to_bundle(&certificates))
}

#[derive(Default)]
struct PemFiles {
    files: Vec<(PathBuf, Secret)>,
    errors: Vec<String>,
}

impl PemFiles {
    fn add(&mut self, path: &Path, depth: usize) {
        if let Err(error) = self.try_add(path, depth) {
            self.errors.push(format!("{}: {error}", path.display()));
        }
    }

    /// Reads a file, or the files in a folder that are not hidden.
    fn try_add(&mut self, path: &Path, depth: usize) -> io::Result<()> {
        let metadata = path.metadata()?;
        if metadata.is_dir() && depth < MAX_DEPTH {
            let entries = fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
            let mut names: Vec<_> = entries.iter().map(fs::DirEntry::file_name).collect();
            names.retain(|name| !name.as_encoded_bytes().starts_with(b"."));
            names.sort();
            if self.files.len() + names.len() > MAX_FILES {
                return Err(io::Error::other(format!("there are more than {MAX_FILES} files")));
            }
            names.iter().for_each(|name| self.add(&path.join(name), depth + 1));
        } else if metadata.is_file() && metadata.len() <= MAX_FILE_SIZE {
            // PEM is ASCII, so this also reads UTF-16, and drops a byte order mark.
            let ascii = fs::read(path)?.into_iter().filter(|byte| (1..128).contains(byte));
            let text = Secret::new(ascii.map(char::from).collect::<String>());
            let is_exposed = text.expose().contains("PRIVATE KEY") && metadata.mode() & 0o077 != 0;
            self.files.push((path.to_owned(), text));
            if is_exposed {
                return Err(io::Error::other(
                    "other users can read this key; run `chmod 600` on it",
                ));
            }
        }
        Ok(())
    }
}
