//! Loads the inventory of a command.

use crate::commands::play::prompt;
use crate::exit::CommandError;
use crate::render;
use mesoform_inventory::{AnsibleSettings, ExtraVars, LoadOptions, LoadResult, VaultPasswords};
use mesoform_playbook::{render_inventory, run_expressions};
use mesoform_provider::counted_hosts;
use std::path::PathBuf;
use std::sync::OnceLock;

pub const NO_INVENTORY: &str = "no inventory; use -i FILE, or -i 'h1,h2,' for a list of hosts";

/// The vault passwords of Ansible's configuration. A command may read its inventory several times, and must
/// ask for each password only once.
static VAULT: OnceLock<VaultPasswords> = OnceLock::new();

/// Builds the options for loading an inventory from the command line and Ansible's configuration.
///
/// # Errors
/// Extra variables cannot be parsed. The error lists all of them.
pub fn load_options(sources: &[String], extra_vars: &[String]) -> anyhow::Result<LoadOptions> {
    let settings = AnsibleSettings::from_environment();
    let passwords = || vault_passwords(settings.vault_ids.clone(), Vec::new());
    let vault = VAULT.get_or_init(passwords).clone();
    let extra = ExtraVars::parse_encrypted(extra_vars, &vault)?;
    Ok(LoadOptions {
        is_for_playbooks: false,
        sources: sources.to_vec(),
        has_configured_sources: false,
        extra,
        playbook_dir: None,
        settings,
        vault,
        run_expressions: Some(run_expressions),
    })
}

/// Lets later calls of [`load_options`] use the passwords that the options of a command have given.
pub fn reuse_vault_passwords(vault: &VaultPasswords) {
    VAULT.get_or_init(|| vault.clone());
}

/// Creates vault passwords that prompt on the terminal for identities such as `dev@prompt`.
pub fn vault_passwords(ids: Vec<PathBuf>, typed_passwords: Vec<String>) -> VaultPasswords {
    let ask = |question: &str| render::without_progress(|| prompt::secret(question));
    VaultPasswords::new(ids, typed_passwords).with_prompt(ask)
}

/// Loads an inventory, adds the INI lines `additional_lines` at its end, and renders its templates.
pub fn load_rendered(options: &LoadOptions, additional_lines: &str) -> LoadResult {
    render_templates(options.load(additional_lines))
}

fn render_templates(mut loaded: LoadResult) -> LoadResult {
    match &mut loaded {
        Ok(inventory) => render_inventory(inventory),
        Err((_, incomplete)) => {
            incomplete.iter_mut().for_each(|inventory| render_inventory(inventory));
        }
    }
    loaded
}

/// Loads an inventory, and adds the hosts of groups with `mesoform_count` (`agents-1`, `agents-2`, …). Templates are
/// not rendered.
///
/// # Errors
/// There is no inventory, or a `mesoform_count` is invalid.
pub fn load_as_written(options: &LoadOptions) -> anyhow::Result<LoadResult> {
    if options.sources.is_empty() {
        return Err(CommandError::Usage(NO_INVENTORY.into()).into());
    }
    let loaded = options.load("");
    match &loaded {
        Ok(inventory) => match counted_hosts(inventory)? {
            lines if lines.is_empty() => Ok(loaded),
            lines => Ok(options.load(&lines)),
        },
        Err(_) => Ok(loaded),
    }
}

/// Same as [`load_as_written`], with rendered templates. In case of errors, returns an incomplete
/// inventory if possible.
///
/// # Errors
/// Same as [`load_as_written`].
pub(super) fn load(options: &LoadOptions) -> anyhow::Result<LoadResult> {
    Ok(render_templates(load_as_written(options)?))
}
