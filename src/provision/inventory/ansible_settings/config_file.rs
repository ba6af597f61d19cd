//! Finds and reads `ansible.cfg`.

use crate::source::read_text;
use crate::user_path::resolved;
use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::fs::File;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Finds the file that Ansible would use. `folder` is the current folder. Like Ansible, skips
/// this folder if it is world-writable, and skips unreadable files.
pub(super) fn find(environment: &dyn Fn(&str) -> Option<String>, folder: &Path) -> Option<PathBuf> {
    let from_environment = environment("ANSIBLE_CONFIG").map(|path| resolved(&path, Path::new("")));
    let from_environment =
        from_environment.map(|path| if path.is_dir() { path.join("ansible.cfg") } else { path });
    let is_safe = std::fs::metadata(folder).is_ok_and(|it| it.permissions().mode() & 0o002 == 0);
    let in_current_folder = is_safe.then(|| folder.join("ansible.cfg"));
    let in_home = environment("HOME").map(|home| Path::new(&home).join(".ansible.cfg"));
    let candidates =
        [from_environment, in_current_folder, in_home, Some("/etc/ansible/ansible.cfg".into())];
    candidates.into_iter().flatten().find(|path| path.is_file() && File::open(path).is_ok())
}

/// The content of an `ansible.cfg`.
pub(super) struct Config {
    pub path: Arc<Path>,
    pub folder: PathBuf,
    /// Values and their line numbers, by section and key.
    values: HashMap<(String, String), (String, usize)>,
    /// The lines of the settings that mesoform has asked for.
    used: RefCell<HashSet<usize>>,
}

impl Default for Config {
    fn default() -> Self {
        let (folder, values, used) = Default::default();
        Self { path: Path::new("").into(), folder, values, used }
    }
}

impl Config {
    pub fn read(path: &Path) -> Option<Self> {
        let text = String::from_utf8_lossy(&read_text(path).ok()?).into_owned();
        let folder = path.parent().map(Path::to_owned).unwrap_or_default();
        let mut values: HashMap<(String, String), (String, usize)> = HashMap::new();
        let mut section = String::new();
        // The last key, and its indentation.
        let mut last: Option<((String, String), usize)> = None;
        for (index, line) in text.lines().enumerate() {
            let indentation = line.len() - line.trim_start().len();
            // As in Ansible, a comment after a value starts with a semicolon.
            let line = line.split(" ;").next().unwrap_or(line).trim();
            if line.is_empty() || line.starts_with(['#', ';']) {
                continue;
            }
            if let Some((key, key_indentation)) = &last
                && indentation > *key_indentation
                && let Some((value, _)) = values.get_mut(key)
            {
                // The line continues the value.
                value.push(' ');
                value.push_str(line);
                continue;
            }
            if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.split(']').next()) {
                name.clone_into(&mut section);
                last = None;
            } else if let Some((key, value)) = line.split_once(['=', ':']) {
                let value = value.trim();
                let quoted = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
                let value = quoted('"').or_else(|| quoted('\'')).unwrap_or(value);
                let key = (section.clone(), key.trim().to_lowercase());
                values.insert(key.clone(), (value.to_owned(), index + 1));
                last = Some((key, indentation));
            }
        }
        Some(Self { path: path.into(), folder, values, used: RefCell::default() })
    }

    pub fn get(&self, section: &str, key: &str) -> Option<&(String, usize)> {
        let found = self.values.get(&(section.to_owned(), key.to_owned()));
        self.used.borrow_mut().extend(found.map(|(_, line)| *line));
        found.filter(|(value, _)| !value.is_empty())
    }

    /// The keys that [`Self::get`] has not been called for, in the order of the file. Leaves out the sections of
    /// `ansible-galaxy`.
    pub fn unused_keys(&self) -> Vec<&str> {
        let used = self.used.borrow();
        let unused = self.values.iter().filter(|((section, _), (_, line))| {
            !used.contains(line) && !section.starts_with("galaxy")
        });
        let mut unused: Vec<_> = unused.map(|((_, key), (_, line))| (line, key.as_str())).collect();
        unused.sort_unstable();
        unused.into_iter().map(|(_, key)| key).collect()
    }

    pub fn text(&self, section: &str, key: &str) -> Option<String> {
        self.get(section, key).map(|(value, _)| value.clone())
    }
}
