//! Settings of `ansible.cfg` and `ANSIBLE_…` variables for inventories, connections and privileges.

mod config_file;
mod defaults;
mod fact_caching;
mod lookup;
mod notices;
mod playbook;
mod plugins;
#[cfg(test)]
mod tests;

use crate::user_path::resolved;
use crate::vault::{ASK_VAULT_PASS, is_prompt};
use crate::{Origin, Value, Var, Vars};
use config_file::Config;
pub use fact_caching::FactCaching;
use lookup::Lookup;
pub use playbook::PlaybookSettings;
pub use plugins::PluginSettings;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Settings from `ansible.cfg` and the environment. Most are defaults of connection variables,
/// which have a lower priority than the inventory's variables.
#[derive(Clone, Debug, Default)]
pub struct AnsibleSettings {
    /// Inventories, if there is no `-i`.
    pub inventory: Vec<String>,
    /// Vault passwords: `PATH`, `LABEL@PATH` or `LABEL@prompt`.
    pub vault_ids: Vec<PathBuf>,
    /// The label of the vault password with which to encrypt.
    pub vault_encrypt_identity: Option<String>,
    /// Extensions of files to skip in an inventory folder; `None` for the defaults.
    pub(crate) ignored_suffixes: Option<Vec<String>>,
    /// Regular expressions for the names of files to skip in an inventory folder.
    pub(crate) ignored_patterns: Vec<String>,
    /// Folders of roles, collections and modules.
    pub roles_path: Vec<PathBuf>,
    pub collections_path: Vec<PathBuf>,
    pub library: Vec<PathBuf>,
    /// User that tasks of playbooks become. Connections ignore this setting, since mesoform needs root.
    pub become_user: Option<String>,
    /// The path of the `ansible.cfg` that was found.
    pub config_file: Option<PathBuf>,
    /// When plays gather facts: `implicit`, `explicit` or `smart`.
    pub gathering: Option<String>,
    /// The text of `{{ ansible_managed }}` in templates of playbooks.
    pub managed_text: Option<String>,
    /// The version of the playbook language: `modern` or `legacy`.
    pub dialect: Option<String>,
    /// Further settings of playbooks, and warnings about those without an effect.
    pub playbook: PlaybookSettings,
    /// Where the login password comes from, unless the inventory has it.
    pub login_password: PasswordSource,
    /// Where the become password comes from.
    pub become_password: PasswordSource,
    /// `hash_behaviour`, `enable_plugins`, and the values of connection variables that the inventory does not set.
    pub(crate) defaults: Vars,
}

/// A password that is not in the inventory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PasswordSource {
    /// Whether to prompt for the password (`ask_pass`, `become_ask_pass`).
    pub asks: bool,
    /// A file with the password, or a program that prints it.
    pub file: Option<PathBuf>,
}

/// Sections and keys in `ansible.cfg`.
const IGNORED_SUFFIXES: &[(&str, &str)] =
    &[("inventory", "ignore_extensions"), ("defaults", "inventory_ignore_extensions")];
const IGNORED_PATTERNS: &[(&str, &str)] =
    &[("inventory", "ignore_patterns"), ("defaults", "inventory_ignore_patterns")];

impl AnsibleSettings {
    /// Reads the environment, and the `ansible.cfg` that Ansible would use.
    pub fn from_environment() -> Self {
        let get = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        Self::read(&get, Path::new("."))
    }

    fn read(environment: &dyn Fn(&str) -> Option<String>, folder: &Path) -> Self {
        let config_file = config_file::find(environment, folder);
        let config = config_file.as_deref().and_then(Config::read).unwrap_or_default();
        let lookup = Lookup { environment, config };
        let list = |variable, key, resolve| lookup.paths(variable, key, ',', resolve);
        let folders = |variable, key| lookup.paths(variable, key, ':', resolved);
        let mut vault_ids = list("ANSIBLE_VAULT_PASSWORD_FILE", "vault_password_file", resolved);
        vault_ids.extend(list(
            "ANSIBLE_VAULT_IDENTITY_LIST",
            "vault_identity_list",
            resolved_after_label,
        ));
        if lookup.is_on("ANSIBLE_ASK_VAULT_PASS", "defaults", "ask_vault_pass") {
            vault_ids.push(ASK_VAULT_PASS.into());
        }
        let file = |variable, key| list(variable, key, resolved).into_iter().next();
        let login_password = PasswordSource {
            asks: lookup.is_on("ANSIBLE_ASK_PASS", "defaults", "ask_pass"),
            file: file("ANSIBLE_CONNECTION_PASSWORD_FILE", "connection_password_file"),
        };
        let become_password = PasswordSource {
            asks: lookup.is_on(
                "ANSIBLE_BECOME_ASK_PASS",
                "privilege_escalation",
                "become_ask_pass",
            ),
            file: file("ANSIBLE_BECOME_PASSWORD_FILE", "become_password_file"),
        };
        let words = |text: String| -> Vec<String> {
            let words = text.split(',').map(str::trim).filter(|word| !word.is_empty());
            words.map(str::to_owned).collect()
        };
        let mut inventory = list("ANSIBLE_INVENTORY", "inventory", resolved);
        if inventory.is_empty() {
            // The names in old versions of Ansible.
            inventory = list("ANSIBLE_HOSTS", "hostfile", resolved);
        }
        let ignored_patterns = lookup.text("ANSIBLE_INVENTORY_IGNORE_REGEX", IGNORED_PATTERNS);
        let become_user = [("privilege_escalation", "become_user")];
        Self {
            inventory: inventory.iter().map(|path| path.display().to_string()).collect(),
            vault_ids,
            vault_encrypt_identity: lookup
                .text("ANSIBLE_VAULT_ENCRYPT_IDENTITY", &[("defaults", "vault_encrypt_identity")]),
            ignored_suffixes: lookup.text("ANSIBLE_INVENTORY_IGNORE", IGNORED_SUFFIXES).map(words),
            ignored_patterns: ignored_patterns.map(words).unwrap_or_default(),
            roles_path: folders("ANSIBLE_ROLES_PATH", "roles_path"),
            collections_path: match folders("ANSIBLE_COLLECTIONS_PATH", "collections_path") {
                found if found.is_empty() => {
                    folders("ANSIBLE_COLLECTIONS_PATHS", "collections_paths")
                }
                found => found,
            },
            library: folders("ANSIBLE_LIBRARY", "library"),
            become_user: lookup.text("ANSIBLE_BECOME_USER", &become_user),
            gathering: lookup.text("ANSIBLE_GATHERING", &[("defaults", "gathering")]),
            managed_text: lookup.config.text("defaults", "ansible_managed"),
            dialect: lookup.config.text("mesoform", "mesoform_dialect"),
            login_password,
            become_password,
            defaults: defaults::read(&lookup),
            config_file,
            playbook: PlaybookSettings::read(&lookup),
        }
    }

    /// The default of a connection variable.
    pub fn default_of(&self, variable: &str) -> Option<&Var> {
        self.defaults.get(variable).map(|var| &**var)
    }

    /// Replaces the default of a connection variable by the value of a command-line option.
    pub fn set(&mut self, variable: &str, value: &str, option: &str) {
        // An option also has priority over method-specific become settings.
        for name in defaults::variables_of_methods(variable) {
            self.defaults.shift_remove(name.as_str());
        }
        let var = Var::new(Value::String(value.to_owned()), Origin::option(option));
        self.defaults.insert(variable.into(), Arc::new(var));
    }
}

/// Same as [`resolved`] for `LABEL@PATH`.
fn resolved_after_label(text: &str, folder: &Path) -> PathBuf {
    match text.split_once('@') {
        _ if is_prompt(text) => text.into(),
        Some((label, path)) => format!("{label}@{}", resolved(path, folder).display()).into(),
        None => resolved(text, folder),
    }
}
