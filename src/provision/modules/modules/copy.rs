use super::find::links_to_non_ancestor_folder;
use crate::argument::FILE_ATTRIBUTES;
use crate::checksum::md5_unless_large;
use crate::error::Result;
use crate::system::{
    Attachment, Attributes, FileKind, FileState, MAX_INLINE, Mode, StreamedFile, System,
    WriteResult, expand_path, validate, validate_file,
};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, md5_hex, sha1_hex};
use mesoform_value::text::to_bytes;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Copies files to the host, or writes inline content. The source is on the machine that runs the
/// playbook or, with `remote_src`, on the host itself. Also implements `template`.
pub struct Copy;

impl Module for Copy {
    fn names(&self) -> &'static [&'static str] {
        &["copy", "template"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("src"),
                Argument::any("content"),
                Argument::path("dest").required(),
                Argument::flag("remote_src"),
                Argument::flag("force").default("yes").aliases(&["thirsty"]),
                Argument::flag("backup"),
                Argument::text("validate"),
                Argument::any("directory_mode"),
                Argument::flag("local_follow"),
                Argument::flag("follow"),
                Argument::text("checksum"),
                // The playbook interpreter decrypts the files that it sends.
                Argument::flag("decrypt").default("yes"),
                // Options of `template`, which the playbook interpreter applies when it renders the file.
                Argument::flag("trim_blocks").default("yes"),
                Argument::flag("lstrip_blocks"),
                Argument::text("newline_sequence").default("\n"),
                Argument::text("block_start_string"),
                Argument::text("block_end_string"),
                Argument::text("variable_start_string"),
                Argument::text("variable_end_string"),
                Argument::text("comment_start_string"),
                Argument::text("comment_end_string"),
                Argument::text("output_encoding").default("utf-8"),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["src", "content"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        // Unlike the path `dest` below, `dest_text` keeps a trailing `/`, which denotes a folder.
        let dest_text = arguments.display_path("dest");
        let is_folder_wanted = dest_text.ends_with('/');
        let dest = arguments.required_path("dest")?;
        let source = arguments.text("src");
        let files = match (arguments.any("content"), arguments.flag("remote_src")) {
            (Some(_), _) => vec![inline_content(arguments)],
            (None, true) => vec![remote_file(source.as_deref(), system)?],
            (None, false) => std::mem::take(&mut system.attachments),
        };
        if files.is_empty() && source.is_none() {
            return Err(ModuleError::new("src (or content) is required"));
        }
        let name = source.as_deref().map(Path::new).and_then(Path::file_name);
        let is_dest_folder = system.stat(&dest)?.is_some_and(|file| file.kind == FileKind::Folder);
        if let [file] = &files[..]
            && file.path.is_empty()
            && file.is_file()
        {
            let mut path = dest.clone();
            if is_folder_wanted || is_dest_folder {
                match name {
                    Some(name) => path.push(name),
                    None => return Err(ModuleError::new("can not use content with a dir as dest")),
                }
                if is_folder_wanted {
                    system.make_folders(&dest, &folder_attributes(arguments)?)?;
                }
            }
            return copy_file(&path, file, arguments, system);
        }
        // Without a trailing `/`, the folder itself is copied, not only its contents.
        let target = match (source.as_deref().is_some_and(|source| source.ends_with('/')), name) {
            (false, Some(name)) => dest.join(name),
            _ => dest.clone(),
        };
        // As in Ansible, `force: no` with `remote_src` does not copy into an existing folder.
        if !arguments.flag("force")
            && arguments.flag("remote_src")
            && system.lstat(&target)?.is_some()
        {
            return Ok(already_exists(&target, arguments));
        }
        // As in Ansible, with `remote_src` the copied files keep their modes, and `mode` applies
        // only to the top folder.
        let keeps_modes = arguments.flag("remote_src");
        let mut new_folder_attributes = folder_attributes(arguments)?;
        let top = files.first().filter(|file| keeps_modes && file.path.is_empty());
        new_folder_attributes.mode =
            top.map(|top| Mode::Exact(top.mode)).or(new_folder_attributes.mode);
        let source_path = expand_path(source.as_deref().unwrap_or_default(), &system.home);
        // The source is listed before the copy, since the target can be inside the source.
        let remote_paths = match arguments.flag("remote_src") {
            true => paths_below(&source_path, arguments.flag("local_follow"), system)?,
            false => Vec::new(),
        };
        let mut changed = false;
        // A new folder around the copy does not get the mode of the source.
        if keeps_modes && is_folder_wanted {
            changed = system.make_folders(&dest, &folder_attributes(arguments)?)?;
        } else if keeps_modes && target != dest {
            changed = system.make_folders(&dest, &Attributes::default())?;
        }
        changed |= system.make_folders(&target, &new_folder_attributes)?;
        if !keeps_modes && target != dest {
            changed |= system.set_attributes(&target, &new_folder_attributes)?;
        }
        let mut outcome = Outcome::default();
        for file in &files {
            let path = target.join(&file.path);
            let write_result = copy_entry(&path, file, &new_folder_attributes, arguments, system)?;
            changed |= write_result.changed;
            outcome = outcome.with_diff(write_result.diff);
        }
        for remote_path in &remote_paths {
            let path = target.join(remote_path.strip_prefix(&source_path).unwrap_or(remote_path));
            let write_result =
                copy_remote_entry(&path, remote_path, &new_folder_attributes, arguments, system)?;
            changed |= write_result.changed;
            outcome = outcome.with_diff(write_result.diff);
        }
        // As in Ansible, the attributes and the result refer to `dest` itself if it is new.
        let is_dest_new = keeps_modes && !is_dest_folder && !is_folder_wanted;
        if let Some(top) = top {
            // As in Ansible, the owner also applies to the files that only the destination has.
            let owners = Attributes { mode: None, ..folder_attributes(arguments)? };
            if !owners.is_empty() {
                for path in paths_below(&target, false, system)? {
                    changed |= system.set_attributes(&path, &owners)?;
                }
            }
            let path = if is_dest_new { &dest } else { &target };
            changed |= system.set_attributes(path, &file_attributes(top, arguments)?)?;
        }
        outcome.changed = changed;
        // As in Ansible, `dest` in the result is the path of the copied folder only with
        // `remote_src`. Otherwise, it is the task's `dest`.
        let dest = match target == dest || !arguments.flag("remote_src") {
            _ if is_dest_new => dest_text,
            true => format!("{}/", dest_text.trim_end_matches('/')),
            false => target.display().to_string(),
        };
        let outcome = outcome.with("checksum", Value::Null).with("md5sum", Value::Null);
        Ok(outcome.with("dest", dest).with("src", source.unwrap_or_default()))
    }
}

fn inline_content(arguments: &Arguments) -> Attachment {
    let text = arguments.json("content").unwrap_or_else(|| arguments.value("content"));
    let content = Some(to_bytes(&text).into_owned());
    Attachment { content, mode: 0o644, ..Attachment::default() }
}

/// Reads `src` on the host, for `remote_src`.
fn remote_file(source: Option<&str>, system: &System) -> Result<Attachment> {
    let source = source.ok_or_else(|| ModuleError::new("src is required with remote_src"))?;
    let path = expand_path(source, &system.home);
    let file = system.stat(&path)?;
    let file = file.ok_or_else(|| ModuleError::new(format!("Source {source} not found")))?;
    host_file(&path, &file, system)
}

/// A file or folder of the host as the source of a copy.
fn host_file(path: &Path, file: &FileState, system: &System) -> Result<Attachment> {
    let source = Attachment { mode: file.mode, ..Attachment::default() };
    Ok(match (&file.kind, path.to_str()) {
        (FileKind::Folder, _) => source,
        (FileKind::File, Some(path)) if file.size > MAX_INLINE && !file.is_predicted => {
            let (path, size) = (path.to_owned(), file.size);
            let streamed = Some(StreamedFile { path, size, sha1: None, is_on_host: true });
            Attachment { streamed, ..source }
        }
        _ => Attachment { content: system.read(path)?, ..source },
    })
}

/// Lists a folder on the host recursively, parents before children. If symlinks are followed, a symlink to one of its
/// ancestors counts as an empty folder.
fn paths_below(folder: &Path, follows_links: bool, system: &System) -> Result<Vec<PathBuf>> {
    let (mut found, mut pending) = (Vec::new(), vec![folder.to_owned()]);
    while let Some(folder) = pending.pop() {
        for path in system.paths(&folder)? {
            let file = system.lstat(&path)?;
            let is_folder = match file.map(|file| file.kind) {
                Some(FileKind::Folder) => true,
                Some(FileKind::Link(_)) => follows_links && links_to_non_ancestor_folder(&path),
                _ => false,
            };
            if is_folder {
                pending.push(path.clone());
            }
            found.push(path);
        }
    }
    Ok(found)
}

/// For `remote_src`: copies the file, folder or symlink `source` to `path`, both on the host.
fn copy_remote_entry(
    path: &Path,
    source: &Path,
    new_folder_attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<WriteResult> {
    let follows_links = arguments.flag("local_follow");
    let file = if follows_links { system.stat(source)? } else { system.lstat(source)? };
    // The symlink may be dangling, or another process may have removed the file.
    let Some(file) = file else { return Ok(WriteResult::default()) };
    if let FileKind::Link(target) = &file.kind {
        // As in Ansible, a file stays if it has the content of the link's target.
        if system.lstat(path)?.is_some_and(|old| old.kind == FileKind::File)
            && same_content(path, source, system)?
        {
            return Ok(WriteResult::default());
        }
        return copy_link(path, target, new_folder_attributes, system);
    }
    let source = host_file(source, &file, system)?;
    if file.kind != FileKind::Folder && !source.is_file() {
        return Ok(WriteResult::default());
    }
    copy_entry(path, &source, new_folder_attributes, arguments, system)
}

/// Whether both paths lead to small files with the same bytes.
fn same_content(one: &Path, other: &Path, system: &System) -> Result<bool> {
    let is_small = |path| {
        let file = system.stat(path).ok().flatten();
        file.is_some_and(|file| file.kind == FileKind::File && file.size <= MAX_INLINE)
    };
    Ok(is_small(one) && is_small(other) && system.read(one)? == system.read(other)?)
}

/// Creates a symlink at `path`, with the owner and group of `new_folder_attributes`.
fn copy_link(
    path: &Path,
    target: &Path,
    new_folder_attributes: &Attributes,
    system: &mut System,
) -> Result<WriteResult> {
    let kind = FileKind::Link(target.to_owned());
    let is_same = system.lstat(path)?.is_some_and(|existing| existing.kind == kind);
    if !is_same {
        system.link(path, target)?;
    }
    let changed = system.set_attributes(path, new_folder_attributes)? || !is_same;
    Ok(WriteResult { changed, ..WriteResult::default() })
}

/// Copies a file, folder or symlink to `path`.
fn copy_entry(
    path: &Path,
    file: &Attachment,
    new_folder_attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<WriteResult> {
    if let Some(target) = &file.link {
        return copy_link(path, Path::new(target), new_folder_attributes, system);
    }
    let keeps_mode = arguments.flag("remote_src");
    let source_mode = keeps_mode.then_some(Mode::Exact(file.mode));
    if !file.is_file() {
        let mode = source_mode.or_else(|| new_folder_attributes.mode.clone());
        let mut changed =
            system.make_folders(path, &Attributes { mode, ..new_folder_attributes.clone() })?;
        if !keeps_mode && !file.path.is_empty() {
            changed |= system.set_attributes(path, new_folder_attributes)?;
        }
        return Ok(WriteResult { changed, ..WriteResult::default() });
    }
    if !arguments.flag("force") && system.lstat(path)?.is_some() {
        return Ok(WriteResult::default());
    }
    let mut attributes = file_attributes(file, arguments)?;
    if keeps_mode {
        // As in Ansible, an existing file with the same content keeps its own mode.
        let is_same = match &file.streamed {
            Some(streamed) => system.sha1_if_same(path, streamed)?.is_some(),
            None => system.read(path)? == file.content,
        };
        attributes.mode = source_mode.filter(|_| !is_same);
    }
    Ok(write_file(path, file, &attributes, arguments, system)?.write_result)
}

fn folder_attributes(arguments: &Arguments) -> Result<Attributes> {
    let mode = arguments.any("directory_mode");
    Attributes::new(arguments.text("owner"), arguments.text("group"), mode)
}

fn copy_file(
    path: &Path,
    file: &Attachment,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let exists = system.lstat(path)?.is_some();
    if exists && !arguments.flag("force") {
        return Ok(already_exists(path, arguments));
    }
    let Copied { write_result, sha1, had_content } =
        write_file(path, file, &file_attributes(file, arguments)?, arguments, system)?;
    let dest = path.display().to_string();
    let mut outcome =
        Outcome::new(write_result.changed).with_diff(write_result.diff).with("dest", dest.clone());
    if had_content {
        // For an unchanged file, Ansible returns the result of its `file` module, which includes
        // the field `path`.
        outcome = outcome.with("path", dest);
    }
    if let Some(backup) = write_result.backup {
        outcome = outcome.with("backup_file", backup.display().to_string());
    }
    if let Some(source) = arguments.text("src") {
        outcome = outcome.with("src", source);
    }
    let md5 = match &file.content {
        Some(content) => Some(md5_hex(content)),
        None => md5_unless_large(path).filter(|_| had_content || !system.check),
    };
    Ok(outcome.with("checksum", sha1).with("md5sum", md5))
}

/// The result if the destination exists and `force: no` prevents overwriting it.
fn already_exists(path: &Path, arguments: &Arguments) -> Outcome {
    let outcome = Outcome::new(false).with("msg", "file already exists");
    outcome.with("dest", path.display().to_string()).with("src", arguments.value("src"))
}

/// The attributes that the task sets for a copy of `file`.
fn file_attributes(file: &Attachment, arguments: &Arguments) -> Result<Attributes> {
    let mut attributes = Attributes { ignores_link: true, ..arguments.attributes()? };
    if attributes.mode == Some(Mode::Preserve) {
        attributes.mode = Some(Mode::Exact(file.mode));
    }
    Ok(attributes)
}

/// The result of writing one file.
struct Copied {
    write_result: WriteResult,
    sha1: String,
    /// The destination already had this content.
    had_content: bool,
}

fn write_file(
    path: &Path,
    file: &Attachment,
    attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Copied> {
    let content = file.content.as_deref().unwrap_or_default();
    let path = if arguments.flag("follow") { system.real_path(path)? } else { path.to_owned() };
    if let Some(streamed) = &file.streamed {
        return write_streamed(&path, streamed, attributes, arguments, system);
    }
    let sha1 = sha1_hex(content);
    verify_checksum(&sha1, arguments)?;
    let had_content = system.read(&path)?.as_deref() == Some(content);
    if let Some(command) = arguments.text("validate").filter(|_| !had_content) {
        validate(system, &path, content, &command).map_err(validation_error)?;
    }
    let write_result =
        system.write_with_backup(&path, content, attributes, arguments.flag("backup"))?;
    let diff = write_result.diff.filter(|_| !file.is_secret);
    Ok(Copied { write_result: WriteResult { diff, ..write_result }, sha1, had_content })
}

fn write_streamed(
    path: &Path,
    file: &StreamedFile,
    attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Copied> {
    if let Some(sha1) = system.sha1_if_same(path, file)? {
        verify_checksum(&sha1, arguments)?;
        let changed = system.set_attributes(path, attributes)?;
        let write_result = WriteResult { changed, ..WriteResult::default() };
        return Ok(Copied { write_result, sha1, had_content: true });
    }
    let staged = system.stage_copy(path, file)?;
    let sha1 = staged.sha1.clone();
    verify_checksum(&sha1, arguments)?;
    if let Some(command) = arguments.text("validate") {
        validate_file(system, staged.path(), &command).map_err(validation_error)?;
    }
    let write_result = system.install(staged, path, attributes, arguments.flag("backup"))?;
    Ok(Copied { write_result, sha1, had_content: false })
}

fn verify_checksum(sha1: &str, arguments: &Arguments) -> Result<()> {
    let Some(wanted) = arguments.text("checksum").filter(|wanted| wanted != sha1) else {
        return Ok(());
    };
    let cause = "Copied file does not match the expected checksum. Transfer failed.";
    Err(ModuleError::new(cause).with("checksum", sha1).with("expected_checksum", wanted))
}

fn validation_error(error: ModuleError) -> ModuleError {
    match error {
        ModuleError::Failed { fields, .. } if fields.contains_key("exit_status") => {
            ModuleError::Failed { message: "failed to validate".to_owned(), fields }
        }
        other => other,
    }
}
