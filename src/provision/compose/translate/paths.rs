//! Guesses whether a writable folder of the operator's machine is sent with each version, or is data.
//!
//! A file cannot say which it is, and a project that has run here has content in both. In doubt it is data: that loses
//! nothing, and the plan says how to send it instead.

use super::Context;
use super::choices::Bind;
use super::draft::FirstContent;
use crate::node::Node;
use mesoform_api::projects::PathMeaning;
use std::collections::{BTreeMap, BTreeSet};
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
const SENT_TARGETS: [&str; 2] = ["/etc/", "/usr/share/"];
pub const DATA_FILES: [&str; 4] = [".db", ".sqlite", ".sqlite3", "acme.json"];
/// Data files in these folders belong to the code.
const LIBRARIES: [&str; 7] =
    ["node_modules", "site-packages", "vendor", "target", "test", "tests", "fixtures"];
pub const CLOCK: [&str; 2] = ["/etc/localtime", "/etc/timezone"];
/// Paths of a host that hold no data of a service.
const SYSTEM: [&str; 7] = ["/dev", "/proc", "/sys", "/run", "/var/run", "/tmp", "/lib/modules"];
/// The limits for a sent path.
const MAX_FILES: usize = 20_000;
const MAX_BYTES: u64 = 1 << 30;

/// The mounted paths of all services. All are absolute.
#[derive(Default)]
pub struct Folders {
    data: BTreeMap<PathBuf, FirstContent>,
    /// The paths that mean the host of a container.
    of_hosts: BTreeSet<PathBuf>,
    /// Those of them in which a service keeps data.
    written_on_hosts: BTreeSet<PathBuf>,
}

#[derive(Default)]
struct Survey {
    files: usize,
    code_files: usize,
    bytes: u64,
    /// A container has written there.
    has_other_owner: bool,
    is_unreadable: bool,
    has_uploads: bool,
    /// Such as that of an SQLite database.
    data_file: Option<PathBuf>,
}

impl Folders {
    pub fn classify(context: Context) -> Self {
        let sources = BTreeSet::from_iter(context.binds().map(|bind| bind.source));
        let (mut result, mut folders) = (Self::default(), BTreeMap::new());
        for Bind { source, mount, is_read_only, is_global, .. } in context.binds() {
            let choice = context.choices.get(source).map(|it| it.meaning);
            if choice == Some(PathMeaning::Host) || !context.is_local(source) {
                let is_data = !is_read_only
                    && !is_global
                    && !CLOCK.iter().chain(&SYSTEM).any(|it| source.starts_with(it));
                result.of_hosts.insert(source.to_owned());
                result.written_on_hosts.extend(is_data.then(|| source.to_owned()));
                continue;
            }
            // The service that made it data may have left the file.
            let existing = source
                .ancestors()
                .take_while(|it| context.is_local(it))
                .find(|it| !it.is_file() && context.has_volume(&context.volume_of(it)));
            let folder = existing.unwrap_or(source);
            if choice != Some(PathMeaning::Send)
                && !folders.contains_key(folder)
                && (existing.is_some() || choice.is_some() || !is_read_only && !source.is_file())
            {
                folders.extend(
                    first_content(context, folder, mount, &sources)
                        .map(|it| (folder.to_owned(), it)),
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
        Self { data: folders, ..result }
    }

    pub fn is_of_host(&self, path: &Path) -> bool {
        self.of_hosts.contains(path)
    }

    /// The paths of a host with data of the project that contain `path`, or are within it.
    pub fn host_data_at<'a>(&'a self, context: Context, path: &'a Path) -> BTreeSet<&'a Path> {
        let earlier = path
            .ancestors()
            .filter(|it| context.has_volume(&sandbox_name("host", &it.to_string_lossy())));
        // A mount of `/` is meant to watch the host.
        let overlaps =
            |it: &&Path| path.starts_with(it) || it.starts_with(path) && path.parent().is_some();
        self.written_on_hosts.iter().map(PathBuf::as_path).filter(overlaps).chain(earlier).collect()
    }

    /// The data folders within `path`.
    pub fn below(&self, path: &Path) -> impl Iterator<Item = &PathBuf> {
        self.data.keys().filter(move |folder| folder.starts_with(path))
    }

    /// The data folder that contains `path`.
    pub fn find<'a>(&self, path: &'a Path) -> Option<(&'a Path, &FirstContent)> {
        path.ancestors().find_map(|folder| Some((folder, self.data.get(folder)?)))
    }
}

/// `None`: the folder is sent.
fn first_content(
    context: Context,
    source: &Path,
    mount: &Node,

    mounted: &BTreeSet<&Path>,
) -> Option<FirstContent> {
    let (project, shown) = (context.project, context.shown(source));
    if context.volume_of(source).starts_with("file.") {
        return Some(FirstContent::File(shown));
    }
    let choice = context.choices.get(source).filter(|it| it.is_chosen).map(|it| it.meaning);
    let mut survey = Survey::default();
    if source.starts_with(&project.folder) && choice != Some(PathMeaning::Empty) {
        survey.add(source, project.folder.metadata().map_or(0, |it| it.uid()), mounted);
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
        || target.starts_with("/docker-entrypoint")
        || !survey.has_other_owner
            && !survey.has_uploads
            && survey.data_file.is_none()
            && !has_word(&DATA_WORDS)
            && (has_word(&SENT_WORDS)
                || 2 * survey.code_files > survey.files
                || SENT_TARGETS.iter().any(|it| target.starts_with(it)));
    let exists = context.has_volume(&context.volume_of(source));
    let is_undecided = !context.choices.contains_key(source) && !exists;
    let choose = |choice| {
        format!("add `x-mesoform: {{paths: {{{shown}: {choice}}}}}` at the top of the file")
    };
    if is_undecided && !source.starts_with(&project.folder) {
        if is_code {
            return None;
        }
        let message = format!(
            "{shown} is outside of the project's folder, so it starts empty; for this path of the host, {}",
            choose("host")
        );
        context.remarks.warn(&mount.at, message);
    }
    if survey.files == 0 || survey.is_unreadable && choice.is_none() && !is_code {
        return Some(FirstContent::Nothing);
    }
    if looks_sent && is_undecided {
        if let Some(file) = survey.data_file {
            let (file, send) = (context.shown(&file), choose("send"));
            context.remarks.error(&mount.at, format!("{shown} is sent with each version, so changes of {file} would be lost; move that to a folder with a mount of its own, or {send}"));
        }
        return None;
    }
    if survey.files > MAX_FILES || survey.bytes > MAX_BYTES {
        let cure = format!("to start without it, {}", choose("empty"));
        (!exists).then(|| context.remarks.error(&mount.at, format!("{shown} has more than 1 GiB or {MAX_FILES} files, which is too much to copy; {cure}")));
        return Some(FirstContent::Nothing);
    }
    Some(FirstContent::Folder(shown))
}

impl Survey {
    fn look_for_data(&mut self, path: PathBuf, top: &Path, mounted: &BTreeSet<&Path>) {
        let name = |it: &Path| it.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let is_apart = |it: &Path| {
            mounted.contains(it) || name(it).starts_with('.') || LIBRARIES.contains(&&*name(it))
        };
        if path.ancestors().take_while(|it| *it != top).any(is_apart) {
            return;
        }
        let name = name(&path);
        self.has_uploads |= name == "uploads";
        if name != "Thumbs.db" && DATA_FILES.iter().any(|end| name.ends_with(end)) {
            self.data_file.get_or_insert(path);
        }
    }

    fn add(&mut self, top: &Path, owner: u32, mounted: &BTreeSet<&Path>) {
        let (mut folders, mut entries) = (vec![top.to_owned()], 0);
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
                self.look_for_data(entry.path(), top, mounted);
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
    fn is_local(&self, path: &Path) -> bool {
        let decided = path
            .ancestors()
            .find_map(|it| self.choices.get(it).filter(|it| it.meaning != PathMeaning::Host));
        decided.is_some() || self.is_near(path)
    }

    /// Whether `path` is in or beside the project, or in the operator's home folder.
    pub fn is_near(&self, path: &Path) -> bool {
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
        self.choices
            .get(folder)
            .and_then(|it| it.volume.clone())
            .unwrap_or_else(|| sandbox_name("folder", &self.shown(folder)))
    }

    pub fn has_volume(&self, volume: &str) -> bool {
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
