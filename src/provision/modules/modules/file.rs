use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::{
    Attributes, FileKind, FileState, Mode, System, absolute, file_id, mode_limit, path_of,
    set_file_times, time_spec,
};
use crate::{Argument, Arguments, Module, ModuleError, Outcome};
use nix::sys::time::TimeSpec;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Creates folders and links, sets attributes, and removes files.
pub struct File;

impl Module for File {
    fn names(&self) -> &'static [&'static str] {
        &["file"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["absent", "directory", "file", "hard", "link", "touch"];
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("path").aliases(&["dest", "name"]).required(),
                Argument::text("state").one_of(STATES),
                Argument::text("src"),
                Argument::flag("recurse"),
                Argument::flag("force"),
                Argument::flag("follow").default("yes"),
                Argument::text("access_time"),
                Argument::text("access_time_format").default("%Y%m%d%H%M.%S"),
                Argument::text("modification_time"),
                Argument::text("modification_time_format").default("%Y%m%d%H%M.%S"),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path_text = arguments.display_path("path");
        apply(&path_text, arguments, system).map_err(|error| match error.field("dest") {
            Some(_) => error,
            None => error.with("path", path_text),
        })
    }
}

/// Brings the path into the state that the task describes. Results and messages show `path_text`.
fn apply(path_text: &str, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    // As in Ansible, an empty path counts as already absent.
    if path_text.is_empty() && arguments.value("state") == "absent" {
        return Ok(Outcome::new(false).with("path", "").with("state", "absent"));
    }
    let path = arguments.required_path("path")?;
    let before = system.lstat(&path)?;
    let state = arguments.text("state").unwrap_or_else(|| match &before {
        Some(file) => state_name(file).to_owned(),
        None if arguments.flag("recurse") => "directory".to_owned(),
        None => "file".to_owned(),
    });
    if arguments.flag("recurse") && state != "directory" {
        return Err(ModuleError::new("recurse option requires state to be 'directory'"));
    }
    let has_source = arguments.text("src").is_some_and(|source| !source.is_empty());
    if has_source && !matches!(state.as_str(), "link" | "hard") {
        return Err(ModuleError::new("src option requires state to be 'link' or 'hard'"));
    }
    let attributes = arguments.attributes()?;
    // These states act on a symlink itself, not on its target.
    match state.as_str() {
        "absent" => return remove(path_text, &path, before.as_ref(), system),
        "link" | "hard" => {
            let is_hard = state == "hard";
            let before = before.as_ref();
            return create_link(path_text, &path, is_hard, before, &attributes, arguments, system);
        }
        _ => {}
    }
    let resolved_path =
        if arguments.flag("follow") { system.real_path(&path)? } else { path.clone() };
    let mut foreign_link = None;
    let changed = match state.as_str() {
        "directory" => {
            create_folder(path_text, &resolved_path, &attributes, arguments, system)?
                | (arguments.flag("recurse")
                    && set_attributes_below(
                        &resolved_path,
                        &attributes,
                        arguments.flag("follow"),
                        &mut foreign_link,
                        system,
                    )?)
        }
        "touch" => touch(&resolved_path, &attributes, arguments, system)?,
        _ => {
            match system.lstat(&resolved_path)? {
                None => {
                    let message = format!("file ({path_text}) is absent, cannot continue");
                    return Err(ModuleError::new(message).with("state", "absent"));
                }
                Some(file) if file.kind == FileKind::Folder => {
                    let message = format!("file ({path_text}) is directory, cannot continue");
                    return Err(ModuleError::new(message));
                }
                Some(_) => {}
            }
            let has_new_attributes = system.set_attributes(&resolved_path, &attributes)?;
            set_times(&resolved_path, "preserve", arguments, system)? || has_new_attributes
        }
    };
    let key = if state == "touch" { "dest" } else { "path" };
    let path_text = if resolved_path == path {
        path_text.to_owned()
    } else {
        resolved_path.display().to_string()
    };
    let after = system.lstat(&path)?;
    let diff = system.diff.then(|| state_diff(&path, before.as_ref(), after.as_ref()));
    let state = if state == "touch" { "file" } else { &state };
    let mut outcome = Outcome::new(changed).with(key, path_text).with("state", state);
    if let Some(link) = foreign_link.filter(|_| !attributes.is_empty()) {
        outcome = outcome.with_warning(format!(
            "recurse does not follow the link {}, which belongs neither to root nor to the owner of its target",
            link.display()
        ));
    }
    Ok(outcome.with_single_diff(diff.filter(|_| changed)))
}

/// The value of `state` that describes an existing file.
fn state_name(file: &FileState) -> &'static str {
    match file.kind {
        FileKind::Folder => "directory",
        FileKind::Link(_) => "link",
        FileKind::File | FileKind::Other => "file",
    }
}

fn remove(
    path_text: &str,
    path: &Path,
    before: Option<&FileState>,
    system: &mut System,
) -> Result<Outcome> {
    // A path that ends with a slash names no regular file.
    let before = before.filter(|_| !(path_text.ends_with('/') && path.is_file()));
    let diff = system.diff.then(|| state_diff(path, before, None));
    if before.is_some() {
        system.remove(path)?;
    }
    let outcome = Outcome::new(before.is_some()).with("path", path_text).with("state", "absent");
    Ok(outcome.with_single_diff(diff.filter(|_| before.is_some())))
}

fn create_folder(
    path_text: &str,
    path: &Path,
    attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<bool> {
    if let Some(file) = system.lstat(path)?
        && file.kind != FileKind::Folder
    {
        let message = format!("{path_text} already exists as a {}", state_name(&file));
        return Err(ModuleError::new(message));
    }
    let mut changed = system.make_folders(path, attributes)?;
    changed |= system.set_attributes(path, attributes)?;
    changed |= set_times(path, "preserve", arguments, system)?;
    Ok(changed)
}

/// Sets the attributes of a folder's contents recursively. With `follow`, this includes the targets of links, except those
/// that root may not follow; `foreign_link` is set to one of these.
fn set_attributes_below(
    top: &Path,
    attributes: &Attributes,
    follow: bool,
    foreign_link: &mut Option<PathBuf>,
    system: &mut System,
) -> Result<bool> {
    // The links are judged before any owner changes.
    let (mut all, mut pending, mut seen) = (Vec::new(), vec![top.to_owned()], BTreeSet::new());
    while let Some(folder) = pending.pop() {
        if !seen.insert(folder.canonicalize().unwrap_or_else(|_| folder.clone())) {
            continue;
        }
        for path in unless_removed(system.paths(&folder), &folder, system)? {
            let mut target = path.clone();
            if follow && system.stat(&path).is_ok_and(|file| file.is_some()) {
                match system.real_path(&path) {
                    Ok(real) => target = real,
                    Err(_) if path.canonicalize().is_ok_and(|real| real.starts_with(top)) => {}
                    Err(_) => *foreign_link = Some(path.clone()),
                }
            }
            if system.lstat(&target)?.is_some_and(|file| file.kind == FileKind::Folder) {
                pending.push(target.clone());
            }
            all.extend((target != path).then_some(target));
            all.push(path);
        }
    }
    let mut changed = false;
    for path in all {
        changed |= unless_removed(system.set_attributes(&path, attributes), &path, system)?;
    }
    Ok(changed)
}

/// Replaces an error with the default value if another process has removed `path` in the meantime.
fn unless_removed<T: Default>(result: Result<T>, path: &Path, system: &System) -> Result<T> {
    match result {
        Err(_) if system.lstat(path)?.is_none() => Ok(T::default()),
        result => result,
    }
}

fn touch(
    path: &Path,
    attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<bool> {
    let is_new = system.lstat(path)?.is_none();
    let mode = attributes.mode.clone().or(Some(Mode::Exact(0o666 & mode_limit(path))));
    if is_new
        && let Err(error) = system.write(path, b"", &Attributes { mode, ..attributes.clone() })
    {
        // A later `creates` would take the file for a sign of success.
        drop(system.remove(path));
        return Err(error);
    }
    let changed = set_times(path, "now", arguments, system)?;
    Ok(system.set_attributes(path, attributes)? || changed || is_new)
}

/// Sets a file's timestamps from `access_time` and `modification_time`. `default` (`now` or `preserve`) applies to an
/// unset argument. Returns whether the timestamps change.
fn set_times(path: &Path, default: &str, arguments: &Arguments, system: &System) -> Result<bool> {
    let existing = fs::metadata(path).ok();
    let wanted = |name: &str, existing: Option<SystemTime>| -> Result<TimeSpec> {
        let text = arguments.text(name).filter(|text| !text.is_empty());
        let time = match text.as_deref().unwrap_or(default) {
            "preserve" => return Ok(TimeSpec::UTIME_OMIT),
            "now" => return Ok(TimeSpec::UTIME_NOW),
            text => parse_time(text, &arguments.value(&format!("{name}_format")))?,
        };
        Ok(if existing == Some(time) { TimeSpec::UTIME_OMIT } else { time_spec(time) })
    };
    let accessed = existing.as_ref().and_then(|found| found.accessed().ok());
    let modified = existing.as_ref().and_then(|found| found.modified().ok());
    let accessed = wanted("access_time", accessed)?;
    let modified = wanted("modification_time", modified)?;
    let changed = [accessed, modified] != [TimeSpec::UTIME_OMIT; 2];
    if changed && !system.check {
        set_file_times(path, accessed, modified)?;
    }
    Ok(changed)
}

/// A local time in the given format.
fn parse_time(text: &str, format: &str) -> Result<SystemTime> {
    let time = jiff::civil::DateTime::strptime(format, text);
    let time = time.and_then(|time| time.to_zoned_datetime(jiff::tz::TimeZone::system()));
    time.and_then(|time| time.timestamp().try_into()).map_err(|error| {
        ModuleError::new(format!("Error while obtaining timestamp for time {text}: {error}"))
    })
}

fn create_link(
    path_text: &str,
    path: &Path,
    is_hard: bool,
    before: Option<&FileState>,
    attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let source = match (arguments.text("src").filter(|source| !source.is_empty()), before) {
        (Some(source), _) if source.starts_with('~') => {
            crate::system::expand_path(&source, &system.home)
        }
        (Some(source), _) => path_of(&source),
        (None, Some(FileState { kind: FileKind::Link(target), .. })) if !is_hard => target.clone(),
        (None, _) => {
            let kind = if is_hard { "hardlinks" } else { "symlinks" };
            return Err(ModuleError::new(format!("src is required for creating new {kind}")));
        }
    };
    let parent = path.parent().unwrap_or(Path::new("/"));
    let full = absolute(&parent.join(&source));
    let target = system.stat(&full)?;
    let force = arguments.flag("force");
    let source_text = source.display().to_string();
    if target.is_none() && (!force || is_hard) {
        let message = format!(
            "src file does not exist, use 'force=yes' if you really want to create the link: {}",
            full.display()
        );
        return Err(ModuleError::new(message).with("src", source_text));
    }
    let is_current = match before {
        Some(FileState { kind: FileKind::Link(existing), .. }) if !is_hard => *existing == source,
        Some(_) if is_hard => are_same_file(path, &full),
        _ => false,
    };
    match before {
        Some(file)
            if !is_current
                && file.kind == FileKind::Folder
                && (!force || !is_empty(path, system)) =>
        {
            return Err(ModuleError::new(match force {
                false => format!("refusing to convert from directory to symlink for {path_text}"),
                true => format!("the directory {path_text} is not empty, refusing to convert it"),
            }));
        }
        Some(file) if !is_current && file.kind == FileKind::File && !force => {
            return Err(match is_hard {
                true => ModuleError::new("Cannot link, file exists at destination")
                    .with("dest", path_text)
                    .with("src", source_text),
                false => ModuleError::new(format!(
                    "refusing to convert from file to symlink for {path_text}"
                )),
            });
        }
        Some(file) if !is_current && file.kind == FileKind::Folder => system.remove(path)?,
        _ => {}
    }
    let mut changed = !is_current;
    match (is_current, is_hard) {
        (true, _) => {}
        (false, true) => system.hard_link(path, &full)?,
        (false, false) => system.link(path, &source)?,
    }
    // With `follow`, the attributes apply to the target of a link.
    let attributes_path =
        if arguments.flag("follow") { system.real_path(path)? } else { path.to_owned() };
    changed |= !attributes.is_empty() && system.set_attributes(&attributes_path, attributes)?;
    let after = system.lstat(path)?;
    let diff = (system.diff && changed).then(|| state_diff(path, before, after.as_ref()));
    let state = if is_hard { "hard" } else { "link" };
    let outcome = Outcome::new(changed).with("dest", path_text).with("src", source_text);
    Ok(outcome.with("state", state).with_single_diff(diff))
}

fn are_same_file(one: &Path, other: &Path) -> bool {
    let id = |path: &Path| fs::metadata(path).ok().map(|found| file_id(&found));
    id(one).is_some() && id(one) == id(other)
}

fn is_empty(folder: &Path, system: &System) -> bool {
    system.paths(folder).is_ok_and(|paths| paths.is_empty())
}

/// The difference of a path's attributes, in Ansible's format.
fn state_diff(path: &Path, before: Option<&FileState>, after: Option<&FileState>) -> Value {
    let fields = |file: Option<&FileState>, other: Option<&FileState>| {
        let mut fields = json!({ "path": path.display().to_string() });
        let state = |file: Option<&FileState>| file.map_or("absent", state_name);
        if state(file) != state(other) {
            fields["state"] = state(file).into();
        }
        if let (Some(file), Some(other)) = (file, other) {
            if let (FileKind::Link(target), FileKind::Link(other_target)) =
                (&file.kind, &other.kind)
                && target != other_target
            {
                fields["src"] = target.display().to_string().into();
            }
            for (name, value, differs) in [
                ("mode", json!(format!("{:04o}", file.mode)), file.mode != other.mode),
                ("owner", json!(file.uid), file.uid != other.uid),
                ("group", json!(file.gid), file.gid != other.gid),
            ] {
                if differs {
                    fields[name] = value;
                }
            }
        }
        fields
    };
    json!({ "before": fields(before, after), "after": fields(after, before) })
}
