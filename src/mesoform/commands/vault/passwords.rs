//! Chooses the passwords from the options and from Ansible's configuration.

use crate::cli::VaultArgs;
use crate::commands::play::prompt;
use crate::commands::spec::load::vault_passwords;
use anyhow::{Context as _, Error, Result};
use mesoform_inventory::vault::{ASK_VAULT_PASS, VaultKey, is_encrypted};
use mesoform_inventory::{AnsibleSettings, VaultPasswords, decode_text};
use std::path::PathBuf;

pub struct Passwords {
    all: VaultPasswords,
    /// `--encrypt-vault-id`
    label: Option<String>,
    /// The setting `vault_encrypt_identity`.
    configured_label: Option<String>,
    /// Whether the options name labels, but not the configured one.
    has_other_labels: bool,
}

impl Passwords {
    pub fn new(args: &VaultArgs) -> Self {
        let settings = AnsibleSettings::from_environment();
        let prompt = args.ask_vault_password.then(|| PathBuf::from(ASK_VAULT_PASS));
        let given = args.vault_id.iter().chain(&args.vault_password_file).chain(&prompt);
        let start = format!("{}@", settings.vault_encrypt_identity.as_deref().unwrap_or_default());
        let labelled = Vec::from_iter(
            args.vault_id.iter().map(|id| id.to_string_lossy()).filter(|id| id.contains('@')),
        );
        let has_other_labels =
            !labelled.is_empty() && !labelled.iter().any(|id| id.starts_with(&start));
        let real = |id: &PathBuf| id.canonicalize().unwrap_or_else(|_| id.clone());
        let mut ids: Vec<PathBuf> = Vec::new();
        for id in given.chain(&settings.vault_ids) {
            if !ids.iter().any(|known| real(known) == real(id)) {
                ids.push(id.clone());
            }
        }
        if ids.is_empty() {
            ids.push(ASK_VAULT_PASS.into());
        }
        Self {
            all: vault_passwords(ids, Vec::new()),
            label: args.encrypt_vault_id.clone(),
            configured_label: settings.vault_encrypt_identity,
            has_other_labels,
        }
    }

    /// Decrypts the content of a file. Also returns its key.
    pub fn open(&self, content: &[u8]) -> Result<(Vec<u8>, VaultKey)> {
        let text = vault_text(content)
            .context("it is not encrypted as a whole; `mesoform vault encrypt` does that")?;
        self.all.open(&text).map_err(Error::msg)
    }

    /// The key for new vaults.
    pub fn key(&self) -> Result<VaultKey> {
        if let (None, Some(label), true) =
            (&self.label, &self.configured_label, self.has_other_labels)
        {
            anyhow::bail!(
                "vault_encrypt_identity is {label}, but --vault-id names another label; choose one with --encrypt-vault-id"
            );
        }
        let label = self.label.as_deref().or(self.configured_label.as_deref());
        self.all.clone().with_prompt(ask_twice).key(label).map_err(Error::msg)
    }

    /// The key for `rekey`. The configured label does not count, since it would usually select the old password.
    pub fn new_key(&self, id: Option<PathBuf>) -> Result<VaultKey> {
        if id.is_none() && self.label.is_some() {
            return self.key();
        }
        let ids = vec![id.unwrap_or_else(|| ASK_VAULT_PASS.into())];
        let passwords = VaultPasswords::new(ids, Vec::new()).with_prompt(ask_twice);
        let key = passwords.key(self.label.as_deref()).map_err(Error::msg);
        key.context("no new password (--new-vault-password-file, --new-vault-id)")
    }
}

/// The text of a vault, whichever way an editor has saved it. `None` for other content.
pub fn vault_text(content: &[u8]) -> Option<String> {
    decode_text(content).filter(|text| is_encrypted(text.trim_start()))
}

/// A mistyped password would make the data unreadable.
fn ask_twice(question: &str) -> Option<String> {
    let mut remark = "";
    loop {
        let password = prompt::secret(&format!("{remark}New {question}"))?;
        if password == prompt::secret(&format!("Confirm New {question}"))? {
            return Some(password);
        }
        remark = "The passwords differ.\n";
    }
}
