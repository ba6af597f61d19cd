use std::path::{Path, PathBuf};

use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Algorithm, HashAlg, PublicKey};

use super::entry::{KnownHost, Marker};
use crate::file_line::FileLine;

/// The lines of known_hosts files for one host name.
#[derive(Debug, Clone, Default)]
pub struct KnownHosts {
    entries: Vec<KnownHost>,
}

/// Result of looking up a key in known_hosts.
#[derive(Debug, Clone)]
pub enum KeyStatus {
    Known,
    /// There is no key for this name.
    Unknown,
    /// known_hosts has only other keys for this name. Contains the first of those entries.
    Changed(Box<KnownHost>),
    Revoked(FileLine),
}

impl KnownHosts {
    /// Reads the lines for `name`. Ignores missing and unreadable files, as OpenSSH does.
    pub fn read(files: &[PathBuf], name: &str) -> Self {
        let mut known_hosts = Self::default();
        for file in files {
            match std::fs::read(file) {
                Ok(bytes) => known_hosts.add(&String::from_utf8_lossy(&bytes), file, name),
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(file = %file.display(), %error, "known_hosts cannot be read")
                }
            }
        }
        known_hosts
    }

    /// Trusts exactly `keys` for `name`, without reading any file.
    pub fn of_keys(keys: &[String], name: &str) -> Self {
        let lines: String = keys.iter().map(|key| format!("{name} {key}\n")).collect();
        let mut known_hosts = Self::default();
        known_hosts.add(&lines, Path::new("host_keys"), name);
        known_hosts
    }

    /// Adds the lines for `name` from the text of a file.
    pub fn add(&mut self, text: &str, file: &Path, name: &str) {
        let parsed = text.lines().enumerate().filter_map(|(index, line)| {
            KnownHost::parse(line, FileLine { file: file.to_path_buf(), line: index + 1 })
        });
        self.entries.extend(parsed.filter(|entry| entry.applies_to(name)));
    }

    /// A different key counts as changed even if its type is new, because an attacker may present a
    /// key of another type (`check_hostkeys_by_key_or_type` in OpenSSH).
    pub fn check(&self, key: &KeyData) -> KeyStatus {
        if let Some(entry) = self.marked(Marker::Revoked).find(|entry| has_key(entry, key)) {
            return KeyStatus::Revoked(entry.at.clone());
        }
        let mut hosts = self.marked(Marker::Host).peekable();
        let Some(first) = hosts.peek().copied() else { return KeyStatus::Unknown };
        if hosts.any(|entry| has_key(entry, key)) {
            return KeyStatus::Known;
        }
        KeyStatus::Changed(Box::new(first.clone()))
    }

    /// Returns the line that revokes this key, which may also be a CA key.
    pub fn revoked(&self, key: &KeyData) -> Option<FileLine> {
        self.marked(Marker::Revoked).find(|entry| has_key(entry, key)).map(|entry| entry.at.clone())
    }

    /// CA keys that may sign certificates for this host.
    pub fn authorities(&self) -> impl Iterator<Item = &PublicKey> {
        self.marked(Marker::Authority).map(|entry| &entry.key)
    }

    /// Types of the known keys, in the order of the lines. The client asks for these types first,
    /// so that a host with several keys presents a known one (`order_hostkeyalgs` in OpenSSH).
    pub fn kinds(&self) -> Vec<Algorithm> {
        self.marked(Marker::Host).map(|entry| entry.key.algorithm()).collect()
    }

    fn marked(&self, marker: Marker) -> impl Iterator<Item = &KnownHost> {
        self.entries.iter().filter(move |entry| entry.marker == marker)
    }
}

fn has_key(entry: &KnownHost, key: &KeyData) -> bool {
    entry.key.key_data() == key
}

/// `SHA256:…`, as `ssh-keygen -l` prints it.
pub(crate) fn fingerprint(key: &KeyData) -> String {
    key.fingerprint(HashAlg::Sha256).to_string()
}
