use crate::{ApplyError, Result};
use mesoform_plan::{Secret, sha256_hex};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A new key that was generated on this host, and its certificate chain.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CertifiedKey {
    pub key_pem: Secret,
    pub chain_pem: String,
}

/// Secrets that a plan refers to. A job reads them from a file, and then deletes the file at once.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PlanSecrets {
    /// The contents of files that contain passwords or tokens ([`mesoform_plan::Step::Credential`]),
    /// by name.
    pub secrets: BTreeMap<String, Secret>,
    /// The new keys and certificates, by the index of their step in the plan. Serialized as
    /// `pairs`, for compatibility with existing files.
    #[serde(rename = "pairs")]
    pub keys: BTreeMap<usize, CertifiedKey>,
}

impl PlanSecrets {
    /// Returns the secret `name` after verifying its hash.
    pub(crate) fn secret(&self, name: &str, sha256: &str) -> Result<&str> {
        let Some(secret) = self.secrets.get(name) else {
            return Err(ApplyError::NoSecret { name: name.to_owned() });
        };
        if sha256_hex(secret.expose()) != sha256 {
            return Err(ApplyError::WrongSecret { name: name.to_owned() });
        }
        Ok(secret.expose())
    }

    /// The new key and certificate for the step with this index.
    pub(crate) fn certified_key(&self, step: usize) -> Result<&CertifiedKey> {
        self.keys.get(&step).ok_or(ApplyError::MissingChain { step })
    }
}
