use super::find::Glob;
use crate::error::Result;
use crate::system::{Attachment, Attributes, FileKind, Mode, Origin, set_file_times};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use nix::sys::time::TimeSpec;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Copies a folder from the operator's machine to the host, as `rsync` does, but through the
/// playbook's connection to the host.
pub struct Synchronize;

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
            // Ignored: these configure rsync's own connection.
            &[
                Argument::flag("compress").ignored(),
                Argument::integer("dest_port").ignored(),
                Argument::flag("partial").ignored(),
                Argument::path("private_key").ignored(),
                Argument::text("rsync_path").ignored(),
                Argument::integer("rsync_timeout").ignored(),
                Argument::flag("set_remote_user").ignored(),
                Argument::flag("use_ssh_args").ignored(),
                Argument::flag("verify_host").ignored(),
            ],
        ];
        ALL
    }

    fn check_value(&self, name: &str, value: &serde_json::Value) -> Result<()> {
        match name {
            "rsync_opts" => Filter::new(&crate::arguments::list_of(value)).map(drop),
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
        let mut dest = arguments.required_path("dest")?;
        let mut files = std::mem::take(&mut system.attachments);
        let name = Path::new(&source).file_name().unwrap_or_default();
        // Attachments are the files that the operator's machine has sent. If the source is a single
        // file, its attachment has an empty path.
        let is_folder = !matches!(&files[..], [file] if file.path.is_empty() && file.is_file());
        let keeps_name = match is_folder {
            true => !source.ends_with('/'),
            false => {
                arguments.value("dest").ends_with('/')
                    || system.stat(&dest)?.is_some_and(|file| file.kind == FileKind::Folder)
            }
        };
        if keeps_name {
            dest.push(name);
        }
        let filter = Filter::new(&arguments.list("rsync_opts"))?;
        files.retain(|file| !filter.excludes(&file.path));
        if is_folder && !is_on("recursive", arguments) {
            let warning =
                format!("{source} is a folder, and is not copied without 'recursive' or 'archive'");
            return Ok(Outcome::new(false).with("rc", 0).with_warning(warning));
        }

        let mut copier = Copier { arguments, owners: BTreeMap::new() };
        let mut changes = Vec::new();
        if is_folder && system.make_folders(&dest, &Attributes::default())? {
            changes.push("./".to_owned());
        }
        for file in &files {
            let path = if file.path.is_empty() { dest.clone() } else { dest.join(&file.path) };
            let changed = copier.copy(file, &path, system)?;
            if changed {
                changes.push(if file.path.is_empty() { source.clone() } else { file.path.clone() });
            }
        }
        if is_folder && arguments.flag("delete") {
            let wanted: BTreeSet<&str> = files.iter().map(|file| file.path.as_str()).collect();
            delete_others(&dest, &wanted, &filter, system, &mut changes)?;
        }
        Ok(Outcome::new(!changes.is_empty())
            .with("rc", 0)
            .with("msg", changes.join("\n"))
            .with("stdout_lines", changes))
    }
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
        let attributes = self.attributes(file, system);
        let changed = match (&file.content, &file.streamed, &file.link) {
            (Some(content), ..) => system.write(path, content, &attributes)?.changed,
            (_, Some(streamed), _) => system.write_streamed(path, streamed, &attributes)?,
            (.., Some(_)) if !is_on("links", self.arguments) => false,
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
        let keeps_time = file.is_file() && is_on("times", self.arguments) && !system.check;
        if let Some(Origin { modified: (seconds, nanoseconds), .. }) = file.origin
            && keeps_time
            && (changed
                || path.symlink_metadata().is_ok_and(|old| old.is_file() && old.mtime() != seconds))
        {
            set_file_times(path, TimeSpec::UTIME_OMIT, TimeSpec::new(seconds, nanoseconds))?;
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

/// Removes the files and folders below `dest` that are neither in `wanted` nor excluded.
fn delete_others(
    dest: &Path,
    wanted: &BTreeSet<&str>,
    filter: &Filter,
    system: &mut System,
    changes: &mut Vec<String>,
) -> Result<()> {
    let mut pending = vec![String::new()];
    while let Some(folder) = pending.pop() {
        let path = dest.join(&folder);
        // Does not follow symlinks below the target folder, since they may point outside it.
        let found = if folder.is_empty() { system.stat(&path)? } else { system.lstat(&path)? };
        if found.is_none_or(|file| file.kind != FileKind::Folder) {
            continue;
        }
        for path in system.paths(&path)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let relative =
                if folder.is_empty() { name.into_owned() } else { format!("{folder}/{name}") };
            if wanted.contains(relative.as_str()) {
                pending.push(relative);
            } else if !filter.excludes(&relative) {
                system.remove(&path)?;
                changes.push(format!("deleting {relative}"));
            }
        }
    }
    Ok(())
}

/// The patterns of `--exclude=PATTERN` in `rsync_opts`.
struct Filter(Vec<ExcludePattern>);

struct ExcludePattern {
    glob: Glob,
    /// Whether the pattern begins with `/`, and so is anchored at the root of the transfer.
    is_anchored: bool,
}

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

impl Filter {
    fn new(options: &[String]) -> Result<Self> {
        let mut patterns = Vec::new();
        let mut is_pattern_next = false;
        for option in options {
            let is_exclude = option == "--exclude";
            match option.strip_prefix("--exclude=") {
                Some(pattern) => patterns.push(pattern),
                None if is_pattern_next => patterns.push(option.as_str()),
                None if is_exclude || OTHER_OPTIONS.contains(&option.as_str()) => {}
                None => {
                    let cause = format!("rsync_opts supports --exclude, and not {option}");
                    return Err(ModuleError::new(cause));
                }
            }
            is_pattern_next = is_exclude && !is_pattern_next;
        }
        let parse = |pattern: &str| {
            let pattern = pattern.trim_matches(['"', '\'']).trim_end_matches('/');
            let glob = Glob::new(pattern.trim_start_matches('/'));
            ExcludePattern { glob, is_anchored: pattern.starts_with('/') }
        };
        Ok(Self(patterns.into_iter().map(parse).collect()))
    }

    /// Whether a pattern matches the path or a folder above it.
    fn excludes(&self, path: &str) -> bool {
        let slashes = path.match_indices('/').map(|(at, _)| at);
        let mut folders_and_path = slashes.chain([path.len()]).map(|end| &path[..end]);
        folders_and_path.any(|path| {
            // An unanchored pattern may also match a suffix: `b/c` or `c` for the path `a/b/c`.
            let suffixes: Vec<&str> =
                path.match_indices('/').map(|(at, _)| &path[at + 1..]).collect();
            self.0.iter().any(|ExcludePattern { glob, is_anchored }| {
                glob.is_match(path)
                    || (!is_anchored && suffixes.iter().any(|end| glob.is_match(end)))
            })
        })
    }
}
