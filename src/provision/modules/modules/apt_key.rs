use crate::error::Result;
use crate::http::Request;
use crate::system::{Attributes, Mode};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use mesoform_openpgp::{dearmored, fingerprints, is_armored, lookup_url, public_keys};
use mesoform_value::text::to_bytes;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Adds or removes a key that apt trusts. New versions of Debian have no `apt-key`, so this module
/// writes the key to a file in `/etc/apt/trusted.gpg.d`.
pub struct AptKey;

const FOLDER: &str = "/etc/apt/trusted.gpg.d";
const TIMEOUT: Duration = Duration::from_secs(30);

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
        return Ok(to_bytes(&data).into_owned());
    }
    if let Some(file) = arguments.path("file") {
        let missing = || ModuleError::new(format!("{} does not exist", file.display()));
        return system.read(&file)?.ok_or_else(missing);
    }
    let url = match (arguments.text("url"), arguments.text("keyserver"), id) {
        (Some(url), ..) => url,
        (None, Some(server), Some(id)) => lookup_url(&server, id),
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

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use serde_json::json;

    #[test]
    fn ids_are_normalised() {
        assert_eq!(hex_digits("0xe56151bf").unwrap(), "E56151BF");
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
