//! The lookups `fileglob`, `first_found`, `ini` and `csvfile`, which read files on the operator's machine.
//!
//! `task` is the index of the calling task, which determines the search path. `terms` are the lookup's positional
//! arguments, and `options` its keyword arguments.

use super::ini::IniSyntax;
use super::{LocalMachine, Result};
use crate::template::is_truthy;
use mesoform_inventory::matches_glob;
use mesoform_jinja::decoded;
use mesoform_modules::{Pattern, text_of, to_bool};
use serde_json::{Map, Value, json};
use std::fs;
use std::path::{Path, PathBuf};

impl LocalMachine<'_> {
    /// The `fileglob` lookup. For each pattern, returns the matches from the first folder in the search path that has
    /// any.
    pub(super) fn glob(&self, task: usize, terms: &[String]) -> Value {
        let mut found: Vec<String> = Vec::new();
        for term in terms {
            let (folders, glob) = match term.rsplit_once('/') {
                Some(("", glob)) => (vec![PathBuf::from("/")], glob),
                Some((folder, glob)) => {
                    (self.find_path(task, "files", folder).into_iter().collect(), glob)
                }
                None => (self.folders(task, "files"), term.as_str()),
            };
            let mut files = folders.iter().map(|folder| matching_files(folder, glob));
            found.extend(files.find(|files| !files.is_empty()).unwrap_or_default());
        }
        found.into()
    }

    /// The `first_found` lookup. Returns the first candidate path that exists, or with `skip` an empty list if none
    /// does.
    pub(super) fn first_found(
        &self,
        task: usize,
        terms: &[Value],
        options: &Map<String, Value>,
    ) -> Result<Value> {
        let split_list = |value: Option<&Value>, separators: &[char]| -> Vec<String> {
            match value {
                Some(Value::Array(items)) => items.iter().map(text_of).collect(),
                Some(text @ Value::String(_)) => {
                    text_of(text).split(separators).map(|name| name.trim().to_owned()).collect()
                }
                _ => Vec::new(),
            }
        };
        let flatten = |term: &Value| match term {
            Value::Array(terms) => terms.clone(),
            one => vec![one.clone()],
        };
        let mut terms: Vec<Value> = terms.iter().flat_map(flatten).collect();
        if terms.is_empty() {
            terms.push(options.clone().into());
        }
        let has_skip_option =
            |options: &Map<String, Value>| options.get("skip").is_some_and(is_truthy);
        let mut skip_missing = has_skip_option(options);
        let mut candidates: Vec<PathBuf> = Vec::new();
        for term in &terms {
            let term_options = term.as_object().unwrap_or(options);
            skip_missing |= has_skip_option(term_options);
            let files = match term {
                Value::Object(_) => split_list(term_options.get("files"), &[',', ';']),
                name => vec![text_of(name)],
            };
            let folders = split_list(term_options.get("paths"), &[',', ':', ';']);
            if folders.is_empty() {
                candidates.extend(files.iter().map(PathBuf::from));
            }
            // Try all file names in one folder before moving to the next folder.
            for folder in folders {
                candidates.extend(files.iter().map(|file| Path::new(&folder).join(file)));
            }
        }
        let candidates: Vec<String> =
            candidates.iter().map(|path| path.display().to_string()).collect();
        // As in Ansible, the task's action decides between files of the same name, such as `vars/Debian.yml` and
        // `tasks/Debian.yml`.
        let mut kinds = ["files", "templates", "vars", "tasks"];
        let action = self.task(task).map(|task| task.action.name().to_owned()).unwrap_or_default();
        kinds.sort_by_key(|kind| !action.contains(kind.trim_end_matches('s')));
        for name in &candidates {
            for kind in kinds {
                if let Ok(path) = self.find_path(task, kind, name) {
                    return Ok(json!([absolute(path).display().to_string()]));
                }
            }
        }
        match skip_missing {
            true => Ok(json!([])),
            false => {
                let names = candidates.join(", ");
                Err(format!("No file was found when using first_found: {names}"))
            }
        }
    }

    /// The `ini` lookup, with a term such as `key section=s file=f.ini`. Returns the value of the key. With `re=yes`,
    /// the key is a regular expression anchored at the start, and the values of all matching keys are returned.
    pub(super) fn ini(
        &self,
        task: usize,
        term: &str,
        options: &Map<String, Value>,
    ) -> Result<Vec<Value>> {
        let known = [
            "allow_no_value",
            "allow_none",
            "case_sensitive",
            "default",
            "encoding",
            "file",
            "interpolation",
            "re",
            "section",
            "type",
        ];
        let (key, options) = key_and_options(term, options, &known)?;
        let option = |name: &str, default: &str| {
            options.get(name).map_or_else(|| default.to_owned(), text_of)
        };
        let flag = |name: &str| options.get(name).and_then(to_bool);
        let mut text =
            self.read_text(task, &option("file", "ansible.ini"), &option("encoding", "utf-8"))?;
        let section = option("section", "global");
        if option("type", "ini") == "properties" {
            text = format!("[{section}]\n{text}");
        }
        let syntax = IniSyntax {
            is_case_sensitive: flag("case_sensitive") == Some(true),
            allows_no_value: flag("allow_no_value").or(flag("allow_none")) == Some(true),
            interpolates: flag("interpolation") != Some(false),
        };
        let section = syntax.section(&text, &section)?;
        let names: Vec<&str> = match flag("re") == Some(true) {
            true => {
                let pattern = Pattern::new(&format!("^(?:{key})")).map_err(|e| e.to_string())?;
                section.names().filter(|name| pattern.is_match(name)).collect()
            }
            false if section.has(&key) => vec![&key],
            false => return Ok(default_items(options.get("default").unwrap_or(&json!("")))),
        };
        let values = names.into_iter().filter_map(|name| section.value(name).transpose());
        values.map(|value| value.map(Value::String)).collect()
    }

    fn read_text(&self, task: usize, name: &str, encoding: &str) -> Result<String> {
        let decrypts = true;
        let (content, _) = self.read(&self.find_path(task, "files", name)?, decrypts)?;
        decoded(content, encoding).map_err(|cause| format!("{name}: {cause}"))
    }

    /// The `csvfile` lookup, with a term such as `key file=f.csv delimiter=, col=1 keycol=0`. Finds the first row whose
    /// column `keycol` equals the key, and returns its column `col`.
    pub(super) fn csv(
        &self,
        task: usize,
        term: &str,
        options: &Map<String, Value>,
    ) -> Result<Vec<Value>> {
        let known = ["col", "default", "delimiter", "encoding", "file", "keycol"];
        let (key, term_options) = key_and_options(term, options, &known)?;
        let option = |name: &str, default: &str| {
            term_options.get(name).map_or_else(|| default.to_owned(), text_of)
        };
        let column = |name: &str, default: &str| {
            let number = option(name, default).parse::<usize>();
            number.map_err(|_| format!("{name} must be a number"))
        };
        let text =
            self.read_text(task, &option("file", "ansible.csv"), &option("encoding", "utf-8"))?;
        let delimiter = match option("delimiter", "TAB").as_str() {
            "TAB" | "\\t" => '\t',
            other => other.chars().next().ok_or("the delimiter is empty")?,
        };
        let (column, key_column) = (column("col", "1")?, column("keycol", "0")?);
        for line in text.lines() {
            let mut fields = csv_fields(line, delimiter);
            if fields.get(key_column) == Some(&key) {
                return match column < fields.len() {
                    true => Ok(vec![fields.swap_remove(column).into()]),
                    false => Err(format!("the row of '{key}' has no column {column}")),
                };
            }
        }
        Ok(term_options.get("default").map(default_items).unwrap_or_default())
    }
}

/// The results of a lookup that falls back to its option `default`.
fn default_items(default: &Value) -> Vec<Value> {
    match default {
        Value::Null => Vec::new(),
        Value::Array(items) => items.clone(),
        one => vec![one.clone()],
    }
}

/// Returns the absolute path. Does not resolve a final symlink, since tasks may use its name.
fn absolute(path: PathBuf) -> PathBuf {
    // The parent of a bare file name is the empty path, which `canonicalize` rejects.
    let folder = path.parent().and_then(|folder| Path::new(".").join(folder).canonicalize().ok());
    match (folder, path.file_name()) {
        (Some(folder), Some(name)) => folder.join(name),
        _ => path,
    }
}

/// The sorted paths of the files in `folder` that match `glob`. As in a shell, `*` does not match dotfiles.
fn matching_files(folder: &Path, glob: &str) -> Vec<String> {
    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let is_match = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        path.is_file()
            && matches_glob(glob, &name)
            && (glob.starts_with('.') || !name.starts_with('.'))
    };
    let paths = entries.map(|entry| entry.path()).filter(is_match);
    let mut paths: Vec<String> = paths.map(|path| path.display().to_string()).collect();
    paths.sort();
    paths
}

/// Splits a CSV line. A quoted field may contain the delimiter, and `""` inside it is an escaped quote.
fn csv_fields(line: &str, delimiter: char) -> Vec<String> {
    let (mut fields, mut is_quoted) = (vec![String::new()], false);
    let mut chars = line.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '"' if is_quoted && chars.peek() == Some(&'"') => {
                chars.next();
            }
            '"' => {
                is_quoted = !is_quoted;
                continue;
            }
            c if c == delimiter && !is_quoted => {
                fields.push(String::new());
                continue;
            }
            _ => {}
        }
        if let Some(field) = fields.last_mut() {
            field.push(c);
        }
    }
    fields
}

/// Splits a term such as `key file=f.ini` into the key and its options, which have priority over `options`. Refuses
/// options that are not `known`.
pub(super) fn key_and_options(
    term: &str,
    options: &Map<String, Value>,
    known: &[&str],
) -> Result<(String, Map<String, Value>)> {
    let mut all = options.clone();
    all.extend(crate::words::arguments(term)?);
    let key = all.remove(crate::words::RAW).ok_or_else(|| format!("'{term}' has only options"))?;
    match all.keys().find(|name| !known.contains(&name.as_str())) {
        Some(name) => Err(format!("the option {name} is not supported")),
        None => Ok((text_of(&key).trim().to_owned(), all)),
    }
}
