use crate::error::Result;
use crate::http::Request;
use crate::system::{Attributes, Mode};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System, sha1_hex};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Adds or removes a key that apt trusts. New versions of Debian have no `apt-key`, so this module
/// writes the key to a file in `/etc/apt/trusted.gpg.d`.
pub struct AptKey;

const FOLDER: &str = "/etc/apt/trusted.gpg.d";
const TIMEOUT: Duration = Duration::from_secs(30);

/// Tags of packets in OpenPGP files.
const PRIMARY_KEY: u8 = 6;
const SUBKEY: u8 = 14;

impl Module for AptKey {
    fn names(&self) -> &'static [&'static str] {
        &["apt_key"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("id"),
            Argument::text("url"),
            Argument::text("data"),
            Argument::path("file"),
            Argument::text("keyserver"),
            Argument::path("keyring"),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::flag("validate_certs").default("yes"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let id = arguments.text("id").map(|id| hex_digits(&id)).transpose()?;
        let keyring = arguments.path("keyring");
        let find = |id: &str, system: &System| files_with_key(id, keyring.as_deref(), system);
        let existing = id.as_ref().map(|id| find(id, system)).transpose()?.unwrap_or_default();
        let outcome = Outcome::new(false).with("key_id", id.clone()).with("before", existing.len());
        if arguments.value("state") == "absent" {
            if id.is_none() {
                return Err(ModuleError::new("id is required to remove a key"));
            }
            for path in &existing {
                let key = system.read(path)?.unwrap_or_default();
                if public_keys(&key).iter().filter(|key| key.is_primary).count() > 1 {
                    let message =
                        format!("{} has other keys, too; remove it yourself", path.display());
                    return Err(ModuleError::new(message));
                }
                system.remove(path)?;
            }
            return Ok(Outcome { changed: !existing.is_empty(), ..outcome });
        }
        if !existing.is_empty() {
            return Ok(outcome);
        }
        if system.check && id.is_some() {
            return Ok(Outcome { changed: true, ..outcome });
        }
        let key = load_key(arguments, id.as_deref(), system)?;
        let found = fingerprints(&key);
        if let Some(id) = &id
            && !found.iter().any(|fingerprint| fingerprint.ends_with(id.as_str()))
        {
            let message = format!("key does not seem to have been added: its id is not {id}");
            return Err(ModuleError::new(message).with("fingerprints", found));
        }
        let Some(first) = found.first() else {
            return Err(ModuleError::new("the key cannot be read"));
        };
        // If the task has no `id`, the search for an existing key was skipped above. Search by the
        // fingerprint of the loaded key.
        if !find(first, system)?.is_empty() {
            return Ok(outcome);
        }
        let name = format!("{first}.{}", if is_armored(&key) { "asc" } else { "gpg" });
        let (path, key) = match keyring {
            // A binary keyring can hold several keys, so the new one is added.
            Some(path) if path.extension().is_none_or(|extension| extension != "asc") => {
                let existing = system.read(&path)?.unwrap_or_default();
                let to_binary = |key: Vec<u8>| dearmored(&key).unwrap_or(key);
                (path, [to_binary(existing), to_binary(key)].concat())
            }
            // A keyring in text format can hold several blocks.
            Some(path) => {
                let mut content = system.read(&path)?.unwrap_or_default();
                if content.last().is_some_and(|last| *last != b'\n') {
                    content.push(b'\n');
                }
                content.extend(key);
                (path, content)
            }
            None => (PathBuf::from(FOLDER).join(name), key),
        };
        system.make_folders(path.parent().unwrap_or(Path::new("/")), &Attributes::default())?;
        let attributes = Attributes { mode: Some(Mode::Exact(0o644)), ..Attributes::default() };
        let write_result = system.write(&path, &key, &attributes)?;
        Ok(Outcome { changed: write_result.changed, ..outcome }.with("fp", first.clone()))
    }
}

/// Normalizes a key id to upper-case hex without `0x`.
fn hex_digits(id: &str) -> Result<String> {
    let digits: String = id.trim().chars().filter(|c| !c.is_whitespace()).collect();
    let digits = digits.to_uppercase();
    let digits = digits.strip_prefix("0X").unwrap_or(&digits);
    match digits.chars().all(|c| c.is_ascii_hexdigit()) && digits.len() >= 8 {
        true => Ok(digits.to_owned()),
        false => Err(ModuleError::new(format!("Invalid key_id: {id}"))),
    }
}

/// Finds the files with a key whose fingerprint ends with `id`. Searches `keyring` if given, else all trusted files.
fn files_with_key(id: &str, keyring: Option<&Path>, system: &System) -> Result<Vec<PathBuf>> {
    let folder = Path::new(FOLDER);
    let files = match keyring {
        Some(keyring) => vec![keyring.to_owned()],
        None if !folder.is_dir() => Vec::new(),
        None => system.names(folder)?.iter().map(|name| folder.join(name)).collect(),
    };
    let mut found = Vec::new();
    for path in files {
        let key = system.read(&path)?.unwrap_or_default();
        if fingerprints(&key).iter().any(|fingerprint| fingerprint.ends_with(id)) {
            found.push(path);
        }
    }
    Ok(found)
}

/// The key from the task, a file, a URL or a key server.
fn load_key(arguments: &Arguments, id: Option<&str>, system: &System) -> Result<Vec<u8>> {
    if let Some(data) = arguments.text("data") {
        return Ok(data.into_bytes());
    }
    if let Some(file) = arguments.path("file") {
        let missing = || ModuleError::new(format!("{} does not exist", file.display()));
        return system.read(&file)?.ok_or_else(missing);
    }
    let url = match (arguments.text("url"), arguments.text("keyserver"), id) {
        (Some(url), ..) => url,
        (None, Some(server), Some(id)) => {
            format!("{}/pks/lookup?op=get&options=mr&search=0x{id}", key_server_url(&server))
        }
        _ => {
            return Err(ModuleError::new(
                "one of data, file, url, or keyserver with id is required",
            ));
        }
    };
    let validates_certificates = arguments.flag("validate_certs");
    let response =
        Request { validates_certificates, ..Request::get(&url, TIMEOUT, system) }.send()?;
    if response.status != 200 {
        let message = format!("Failed to download key at {url}: HTTP Error {}", response.status);
        return Err(ModuleError::new(message));
    }
    Ok(response.body)
}

/// Converts the address of a key server, which may have a scheme such as `hkps://`, to an HTTP URL.
fn key_server_url(server: &str) -> String {
    let (scheme, address) = server.split_once("://").unwrap_or(("hkp", server));
    let address = address.trim_end_matches('/');
    // `hkp` with a port, usually 11371, means HTTP. Without a port, HTTPS is used, which the large
    // key servers support.
    let is_plain = scheme == "http" || (scheme == "hkp" && address.contains(':'));
    format!("{}://{address}", if is_plain { "http" } else { "https" })
}

/// Whether an OpenPGP file has the text format (ASCII armor). Other lines can precede it.
pub fn is_armored(key: &[u8]) -> bool {
    const BEGIN: &[u8] = b"-----BEGIN PGP ";
    key.windows(BEGIN.len()).any(|part| part == BEGIN)
}

/// The fingerprints of all public keys in an OpenPGP file, in upper case.
pub fn fingerprints(key: &[u8]) -> Vec<String> {
    public_keys(key).into_iter().map(|key| key.fingerprint).collect()
}

struct PublicKey {
    /// Whether it is a primary key rather than a subkey.
    is_primary: bool,
    /// Upper-case hex digits.
    fingerprint: String,
}

/// The public keys in an OpenPGP file (RFC 9580, version 4).
fn public_keys(key: &[u8]) -> Vec<PublicKey> {
    let binary = dearmored(key);
    let mut rest = binary.as_deref().unwrap_or(key);
    let mut found = Vec::new();
    while let Some((tag, body, after)) = packet(rest) {
        if matches!(tag, PRIMARY_KEY | SUBKEY) && body.first() == Some(&4) {
            let length = u16::try_from(body.len()).unwrap_or(u16::MAX).to_be_bytes();
            let hashed = [&[0x99], &length[..], body].concat();
            let fingerprint = sha1_hex(&hashed).to_uppercase();
            found.push(PublicKey { is_primary: tag == PRIMARY_KEY, fingerprint });
        }
        rest = after;
    }
    found
}

/// Decodes the text format of OpenPGP (ASCII armor). `None` for other formats.
fn dearmored(key: &[u8]) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(key).ok()?;
    let mut binary = Vec::new();
    for block in text.split("-----BEGIN PGP PUBLIC KEY BLOCK-----").skip(1) {
        let (block, _) = block.split_once("-----END")?;
        // An empty line ends the headers. The checksum after the text begins with `=`.
        let body = block
            .trim_start_matches('\r')
            .split_once("\n\n")
            .or_else(|| block.split_once("\r\n\r\n"));
        let lines = body.map_or(block, |(_, body)| body).lines().map(str::trim);
        let body: String = lines.filter(|line| !line.starts_with('=')).collect();
        binary.extend(STANDARD.decode(body).ok()?);
    }
    (!binary.is_empty()).then_some(binary)
}

/// The tag and body of the first packet in an OpenPGP file, and the bytes after it.
fn packet(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&first, rest) = bytes.split_first()?;
    let number = |bytes: &[u8]| bytes.iter().fold(0usize, |sum, b| (sum << 8) | usize::from(*b));
    // The first byte has the tag. Bit 0x40 is set if the header has the new format.
    let (tag, length, skip) = if first & 0x40 != 0 {
        let (length, skip) = match *rest.first()? {
            short @ 0..192 => (usize::from(short), 1),
            middle @ 192..224 => {
                ((usize::from(middle) - 192) * 256 + usize::from(*rest.get(1)?) + 192, 2)
            }
            255 => (number(rest.get(1..5)?), 5),
            _ => return None,
        };
        (first & 0x3f, length, skip)
    } else {
        let size = match first & 3 {
            0 => 1,
            1 => 2,
            2 => 4,
            _ => return None,
        };
        ((first >> 2) & 0x0f, number(rest.get(..size)?), size)
    };
    let body = rest.get(skip..)?;
    Some((tag, body.get(..length)?, &body[length..]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn fingerprints_are_computed_for_binary_and_armored_keys() {
        // Version 4, a creation time, an algorithm, and a part of the key.
        let body = [4, 0, 0, 0, 1, 1, 0, 8, 200];
        let old_format = [&[0x98, 9][..], &body].concat();
        let new_format = [&[0xc6, 9][..], &body].concat();
        let wanted = sha1_hex(&[&[0x99, 0, 9][..], &body].concat()).to_uppercase();
        assert_eq!(fingerprints(&old_format), std::slice::from_ref(&wanted));
        let armored = format!(
            "-----BEGIN PGP PUBLIC KEY BLOCK-----\nVersion: x\n\n{}\n=abcd\n-----END PGP PUBLIC KEY BLOCK-----\n",
            STANDARD.encode(new_format)
        );
        assert_eq!(fingerprints(armored.as_bytes()), [wanted]);
        assert!(fingerprints(b"no key").is_empty() && fingerprints(b"").is_empty());
        assert_eq!(hex_digits("0xe56151bf").unwrap(), "E56151BF");
    }

    #[test]
    fn key_servers_use_https_except_for_hkp_with_a_port() {
        for (server, url) in [
            ("keys.example.com", "https://keys.example.com"),
            ("hkp://keys.example.com:80", "http://keys.example.com:80"),
            ("hkps://keys.example.com:443", "https://keys.example.com:443"),
            ("https://keys.example.com:8443/", "https://keys.example.com:8443"),
        ] {
            assert_eq!(key_server_url(server), url);
        }
    }

    #[test]
    fn a_keyring_in_text_format_keeps_its_other_keys() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys.asc");
        for last_byte in [200, 201] {
            let key = STANDARD.encode([0xc6, 9, 4, 0, 0, 0, 1, 1, 0, 8, last_byte]);
            let data = format!(
                "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\n{key}\n-----END PGP PUBLIC KEY BLOCK-----"
            );
            let raw_arguments = json!({ "data": data, "keyring": path });
            let arguments =
                Arguments::new(&AptKey, raw_arguments.as_object().cloned().unwrap(), "/").unwrap();
            assert!(AptKey.run(&arguments, &mut System::new().unwrap()).unwrap().changed);
        }
        assert_eq!(fingerprints(&std::fs::read(path).unwrap()).len(), 2);
    }

    #[test]
    fn a_key_is_added_to_its_keyring_and_removed_from_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys.asc");
        let key = [0xc6, 9, 4, 0, 0, 0, 1, 1, 0, 8, 200];
        let id = fingerprints(&key).remove(0);
        let key = STANDARD.encode(key);
        let begin = "pub  rsa2048\n-----BEGIN PGP PUBLIC KEY BLOCK-----";
        let data = format!("{begin}\n\n{key}\n-----END PGP PUBLIC KEY BLOCK-----\n");
        assert!(is_armored(data.as_bytes()));
        for (state, changed) in
            [("present", true), ("present", false), ("absent", true), ("absent", false)]
        {
            let raw_arguments = json!({ "data": data, "id": id, "keyring": path, "state": state });
            let arguments =
                Arguments::new(&AptKey, raw_arguments.as_object().cloned().unwrap(), "/").unwrap();
            let outcome = AptKey.run(&arguments, &mut System::new().unwrap()).unwrap();
            assert_eq!((outcome.changed, path.exists()), (changed, state == "present"), "{state}");
        }
    }
}
