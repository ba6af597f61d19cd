//! The admin credentials for the cluster's HTTP APIs, in the file `admin.yml`.

use super::{OperatorDirError, malformed};
use mesoform_identity::{Secret, read_secret, write_secret};
use rand::distr::{Alphanumeric, SampleString};
use serde::{Deserialize, Serialize};
use std::path::Path;

/// 40 random letters and digits have 238 bits of entropy.
const PASSWORD_LENGTH: usize = 40;

/// User and password for the cluster's HTTP APIs.
#[derive(Debug, Clone)]
pub struct AdminCredential {
    pub user: String,
    /// `None` after `mesoform adopt`, since the hosts have only the salted hash.
    pub password: Option<Secret>,
    /// The line in the hosts' credentials files: `user:salt:hash`.
    credentials_line: Secret,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct AdminFile {
    user: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    password: Option<String>,
    /// Stored with the password, so that the credentials line on the hosts stays the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    salt: Option<String>,
    /// The credentials line of the hosts, if the password is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    line: Option<String>,
}

impl AdminCredential {
    pub(super) fn generate() -> Self {
        Self::random("admin".into())
    }

    pub(super) fn with_new_password(&self) -> Self {
        Self::random(self.user.clone())
    }

    fn random(user: String) -> Self {
        let mut random = rand::rng();
        let password = Secret::new(Alphanumeric.sample_string(&mut random, PASSWORD_LENGTH));
        Self::new(user, password, &rand::random::<[u8; 16]>())
    }

    fn new(user: String, password: Secret, salt: &[u8]) -> Self {
        let line = mesoform_http::credential_line(&user, password.expose(), salt);
        Self {
            user,
            password: Some(password),
            credentials_line: Secret::new(line.trim_end().to_owned()),
        }
    }

    /// Parses the credentials line of a host. It contains a hash, so the password stays unknown.
    pub(super) fn of_line(line: &str) -> Result<Self, &'static str> {
        match line.trim().split(':').collect::<Vec<_>>()[..] {
            [user, salt, hash] if !user.is_empty() && is_hex(salt) && is_hex(hash) => {
                let line = Secret::new(line.trim().to_owned());
                Ok(Self { user: user.to_owned(), password: None, credentials_line: line })
            }
            _ => Err("the line does not have the form user:salt:hash"),
        }
    }

    pub(super) fn load_or_create(path: &Path) -> Result<Self, OperatorDirError> {
        if let Some(existing) = Self::load(path)? {
            return Ok(existing);
        }
        let created = Self::generate();
        created.write(path)?;
        Ok(created)
    }

    pub(super) fn write(&self, path: &Path) -> Result<(), OperatorDirError> {
        let salt = || self.credentials_line.expose().split(':').nth(1).map(str::to_owned);
        let password = self.password.as_ref().map(|password| password.expose().to_owned());
        let file = AdminFile {
            user: self.user.clone(),
            salt: password.as_ref().and_then(|_| salt()),
            line: password.is_none().then(|| self.credentials_line.expose().to_owned()),
            password,
        };
        let yaml = serde_saphyr::to_string(&file).map_err(|e| malformed(path, &e))?;
        write_secret(path, yaml.as_bytes()).map_err(OperatorDirError::from)
    }

    pub(super) fn load(path: &Path) -> Result<Option<Self>, OperatorDirError> {
        if !path.exists() {
            return Ok(None);
        }
        let text = read_secret(path)?;
        let file: AdminFile =
            serde_saphyr::from_str(text.expose()).map_err(|e| malformed(path, &e))?;
        let invalid = |cause: &str| malformed(path, &cause);
        match (file.password, file.salt, file.line) {
            (Some(password), Some(salt), None) => {
                let salt =
                    hex::decode(&salt).map_err(|_| invalid("the salt is not hexadecimal"))?;
                if file.user.is_empty() || file.user.contains(':') {
                    return Err(invalid("the user is empty or contains a colon"));
                }
                Ok(Some(Self::new(file.user, Secret::new(password), &salt)))
            }
            (None, None, Some(line)) => Self::of_line(&line).map(Some).map_err(invalid),
            _ => Err(invalid("the file needs password and salt, or line")),
        }
    }

    /// The line for the hosts' credentials files. It contains a salted hash, not the password.
    pub fn line(&self) -> String {
        format!("{}\n", self.credentials_line.expose())
    }
}

fn is_hex(text: &str) -> bool {
    !text.is_empty() && hex::decode(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_credential_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("admin.yml");
        write_secret(&path, b"user: admin\npassword: p\nsalt: xyz\n").unwrap();
        let error = AdminCredential::load(&path).unwrap_err().to_string();
        assert!(error.contains("admin.yml"), "{error}");
    }
}
