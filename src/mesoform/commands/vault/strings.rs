//! `mesoform vault encrypt_string`

use super::files;
use crate::cli::VaultStringArgs;
use crate::commands::play::prompt;
use anyhow::{Context as _, Error, Result, ensure};
use mesoform_inventory::vault::VaultKey;
use std::path::Path;

/// Returns YAML with one encrypted value for each text.
pub fn encrypt(args: &VaultStringArgs, key: &VaultKey) -> Result<String> {
    let mut names = args.name.iter().cloned();
    let texts = args.texts.iter().filter(|text| *text != "-");
    let mut values: Vec<_> = texts.map(|text| (names.next(), text.clone().into_bytes())).collect();
    if args.prompt {
        let name = names.next().or_else(|| prompt::line("Variable name (enter for no name): "));
        let ask = if args.show_input { prompt::line } else { prompt::secret };
        let text = ask("String to encrypt: ").context("--prompt needs a terminal")?;
        if prompt::discard_further_lines()? {
            anyhow::bail!("--prompt takes one line; for more, use --stdin-name NAME");
        }
        values.insert(0, (name, text.into_bytes()));
    }
    if values.is_empty() || args.stdin_name.is_some() || args.texts.iter().any(|text| text == "-") {
        let name = args.stdin_name.clone().or_else(|| names.next());
        values.insert(0, (name, files::read(Path::new("-"))?));
    }
    ensure!(names.next().is_none(), "there are more names than texts");
    let mut yaml = String::new();
    for (name, text) in values {
        ensure!(!text.is_empty(), "the text to encrypt is empty");
        yaml.extend(name.filter(|name| !name.is_empty()).map(|name| name + ": "));
        yaml += "!vault |\n";
        let vault = key.encrypt(&text).map_err(Error::msg)?;
        yaml.extend(vault.lines().map(|line| format!("          {line}\n")));
    }
    Ok(yaml)
}
