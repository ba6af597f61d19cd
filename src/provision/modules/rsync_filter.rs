//! The filter rules of rsync, from `--exclude` and from the files `.rsync-filter`, which Ansible always lets rsync read.
//! See "FILTER RULES" in rsync(1). A rule that this module does not know is an error, since it may protect files.

use crate::ModuleError;
use crate::error::Result;
use regex::bytes::Regex;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

/// Options of rsync that do not select files.
const OTHER_OPTIONS: &[&str] = &[
    "--no-group",
    "--no-motd",
    "--no-owner",
    "--no-times",
    "--omit-dir-times",
    "--quiet",
    "--stats",
    "--verbose",
];

/// The sender's rules decide what is copied, and the receiver's what is deleted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Sender,
    Receiver,
}

/// Returns the content of a file, or `None` if it is missing.
type ReadFile<'a> = &'a dyn Fn(&Path) -> Result<Option<Vec<u8>>>;

pub struct Filter<'a> {
    side: Side,
    /// The root of the transfer on this side.
    root: PathBuf,
    options: Vec<Rule>,
    read: ReadFile<'a>,
    by_folder: HashMap<PathBuf, Vec<Rule>>,
}

impl<'a> Filter<'a> {
    pub fn new(side: Side, root: &Path, options: &[String], read: ReadFile<'a>) -> Result<Self> {
        let root = Path::new(".").join(root);
        let root = root.canonicalize().unwrap_or(root);
        Ok(Self {
            side,
            root,
            options: rules_of_options(options)?,
            read,
            by_folder: HashMap::new(),
        })
    }

    /// `path` is relative to the root. The first matching rule decides: those of the nearest folder come first, then
    /// those of all its parents, and then the options.
    pub fn excludes(&mut self, path: &Path, is_folder: bool) -> Result<bool> {
        let absolute = self.root.join(path);
        for folder in absolute.ancestors().skip(1) {
            let rules = match self.by_folder.entry(folder.to_owned()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(rules_of_folder(folder, self.side, self.read)?),
            };
            let in_folder = absolute.strip_prefix(folder).unwrap_or(path);
            let is_match = |rule: &&Rule| {
                rule.is_match(if rule.is_anchored { in_folder } else { path }, is_folder)
            };
            if let Some(rule) = rules.iter().find(is_match) {
                return Ok(rule.excludes);
            }
        }
        Ok(self.options_exclude(path, is_folder))
    }

    /// Only the options apply to the source itself, since rsync reads no `.rsync-filter` before it enters a folder.
    pub fn options_exclude(&self, path: &Path, is_folder: bool) -> bool {
        let rule = self.options.iter().find(|rule| rule.is_match(path, is_folder));
        rule.is_some_and(|rule| rule.excludes)
    }
}

pub fn rules_of_options(options: &[String]) -> Result<Vec<Rule>> {
    let (mut rules, mut options) = (Vec::new(), options.iter().map(String::as_str));
    while let Some(option) = options.next() {
        let pattern = match option {
            _ if OTHER_OPTIONS.contains(&option) => continue,
            "--exclude" => options.next(),
            _ => option.strip_prefix("--exclude="),
        };
        // Ansible splits the options like a shell, so one of them can contain several.
        let is_plain =
            |it: &&str| !it.contains(['\\', '"', '\'']) && !it.contains(" --") && *it != "!";
        let pattern = pattern.map(|it| it.trim().trim_matches(['"', '\''])).filter(is_plain);
        let rule = pattern.and_then(|pattern| match pattern.split_once(' ') {
            Some((sign @ ("+" | "-"), pattern)) => Rule::new(pattern, sign == "-"),
            _ => Rule::new(pattern, true),
        });
        let unsupported =
            || ModuleError::new(format!("rsync_opts supports --exclude, and not {option}"));
        rules.push(rule.ok_or_else(unsupported)?);
    }
    Ok(rules)
}

fn rules_of_folder(folder: &Path, side: Side, read: ReadFile<'_>) -> Result<Vec<Rule>> {
    let path = folder.join(".rsync-filter");
    let text = String::from_utf8_lossy(&read(&path)?.unwrap_or_default()).replace("\r\n", "\n");
    let mut rules = Vec::new();
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').split(['\r', '\n'])) {
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let unsupported = || {
            ModuleError::new(format!(
                "{}:{number}: the built-in synchronize does not know this rule; correct it, or add \
                 `delay_updates: true` to the task, so that Ansible's module runs rsync",
                path.display()
            ))
        };
        let (kind, pattern) = line.split_once([' ', '_']).ok_or_else(unsupported)?;
        let (excludes, side_of_rule) = match kind {
            "-" | "exclude" => (true, side),
            "+" | "include" => (false, side),
            "H" | "hide" => (true, Side::Sender),
            "S" | "show" => (false, Side::Sender),
            "P" | "protect" => (true, Side::Receiver),
            "R" | "risk" => (false, Side::Receiver),
            _ => return Err(unsupported()),
        };
        let rule = Rule::new(pattern, excludes).ok_or_else(unsupported)?;
        rules.extend((side_of_rule == side).then_some(rule));
    }
    Ok(rules)
}

pub struct Rule {
    /// Matches a path that begins with a slash.
    regex: Regex,
    excludes: bool,
    is_anchored: bool,
    is_for_folders: bool,
    /// `name/***` also matches the folder `name` itself.
    matches_parent: bool,
}

impl Rule {
    /// `None` if the pattern is invalid or not supported.
    fn new(pattern: &str, excludes: bool) -> Option<Self> {
        let (is_anchored, is_for_folders) = (pattern.starts_with('/'), pattern.ends_with('/'));
        let pattern = pattern.strip_suffix('/').unwrap_or(pattern);
        let start = if is_anchored || pattern.starts_with("**") { "^" } else { "/" };
        let regex = Regex::new(&format!("(?s-u){start}{}$", regex_of(pattern)?)).ok()?;
        Some(Self {
            regex,
            excludes,
            is_anchored,
            is_for_folders,
            matches_parent: pattern.ends_with("***"),
        })
    }

    fn is_match(&self, path: &Path, is_folder: bool) -> bool {
        let end: &[u8] = if is_folder && self.matches_parent { b"/" } else { b"" };
        (is_folder || !self.is_for_folders)
            && self.regex.is_match(&[b"/", path.as_os_str().as_bytes(), end].concat())
    }
}

/// Translates wildcards. As in rsync, they match bytes and not characters.
fn regex_of(pattern: &str) -> Option<String> {
    if pattern.contains(char::REPLACEMENT_CHARACTER) {
        return None;
    }
    let literal = |byte: u8| format!("\\x{byte:02x}");
    let has_wildcards = pattern.contains(['*', '?', '[']);
    let (mut regex, mut bytes) = (String::new(), pattern.bytes().peekable());
    while let Some(byte) = bytes.next() {
        match byte {
            b'*' if bytes.next_if_eq(&b'*').is_some() => regex += ".*",
            b'*' => regex += "[^/]*",
            b'?' => regex += "[^/]",
            b'\\' if has_wildcards => regex += &literal(bytes.next()?),
            b'[' => {
                let is_negated = bytes.next_if(|byte| b"!^".contains(byte)).is_some();
                let mut class = String::new();
                loop {
                    match bytes.next()? {
                        b']' if !class.is_empty() => break,
                        b'[' | b'\\' => return None,
                        b'-' if !class.ends_with('-') => class += "-",
                        byte => class += &literal(byte),
                    }
                }
                regex += &format!("[[{}{class}]--/]", if is_negated { "^" } else { "" });
            }
            byte => regex += &literal(byte),
        }
    }
    Some(regex)
}
