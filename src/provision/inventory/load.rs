//! Loads the inventories of `-i`.

use crate::ansible_settings::AnsibleSettings;
use crate::connection::typos;
use crate::constructed::RunExpressions;
use crate::diagnostics::Diagnostics;
use crate::draft::{Draft, UNGROUPED};
use crate::format::InventoryReader;
use crate::hash_behaviour::{HASH_BEHAVIOUR, HashBehaviour};
use crate::merge::VarSources;
use crate::notice::NoticeKind;
use crate::var_files::VarFiles;
use crate::vault::VaultPasswords;
use crate::{
    ExtraVars, Inventory, InventoryErrors, Origin, Source, address, ini, merge, reconcile,
};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The inventory, or its errors. If the errors do not affect the list of hosts, the partly loaded
/// inventory is returned with them.
pub type LoadResult = Result<Inventory, (InventoryErrors, Option<Box<Inventory>>)>;

/// The sources and settings of an inventory.
#[derive(Clone, Debug, Default)]
pub struct LoadOptions {
    /// The values of `-i`. Later ones have priority.
    pub sources: Vec<String>,
    /// Whether `sources` come from Ansible's configuration. A missing source is then a notice instead of an error.
    pub has_configured_sources: bool,
    /// Accepts values that only [`crate::Var::stored`] can hold.
    pub is_for_playbooks: bool,
    pub extra: ExtraVars,
    /// The folder of the playbook. Its `group_vars` and `host_vars` have priority over those beside
    /// the inventory.
    pub playbook_dir: Option<PathBuf>,
    pub settings: AnsibleSettings,
    pub vault: VaultPasswords,
    /// Evaluates the expressions of `constructed` inventories. With `None`, such inventories are
    /// errors.
    pub run_expressions: Option<RunExpressions>,
}

impl LoadOptions {
    /// Loads the inventory, with the INI lines `additional_lines` at its end.
    ///
    /// # Errors
    /// All errors in the inventories, their variable files and `additional_lines`.
    pub fn load(&self, additional_lines: &str) -> LoadResult {
        let mut diagnostics = match self.is_for_playbooks {
            true => Diagnostics::for_playbooks(),
            false => Diagnostics::default(),
        };
        let hash_behaviour =
            HashBehaviour::of(self.settings.default_of(HASH_BEHAVIOUR), &mut diagnostics);
        let mut draft = Draft { hash_behaviour, ..Draft::new() };
        let sources: Vec<Source> = self.sources.iter().map(|value| Source::of(value)).collect();
        let main_source = main_source(&sources);
        // The number of lines in `main_source`, if it is an INI file.
        let mut line_count = None;
        let mut reader = InventoryReader {
            draft: &mut draft,
            diagnostics: &mut diagnostics,
            vault: &self.vault,
            settings: &self.settings,
            extra: &self.extra,
            run_expressions: self.run_expressions,
            folders: Vec::new(),
            playbook_dir: self.playbook_dir.as_deref(),
        };
        for source in &sources {
            if self.has_configured_sources && source.path().is_some_and(|path| !path.exists()) {
                reader.diagnostics.notice(origin(source), NoticeKind::MissingInventory);
                continue;
            }
            let lines = match source {
                Source::File(path) => reader.read(path),
                Source::Folder(path) => {
                    reader.read_folder(path);
                    None
                }
                Source::HostList(list) => {
                    parse_host_list(list, reader.draft, reader.diagnostics);
                    None
                }
            };
            if *source == main_source {
                line_count = lines;
            }
        }
        if !additional_lines.is_empty() {
            // Pad with newlines, so that errors show the line numbers that these lines would have in the file.
            let text = "\n".repeat(line_count.unwrap_or(0)) + additional_lines;
            ini::parse(&text, &origin(&main_source), &mut draft, &mut diagnostics);
        }
        let mut folders: Vec<&Path> = Vec::new();
        let playbook_dir = self.playbook_dir.as_deref();
        for folder in sources.iter().filter_map(Source::folder).chain(playbook_dir) {
            // Later folders have priority. A folder with several sources gets the position of its
            // last source.
            folders.retain(|known| *known != folder);
            folders.push(folder);
        }
        let read = |folder| VarFiles::read(folder, &draft, &self.vault, &mut diagnostics);
        let files: Vec<VarFiles> = folders.into_iter().map(read).collect();
        let is_ini = line_count.is_some() && sources.len() == 1;
        self.build(main_source, is_ini, draft, files, diagnostics)
    }

    /// Applies the rules for groups, and merges the variables.
    fn build(
        &self,
        source: Source,
        is_ini: bool,
        mut draft: Draft,
        files: Vec<VarFiles>,
        mut diagnostics: Diagnostics,
    ) -> LoadResult {
        let groups = reconcile::reconcile(&mut draft, &mut diagnostics);
        let leaves_host_list_complete = |errors: &InventoryErrors| {
            errors.0.iter().all(|error| error.kind.leaves_host_list_complete())
        };
        let (mut notices, errors) = match diagnostics.into_parts() {
            (_, Some(errors)) if !leaves_host_list_complete(&errors) => return Err((errors, None)),
            parts => parts,
        };
        let hash_behaviour = draft.hash_behaviour;
        let extra = self.extra.with_hash_behaviour(hash_behaviour);
        let sources = VarSources { hash_behaviour, files, extra };
        let common = merge::common(&groups, &sources);
        let hosts = merge::hosts(draft.hosts, &groups, &sources);
        notices.extend(typos::notices(hosts.values()));
        notices.extend(self.settings.unchecked_host_keys(hosts.values()));
        notices.extend(self.settings.omitted_plugins());
        let inventory = Inventory {
            source,
            is_ini,
            hosts,
            groups,
            order: OnceLock::new(),
            common,
            localhost: Vec::new(),
            notices,
            defaults: self.settings.defaults.clone(),
            sources,
            vars_plugins: None,
            group_vars_cache: HashMap::new(),
            vault: self.vault.clone(),
        };
        match errors {
            None => Ok(inventory),
            Some(errors) => Err((errors, Some(Box::new(inventory)))),
        }
    }
}

/// Returns the first file or folder, which is the base for relative paths. If all sources are host
/// lists, joins them into one list.
fn main_source(sources: &[Source]) -> Source {
    let lists = || {
        let lists = sources.iter().filter_map(|source| match source {
            Source::HostList(list) => Some(list.as_str()),
            Source::File(_) | Source::Folder(_) => None,
        });
        Source::HostList(lists.collect::<Vec<_>>().join(","))
    };
    sources.iter().find(|source| source.path().is_some()).cloned().unwrap_or_else(lists)
}

/// Reads `host,host2:22,`. New hosts are ungrouped, and existing hosts are unchanged. Ranges are errors.
fn parse_host_list(list: &str, draft: &mut Draft, diagnostics: &mut Diagnostics) {
    let origin = Origin::option("-i");
    for entry in list.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        match address::host_and_port(entry, address::Ranges::Refused) {
            Ok((name, port)) => {
                if !draft.hosts.contains_key(name) {
                    draft.add_host(name.to_owned(), port, UNGROUPED, &origin, diagnostics);
                }
            }
            Err(error_kind) => diagnostics.error(origin.clone(), error_kind),
        }
    }
}

fn origin(source: &Source) -> Origin {
    match source {
        Source::File(path) | Source::Folder(path) => Origin::file(&path.as_path().into()),
        Source::HostList(list) => Origin::option(&format!("-i {list}")),
    }
}

impl Inventory {
    /// Reads one inventory: a file, a folder, or `host,` for a list of hosts.
    ///
    /// # Errors
    /// All errors in the inventory and its variable files.
    pub fn load(source: &str, extra: &ExtraVars) -> Result<Self, InventoryErrors> {
        Self::load_with_lines(source, "", extra).map_err(|(errors, _)| errors)
    }

    /// Same as [`Inventory::load`], with additional INI lines at the end. If the errors do not
    /// affect the list of hosts, also returns the partly loaded inventory, so that callers can
    /// report further errors.
    ///
    /// # Errors
    /// All errors in the inventory and in `additional_lines`.
    pub fn load_with_lines(source: &str, additional_lines: &str, extra: &ExtraVars) -> LoadResult {
        let (sources, extra) = (vec![source.to_owned()], extra.clone());
        LoadOptions { sources, extra, ..LoadOptions::default() }.load(additional_lines)
    }

    /// Parses an INI text as the content of `file`, without reading variable files.
    ///
    /// # Errors
    /// All errors in the text.
    pub fn parse(text: &str, file: &Path, extra: &ExtraVars) -> Result<Self, InventoryErrors> {
        let mut diagnostics = Diagnostics::default();
        let mut draft = Draft::new();
        ini::parse(text, &Origin::file(&file.into()), &mut draft, &mut diagnostics);
        let options = LoadOptions { extra: extra.clone(), ..LoadOptions::default() };
        let (source, is_ini) = (Source::File(file.to_owned()), true);
        let loaded = options.build(source, is_ini, draft, Vec::new(), diagnostics);
        loaded.map_err(|(errors, _)| errors)
    }
}
