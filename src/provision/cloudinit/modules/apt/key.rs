//! The signing key of a repository: `key`, or `keyid` and `keyserver`.

use crate::fields::Fields;
use crate::host::HostReader;
use crate::yaml::Value;
use crate::{CloudInitError, Result};
use mesoform_download::Proxies;
use mesoform_openpgp::{dearmored, lookup_url, public_keys, split_keyring};
use url::Url;

/// Keys in this folder are valid for all repositories.
pub const TRUSTED_FOLDER: &str = "/etc/apt/trusted.gpg.d";
const DEFAULT_SERVER: &str = "hkps://keyserver.ubuntu.com";
const FINGERPRINT_DIGITS: usize = 40;

pub enum Key {
    /// A binary keyring.
    Given(Vec<u8>),
    Remote(RemoteKey),
}

pub struct RemoteKey {
    /// The last hex digits of the fingerprint, in upper case.
    id: String,
    /// Tried in this order.
    urls: Vec<Url>,
}

impl Key {
    pub fn read(fields: &mut Fields<'_>) -> Option<Self> {
        let (id, server) = (read_id(fields), fields.text("keyserver"));
        if let Some(text) = fields.text("key") {
            let keyring =
                dearmored(text.as_bytes()).filter(|keyring| split_keyring(keyring).is_some());
            if keyring.is_none() {
                let remedy = "write the whole output of `gpg --export --armor`; for a key at a URL, use keyid and keyserver";
                fields.invalid("key", "is not an OpenPGP public key", remedy);
            }
            return Some(Self::Given(keyring.unwrap_or_default()));
        }
        if id.is_none() && server.is_some() {
            fields.invalid(
                "keyserver",
                "has no effect without keyid",
                "add the key's fingerprint as keyid",
            );
        }
        let id = id?;
        let urls = urls(server.as_deref().unwrap_or(DEFAULT_SERVER).trim(), &id);
        if urls.is_empty() {
            fields.invalid(
                "keyserver",
                "is not a key server",
                "write a host, or a URL with hkp, hkps, http or https",
            );
        }
        Some(Self::Remote(RemoteKey { id, urls }))
    }
}

fn read_id(fields: &mut Fields<'_>) -> Option<String> {
    let text = match &fields.node("keyid")?.value {
        // YAML reads `0xE56151BF` and `01234567` as numbers.
        Value::Int(_, text) => text.clone(),
        _ => fields.text("keyid")?,
    };
    let id: String = text.to_uppercase().trim_start_matches("0X").split_whitespace().collect();
    if ![8, 16, FINGERPRINT_DIGITS].contains(&id.len())
        || !id.chars().all(|c| c.is_ascii_hexdigit())
    {
        fields.invalid(
            "keyid",
            "is not the id of a key",
            "write the 40 hex digits of its fingerprint",
        );
    }
    Some(id)
}

fn urls(server: &str, id: &str) -> Vec<Url> {
    let (scheme, address) = server.split_once("://").unwrap_or(("hkp", server));
    let address = address.trim_end_matches('/');
    let urls = match scheme {
        _ if address.is_empty() => Vec::new(),
        // A URL with a path may be that of the key itself.
        "http" | "https" if address.contains('/') => {
            vec![server.to_owned(), lookup_url(server, id)]
        }
        // HTTPS first, then the port of HKP.
        "hkp" if !address.contains(':') => {
            vec![lookup_url(server, id), lookup_url(&format!("{address}:11371"), id)]
        }
        "hkp" | "hkps" | "http" | "https" => vec![lookup_url(server, id)],
        _ => Vec::new(),
    };
    urls.iter().filter_map(|url| url.parse().ok()).collect()
}

impl RemoteKey {
    /// Tries `apt_proxies` last, since a cache for packages may refuse other requests.
    ///
    /// # Errors
    /// No server has sent the key.
    pub fn download(&self, reader: &dyn HostReader, apt_proxies: &Proxies) -> Result<Vec<u8>> {
        let mut causes = Vec::new();
        let own_proxies = Proxies::of_this_process();
        for proxies in [&own_proxies]
            .into_iter()
            .chain(Some(apt_proxies).filter(|proxies| !proxies.is_empty()))
        {
            for url in &self.urls {
                let body = reader.download(url.as_str(), proxies);
                match body.and_then(|body| self.select(&body, url.scheme() == "https")) {
                    Ok(key) => return Ok(key),
                    Err(cause) => {
                        causes.push(format!("{}: {cause}", url.origin().ascii_serialization()))
                    }
                }
            }
        }
        causes.dedup();
        let cause = format!("it cannot be downloaded ({})", causes.join("; "));
        Err(CloudInitError::host(
            format!("key {}", self.id),
            cause,
            "correct keyid or keyserver, or write the key itself as key",
        ))
    }

    /// Takes this key from a keyring, and no other. Anybody can attach a key to their own as a subkey, so a fingerprint
    /// matches a subkey only in a keyring from a trusted origin.
    ///
    /// # Errors
    /// No key matches, or several do.
    pub fn select(&self, keyring: &[u8], is_trusted: bool) -> Result<Vec<u8>, String> {
        let accepts_subkey = is_trusted || self.id.len() < FINGERPRINT_DIGITS;
        let mut keys =
            split_keyring(dearmored(keyring).as_deref().unwrap_or(keyring)).unwrap_or_default();
        keys.retain(|key| {
            public_keys(key).iter().any(|part| {
                (part.is_primary || accepts_subkey) && part.fingerprint.ends_with(&self.id)
            })
        });
        match <[_; 1]>::try_from(keys) {
            Ok([key]) => Ok(key),
            Err(keys) if keys.is_empty() => {
                Err("the response has no primary key with this id".to_owned())
            }
            Err(_) => Err("several keys have this id".to_owned()),
        }
    }
}
