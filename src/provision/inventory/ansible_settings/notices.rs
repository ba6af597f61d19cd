//! Reports settings with an unexpected effect, or with none.

use super::AnsibleSettings;
use super::defaults::{ENABLE_PLUGINS, HOST_KEY_CHECKING};
use crate::connection::strip_collection_prefix;
use crate::{Host, Notice, NoticeKind};

const SSH_ARGUMENTS: [&str; 3] =
    ["ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args"];

/// The inventory plugins that Ansible enables by default. mesoform always reads their formats.
const DEFAULT_PLUGINS: [&str; 6] = ["host_list", "script", "auto", "yaml", "ini", "toml"];

impl AnsibleSettings {
    /// The first enabled inventory plugin that may read files of a format of its own.
    pub(crate) fn own_inventory_plugin(&self) -> Option<String> {
        let text = self.default_of(ENABLE_PLUGINS)?.as_text()?;
        let is_own = |name: &&str| !DEFAULT_PLUGINS.contains(&strip_collection_prefix(name));
        text.split(',').map(str::trim).find(is_own).map(str::to_owned)
    }

    /// Reports a list of inventory plugins that omits some of the defaults.
    pub(crate) fn omitted_plugins(&self) -> Option<Notice> {
        let var = self.default_of(ENABLE_PLUGINS)?;
        let text = var.as_text()?;
        let enabled: Vec<&str> =
            text.split(',').map(|name| strip_collection_prefix(name.trim())).collect();
        let omitted = DEFAULT_PLUGINS.into_iter().filter(|plugin| !enabled.contains(plugin));
        let omitted: Vec<&str> = omitted.collect();
        let kind = NoticeKind::OmittedPlugins { names: omitted.join(", ") };
        (!omitted.is_empty()).then(|| Notice { origin: var.origin.clone(), kind })
    }

    /// Reports the setting that disables host key checking for any of `hosts`.
    pub(crate) fn unchecked_host_keys<'h>(
        &self,
        mut hosts: impl Iterator<Item = &'h Host>,
    ) -> Option<Notice> {
        let (name, var) = match self.default_of(HOST_KEY_CHECKING) {
            Some(var) if var.as_bool() == Some(false) => (HOST_KEY_CHECKING, var),
            Some(_) => return None,
            None => SSH_ARGUMENTS.iter().find_map(|name| {
                let var = self.default_of(name)?;
                disables_host_key_check(&var.as_text()?).then_some((*name, var))
            })?,
        };
        let overrides = [
            name,
            HOST_KEY_CHECKING,
            "ansible_ssh_host_key_checking",
            "mesoform_host_key_checking",
        ];
        let uses_default = |host: &Host| overrides.iter().all(|name| host.var(name).is_none());
        let notice = || Notice { origin: var.origin.clone(), kind: NoticeKind::HostKeysNotChecked };
        hosts.any(uses_default).then(notice)
    }
}

/// Whether these `ssh` arguments disable host key checking.
fn disables_host_key_check(arguments: &str) -> bool {
    let arguments = arguments.to_lowercase();
    let Some((_, value)) = arguments.split_once("stricthostkeychecking") else { return false };
    let value = value.trim_start_matches([' ', '=']);
    ["no", "off", "false"].iter().any(|word| value.starts_with(word))
}
