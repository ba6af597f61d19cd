//! Options for reading playbooks and the files that they refer to.

use crate::model::Vars;
use crate::{Dialect, Python, Tags};
use mesoform_inventory::{PlaybookSettings, VaultPasswords};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

/// How playbooks are read.
#[derive(Debug, Clone, Default)]
pub struct LoadOptions {
    /// `None`: the dialect is detected from the syntax of the playbooks.
    pub dialect: Option<Dialect>,
    pub tags: Tags,
    /// `-e`
    pub extra_vars: Vars,
    /// The names of all variables in the inventory. In old playbooks, loops can name them without braces.
    pub inventory_names: Arc<BTreeSet<String>>,
    /// Folders of roles in addition to the default search path.
    pub roles_path: Vec<PathBuf>,
    /// Folders of collections in addition to the default search path.
    pub collections_path: Vec<PathBuf>,
    /// Folders with custom modules, in addition to `library/`.
    pub module_path: Vec<PathBuf>,
    /// Passwords for Ansible Vault.
    pub secrets: VaultPasswords,
    pub gathering: Gathering,
    /// Further settings of `ansible.cfg`.
    pub settings: PlaybookSettings,
    /// For modules and plugins that are not built in.
    pub python: Python,
}

/// When a play gathers facts (`gathering` in `ansible.cfg`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Gathering {
    /// Unless the play has `gather_facts: no`.
    #[default]
    Implicit,
    /// Only if the play has `gather_facts: yes`.
    Explicit,
    /// Same as `Implicit`, but only from hosts that have no facts from earlier plays.
    Smart,
}

impl FromStr for Gathering {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "implicit" => Ok(Self::Implicit),
            "explicit" => Ok(Self::Explicit),
            "smart" => Ok(Self::Smart),
            _ => Err(format!(
                "the setting gathering must be implicit, explicit or smart, not '{text}'"
            )),
        }
    }
}
