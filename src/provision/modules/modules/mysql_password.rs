//! The authentication of MySQL accounts: a plugin, and usually the hash of a password.

use super::mysql_client::{Client, quoted};
use crate::error::Result;
use crate::{Arguments, ModuleError};
use mesoform_crypt::sha256_crypt;
use mesoform_value::text::to_bytes;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

const NATIVE: &str = "mysql_native_password";
const SHA2: &str = "caching_sha2_password";
/// The length of salts in hashes of `caching_sha2_password` and `sha256_password`.
const SALT_LENGTH: usize = 20;

/// How an account logs in.
pub struct Authentication {
    plugin: String,
    secret: AuthString,
}

#[derive(PartialEq, Eq)]
enum AuthString {
    None,
    Hash(String),
    /// A password that the server hashes, or a setting of the plugin.
    Text(String),
}

impl Authentication {
    /// `None` if the task sets no password and no plugin.
    pub fn new(arguments: &Arguments, client: &Client) -> Result<Option<Self>> {
        let non_empty = |name: &str| arguments.text(name).filter(|text| !text.is_empty());
        let (plugin, secret) = match (non_empty("password"), non_empty("plugin")) {
            (Some(hash), _) if arguments.flag("encrypted") => {
                let digits = hash.strip_prefix('*').unwrap_or_default();
                if digits.len() != 40 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
                    return Err(ModuleError::new(
                        "encrypted was specified however it does not appear to be a valid hash expecting: \
                         *SHA1(SHA1(your_password))",
                    ));
                }
                (NATIVE.to_owned(), AuthString::Hash(hash.to_uppercase()))
            }
            (Some(password), _) if client.has_native_passwords => {
                (NATIVE.to_owned(), AuthString::Hash(native_hash(&password)))
            }
            (Some(password), _) => (SHA2.to_owned(), AuthString::Text(password)),
            (None, Some(plugin)) => {
                let hash = non_empty("plugin_hash_string").map(AuthString::Hash);
                let text = non_empty("plugin_auth_string").map(AuthString::Text);
                (plugin, hash.or(text).unwrap_or(AuthString::None))
            }
            (None, None) => return Ok(None),
        };
        let secret = match (secret, non_empty("salt")) {
            (AuthString::Text(password), Some(salt)) if plugin == SHA2 => {
                if salt.len() != SALT_LENGTH {
                    return Err(ModuleError::new("salt must be 20 characters long"));
                }
                // `005` means 5000 rounds.
                let digest = sha256_crypt(&to_bytes(&password), salt.as_bytes(), 5000);
                AuthString::Hash(format!("$A$005${salt}{digest}"))
            }
            (AuthString::Text(password), _) if plugin == NATIVE => {
                AuthString::Hash(native_hash(&password))
            }
            (secret, _) => secret,
        };
        Ok(Some(Self { plugin, secret }))
    }

    /// The authentication of an account, from its columns in `mysql.user`.
    pub fn of_account(plugin: &str, hash: &str) -> Self {
        let secret =
            if hash.is_empty() { AuthString::None } else { AuthString::Hash(hash.to_owned()) };
        // Old servers have accounts without a plugin.
        let plugin = if plugin.is_empty() { NATIVE } else { plugin };
        Self { plugin: plugin.to_owned(), secret }
    }

    /// Whether an account has this authentication, according to `mysql.user`.
    pub fn is_stored(&self, plugin: &str, hash: &str) -> bool {
        let stored = Self::of_account(plugin, hash);
        self.plugin == stored.plugin
            && match &self.secret {
                AuthString::None => true,
                AuthString::Text(text) => text == hash || is_sha2_hash_of(hash, text),
                secret @ AuthString::Hash(_) => *secret == stored.secret,
            }
    }

    /// The clause of `CREATE USER` and `ALTER USER`.
    pub fn clause(&self, client: &Client) -> String {
        let plugin = quoted(&self.plugin);
        match &self.secret {
            AuthString::None => format!("IDENTIFIED WITH {plugin}"),
            AuthString::Hash(hash) if self.plugin == NATIVE && !client.has_alter_user() => {
                format!("IDENTIFIED BY PASSWORD {}", quoted(hash))
            }
            AuthString::Hash(hash) => format!("IDENTIFIED WITH {plugin} AS {}", quoted(hash)),
            AuthString::Text(text) if !client.is_mariadb => {
                format!("IDENTIFIED WITH {plugin} BY {}", quoted(text))
            }
            AuthString::Text(text) if self.plugin == "pam" => {
                format!("IDENTIFIED WITH {plugin} USING {}", quoted(text))
            }
            AuthString::Text(text) => {
                format!("IDENTIFIED WITH {plugin} USING PASSWORD({})", quoted(text))
            }
        }
    }

    /// The statement that sets this authentication for an existing account.
    pub fn change(&self, account: &str, client: &Client) -> String {
        match &self.secret {
            AuthString::Hash(hash) if !client.has_alter_user() => {
                format!("SET PASSWORD FOR {account} = {}", quoted(hash))
            }
            _ => format!("ALTER USER {account} {}", self.clause(client)),
        }
    }
}

/// The hash of `mysql_native_password`.
fn native_hash(password: &str) -> String {
    let once = digest(&SHA1_FOR_LEGACY_USE_ONLY, password.as_bytes());
    let twice = digest(&SHA1_FOR_LEGACY_USE_ONLY, once.as_ref());
    format!("*{}", hex::encode_upper(twice))
}

/// Whether a string is the SHA-256 hash of a password. It begins with `$5$`, or with `$A$005$`, in which `005` is the
/// number of rounds in thousands, in hex. The salt and the digest follow.
fn is_sha2_hash_of(hash: &str, password: &str) -> bool {
    let (rounds, rest) = match (hash.strip_prefix("$A$"), hash.strip_prefix("$5$")) {
        (Some(rest), _) => {
            let Some((rounds, rest)) = rest.split_once('$') else { return false };
            // 0xfff is the largest number that MySQL writes.
            let thousands = u64::from_str_radix(rounds, 16).unwrap_or_default().min(0xfff);
            (thousands * 1000, rest)
        }
        (None, Some(rest)) => (5000, rest),
        (None, None) => return false,
    };
    let Some((salt, digest)) = rest.split_at_checked(SALT_LENGTH) else { return false };
    digest.trim_start_matches('$') == sha256_crypt(&to_bytes(password), salt.as_bytes(), rounds)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected hashes were created by Ansible's module and by MariaDB.
    #[test]
    fn passwords_match_their_hashes() {
        let hash = "$A$005$1234567890abcdefghij8Z8CDaiw/qWJLMvhgdMrOmBUOSfR29zbEm4P2JHDqR6";
        assert!(is_sha2_hash_of(hash, "secret") && !is_sha2_hash_of(hash, "other"));
        assert_eq!(native_hash("secret"), "*14E65567ABDB5135D0CFD9A70B3032C179A49EE7");
    }
}
