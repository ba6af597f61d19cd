//! SSH keys of the project. A server that is created without a key gets an expired root password, which prevents logins
//! with keys, too.

use super::Hetzner;
use crate::ProviderError;
use crate::http::Call;
use serde_json::{Value, json};

/// Prefix for the names of keys that mesoform adds.
const PREFIX: &str = "mesoform-";

/// A key of the project.
#[derive(PartialEq, Eq)]
pub(super) struct ProjectKey {
    pub id: u64,
    pub name: String,
}

impl Hetzner {
    /// Finds these public keys in the project, and adds the missing ones.
    pub(super) async fn add_missing_keys(
        &self,
        keys: &[String],
    ) -> Result<Vec<ProjectKey>, ProviderError> {
        let mut known = self.list("/ssh_keys", &[], "ssh_keys").await?;
        let mut found = Vec::new();
        for key in keys {
            let same =
                |one: &&Value| one["public_key"].as_str().is_some_and(|other| is_same(other, key));
            let project_key = match known.iter().find(same) {
                Some(existing) => project_key(existing),
                None => {
                    let body = json!({ "name": name(key), "public_key": key });
                    let added = self.client.call(Call::post("/ssh_keys", Some(&body))).await?;
                    known.push(added["ssh_key"].clone());
                    project_key(&added["ssh_key"])
                }
            };
            let missing = || self.client.malformed("/ssh_keys", "a key has no id or no name");
            let project_key = project_key.ok_or_else(missing)?;
            if !found.contains(&project_key) {
                found.push(project_key);
            }
        }
        Ok(found)
    }
}

fn project_key(value: &Value) -> Option<ProjectKey> {
    Some(ProjectKey { id: value["id"].as_u64()?, name: value["name"].as_str()?.to_owned() })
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
