//! Settings that add plugins to a run. Ansible's own code reads them again when it loads the plugins.

use super::lookup::Lookup;
use crate::user_path::resolved;
use std::path::{Path, PathBuf};

#[derive(Clone, Debug, Default)]
pub struct PluginSettings {
    /// The folders for each of [`Self::KINDS`].
    pub folders: Vec<(&'static str, PathBuf)>,
    /// `vars_plugins_enabled`
    pub enabled_vars: Vec<String>,
    pub jinja2_extensions: Vec<String>,
}

impl PluginSettings {
    /// Each kind has a setting `KIND_plugins`, and a folder of this name beside playbooks and in roles.
    pub const KINDS: [&'static str; 9] = [
        "action",
        "become",
        "callback",
        "connection",
        "filter",
        "lookup",
        "strategy",
        "test",
        "vars",
    ];

    pub(super) fn read(lookup: &Lookup<'_>) -> Self {
        let folders = |kind: &'static str| {
            let key = format!("{kind}_plugins");
            let variable = format!("ANSIBLE_{}", key.to_uppercase());
            let mut folders = lookup.paths(&variable, &key, ':', resolved);
            if folders.is_empty() {
                let defaults = ["~/.ansible/plugins", "/usr/share/ansible/plugins"];
                folders.extend(defaults.map(|path| resolved(path, Path::new("")).join(kind)));
            }
            folders.into_iter().map(move |folder| (kind, folder))
        };
        let names = |variable, key| {
            let text = lookup.text(variable, &[("defaults", key)]).unwrap_or_default();
            let names = text.split([',', ' ', '\'', '"']).filter(|name| !name.is_empty());
            names.map(str::to_owned).collect()
        };
        Self {
            folders: Self::KINDS.into_iter().flat_map(folders).collect(),
            enabled_vars: names("ANSIBLE_VARS_ENABLED", "vars_plugins_enabled"),
            jinja2_extensions: names("ANSIBLE_JINJA2_EXTENSIONS", "jinja2_extensions"),
        }
    }
}
