use super::find::Glob;
use crate::error::Result;
use crate::system::{Attributes, FileKind, Mode};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use std::collections::BTreeSet;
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
                Argument::list("rsync_opts"),
            ],
            // Ignored: symlinks are always followed, and owners and times are not copied.
            &[
                Argument::flag("checksum").ignored(),
                Argument::flag("compress").ignored(),
                Argument::flag("copy_links").ignored(),
                Argument::integer("dest_port").ignored(),
                Argument::flag("group").ignored(),
                Argument::flag("links").ignored(),
                Argument::flag("owner").ignored(),
                Argument::flag("partial").ignored(),
                Argument::path("private_key").ignored(),
                Argument::flag("recursive").ignored(),
                Argument::text("rsync_path").ignored(),
                Argument::integer("rsync_timeout").ignored(),
                Argument::flag("set_remote_user").ignored(),
                Argument::flag("times").ignored(),
                Argument::flag("use_ssh_args").ignored(),
                Argument::flag("verify_host").ignored(),
            ],
        ];
        ALL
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

        let keeps_mode =
            arguments.optional_flag("perms").unwrap_or_else(|| arguments.flag("archive"));
        let mut changes = Vec::new();
        if is_folder && system.make_folders(&dest, &Attributes::default())? {
            changes.push("./".to_owned());
        }
        for file in &files {
            let path = if file.path.is_empty() { dest.clone() } else { dest.join(&file.path) };
            let mode = keeps_mode.then_some(Mode::Exact(file.mode));
            let attributes = Attributes { mode, ..Attributes::default() };
            let changed = match (&file.content, &file.streamed) {
                (Some(content), _) => system.write(&path, content, &attributes)?.changed,
                (None, Some(streamed)) => system.write_streamed(&path, streamed, &attributes)?,
                (None, None) => {
                    system.make_folders(&path, &attributes)?
                        | system.set_attributes(&path, &attributes)?
                }
            };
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

/// Options of rsync that have no effect here.
const IGNORED_OPTIONS: &[&str] = &[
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
                None if is_exclude || IGNORED_OPTIONS.contains(&option.as_str()) => {}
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
