use super::archive_file::{Archive, Content, Entry, read_entries};
use super::find::Glob;
use crate::argument::FILE_ATTRIBUTES;
use crate::arguments::list_of;
use crate::error::Result;
use crate::http::Request;
use crate::system::{
    Attributes, FileKind, FileState, Mode, System, expand_path, file_id, large_temporary_file,
    set_file_times, text_of_path, time_spec,
};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule};
use mesoform_archives::Owner;
use nix::sys::time::TimeSpec;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{Cursor, Seek as _, Write as _};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime};

/// Unpacks an archive into a folder.
pub struct Unarchive;

impl Module for Unarchive {
    fn names(&self) -> &'static [&'static str] {
        &["unarchive"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("src").required(),
                Argument::path("dest").required(),
                Argument::flag("remote_src"),
                Argument::flag("copy").default("yes"),
                Argument::path("creates"),
                Argument::flag("list_files"),
                Argument::list("exclude"),
                Argument::list("include"),
                Argument::flag("keep_newer"),
                Argument::list("extra_opts"),
                // Ignored: the size of the buffers is fixed.
                Argument::text("io_buffer_size"),
                // Unused here: the playbook interpreter decrypts the archive before sending it.
                Argument::flag("decrypt").default("yes"),
                Argument::flag("validate_certs").default("yes"),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["include", "exclude"])]
    }

    fn check_value(&self, name: &str, value: &Value) -> Result<()> {
        match name {
            "extra_opts" => TarOptions::new(&list_of(value)).map(drop),
            _ => Ok(()),
        }
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if let Some(path) = arguments.path("creates")
            && system.stat(&path)?.is_some()
        {
            return Ok(Outcome::skipped(&format!("skipped, since {} exists", path.display())));
        }
        let dest = arguments.required_path("dest")?;
        if system.stat(&dest)?.is_none_or(|file| file.kind != FileKind::Folder) {
            let message = format!("dest '{}' must be an existing dir", dest.display());
            return Err(ModuleError::new(message));
        }
        let source = arguments.value("src");
        let outcome = Outcome::new(true)
            .with("dest", arguments.display_path("dest"))
            .with("src", source.clone());
        let Some(mut archive) = open_archive(&source, arguments, system)? else {
            return Ok(outcome);
        };
        verify(&mut *archive, &arguments.list("include"))?;
        let mut unpacker = Unpacker::new(dest, arguments, system)?;
        let handler = read_entries(&mut *archive, &mut |entry| unpacker.unpack(entry))?;
        unpacker.set_folder_attributes()?;
        let outcome = Outcome { changed: unpacker.changed, ..outcome }.with("handler", handler);
        Ok(match arguments.flag("list_files") {
            true => outcome.with("files", unpacker.files),
            false => outcome,
        })
    }
}

/// Opens the archive. `None` in check mode, if an earlier task would have created the archive and
/// its content is unknown.
fn open_archive(
    source: &str,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Option<Box<dyn Archive>>> {
    let missing = || ModuleError::new(format!("Source '{source}' does not exist"));
    if source.contains("://") {
        return Ok(Some(Box::new(download(source, arguments, system)?)));
    }
    if !arguments.flag("remote_src") && arguments.flag("copy") {
        let attached = std::mem::take(&mut system.attachments).into_iter().next();
        let attached = attached.ok_or_else(missing)?;
        return Ok(Some(match &attached.streamed {
            Some(streamed) => Box::new(system.open_streamed(streamed)?),
            None => Box::new(Cursor::new(attached.content.ok_or_else(missing)?)),
        }));
    }
    let path = system.real_path_for_reading(&expand_path(source, &system.home))?;
    match system.lstat(&path)? {
        None => Err(missing()),
        Some(file) if file.kind != FileKind::File => {
            Err(ModuleError::new(format!("Source '{source}' is not a file")))
        }
        Some(file) if file.is_predicted => {
            let content = system.read(&path)?.unwrap_or_default();
            if content.is_empty() {
                return Ok(None);
            }
            Ok(Some(Box::new(Cursor::new(content))))
        }
        Some(_) => {
            let file = File::open(&path).map_err(ModuleError::io("cannot read", &path))?;
            Ok(Some(Box::new(file)))
        }
    }
}

fn download(url: &str, arguments: &Arguments, system: &System) -> Result<File> {
    let request = Request {
        validates_certificates: arguments.flag("validate_certs"),
        ..Request::get(url, Duration::from_secs(60), system)
    };
    let mut file = large_temporary_file()?;
    let response = request.send_to(&mut |part| file.write_all(part))?;
    if response.status != 200 {
        let message = format!("Failure downloading {url}, HTTP Error {}", response.status);
        return Err(ModuleError::new(message));
    }
    file.rewind().map_err(ModuleError::io("cannot read", url))?;
    Ok(file)
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OwnerKind {
    User,
    Group,
}

/// Unpacks the entries of an archive into a folder.
struct Unpacker<'a> {
    system: &'a mut System,
    dest: PathBuf,
    options: TarOptions,
    include: Vec<Glob>,
    exclude: Vec<Glob>,
    keeps_newer: bool,
    attributes: Attributes,
    /// The symlinks extracted so far. Paths below them are rejected.
    links: BTreeSet<PathBuf>,
    /// The ids on this host for the users and groups that the archive names.
    ids: BTreeMap<(OwnerKind, String), String>,
    /// Folder attributes, which are set last, since no file can be created in a read-only folder.
    folders: BTreeMap<PathBuf, Attributes>,
    changed: bool,
    files: Vec<String>,
}

impl<'a> Unpacker<'a> {
    fn new(dest: PathBuf, arguments: &Arguments, system: &'a mut System) -> Result<Self> {
        let globs = |patterns: Vec<String>| -> Vec<Glob> {
            patterns.iter().map(|glob| Glob::new(glob.trim_end_matches('/'))).collect()
        };
        let mut options = TarOptions::new(&arguments.list("extra_opts"))?;
        let mut exclude = arguments.list("exclude");
        exclude.append(&mut options.exclude);
        Ok(Self {
            system,
            dest,
            options,
            include: globs(arguments.list("include")),
            exclude: globs(exclude),
            keeps_newer: arguments.flag("keep_newer"),
            attributes: arguments.attributes()?,
            links: BTreeSet::new(),
            ids: BTreeMap::new(),
            folders: BTreeMap::new(),
            changed: false,
            files: Vec::new(),
        })
    }

    fn unpack(&mut self, mut entry: Entry<'_>) -> Result<()> {
        if entry.path == Path::new(".") && self.options.strip == 0 && self.include.is_empty() {
            return self.apply_to_dest(&entry);
        }
        if !self.is_wanted(&entry.path, entry.owners.is_none()) {
            return Ok(());
        }
        let Some(relative_path) = path_below(&entry.path, self.options.strip) else {
            return Ok(());
        };
        if relative_path.as_os_str().is_empty() {
            // As in Ansible, the target folder stands for each entry that is stripped, and gets the task's attributes.
            self.files.push(String::new());
            self.folders.insert(self.system.real_path(&self.dest)?, self.attributes.clone());
            return Ok(());
        }
        self.refuse_below_links(&relative_path)?;
        if let Content::HardLink(target) = &entry.content {
            let target = path_below(target, self.options.strip);
            let Some(target) = target.filter(|it| !it.as_os_str().is_empty()) else {
                return Ok(());
            };
            entry.content = self.hard_link(&target)?;
        }
        if matches!(entry.content, Content::Link(_)) {
            self.links.insert(relative_path.clone());
        }
        let end = if matches!(entry.content, Content::Folder) { "/" } else { "" };
        self.files.push(format!("{}{end}", relative_path.display()));
        let path = self.dest.join(&relative_path);
        // As in Ansible, the task's attributes also apply to a top folder that has no entry.
        if let Some(top) = relative_path.parent().and_then(|folder| folder.iter().next()) {
            self.folders.entry(self.dest.join(top)).or_insert_with(|| self.attributes.clone());
        }
        let is_folder = matches!(entry.content, Content::Folder);
        // unzip keeps the mode of a folder. Only its entries have no owners.
        if is_folder && (self.keeps_newer || entry.owners.is_none()) && path.is_dir() {
            return self.make_folder(path, self.attributes.clone());
        }
        if self.keeps_newer && is_newer(&path, entry.modified) {
            self.changed |= self.system.set_attributes(&path, &self.attributes)?;
            return Ok(());
        }
        let attributes = self.attributes_of(&entry);
        if is_folder {
            return self.make_folder(path, attributes);
        }
        let changed = write_entry(&path, &mut entry.content, &attributes, self.system)?;
        if let (true, Content::File(_), Some(time)) = (changed, &entry.content, entry.modified)
            && !self.system.check
        {
            // Keep the modification time from the archive, since build tools compare these times.
            set_file_times(&path, TimeSpec::UTIME_OMIT, time_spec(time))?;
        }
        self.changed |= changed;
        Ok(())
    }

    /// As in tar, the entry `./` sets the attributes of the target folder, if this user may change them.
    fn apply_to_dest(&mut self, entry: &Entry<'_>) -> Result<()> {
        let (dest, user) = (self.system.real_path(&self.dest)?, nix::unistd::geteuid());
        let is_own = self.system.stat(&dest)?.is_some_and(|folder| folder.uid == user.as_raw());
        if matches!(entry.content, Content::Folder) && (is_own || user.is_root()) {
            let attributes =
                if self.keeps_newer { self.attributes.clone() } else { self.attributes_of(entry) };
            self.folders.insert(dest, attributes);
        }
        Ok(())
    }

    fn make_folder(&mut self, path: PathBuf, attributes: Attributes) -> Result<()> {
        if self.system.make_folders(&path, &Attributes::default())? {
            self.changed = true;
            // Other users must not read a private folder, even while the extraction is in progress.
            let mode = match attributes.mode {
                Some(Mode::Exact(mode)) => Some(Mode::Exact(mode | 0o700)),
                _ => None,
            };
            self.system.set_attributes(&path, &Attributes { mode, ..Attributes::default() })?;
        }
        self.folders.insert(path, attributes);
        Ok(())
    }

    fn set_folder_attributes(&mut self) -> Result<()> {
        // Inner folders come first, since the mode of an outer one can make them inaccessible.
        for (path, attributes) in self.folders.iter().rev() {
            self.changed |= self.system.set_attributes(path, attributes)?;
        }
        Ok(())
    }

    /// Rejects paths below a symlink from the archive, since they could escape the target folder.
    fn refuse_below_links(&self, path: &Path) -> Result<()> {
        if !path.ancestors().skip(1).any(|folder| self.links.contains(folder)) {
            return Ok(());
        }
        let name = path.display();
        let message = format!("the archive is unsafe: {name} is inside a symlink from the archive");
        Err(ModuleError::new(message))
    }

    /// The content of a hard link to `target`. As in tar, a hard link to a symbolic link is a symbolic link, too.
    fn hard_link<'c>(&self, target: &Path) -> Result<Content<'c>> {
        self.refuse_below_links(target)?;
        let source = self.dest.join(target);
        Ok(match self.system.lstat(&source)? {
            Some(FileState { kind: FileKind::Link(target), .. }) => Content::Link(target),
            _ => Content::HardLink(source),
        })
    }

    fn is_wanted(&self, path: &Path, is_zip: bool) -> bool {
        let names = names_of(path);
        let is_included = |glob: &Glob| names.iter().any(|name| glob.is_match(name));
        // In tar, an exclude pattern can also match the part of the path after any slash.
        let is_excluded = |glob: &Glob| {
            names.iter().any(|name| {
                let ends =
                    name.match_indices('/').filter(|_| !is_zip).map(|(at, _)| &name[at + 1..]);
                std::iter::once(&name[..]).chain(ends).any(|end| glob.is_match(end))
            })
        };
        !self.exclude.iter().any(is_excluded)
            && (self.include.is_empty() || self.include.iter().any(is_included))
    }

    /// The task's attributes, with defaults from the archive entry. As in tar, only root preserves owners.
    fn attributes_of(&mut self, entry: &Entry<'_>) -> Attributes {
        let mode = match &self.attributes.mode {
            Some(mode) => mode.apply(entry.mode, matches!(entry.content, Content::Folder), 0),
            // Apply the umask only to tar entries, which are the entries with owners. `unzip`
            // ignores the umask.
            None if entry.owners.is_some() => entry.mode & !self.options.umask,
            None => entry.mode,
        };
        let mut attributes = Attributes {
            mode: Some(Mode::Exact(mode)),
            ignores_link: true,
            ..self.attributes.clone()
        };
        if let Some([user, group]) = &entry.owners
            && nix::unistd::geteuid().is_root()
        {
            let mut id = |kind: OwnerKind, owner| match self.options.ignores_owners {
                true => "0".to_owned(),
                false => self.id(kind, owner),
            };
            attributes.owner = attributes.owner.or_else(|| Some(id(OwnerKind::User, user)));
            attributes.group = attributes.group.or_else(|| Some(id(OwnerKind::Group, group)));
        }
        attributes
    }

    /// Resolves a user or group by name on this host, falling back to the numeric id in the archive.
    fn id(&mut self, kind: OwnerKind, owner: &Owner) -> String {
        let Some(name) = &owner.name else { return owner.id.to_string() };
        if let Some(known) = self.ids.get(&(kind, name.clone())) {
            return known.clone();
        }
        let found = match kind {
            OwnerKind::User => self.system.account(name).map(|account| account.uid),
            OwnerKind::Group => self.system.group_id(name),
        };
        let id = found.map_or_else(|| owner.id.to_string(), |id| id.to_string());
        self.ids.insert((kind, name.clone()), id.clone());
        id
    }
}

/// The names by which patterns select an entry: its path before folders are stripped, and those of its folders.
fn names_of(path: &Path) -> Vec<String> {
    let paths = [path.components().collect(), path_below(path, 0).unwrap_or_default()];
    let names = paths.iter().flat_map(|path| path.ancestors()).map(text_of_path);
    names.filter(|name| !name.is_empty()).collect()
}

/// Reads the whole archive. After a partial extraction, `creates` would skip the next attempt.
fn verify(archive: &mut dyn Archive, include: &[String]) -> Result<()> {
    let mut missing: Vec<_> =
        include.iter().map(|name| (name, Glob::new(name.trim_end_matches('/')))).collect();
    let handler = read_entries(archive, &mut |entry| {
        missing.retain(|(_, glob)| !names_of(&entry.path).iter().any(|name| glob.is_match(name)));
        Ok(())
    })?;
    match missing.first().filter(|_| handler != "ZipArchive") {
        Some((name, _)) => Err(ModuleError::new(format!(
            "include: the archive has no entry '{name}'; use its whole path in the archive"
        ))),
        None => Ok(()),
    }
}

/// Whether the existing file is at least as new as the one in the archive.
fn is_newer(path: &Path, time: Option<SystemTime>) -> bool {
    let existing = fs::symlink_metadata(path).ok().filter(|found| !found.is_dir());
    match (existing.and_then(|found| found.modified().ok()), time) {
        (Some(existing), Some(time)) => existing >= time,
        _ => false,
    }
}

/// The options of tar in `extra_opts` that this module supports.
struct TarOptions {
    /// The number of folders that are removed from the beginning of each path.
    strip: usize,
    exclude: Vec<String>,
    /// Whether the files belong to root, and not to the owners in the archive.
    ignores_owners: bool,
    /// The permission bits that are cleared in the modes from the archive.
    umask: u32,
}

impl TarOptions {
    fn new(options: &[String]) -> Result<Self> {
        let words = options.iter().flat_map(|option| match option {
            // One item can have several options, and a pattern can have spaces.
            _ if option.contains(" -") => option.splitn(usize::MAX, [' ', '=']),
            _ => option.splitn(if option.starts_with('-') { 2 } else { 1 }, [' ', '=']),
        });
        let mut words = words.filter(|word| !word.is_empty());
        let umask = crate::system::umask();
        let mut found = Self {
            strip: 0,
            exclude: Vec::new(),
            ignores_owners: false,
            umask: if nix::unistd::geteuid().is_root() { 0 } else { umask },
        };
        while let Some(word) = words.next() {
            match word {
                "--strip-components" | "--strip" => {
                    let number = words.next().unwrap_or_default();
                    found.strip = number.parse().map_err(|_| {
                        let cause = format!("extra_opts: {word} needs a number, not '{number}'");
                        ModuleError::new(cause)
                    })?;
                }
                "--exclude" => found.exclude.extend(words.next().map(str::to_owned)),
                "--no-same-owner" | "-o" => found.ignores_owners = true,
                "--no-same-permissions" => found.umask = umask,
                other => {
                    let cause = format!(
                        "extra_opts supports --strip-components, --exclude, --no-same-owner and \
                         --no-same-permissions, and not {other}"
                    );
                    return Err(ModuleError::new(cause));
                }
            }
        }
        Ok(found)
    }
}

/// The path below the target folder, without the first `strip` folders. `None` for paths outside
/// the target folder.
fn path_below(path: &Path, strip: usize) -> Option<PathBuf> {
    let mut clean = PathBuf::new();
    // As in tar, a leading `./` counts as a folder, and a leading `/` does not.
    for part in path.components().filter(|part| *part != Component::RootDir).skip(strip) {
        match part {
            Component::Normal(name) => clean.push(name),
            Component::CurDir => {}
            _ => return None,
        }
    }
    Some(clean)
}

/// Creates a file or link. Returns whether something has changed.
fn write_entry(
    path: &Path,
    content: &mut Content<'_>,
    attributes: &Attributes,
    system: &mut System,
) -> Result<bool> {
    let parent = path.parent().unwrap_or(Path::new("/"));
    let mut changed = system.make_folders(parent, &Attributes::default())?;
    match content {
        Content::Folder => {}
        Content::File(content) => changed |= system.write_from(path, content, attributes)?,
        Content::Link(target) => {
            let existing = system.lstat(path)?.map(|file| file.kind);
            if existing != Some(FileKind::Link(target.clone())) {
                system.link(path, target)?;
                changed = true;
            }
            let (owner, group) = (attributes.owner.clone(), attributes.group.clone());
            let owners = Attributes { owner, group, ..Attributes::default() };
            changed |= system.set_attributes(path, &owners)?;
        }
        // As in tar, a hard link has the attributes of its source, and not those of its own entry.
        Content::HardLink(source) => changed |= write_hard_link(path, source, system)?,
    }
    Ok(changed)
}

/// Makes `path` a hard link to the file `source`. Returns whether something has changed.
fn write_hard_link(path: &Path, source: &Path, system: &mut System) -> Result<bool> {
    let Some(file) = system.lstat(source)? else {
        return Err(ModuleError::new(format!("{} does not exist", source.display())));
    };
    let id = |path: &Path| fs::symlink_metadata(path).ok().map(|found| file_id(&found));
    let is_linked = match system.lstat(path)? {
        None => false,
        // Files that check mode predicts have no inode.
        Some(existing) if file.is_predicted => {
            existing == file && system.read(path)? == system.read(source)?
        }
        Some(_) => id(path) == id(source),
    };
    if !is_linked {
        system.hard_link(path, source)?;
    }
    Ok(!is_linked)
}
