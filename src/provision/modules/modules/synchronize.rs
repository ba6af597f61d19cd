use crate::error::Result;
use crate::rsync_filter::{Filter, Side, rules_of_options};
use crate::system::{Attachment, Attributes, FileKind, Mode, Origin, set_file_times, umask};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use nix::sys::time::TimeSpec;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Copies a folder from the operator's machine to the host, as `rsync` does, but through the
/// playbook's connection to the host.
pub struct Synchronize;

/// The user as whom the command in `rsync_path` would run rsync. `None`: the user of the task.
///
/// # Errors
/// The command could write somewhere else, as `docker exec web rsync` does.
pub fn user_of_rsync(command: &str) -> Result<Option<String>> {
    // The module creates missing folders anyway.
    const FORM: &str = r"(?x)^ ((sudo\s+)? mkdir\s[^&;|]+ (&&|;) \s*)?
        (?P<sudo> (\S*/)? sudo\s+ (-[EHin]+\s+)* (-[EHin]*u\s* (?P<user>\S+) \s+)? )?
        ((io)?nice\s+ ([-\d]\S*\s+)*)* ((\S*/)? rsync)? $";
    let found = crate::Pattern::new(FORM)?.captures(command.trim());
    let found = found.ok_or_else(|| {
        ModuleError::new(format!("rsync_path supports 'sudo -u USER rsync', and not '{command}'"))
    })?;
    Ok(found
        .name("sudo")
        .map(|_| found.name("user").map_or("root", |user| user.as_str()).to_owned()))
}

impl Module for Synchronize {
    fn names(&self) -> &'static [&'static str] {
        &["synchronize"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("src").required(),
                Argument::path("dest").required(),
                Argument::text("mode").default("push").one_of(&["push", "pull"]),
                Argument::flag("archive").default("yes"),
                Argument::flag("delete"),
                Argument::flag("perms"),
                Argument::flag("group"),
                Argument::flag("links"),
                Argument::flag("owner"),
                Argument::flag("recursive"),
                Argument::flag("times"),
                Argument::list("rsync_opts"),
                // The operator's machine follows the links.
                Argument::flag("copy_links"),
                // Files are always compared by their content.
                Argument::flag("checksum"),
            ],
            // The operator's machine chooses the connection and the user by these.
            &[
                Argument::integer("dest_port"),
                Argument::path("private_key"),
                Argument::text("rsync_path"),
                Argument::flag("verify_host"),
            ],
            // Ignored: these configure rsync's own connection.
            &[
                Argument::flag("compress").ignored(),
                Argument::flag("partial").ignored(),
                Argument::integer("rsync_timeout").ignored(),
                Argument::flag("set_remote_user").ignored(),
                Argument::flag("use_ssh_args").ignored(),
            ],
        ];
        ALL
    }

    fn check_value(&self, name: &str, value: &serde_json::Value) -> Result<()> {
        match name {
            "rsync_opts" => rules_of_options(&crate::arguments::list_of(value)).map(drop),
            "rsync_path" if !value.is_null() => user_of_rsync(&crate::text_of(value)).map(drop),
            _ => Ok(()),
        }
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if arguments.value("mode") == "pull" {
            return Err(ModuleError::new(
                "synchronize supports mode=push; to get files, use fetch",
            ));
        }
        let source = arguments.value("src");
        let root = arguments.required_path("dest")?;
        let files = std::mem::take(&mut system.attachments);
        let name = Path::new(&source).file_name().unwrap_or_default();
        // Attachments are the files that the operator's machine has sent. If the source is a single
        // file, its attachment has an empty path.
        let is_folder = !matches!(&files[..], [file] if file.path.is_empty() && file.is_file());
        let keeps_name = match is_folder {
            true => !means_contents(&source),
            false => {
                arguments.value("dest").ends_with('/')
                    || system.stat(&root)?.is_some_and(|file| file.kind == FileKind::Folder)
            }
        };
        let (top, dest) = match keeps_name {
            true => (Path::new(name), root.join(name)),
            false => (Path::new(""), root.clone()),
        };
        if is_folder && !is_on("recursive", arguments) {
            let warning =
                format!("{source} is a folder, and is not copied without 'recursive' or 'archive'");
            return Ok(Outcome::new(false).with("rc", 0).with_warning(warning));
        }

        let mut copier = Copier { arguments, owners: BTreeMap::new() };
        let mut changes = Vec::new();
        let folder = if is_folder { &dest } else { &root };
        let (top_folder, files) = match files.split_first() {
            Some((first, rest)) if is_folder && first.path.is_empty() => (Some(first), rest),
            _ => (None, &files[..]),
        };
        let mut outcome = Outcome::default();
        match (top_folder, system.stat(folder)?) {
            (Some(top_folder), None) => {
                system.make_folders(folder.parent().unwrap_or(folder), &Attributes::default())?;
                copier.copy(top_folder, folder, system)?;
                changes.push("./".to_owned());
            }
            (Some(top_folder), Some(existing)) if existing.mode & !top_folder.mode & 0o001 != 0 => {
                outcome = outcome.with_warning(format!(
                    "{source} is private, but all users can enter {}, which keeps its mode; set it with the module file", folder.display()
                ));
            }
            _ => {}
        }
        if (is_folder || keeps_name) && system.make_folders(folder, &Attributes::default())? {
            changes.push("./".to_owned());
        }
        for file in files {
            let path = if file.path.is_empty() { dest.clone() } else { dest.join(&file.path) };
            let changed = copier.copy(file, &path, system)?;
            if changed {
                changes.push(if file.path.is_empty() { source.clone() } else { file.path.clone() });
            }
        }
        if is_folder && arguments.flag("delete") {
            // Ansible passes `--delete-after`, so the rules that were just copied count.
            let read = |path: &Path| system.read(path);
            let mut search = ExtraFiles {
                filter: Filter::new(Side::Receiver, &root, &arguments.list("rsync_opts"), &read)?,
                wanted: files
                    .iter()
                    .map(|file| (top.join(&file.path), is_a_folder(file)))
                    .collect(),
                root: &root,
                system,
                found: Vec::new(),
            };
            search.search(top)?;
            for path in search.found {
                system.remove(&root.join(&path))?;
                changes.push(format!(
                    "deleting {}",
                    path.strip_prefix(top).unwrap_or(&path).display()
                ));
            }
        }
        Ok(Outcome { changed: !changes.is_empty(), ..outcome }
            .with("rc", 0)
            .with("msg", changes.join("\n"))
            .with("stdout_lines", changes))
    }
}

/// Removes the excluded files from those of the source at `path`. This runs on the operator's machine, so that they never
/// reach the host. Returns `None` if the source itself is excluded.
///
/// # Errors
/// A rule cannot be read, or is not supported.
pub fn synchronized_files(
    arguments: &serde_json::Map<String, serde_json::Value>,
    path: &Path,
    files: Vec<Attachment>,
) -> Result<Option<Vec<Attachment>>> {
    let source = arguments.get("src").map(crate::text_of).unwrap_or_default();
    let options = arguments.get("rsync_opts").filter(|it| !it.is_null());
    let options = options.map(crate::arguments::list_of).unwrap_or_default();
    let name = Path::new(&source).file_name().filter(|_| !means_contents(&source));
    let root = name.and(path.parent()).unwrap_or(path);
    let read = |path: &Path| {
        let content = path.exists().then(|| std::fs::read(path)).transpose();
        content.map_err(ModuleError::io("cannot read", path))
    };
    let mut filter = Filter::new(Side::Sender, root, &options, &read)?;
    let top = Path::new(name.unwrap_or_default());
    if name.is_some() && filter.options_exclude(top, path.is_dir()) {
        return Ok(None);
    }
    let (mut selected, mut excluded) = (Vec::new(), None);
    selected.extend(path.metadata().ok().filter(|top| top.is_dir()).map(|top| Attachment {
        mode: top.mode() & 0o7777,
        origin: Some(Origin::of(&top)),
        ..Attachment::default()
    }));
    // The contents of a folder directly follow it.
    for file in files {
        if excluded.as_ref().is_some_and(|folder| Path::new(&file.path).starts_with(folder)) {
            continue;
        }
        match !file.path.is_empty() && filter.excludes(&top.join(&file.path), is_a_folder(&file))? {
            true => excluded = Some(file.path),
            false => selected.push(file),
        }
    }
    Ok(Some(selected))
}

/// Whether the source stands for the contents of a folder, without the folder's name. Ansible removes `/.` from a
/// relative path before rsync sees it.
fn means_contents(source: &str) -> bool {
    source.ends_with('/') || source.starts_with('/') && source.ends_with("/.")
}

fn is_a_folder(file: &Attachment) -> bool {
    !file.is_file() && file.link.is_none()
}

/// The value of one of the arguments that `archive` switches on.
fn is_on(name: &str, arguments: &Arguments) -> bool {
    arguments.optional_flag(name).unwrap_or_else(|| arguments.flag("archive"))
        && !arguments.list("rsync_opts").contains(&format!("--no-{name}"))
}

/// Copies single files, with the properties that the arguments select.
struct Copier<'a> {
    arguments: &'a Arguments,
    /// The ids of user and group on this host, by those on the operator's machine.
    owners: BTreeMap<(u32, u32), (u32, u32)>,
}

impl Copier<'_> {
    /// Returns whether something has changed.
    fn copy(&mut self, file: &Attachment, path: &Path, system: &mut System) -> Result<bool> {
        if file.link.is_some() && !is_on("links", self.arguments) {
            return Ok(false);
        }
        remove_other_kind(file, path, system)?;
        let mut attributes = self.attributes(file, system);
        if system.lstat(path)?.is_none() {
            // Even without `perms`, a private file stays private, and a program executable.
            let parent = system.stat(path.parent().unwrap_or(path))?.filter(|_| is_a_folder(file));
            let inherited = parent.map_or(0, |parent| parent.mode & 0o2000);
            attributes
                .mode
                .get_or_insert_with(|| Mode::Exact(file.mode & 0o777 & !umask() | inherited));
        }
        let changed = match (&file.content, &file.streamed, &file.link) {
            (Some(content), ..) => system.write(path, content, &attributes)?.changed,
            (_, Some(streamed), _) => system.write_streamed(path, streamed, &attributes)?,
            (.., Some(target)) => {
                let is_new =
                    system.lstat(path)?.is_none_or(|old| old.kind != FileKind::Link(target.into()));
                if is_new {
                    system.link(path, Path::new(target))?;
                }
                system.set_attributes(path, &attributes)? || is_new
            }
            _ => {
                system.make_folders(path, &attributes)?
                    | system.set_attributes(path, &attributes)?
            }
        };
        let keeps_time = file.is_file() && is_on("times", self.arguments);
        if let Some(Origin { modified: (seconds, nanoseconds), .. }) = file.origin
            && keeps_time
            && (changed
                || path.symlink_metadata().is_ok_and(|old| old.is_file() && old.mtime() != seconds))
        {
            if !system.check {
                set_file_times(path, TimeSpec::UTIME_OMIT, TimeSpec::new(seconds, nanoseconds))?;
            }
            return Ok(true);
        }
        Ok(changed)
    }

    /// As in rsync, only root keeps owners: by their names, or by their ids if this host lacks the names.
    fn attributes(&mut self, file: &Attachment, system: &System) -> Attributes {
        let mode = is_on("perms", self.arguments).then_some(Mode::Exact(file.mode));
        let mut attributes = Attributes { mode, ..Attributes::default() };
        if let Some(Origin { user: (uid, user), group: (gid, group), .. }) = &file.origin
            && nix::unistd::geteuid().is_root()
        {
            let (uid, gid) = *self.owners.entry((*uid, *gid)).or_insert_with(|| {
                let user = user.as_ref().and_then(|name| system.uid(name).ok());
                let group = group.as_ref().and_then(|name| system.group_id(name));
                (user.unwrap_or(*uid), group.unwrap_or(*gid))
            });
            attributes.owner = is_on("owner", self.arguments).then(|| uid.to_string());
            attributes.group = is_on("group", self.arguments).then(|| gid.to_string());
        }
        attributes
    }
}

/// Makes room for `file`. In particular, nothing is written through a symlink, which may point anywhere.
fn remove_other_kind(file: &Attachment, path: &Path, system: &mut System) -> Result<()> {
    match system.lstat(path)?.map(|old| old.kind) {
        None => Ok(()),
        Some(FileKind::File) if file.is_file() => Ok(()),
        Some(FileKind::Link(_)) if file.link.is_some() => Ok(()),
        Some(FileKind::Folder) if is_a_folder(file) => Ok(()),
        Some(FileKind::Folder) if !system.paths(path)?.is_empty() => {
            Err(ModuleError::new(format!(
                "{} is a folder with files, but no folder in the source; remove it, or exclude it",
                path.display()
            )))
        }
        Some(_) => system.remove(path),
    }
}

/// Finds what `delete` removes. Paths are relative to `root`.
struct ExtraFiles<'a> {
    root: &'a Path,
    system: &'a System,
    filter: Filter<'a>,
    /// The files of the source, each with whether it is a folder.
    wanted: BTreeMap<PathBuf, bool>,
    found: Vec<PathBuf>,
}

impl ExtraFiles<'_> {
    /// Returns whether the folder keeps some of its contents.
    fn search(&mut self, folder: &Path) -> Result<bool> {
        let mut keeps_some = false;
        for absolute in self.system.paths(&self.root.join(folder))? {
            let path = folder.join(absolute.file_name().unwrap_or_default());
            let is_folder =
                self.system.lstat(&absolute)?.is_some_and(|it| it.kind == FileKind::Folder);
            let count = self.found.len();
            let is_kept = match self.wanted.get(&path) {
                Some(true) if is_folder => self.search(&path).map(|_| true)?,
                Some(_) => true,
                None => {
                    self.filter.excludes(&path, is_folder)? || is_folder && self.search(&path)?
                }
            };
            if !is_kept {
                // The whole folder takes the place of its contents.
                self.found.truncate(count);
                self.found.push(path);
            }
            keeps_some |= is_kept;
        }
        Ok(keeps_some)
    }
}
