//! `mesoform adopt HOST`: gets the inventory from the cluster.

use crate::cli::InventoryOptions;
use crate::commands::init::Host;
use crate::commands::run::{OperatorDirUse, RunSettings, until_interrupted};
use crate::commands::spec::{Scope, load::load_options, select_in};
use crate::exit::CommandError;
use crate::render::one_line;
use anyhow::{Context as _, bail};
use mesoform_cluster::{AppliedSettings, RunObserver, read_settings};
use mesoform_inventory::Inventory;
use mesoform_transport::shell_word;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub struct Source {
    settings: AppliedSettings,
    /// The user that this operator has named.
    user: Option<String>,
    file: PathBuf,
}

#[derive(Serialize)]
pub struct WrittenInventory {
    file: String,
    /// False: the file has existed, and stays as it is.
    written: bool,
    lacks: BTreeSet<String>,
    #[serde(skip)]
    author: String,
}

impl Source {
    pub async fn read(
        host: &str,
        options: &InventoryOptions,
        observer: &Arc<dyn RunObserver>,
    ) -> anyhow::Result<Self> {
        let Some(Host { user, address, port }) =
            Host::parse(host).filter(|it| !it.address.ends_with(".ini"))
        else {
            bail!(CommandError::Usage(format!(
                "{host:?} is not [USER@]HOST[:PORT], such as root@192.0.2.11; -i names an inventory"
            )));
        };
        let file = match &options.inventory[..] {
            [] => PathBuf::from("hosts.ini"),
            [file] if file.ends_with(".ini") => PathBuf::from(file),
            _ => bail!(CommandError::Usage(
                "with a HOST, -i names the one .ini file to write".into()
            )),
        };
        let user = user.or(options.login.user.clone());
        let mut text = format!("[masters]\n{address}");
        text.extend(user.iter().map(|user| format!(" ansible_user={}", shell_word(user))));
        text.extend(port.map(|port| format!(" ansible_port={port}")));
        let mut run = scope_of(&text, &file, options)?.run(
            options,
            observer.clone(),
            RunSettings::new(OperatorDirUse::Adopt),
        )?;
        let mut settings =
            until_interrupted(&mut run, async |run| read_settings(run).await).await?;
        user.iter().for_each(|user| settings.set_user(user));
        Ok(Self { settings, user, file })
    }

    pub fn masters(&self, options: &InventoryOptions) -> anyhow::Result<Scope> {
        scope_of(
            &self.settings.clone().for_logins().to_ini().map_err(anyhow::Error::msg)?,
            &self.file,
            options,
        )
    }

    /// The named host may have been down, so the settings `of_masters` count unless they are older.
    pub fn write(
        &mut self,
        of_masters: Option<AppliedSettings>,
    ) -> anyhow::Result<WrittenInventory> {
        if let Some(newer) = of_masters.filter(|it| it.revision >= self.settings.revision) {
            self.settings = newer;
            self.user.iter().for_each(|user| self.settings.set_user(user));
        }
        let (file, written) =
            (self.file.display().to_string(), self.file.symlink_metadata().is_err());
        let mut lacks = BTreeSet::new();
        if written {
            let text = self.settings.to_ini().map_err(anyhow::Error::msg)?;
            mesoform_files::write_atomic(&self.file, text.as_bytes(), 0o644)
                .with_context(|| format!("cannot write {file}"))?;
            lacks = self.settings.lacking(mesoform_files::folder_of(&self.file));
        }
        Ok(WrittenInventory { file, written, lacks, author: self.settings.author.to_string() })
    }
}

fn scope_of(text: &str, file: &Path, options: &InventoryOptions) -> anyhow::Result<Scope> {
    select_in(
        &Inventory::parse(text, file, &load_options(&[], &options.extra_vars)?.extra)?,
        options,
    )
}

impl WrittenInventory {
    pub fn text(&self) -> String {
        let (file, author) = (shell_word(&self.file), one_line(&self.author));
        if !self.written {
            return format!(
                "{file} exists, and stays as it is; `mesoform up --check -i {file}` compares it with the cluster, and `-i OTHER.ini` writes another file\n"
            );
        }
        let mut text = format!("{file} has the settings that were applied {author}\n");
        text.extend(
            self.lacks
                .iter()
                .map(|it| format!("  it lacks {}; get that from another operator\n", one_line(it))),
        );
        text
    }
}
