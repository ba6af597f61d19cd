//! Reads the inventories that a value of `-i` names, each in its format.

use crate::constructed::{self, Constructed, RunExpressions};
use crate::diagnostics::Diagnostics;
use crate::draft::Draft;
use crate::group_tree::GroupTree;
use crate::node::{Data, Entry, kind_of};
use crate::source::{read_text, sorted_names};
use crate::vault::{VaultPasswords, is_encrypted};
use crate::{
    AnsibleSettings, ExtraVars, InventoryErrorKind, Origin, OriginSource, Value, ini, script, toml,
    yaml,
};
use fancy_regex::Regex;
use mesoform_files::folder_of;
use serde_json::Map;
use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Maximum depth of nested folders.
const MAX_DEPTH: usize = 32;
/// Entries of a folder that are not inventories. The configuration can replace the suffixes.
const IGNORED_NAMES: [&str; 3] = ["group_vars", "host_vars", "vars_plugins"];
const IGNORED_SUFFIXES: [&str; 12] =
    [".pyc", ".pyo", ".swp", ".bak", "~", ".rpm", ".md", ".txt", ".rst", ".orig", ".cfg", ".retry"];

/// Reads inventory files into a draft.
pub(crate) struct InventoryReader<'a> {
    pub draft: &'a mut Draft,
    pub diagnostics: &'a mut Diagnostics,
    pub vault: &'a VaultPasswords,
    pub settings: &'a AnsibleSettings,
    pub extra: &'a ExtraVars,
    pub run_expressions: Option<RunExpressions>,
    /// Folders of the files read so far. Variable files in later folders have priority.
    pub folders: Vec<PathBuf>,
    pub playbook_dir: Option<&'a Path>,
}

impl InventoryReader<'_> {
    /// Reads a file. Returns its number of lines if it is an INI file, to which the caller can add lines.
    pub fn read(&mut self, path: &Path) -> Option<usize> {
        let line_count = self.read_file(path);
        let folder = folder_of(path);
        self.folders.retain(|known| known != folder);
        self.folders.push(folder.to_owned());
        line_count
    }

    fn read_file(&mut self, path: &Path) -> Option<usize> {
        let file: Arc<Path> = path.into();
        let origin = Origin::file(&file);
        let text = match self.text_or_run_script(path, &origin) {
            Ok(text) => text?,
            Err(error_kind) => {
                self.diagnostics.error(origin, error_kind);
                return None;
            }
        };
        let extension =
            path.extension().map(|extension| extension.to_string_lossy().to_lowercase());
        match extension.as_deref() {
            Some("toml") => {
                self.read_toml(&text, &origin);
                None
            }
            // Like Ansible, first tries to read files without an extension as YAML. The options of plugins can be in a
            // `.config` file.
            None | Some("yml" | "yaml" | "json" | "config") => {
                self.read_yaml(&text, &origin, extension.is_some())
            }
            Some("ini") => self.read_ini(&text, &origin),
            Some(_) => match self.settings.own_inventory_plugin() {
                // A table is valid INI, with a host for each line.
                Some(plugin) if extension.as_deref() == Some("csv") || !is_ini(&text, &origin) => {
                    self.add_from_plugin(plugin, &origin);
                    None
                }
                _ => self.read_ini(&text, &origin),
            },
        }
    }

    /// Reads all inventories of a folder, sorted by name.
    pub fn read_folder(&mut self, folder: &Path) {
        let patterns = self.ignored_patterns();
        if self.read_subfolder(folder, &patterns, 0) == 0 {
            let origin = Origin::file(&folder.into());
            self.diagnostics.error(origin, InventoryErrorKind::EmptyFolder);
        }
    }

    /// Compiles the `ignore_patterns` of Ansible's configuration.
    fn ignored_patterns(&mut self) -> Vec<Regex> {
        let mut patterns = Vec::new();
        for pattern in &self.settings.ignored_patterns {
            match Regex::new(pattern) {
                Ok(regex) => patterns.push(regex),
                Err(error) => {
                    let (pattern, cause) = (pattern.clone(), error.to_string());
                    let error_kind = InventoryErrorKind::Pattern { pattern, cause };
                    self.diagnostics.error(Origin::option("ignore_patterns"), error_kind);
                }
            }
        }
        patterns
    }

    /// Returns the number of inventories in the folder and its subfolders.
    fn read_subfolder(&mut self, folder: &Path, ignored: &[Regex], depth: usize) -> usize {
        let origin = Origin::file(&folder.into());
        if depth == MAX_DEPTH {
            self.diagnostics.error(origin, InventoryErrorKind::Nesting { limit: MAX_DEPTH });
            return 0;
        }
        let names = match sorted_names(folder) {
            Ok(names) => names,
            Err(error) => {
                self.diagnostics.error(origin, InventoryErrorKind::Read(error));
                return 0;
            }
        };
        let is_ignored =
            |name: &str| ignored.iter().any(|regex| regex.is_match(name).unwrap_or(false));
        let mut count = 0;
        for name in names {
            let text = name.to_string_lossy();
            if !is_inventory(&text, self.settings) || is_ignored(&text) {
                continue;
            }
            let path = folder.join(&name);
            if path.is_dir() {
                count += self.read_subfolder(&path, ignored, depth + 1);
            } else {
                self.read(&path);
                count += 1;
            }
        }
        count
    }

    /// The text of a file. Returns `None` after running a script, and after reporting a line that is not UTF-8.
    fn text_or_run_script(
        &mut self,
        path: &Path,
        origin: &Origin,
    ) -> Result<Option<String>, InventoryErrorKind> {
        match file_kind(path)? {
            FileKind::Text => {}
            FileKind::Script { is_executable: false } => {
                return Err(InventoryErrorKind::NotExecutable);
            }
            FileKind::Script { is_executable: true } => {
                script::read(path, origin, self.draft, self.diagnostics);
                return Ok(None);
            }
        }
        match ini::decode(read_text(path)?) {
            Ok(text) if is_encrypted(&text) => self
                .vault
                .decrypt(&text)
                .map(Some)
                .map_err(|cause| InventoryErrorKind::Vault { cause }),
            Ok(text) => Ok(Some(text)),
            Err(line) => {
                self.diagnostics.error(origin.at(line, None), InventoryErrorKind::NotUtf8);
                Ok(None)
            }
        }
    }

    fn read_ini(&mut self, text: &str, origin: &Origin) -> Option<usize> {
        ini::parse(text, origin, self.draft, self.diagnostics);
        Some(text.lines().count())
    }

    /// Reads YAML or JSON. Like Ansible, falls back to INI regardless of the file name.
    fn read_yaml(&mut self, text: &str, origin: &Origin, has_extension: bool) -> Option<usize> {
        if !has_extension && !may_be_dictionary(text) {
            return self.read_ini(text, origin);
        }
        if let Some(groups) = parse_list_output(text) {
            script::add_saved_output(groups, origin, self.draft, self.diagnostics);
            return None;
        }
        let (position, error_kind) = match yaml::document(text, self.diagnostics.accepts_bytes) {
            // INI files cannot begin with `---`.
            Ok(None) if has_extension || text.lines().any(|line| line.starts_with("---")) => {
                return None;
            }
            Ok(None) => return self.read_ini(text, origin),
            Ok(Some(document)) => match document.top.data {
                Data::Map(groups) => {
                    yaml::report_duplicates(document.duplicates, origin, self.diagnostics);
                    self.add_groups(groups, origin);
                    return None;
                }
                _ => {
                    let found = kind_of(&document.top);
                    (origin.clone(), InventoryErrorKind::NotGroups { found })
                }
            },
            Err(yaml::YamlError { at, cause }) => {
                (origin.at_position(at), InventoryErrorKind::Yaml { cause })
            }
        };
        if has_extension && !is_ini(text, origin) {
            self.diagnostics.error(position, error_kind);
            return None;
        }
        self.read_ini(text, origin)
    }

    fn add_groups(&mut self, groups: Vec<Entry>, origin: &Origin) {
        let plugin = groups.iter().find_map(|group| match &group.node.data {
            Data::Plain(Value::String(name)) if group.key == "plugin" => {
                Some((name.clone(), group.at))
            }
            _ => None,
        });
        if let Some((plugin, at)) = plugin {
            if constructed::is_plugin_name(&plugin) {
                return self.add_constructed(groups, origin);
            }
            return self.add_from_plugin(plugin, &origin.at_position(at));
        }
        if groups.iter().any(|group| group.key == "_meta") {
            let groups = groups.into_iter().map(|group| (group.key, group.node.into_value()));
            return script::add_saved_output(
                groups.collect(),
                origin,
                self.draft,
                self.diagnostics,
            );
        }
        GroupTree { origin, draft: self.draft, diagnostics: self.diagnostics }.read(groups);
    }

    fn add_from_plugin(&mut self, plugin: String, origin: &Origin) {
        let OriginSource::File(file) = &origin.source else { return };
        match script::run_plugin(file, self.playbook_dir, self.extra, self.vault) {
            Ok(groups) => script::add_saved_output(groups, origin, self.draft, self.diagnostics),
            Err(cause) => {
                self.diagnostics
                    .error(origin.clone(), InventoryErrorKind::Plugin { plugin, cause });
            }
        }
    }

    fn add_constructed(&mut self, options: Vec<Entry>, origin: &Origin) {
        let constructed = Constructed {
            file: origin,
            folders: &self.folders,
            extra: self.extra,
            vault: self.vault,
            facts: &self.settings.playbook.fact_caching,
            run_expressions: self.run_expressions,
            draft: self.draft,
            diagnostics: self.diagnostics,
        };
        constructed.read(options);
    }

    fn read_toml(&mut self, text: &str, origin: &Origin) {
        match toml::document(text) {
            Ok(groups) => self.add_groups(groups, origin),
            Err((at, cause)) => {
                self.diagnostics.error(origin.at_position(at), InventoryErrorKind::Toml { cause });
            }
        }
    }
}

/// A cheap check whether the text may be a YAML dictionary, since parsing a large INI file as YAML is slow. A
/// dictionary begins with a key, a brace, or a marker such as `---`.
fn may_be_dictionary(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim_start);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with('#')).unwrap_or_default();
    first.starts_with(['{', '-', '%', '&', '!', '?'])
        || (first.contains(':') && !first.starts_with('['))
}

/// Parses the JSON that `ansible-inventory --list` and scripts print. Returns `None` for other
/// text. Such files can be large, and the YAML parser is many times slower than the JSON parser.
fn parse_list_output(text: &str) -> Option<Map<String, Value>> {
    let is_candidate = text.trim_start().starts_with('{') && text.contains("\"_meta\"");
    let groups: Map<String, Value> =
        is_candidate.then(|| script::json::read(text.as_bytes()).ok()).flatten()?;
    groups.contains_key("_meta").then_some(groups)
}

fn is_inventory(name: &str, settings: &AnsibleSettings) -> bool {
    let has_ignored_suffix = match &settings.ignored_suffixes {
        Some(suffixes) => suffixes.iter().any(|end| name.ends_with(end.as_str())),
        None => IGNORED_SUFFIXES.iter().any(|end| name.ends_with(end)),
    };
    !name.starts_with('.') && !IGNORED_NAMES.contains(&name) && !has_ignored_suffix
}

/// Whether the text is an INI inventory without errors.
fn is_ini(text: &str, origin: &Origin) -> bool {
    let (mut draft, mut diagnostics) = (Draft::new(), Diagnostics::default());
    ini::parse(text, origin, &mut draft, &mut diagnostics);
    diagnostics.into_result().is_ok()
}

enum FileKind {
    Text,
    /// An inventory script, or a binary program.
    Script {
        is_executable: bool,
    },
}

fn file_kind(path: &Path) -> Result<FileKind, InventoryErrorKind> {
    let error_kind = |error: std::io::Error| match error.kind() {
        ErrorKind::NotFound => InventoryErrorKind::Missing,
        _ => InventoryErrorKind::Read(error),
    };
    let found = std::fs::metadata(path).map_err(error_kind)?;
    // A pipe such as `<(command)` can be read only once, so its first bytes are not checked.
    if !found.is_file() {
        return Ok(FileKind::Text);
    }
    let mode = found.permissions().mode();
    let mut magic = Vec::new();
    File::open(path)
        .map_err(InventoryErrorKind::Read)?
        .take(4)
        .read_to_end(&mut magic)
        .map_err(InventoryErrorKind::Read)?;
    let is_script = magic.starts_with(b"#!") || magic.starts_with(b"\x7fELF");
    Ok(if is_script {
        FileKind::Script { is_executable: mode & 0o111 != 0 }
    } else {
        FileKind::Text
    })
}
