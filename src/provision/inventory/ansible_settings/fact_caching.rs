use super::lookup::Lookup;
use crate::user_path::resolved;
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_TIMEOUT_SECONDS: u64 = 86_400;

/// Where facts are kept between runs (`fact_caching`).
#[derive(Clone, Debug, Default)]
pub enum FactCaching {
    /// Facts end with the run.
    #[default]
    Memory,
    /// The plugin `jsonfile`. With a `timeout` of zero, files do not expire.
    JsonFiles { folder: PathBuf, prefix: String, timeout: Duration },
    /// The name of a plugin that mesoform lacks.
    Unsupported(String),
}

impl FactCaching {
    pub(super) fn read(lookup: &Lookup<'_>) -> Result<Self, String> {
        let [plugin, folder, prefix, timeout] =
            ["", "_connection", "_prefix", "_timeout"].map(|suffix| {
                let variable = format!("ANSIBLE_CACHE_PLUGIN{}", suffix.to_uppercase());
                lookup.find(&[&variable], &[("defaults", &format!("fact_caching{suffix}"))])
            });
        let Some(plugin) = plugin else { return Ok(Self::Memory) };
        match plugin
            .text
            .trim_start_matches("ansible.builtin.")
            .trim_start_matches("ansible.legacy.")
        {
            "memory" => return Ok(Self::Memory),
            "jsonfile" => {}
            other => return Ok(Self::Unsupported(other.to_owned())),
        }
        let folder = folder.ok_or_else(|| {
            format!("{}: the fact cache needs a folder; set fact_caching_connection", plugin.origin)
        })?;
        let seconds = timeout.map_or(Ok(DEFAULT_TIMEOUT_SECONDS), |found| {
            let error =
                |_| format!("{}: fact_caching_timeout must be a number of seconds", found.origin);
            found.text.trim().parse().map_err(error)
        })?;
        Ok(Self::JsonFiles {
            folder: resolved(&folder.text, folder.folder),
            prefix: prefix.map(|found| found.text).unwrap_or_default(),
            timeout: Duration::from_secs(seconds),
        })
    }
}
