//! Variables that a vars plugin returns for a folder. They have the precedence of the folder's files.

use super::VarFiles;
use crate::diagnostics::Diagnostics;
use crate::{InventoryErrorKind, Origin, Var, Vars};
use serde_json::{Map, Value};
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

/// Runs Ansible's vars plugins.
pub trait VarsPlugins: Debug + Send + Sync {
    /// Takes the `groups` and `hosts`. Returns the plugins of the stages `inventory` and `task`, from the lowest priority.
    ///
    /// # Errors
    /// A plugin cannot be loaded.
    fn start(&self, inventory: Value) -> Result<[Vec<String>; 2], String>;

    /// The variables of each group, and then those of each host.
    ///
    /// # Errors
    /// The plugin has failed.
    fn read(
        &self,
        plugin: &str,
        folder: &Path,
        groups: &[&str],
        hosts: &[&str],
    ) -> Result<Vec<Map<String, Value>>, String>;
}

impl VarFiles {
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The variables of a plugin for the same folder.
    pub fn of_plugin(
        &self,
        plugins: &Arc<dyn VarsPlugins>,
        name: &str,
        groups: &[&str],
        hosts: &[&str],
        diagnostics: &mut Diagnostics,
    ) -> Self {
        let plugin = Some((Arc::clone(plugins), name.to_owned()));
        let mut found = Self { folder: self.folder.clone(), plugin, ..Self::default() };
        found.ask_plugin(groups, hosts, diagnostics);
        found
    }

    pub(super) fn ask_plugin(
        &mut self,
        groups: &[&str],
        hosts: &[&str],
        diagnostics: &mut Diagnostics,
    ) {
        let Some((plugins, name)) = &self.plugin else { return };
        let origin = Origin::option(name);
        let found = match plugins.read(name, &self.folder, groups, hosts) {
            Ok(found) => found,
            Err(cause) => {
                return diagnostics.error(origin, InventoryErrorKind::VarsPlugins { cause });
            }
        };
        let var = |(name, value): (String, Value)| {
            (name.into(), Arc::new(Var::from_stored(value, origin.clone())))
        };
        let mut found = found.into_iter().map(|vars| vars.into_iter().map(var).collect::<Vars>());
        self.groups.extend(groups.iter().map(ToString::to_string).zip(&mut found));
        self.hosts.extend(hosts.iter().map(ToString::to_string).zip(found));
    }
}
