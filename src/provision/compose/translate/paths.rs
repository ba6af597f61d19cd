//! Decides whether a writable folder of the operator's machine is sent with each version, or is data.
//!
//! A file cannot say which it is, and a project that has run here has content in both. In doubt it is data: that loses
//! nothing, and the plan says how to send it instead.

use super::Context;
use super::draft::FirstContent;
use crate::node::Node;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Words in the last part of either path.
const DATA_WORDS: [&str; 12] = [
    "data",
    "db",
    "database",
    "storage",
    "uploads",
    "media",
    "state",
    "logs",
    "log",
    "backups",
    "cache",
    "letsencrypt",
];
const SENT_WORDS: [&str; 12] = [
    "conf",
    "config",
    "configs",
    "configuration",
    "provisioning",
    "templates",
    "static",
    "html",
    "public",
    "src",
    "scripts",
    "migrations",
];
const CODE_ENDINGS: &str = "sql py js mjs ts tsx jsx vue php rb go rs java sh pl lua html css conf cnf ini toml yml yaml prisma";
const SENT_TARGETS: [&str; 3] = ["/etc/", "/docker-entrypoint", "/usr/share/"];
/// The limits for a sent path.
const MAX_FILES: usize = 20_000;
const MAX_BYTES: u64 = 1 << 30;

/// The data folders, by their absolute paths. None is within another.
pub struct Folders(BTreeMap<PathBuf, FirstContent>);

#[derive(Default)]
struct Survey {
    files: usize,
    code_files: usize,
    bytes: u64,
    /// A container has written there.
    has_other_owner: bool,
    is_unreadable: bool,
}

impl Folders {
    /// `choices` has `send`, `copy` or `empty` for some paths.
    pub fn classify(context: Context, choices: Vec<(&str, &Node)>) -> Self {
        let (project, remarks) = (context.project, context.remarks);
        let mounts = project
            .services
            .values()
            .filter_map(|service| service.get("volumes"))
            .flat_map(Node::items);
        let binds = Vec::from_iter(
            mounts
                .filter(|it| it.text_at("type") == Some("bind"))
                .filter_map(|it| Some((Path::new(it.text_at("source")?), it))),
        );
        let mut chosen = BTreeMap::new();
        for (path, node) in choices {
            let path = mesoform_files::normalize(&project.folder.join(path));
            match node.as_text() {
                _ if !binds.iter().any(|(source, _)| *source == path) => {
                    remarks.error(&node.at, "no service mounts this path")
                }
                Some(choice @ ("send" | "copy" | "empty")) => drop(chosen.insert(path, choice)),
                _ => remarks.error(&node.at, "must be send, copy or empty"),
            }
        }
        let mut folders = BTreeMap::new();
        for (source, mount) in binds.into_iter().filter(|(source, _)| context.is_local(source)) {
            let is_read_only = mount.get("read_only").and_then(|it| it.flag(remarks)) == Some(true);
            let choice = chosen.get(source).copied();
            if choice != Some("send")
                && !folders.contains_key(source)
                && (choice.is_some() || !is_read_only && !source.is_file())
            {
                folders.extend(
                    first_content(context, source, mount, choice).map(|it| (source.to_owned(), it)),
                );
            }
        }
        let nested = Vec::from_iter(
            folders
                .keys()
                .filter(|path| path.ancestors().skip(1).any(|it| folders.contains_key(it)))
                .cloned(),
        );
        // An inner folder that has a volume of its own keeps it.
        nested
            .iter()
            .filter(|path| !context.has_volume(&context.volume_of(path)))
            .for_each(|path| drop(folders.remove(path)));
        Self(folders)
    }

    /// The data folders within `path`.
    pub fn below(&self, path: &Path) -> impl Iterator<Item = &PathBuf> {
        self.0.keys().filter(move |folder| folder.starts_with(path))
    }

    /// The data folder that contains `path`.
    pub fn find<'a>(&self, path: &'a Path) -> Option<(&'a Path, &FirstContent)> {
        path.ancestors().find_map(|folder| Some((folder, self.0.get(folder)?)))
    }
}

/// `None`: the folder is sent.
fn first_content(
    context: Context,
    source: &Path,
    mount: &Node,
    choice: Option<&str>,
) -> Option<FirstContent> {
    let (project, shown) = (context.project, context.shown(source));
    let mut survey = Survey::default();
    if source.starts_with(&project.folder) && choice != Some("empty") {
        survey.add(source, project.folder.metadata().map_or(0, |it| it.uid()));
    }
    let target = mount.text_at("target").unwrap_or_default();
    let has_word = |words: &[&str]| {
        let names = [shown.as_str(), target].map(|path| {
            path.trim_end_matches('/').rsplit('/').next().unwrap_or_default().to_lowercase()
        });
        names.iter().flat_map(|name| name.split(['-', '_', '.'])).any(|word| words.contains(&word))
    };
    let mut contexts =
        project.services.values().filter_map(|it| it.get("build")?.text_at("context"));
    let is_code = source == project.folder || contexts.any(|it| Path::new(it).starts_with(source));
    let looks_sent = is_code
        || !survey.has_other_owner
            && !has_word(&DATA_WORDS)
            && (has_word(&SENT_WORDS)
                || 2 * survey.code_files > survey.files
                || SENT_TARGETS.iter().any(|it| target.starts_with(it)));
    let exists = context.has_volume(&context.volume_of(source));
    if survey.files == 0 || survey.is_unreadable && choice.is_none() && !is_code {
        return Some(FirstContent::Nothing);
    }
    if looks_sent && choice.is_none() && !exists {
        return None;
    }
    if survey.files > MAX_FILES || survey.bytes > MAX_BYTES {
        let cure = format!(
            "to start without it, add `x-mesoform: {{paths: {{{shown}: empty}}}}` at the top of the file"
        );
        (!exists).then(|| context.remarks.error(&mount.at, format!("{shown} has more than 1 GiB or {MAX_FILES} files, which is too much to copy; {cure}")));
        return Some(FirstContent::Nothing);
    }
    Some(FirstContent::Folder(shown))
}

impl Survey {
    fn add(&mut self, folder: &Path, owner: u32) {
        let (mut folders, mut entries) = (vec![folder.to_owned()], 0);
        while let Some(folder) = folders.pop().filter(|it| entries <= MAX_FILES && it.is_dir()) {
            let Ok(list) = folder.read_dir() else {
                return (self.files, self.is_unreadable) = (self.files + 1, true);
            };
            for entry in list.flatten().filter(|it| {
                ![".git", ".mesoform", ".gitkeep", ".keep", ".gitignore", ".DS_Store"]
                    .iter()
                    .any(|name| it.file_name() == *name)
            }) {
                let Ok(metadata) = entry.metadata() else { continue };
                entries += 1;
                self.code_files += usize::from(
                    entry
                        .path()
                        .extension()
                        .is_some_and(|it| CODE_ENDINGS.split(' ').any(|ending| it == ending)),
                );
                self.has_other_owner |= metadata.uid() != owner;
                match metadata.is_dir() {
                    true => folders.push(entry.path()),
                    false => {
                        (self.files, self.bytes) = (self.files + 1, self.bytes + metadata.len())
                    }
                }
            }
        }
    }
}

impl Context<'_> {
    /// Whether `path` means the operator's machine, and not the host of the container.
    pub fn is_local(&self, path: &Path) -> bool {
        let folder = &self.project.folder;
        let is_near = |it: &Path| it.iter().count() > 2 && path.starts_with(it);
        path.starts_with(folder)
            || folder.parent().is_some_and(is_near)
            || self
                .project
                .variables
                .get("HOME")
                .is_some_and(|home| home != "/" && path.starts_with(home))
    }

    /// `path` as from the project's folder, so that it is the same on each machine.
    pub fn shown(&self, path: &Path) -> String {
        let found = self
            .project
            .folder
            .ancestors()
            .enumerate()
            .find_map(|(ups, folder)| Some((ups, path.strip_prefix(folder).ok()?)));
        let in_home =
            self.project.variables.get("HOME").and_then(|home| path.strip_prefix(home).ok());
        match (found, in_home) {
            (Some((0, rest)), _) => format!("./{}", rest.display()),
            (Some((1, rest)), _) => format!("../{}", rest.display()),
            (_, Some(rest)) => format!("~/{}", rest.display()),
            _ => path.display().to_string(),
        }
    }

    pub fn volume_of(&self, folder: &Path) -> String {
        sandbox_name("folder", &self.shown(folder))
    }

    fn has_volume(&self, volume: &str) -> bool {
        self.surroundings.volumes.iter().any(|(_, name)| name == volume)
    }
}

/// A name in the sandbox. It identifies a volume, so it must never change.
pub fn sandbox_name(kind: &str, path: &str) -> String {
    let escape = |character: char| match character {
        '/' => "+".to_owned(),
        'a'..='z' | 'A'..='Z' | '0'..='9' | '-' | '_' | '.' => character.to_string(),
        other => format!("%{:x}%", u32::from(other)),
    };
    format!(
        "{kind}.{}",
        String::from_iter(
            path.strip_prefix("./").unwrap_or(path).trim_matches('/').chars().map(escape)
        )
    )
}
