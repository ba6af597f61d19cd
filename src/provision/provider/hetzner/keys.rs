//! SSH keys of the project. A server that is created without a key gets an expired root password, which prevents logins
//! with keys, too.

use super::Hetzner;
use crate::ProviderError;
use crate::http::Call;
use serde_json::{Value, json};

/// Prefix for the names of keys that mesoform adds.
const PREFIX: &str = "mesoform-";

impl Hetzner {
    /// Returns the ids of these public keys. Adds missing keys to the project.
    pub(super) async fn add_missing_keys(
        &self,
        keys: &[String],
    ) -> Result<Vec<u64>, ProviderError> {
        let known = self.list("/ssh_keys", &[], "ssh_keys").await?;
        let mut ids = Vec::new();
        for key in keys {
            let same =
                |one: &&Value| one["public_key"].as_str().is_some_and(|other| is_same(other, key));
            let id = match known.iter().find(same) {
                Some(found) => found["id"].clone(),
                None => {
                    let body = json!({ "name": name(key), "public_key": key });
                    let added = self.client.call(Call::post("/ssh_keys", Some(&body))).await?;
                    added["ssh_key"]["id"].clone()
                }
            };
            let missing = || self.client.malformed("/ssh_keys", "a key has no id");
            ids.push(id.as_u64().ok_or_else(missing)?);
        }
        Ok(ids)
    }
}

/// Compares keys without their comments.
fn is_same(one: &str, other: &str) -> bool {
    one.split_whitespace().take(2).eq(other.split_whitespace().take(2))
}

/// The name for a new key. Names must be unique in a project, so the name contains the key's last
/// characters.
fn name(key: &str) -> String {
    let data = key.split_whitespace().nth(1).unwrap_or_default();
    let letters: Vec<char> = data.chars().filter(char::is_ascii_alphanumeric).collect();
    let end: String = letters[letters.len().saturating_sub(12)..].iter().collect();
    format!("{PREFIX}{end}")
}
