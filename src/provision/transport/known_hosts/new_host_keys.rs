use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use russh::keys::PublicKey;

/// Maximum number of host keys in a summary. The known_hosts file has all of them.
const MAX_SHOWN: usize = 20;

/// An unknown host key that was accepted (`StrictHostKeyChecking accept-new`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewHostKey {
    /// Name of the host in known_hosts.
    pub name: String,
    /// For example `ED25519`.
    pub kind: String,
    /// The file that the key could not be added to, and why.
    pub failure: Option<(PathBuf, String)>,
}

impl NewHostKey {
    pub(crate) fn new(name: String, key: &PublicKey, failure: Option<(PathBuf, String)>) -> Self {
        let kind = key.algorithm().to_string();
        let kind = kind.trim_start_matches("ssh-").split('-').next().unwrap_or_default();
        Self { name, kind: kind.to_uppercase(), failure }
    }
}

/// The new host keys of many connections. Clones share the list.
#[derive(Debug, Clone, Default)]
pub struct NewHostKeys(Arc<Mutex<Vec<NewHostKey>>>);

impl NewHostKeys {
    pub(crate) fn add(&self, key: NewHostKey) {
        let mut keys = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !keys.contains(&key) {
            keys.push(key);
        }
    }

    /// Returns messages with OpenSSH's wording, and empties the list.
    pub fn take_messages(&self) -> Vec<String> {
        let keys = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        let (failed, added): (Vec<_>, Vec<_>) = keys.iter().partition(|key| key.failure.is_some());
        let mut messages = Vec::new();
        match added.as_slice() {
            [] => {}
            [key] => messages
                .push(format!("Permanently added {} to the list of known hosts.", describe(key))),
            keys => messages.push(format!(
                "Permanently added {} hosts to the list of known hosts: {}",
                keys.len(),
                list(keys)
            )),
        }
        if let Some((file, cause)) = failed.first().and_then(|key| key.failure.as_ref()) {
            messages.push(format!(
                "Failed to add {} to the list of known hosts ({}): {cause}",
                list(&failed),
                file.display()
            ));
        }
        messages
    }
}

fn list(keys: &[&NewHostKey]) -> String {
    let mut names: Vec<String> = keys.iter().take(MAX_SHOWN).map(|key| describe(key)).collect();
    if keys.len() > MAX_SHOWN {
        names.push(format!("and {} others", keys.len() - MAX_SHOWN));
    }
    names.join(", ")
}

fn describe(key: &NewHostKey) -> String {
    format!("'{}' ({})", key.name, key.kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_message_has_all_hosts() {
        let keys = NewHostKeys::default();
        let key = |host: usize| NewHostKey {
            name: format!("h{host}"),
            kind: "ED25519".to_owned(),
            failure: None,
        };
        assert!(keys.take_messages().is_empty());
        keys.add(key(1));
        keys.add(key(1));
        let one = "Permanently added 'h1' (ED25519) to the list of known hosts.";
        assert_eq!(keys.take_messages(), [one]);
        (0..22).for_each(|host| keys.add(key(host)));
        let failure = Some(("/known".into(), "permission denied".to_owned()));
        keys.add(NewHostKey { failure, ..key(22) });
        let messages = keys.take_messages();
        let [added, failed] = messages.as_slice() else { panic!("{messages:?}") };
        assert!(added.starts_with("Permanently added 22 hosts to"), "{added}");
        assert!(added.ends_with("'h19' (ED25519), and 2 others"), "{added}");
        assert_eq!(
            failed,
            "Failed to add 'h22' (ED25519) to the list of known hosts (/known): permission denied"
        );
    }
}
