//! Vars plugins, which `vars_plugins.py` runs.

use super::{INSTALL_ANSIBLE, Python, absolute};
use mesoform_inventory::VarsPlugins;
use serde_json::{Map, Value, json};
use std::path::Path;

impl VarsPlugins for Python {
    fn start(&self, inventory: Value) -> Result<[Vec<String>; 2], String> {
        let mut state = self.lock();
        match state.has_ansible() {
            true => state.call("start_vars_plugins", inventory),
            false => Err(INSTALL_ANSIBLE.to_owned()),
        }
    }

    fn read(
        &self,
        plugin: &str,
        folder: &Path,
        groups: &[&str],
        hosts: &[&str],
    ) -> Result<Vec<Map<String, Value>>, String> {
        let folder = absolute(folder).components().as_path().display().to_string();
        let query = json!({ "plugin": plugin, "folder": folder, "groups": groups, "hosts": hosts });
        self.lock().call("run_vars_plugin", query)
    }
}
