use super::find::{Glob, matching_paths};
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::{FileKind, System, absolute, expand_text, file_id, group_name, user_name};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, checksum};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use zip::write::SimpleFileOptions;

/// Larger files are stored as ZIP64. The limit of plain zip is 4 GiB; this leaves a margin, since compressed data can
/// be slightly larger than its input.
const MAX_ZIP32_SIZE: u64 = 4_000_000_000;

/// Packs files and folders into an archive, or compresses a single file.
pub struct Archive;

impl Module for Archive {
    fn names(&self) -> &'static [&'static str] {
        &["archive"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const FORMATS: &[&str] = &["bz2", "gz", "tar", "xz", "zip"];
        const ALL: &[&[Argument]] = &[
            &[
                Argument::list("path").required(),
                Argument::path("dest"),
                Argument::text("format").default("gz").one_of(FORMATS),
                Argument::list("exclude_path"),
                Argument::list("exclusion_patterns"),
                Argument::flag("force_archive"),
                Argument::flag("remove"),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let sources = Sources::new(arguments, system)?;
        let plan = Plan::new(&sources, arguments, system)?;
        let attributes = arguments.attributes()?;
        let exists = system.lstat(&plan.path)?.is_some();
        let exclude = arguments.list("exclusion_patterns");
        let exclude: Vec<Glob> = exclude.iter().map(|pattern| Glob::new(pattern)).collect();
        let mut outcome = Outcome::default();
        if arguments.flag("remove")
            && !exclude.is_empty()
            && plan.found.iter().any(|path| Path::new(path).is_dir())
        {
            outcome = outcome.with_warning("as in Ansible, remove deletes whole folders, also the files of exclusion_patterns; to keep these, name only files in path");
        }
        let (mut changed, mut archived, mut state) = (false, Vec::new(), "absent");
        // In check mode, an earlier task that could not be simulated might have created the files.
        if plan.found.is_empty() && !(system.check && system.predicted.is_partial) {
            let extensions = [".tar", ".tar.bz2", ".tar.gz", ".tar.xz", ".tbz2", ".tgz", ".zip"];
            state = match exists {
                true if extensions.iter().any(|end| plan.dest.ends_with(end)) => "archive",
                true => "compress",
                false => "absent",
            };
        } else if system.check {
            // As in Ansible, check mode assumes that archives change, and existing compressed files do not.
            changed = plan.is_archive || !exists;
            if !exists {
                system.write(&plan.path, b"", &attributes)?;
            }
            if arguments.flag("remove") {
                let is_packed = |path: &&String| !plan.is_excluded(Path::new(path), &exclude);
                let packed: Vec<String> = plan.found.iter().filter(is_packed).cloned().collect();
                remove(&plan.found, &packed, system)?;
            }
        } else {
            (changed, archived) = plan.create(&exclude, system)?;
            state = match plan.is_archive || plan.has_archive_format() {
                true if plan.missing.is_empty() => "archive",
                true => "incomplete",
                false => "compress",
            };
            if arguments.flag("remove") {
                remove(&plan.found, &archived, system)?;
            }
        }
        if system.lstat(&plan.path)?.is_some() {
            changed |= system.set_attributes(&plan.path, &attributes)?;
        }
        Ok(Outcome { changed, ..outcome }
            .with("archived", archived)
            .with("arcroot", plan.root)
            .with("dest", plan.dest)
            .with("dest_state", state)
            .with("missing", plan.missing)
            .with("expanded_paths", sources.expanded)
            .with("expanded_exclude_paths", sources.excluded))
    }
}

/// The files and folders that a task names. A path that ends with a slash means the contents of the folder.
struct Sources {
    /// The paths as given in the task.
    unexpanded: Vec<String>,
    /// The paths after glob expansion.
    expanded: Vec<String>,
    excluded: Vec<String>,
    has_patterns: bool,
}

impl Sources {
    fn new(arguments: &Arguments, system: &System) -> Result<Self> {
        let path_list = |name: &str| -> Vec<String> {
            let paths = arguments.list(name).into_iter();
            paths.map(|path| expand_text(&path, &system.home, &[])).collect()
        };
        let is_pattern = |path: &String| path.contains(['*', '?']);
        let expand = |path: &String| -> Vec<String> {
            if !is_pattern(path) {
                return vec![path.clone()];
            }
            let paths = matching_paths(&absolute(Path::new(path)), system).into_iter();
            paths.map(|path| path.display().to_string()).collect()
        };
        let (paths, excluded) = (path_list("path"), path_list("exclude_path"));
        Ok(Self {
            expanded: paths.iter().flat_map(expand).collect(),
            excluded: excluded.iter().flat_map(expand).collect(),
            has_patterns: paths.iter().any(is_pattern),
            unexpanded: paths,
        })
    }
}

/// The source paths, destination and format of the archive to create.
struct Plan {
    dest: String,
    /// The path of `dest`, with symlinks resolved.
    path: PathBuf,
    format: String,
    /// The source paths that exist.
    found: Vec<String>,
    /// The source paths that do not exist.
    missing: Vec<String>,
    /// The folder that the names in the archive are relative to.
    root: String,
    /// Whether the result contains several files or a folder. Otherwise, it is one compressed file.
    is_archive: bool,
}

impl Plan {
    fn new(sources: &Sources, arguments: &Arguments, system: &System) -> Result<Self> {
        let mut paths = sources.expanded.clone();
        paths.retain(|path| !sources.excluded.contains(path));
        paths.sort();
        paths.dedup();
        let Some(first) = paths.first() else {
            return Err(ModuleError::new("Error, no source paths were found")
                .with("path", sources.unexpanded.join(", "))
                .with("expanded_paths", sources.expanded.join(", "))
                .with("expanded_exclude_paths", sources.excluded.join(", ")));
        };
        let is_folder = |path: &String| -> Result<bool> {
            Ok(system.stat(Path::new(path))?.is_some_and(|file| file.kind == FileKind::Folder))
        };
        let is_archive = arguments.flag("force_archive")
            || sources.has_patterns
            || paths.len() > 1
            || is_folder(first)?;
        let format = arguments.value("format");
        let dest = match arguments.path("dest") {
            Some(_) => arguments.display_path("dest"),
            None if !is_archive => format!("{first}.{format}"),
            None => {
                let message = "Error, must specify \"dest\" when archiving multiple files or trees";
                return Err(ModuleError::new(message).with("path", sources.unexpanded.join(", ")));
            }
        };
        let path = system.real_path(&absolute(Path::new(&dest)))?;
        let root = common_folder(&paths);
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        for source in paths {
            if arguments.flag("remove") && path.starts_with(&source) && is_folder(&source)? {
                let message =
                    "Error, created archive can not be contained in source paths when remove=true";
                return Err(ModuleError::new(message).with("path", source));
            }
            match system.lstat(Path::new(&source))? {
                Some(_) => found.push(source),
                None => missing.push(source),
            }
        }
        Ok(Self { dest, path, format, found, missing, root, is_archive })
    }

    /// Whether the format packs even a single file into an archive. The other formats only compress it.
    fn has_archive_format(&self) -> bool {
        matches!(self.format.as_str(), "tar" | "zip")
    }

    /// Writes the archive. Returns whether it has changed, and the paths of its files.
    fn create(&self, exclude: &[Glob], system: &mut System) -> Result<(bool, Vec<String>)> {
        let fail = |error: io::Error| {
            let (format, dest) = (&self.format, &self.dest);
            ModuleError::new(format!("Error when writing {format} archive at {dest}: {error}"))
        };
        let temp_file = mesoform_files::create_temp_sibling(&self.path, 0o600).map_err(fail)?;
        let archived = if self.is_archive || self.has_archive_format() {
            let mut entries = self.entries(exclude).map_err(fail)?;
            // The archive can be in one of the folders, but must not contain itself.
            let own_files = [temp_file.path(), self.path.as_path()];
            let own_files =
                own_files.map(|path| fs::metadata(path).ok().map(|found| file_id(&found)));
            entries.retain(|entry| !own_files.contains(&Some(file_id(&entry.metadata))));
            let packed = match self.format.as_str() {
                "zip" => zip(temp_file.as_file(), &entries),
                format => compress(format, temp_file.as_file(), |out| tar(out, &entries)),
            };
            packed.map_err(fail)?;
            // As in Ansible, the returned paths do not include folders if the format is zip.
            entries.retain(|entry| self.format != "zip" || !entry.path.is_dir());
            entries.iter().map(|entry| entry.path.display().to_string()).collect()
        } else {
            let copy =
                |out: &mut dyn Write| io::copy(&mut File::open(&self.found[0])?, out).map(drop);
            compress(&self.format, temp_file.as_file(), copy).map_err(fail)?;
            self.found.clone()
        };
        let sum = |path: &Path| checksum::of_file("sha1", path).and_then(io::Result::ok);
        let changed = sum(temp_file.path()) != sum(&self.path);
        if changed {
            system.replace(temp_file, &self.path)?;
        }
        Ok((changed, archived))
    }

    /// Whether a pattern excludes a path. As in Ansible, patterns match the full path for zip, and the name in the
    /// archive for other formats.
    fn is_excluded(&self, path: &Path, patterns: &[Glob]) -> bool {
        let name = match self.format.as_str() {
            "zip" => path,
            _ => path.strip_prefix(&self.root).unwrap_or(path),
        };
        let name = name.display().to_string();
        patterns.iter().any(|pattern| pattern.is_match(&name))
    }

    /// The files to pack, without devices, pipes and sockets.
    fn entries(&self, exclude: &[Glob]) -> io::Result<Vec<Entry>> {
        let mut paths = Vec::new();
        for path in self.found.iter().map(PathBuf::from) {
            if path.is_dir() { add_contents(path, &mut paths)? } else { paths.push(path) }
        }
        let (mut entries, mut seen) = (Vec::new(), BTreeSet::new());
        for path in paths.into_iter().filter(|path| seen.insert(path.clone())) {
            let name = path.strip_prefix(&self.root).unwrap_or(&path).to_owned();
            // As in Ansible, zip archives follow symlinks.
            let metadata = match self.format.as_str() {
                "zip" => fs::metadata(&path)?,
                _ => fs::symlink_metadata(&path)?,
            };
            let is_special = !(metadata.is_file() || metadata.is_dir() || metadata.is_symlink());
            if !is_special && !self.is_excluded(&path, exclude) {
                entries.push(Entry { path, name, metadata });
            }
        }
        Ok(entries)
    }
}

/// A file or folder, and its name in the archive.
struct Entry {
    path: PathBuf,
    name: PathBuf,
    metadata: Metadata,
}

/// The closest common parent folder of the paths, with a trailing slash.
fn common_folder(paths: &[String]) -> String {
    let mut folders = paths.iter().map(|path| &path[..path.rfind('/').map_or(0, |at| at + 1)]);
    let first = folders.next().unwrap_or_default();
    let common = folders.fold(first, |common, folder| {
        let is_same = |(one, other): &(char, char)| one == other;
        let same = common.chars().zip(folder.chars()).take_while(is_same);
        let length = same.map(|(letter, _)| letter.len_utf8()).sum::<usize>();
        &common[..common[..length].rfind('/').map_or(0, |at| at + 1)]
    });
    common.to_owned()
}

/// Adds a folder's contents recursively, in sorted order, so that archives are reproducible.
fn add_contents(folder: PathBuf, paths: &mut Vec<PathBuf>) -> io::Result<()> {
    let mut pending = vec![folder];
    while let Some(folder) = pending.pop() {
        let entries = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
        let mut entries = entries.collect::<io::Result<Vec<PathBuf>>>()?;
        entries.sort();
        let (mut folders, files): (Vec<PathBuf>, _) =
            entries.into_iter().partition(|path| path.is_dir());
        paths.extend(folders.iter().cloned().chain(files));
        folders.retain(|path| !path.is_symlink());
        pending.extend(folders.into_iter().rev());
    }
    Ok(())
}

/// Calls `write` with a writer for the file, which compresses in the format. For `tar`, it does not compress.
fn compress(
    format: &str,
    mut file: &File,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    match format {
        "bz2" => {
            let mut encoder = bzip2::write::BzEncoder::new(file, bzip2::Compression::best());
            write(&mut encoder)?;
            encoder.finish().map(drop)
        }
        "gz" => {
            let mut encoder = flate2::write::GzEncoder::new(file, flate2::Compression::best());
            write(&mut encoder)?;
            encoder.finish().map(drop)
        }
        "xz" => {
            let options = lzma_rust2::XzOptions::with_preset(6);
            let mut encoder = lzma_rust2::XzWriter::new(file, options)?;
            write(&mut encoder)?;
            encoder.finish().map(drop)
        }
        _ => write(&mut file),
    }
}

fn tar(out: &mut dyn Write, entries: &[Entry]) -> io::Result<()> {
    let mut archive = tar::Builder::new(out);
    for Entry { path, name, metadata } in entries {
        let mut header = tar::Header::new_gnu();
        header.set_metadata(metadata);
        header.set_mode(metadata.mode() & 0o7777);
        // User and group names that are too long for the header are left out: the archive also has
        // the numeric ids.
        if let Some(user) = user_name(metadata.uid()) {
            drop(header.set_username(&user));
        }
        if let Some(group) = group_name(metadata.gid()) {
            drop(header.set_groupname(&group));
        }
        if metadata.is_symlink() {
            archive.append_link(&mut header, name, fs::read_link(path)?)?;
        } else if metadata.is_dir() {
            archive.append_data(&mut header, name, io::empty())?;
        } else {
            // The size is already in the header. If the file has shrunk since, pad it with zeros.
            let content = File::open(path)?.chain(io::repeat(0)).take(metadata.len());
            archive.append_data(&mut header, name, content)?;
        }
    }
    archive.finish()
}

fn zip(file: &File, entries: &[Entry]) -> io::Result<()> {
    let mut archive = zip::ZipWriter::new(file);
    for Entry { path, name, metadata } in entries {
        let options = SimpleFileOptions::default()
            .unix_permissions(metadata.mode() & 0o777)
            .last_modified_time(zip_time(metadata.mtime()))
            .large_file(metadata.len() > MAX_ZIP32_SIZE);
        let name = name.display().to_string();
        if metadata.is_dir() {
            archive.add_directory(name, options).map_err(io::Error::other)?;
        } else {
            archive.start_file(name, options).map_err(io::Error::other)?;
            io::copy(&mut File::open(path)?, &mut archive)?;
        }
    }
    archive.finish().map(drop).map_err(io::Error::other)
}

/// The local time for a zip archive. Times before 1980 become 1980, since zip cannot represent them.
fn zip_time(seconds: i64) -> zip::DateTime {
    let time =
        Timestamp::from_second(seconds).unwrap_or_default().to_zoned_datetime(TimeZone::system());
    let part = |number: i8| u8::try_from(number).unwrap_or_default();
    zip::DateTime::from_date_and_time(
        u16::try_from(time.year()).unwrap_or_default(),
        part(time.month()),
        part(time.day()),
        part(time.hour()),
        part(time.minute()),
        part(time.second()),
    )
    .unwrap_or_default()
}

/// Removes the archived source paths. As in Ansible, `exclusion_patterns` protects only files that
/// the task names directly. Source folders are removed with all their contents.
fn remove(paths: &[String], archived: &[String], system: &mut System) -> Result<()> {
    for path in paths {
        let location = absolute(Path::new(path));
        let is_folder = system.stat(&location)?.is_some_and(|file| file.kind == FileKind::Folder);
        if is_folder || archived.contains(path) {
            system.remove(&location)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::common_folder;

    #[test]
    fn common_folder_is_the_closest_shared_parent() {
        for (paths, expected) in [
            (vec!["/a/b/c"], "/a/b/"),
            (vec!["/a/b/"], "/a/b/"),
            (vec!["/a/b/c", "/a/bc/d"], "/a/"),
            (vec!["/a/ä/c", "/a/ö/d", "/x"], "/"),
        ] {
            let paths: Vec<String> = paths.into_iter().map(str::to_owned).collect();
            assert_eq!(common_folder(&paths), expected, "{paths:?}");
        }
    }
}
