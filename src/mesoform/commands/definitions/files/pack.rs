//! Turns a file or a folder into a blob. Times and owners are left out, so that equal content has one digest.

use crate::commands::definitions::read::read_text;
use crate::commands::image::upload::Blob;
use mesoform_oci::{OWNERS_SUFFIX, Owners};
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _, Write};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Component, Path, PathBuf};
use tar::{Builder, EntryType, Header};

/// The limits for one path. Folders and links count as files.
const MAX_FILES: usize = 20_000;
const MAX_BYTES: u64 = 1 << 30;
const NEVER_SENT: [&str; 2] = [".git", ".mesoform"];

/// The folder of a definition. Nothing outside of it is read.
pub struct Folder {
    /// As the user has named it.
    shown: PathBuf,
    root: PathBuf,
    secrets: Vec<PathBuf>,
}

pub struct Packed {
    pub blob: Blob,
    pub files: usize,
    pub is_folder: bool,
    pub is_executable: bool,
}

struct Packer<'a, W: Write> {
    folder: &'a Folder,
    top: &'a Path,
    tar: Builder<W>,
    /// The folders that are being read.
    open: Vec<PathBuf>,
    entries: usize,
    files: usize,
    bytes: u64,
    owners: Owners,
}

/// `path` without `.` and doubled slashes; `None` if it is absolute or has `..`.
pub fn relative(path: &str) -> Option<String> {
    let parts = Vec::from_iter(path.split('/').filter(|part| !matches!(*part, "" | ".")));
    (!path.starts_with('/') && !parts.contains(&"..")).then(|| parts.join("/"))
}

impl Folder {
    pub fn new(path: &Path, secrets: Option<&Path>) -> Option<Self> {
        Some(Self {
            shown: path.to_owned(),
            root: path.canonicalize().ok()?,
            secrets: secrets
                .map(Path::to_owned)
                .into_iter()
                .chain(secrets_of_inventories(path))
                .flat_map(|it| it.canonicalize())
                .collect(),
        })
    }

    pub fn has(&self, path: &str) -> bool {
        self.root.join(path).symlink_metadata().is_ok()
    }

    pub fn shown(&self, path: &str) -> PathBuf {
        self.shown.join(path).components().collect()
    }

    /// A folder becomes a tar file in which it is `name`. If it `is_data` for a volume, a file beside it lists its owners.
    pub fn pack(&self, path: &str, name: &str, is_data: bool) -> Result<Packed, String> {
        self.try_pack(path, name, is_data)
            .map_err(|error| format!("{} cannot be sent: {error}", self.shown(path).display()))
    }

    fn try_pack(&self, path: &str, name: &str, is_data: bool) -> io::Result<Packed> {
        let real = self.resolve(&self.root.join(path))?.ok_or_else(|| {
            io::Error::other("it holds secrets or belongs to Git; use `mesoform secret set`")
        })?;
        let (metadata, mut files) = (real.metadata()?, 1);
        let blob = Blob::write(|blob| {
            if !metadata.is_dir() {
                return io::copy(&mut open(&real, &metadata, 0)?, blob).map(drop);
            }
            let mut packer = Packer {
                folder: self,
                top: &real,
                tar: Builder::new(blob),
                open: Vec::new(),
                entries: 0,
                files: 0,
                bytes: 0,
                owners: Owners::new(),
            };
            packer.add(&real, Path::new(name))?;
            files = packer.files;
            if is_data {
                packer.add_owners(name)?;
            }
            packer.tar.finish()
        })?;
        Ok(Packed {
            blob,
            files,
            is_folder: metadata.is_dir(),
            is_executable: !metadata.is_dir() && is_executable(&metadata),
        })
    }

    /// Follows links. `None` for what never travels.
    fn resolve(&self, path: &Path) -> io::Result<Option<PathBuf>> {
        let shown = self
            .shown
            .join(path.strip_prefix(&self.root).unwrap_or(path))
            .components()
            .collect::<PathBuf>();
        let real = path
            .canonicalize()
            .map_err(|error| io::Error::other(format!("{}: {error}", shown.display())))?;
        let Ok(inner) = real.strip_prefix(&self.root) else {
            return Err(io::Error::other(format!(
                "{} leads out of the folder of the definition; copy it there",
                shown.display()
            )));
        };
        let is_secret = self.secrets.iter().any(|secrets| real.starts_with(secrets)) || mesoform_files::is_backup_key(&real)
            // The credentials of a cluster, wherever they are kept.
            || real.ancestors().take(inner.iter().count() + 1).any(|folder| folder.join("operator.key").exists());
        Ok((!is_secret && !inner.iter().any(is_never_sent)).then_some(real))
    }
}

impl<W: Write> Packer<'_, W> {
    fn add_owners(&mut self, name: &str) -> io::Result<()> {
        if self.owners.is_empty() {
            return Ok(());
        }
        let (list, mut header) = (serde_json::to_vec(&self.owners)?, Header::new_gnu());
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        header.set_size(list.len() as u64);
        self.tar.append_data(&mut header, format!("{name}{OWNERS_SUFFIX}"), &list[..])
    }

    fn add(&mut self, path: &Path, name: &Path) -> io::Result<()> {
        let Some(real) = self.folder.resolve(path)? else { return Ok(()) };
        // A virtual environment of Python works only with the interpreter that it links to.
        if real != self.top
            && real.join("pyvenv.cfg").exists()
            && self.folder.resolve(&real.join("bin/python")).is_err()
        {
            return Ok(());
        }
        self.entries += 1;
        if self.entries > MAX_FILES {
            return Err(io::Error::other(format!(
                "it has more than {MAX_FILES} files; send an archive or an image"
            )));
        }
        let (metadata, mut header) = (real.metadata()?, Header::new_gnu());
        header.set_mode(if metadata.is_dir() || is_executable(&metadata) { 0o755 } else { 0o644 });
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        header.set_size(0);
        if (metadata.uid(), metadata.gid()) != (0, 0) {
            self.owners
                .insert(name.to_string_lossy().into_owned(), (metadata.uid(), metadata.gid()));
        }
        // A link within the sent folder stays one. Any other is replaced by its target.
        let stays_inside = |target: &PathBuf| {
            let ups = target.components().filter(|part| *part == Component::ParentDir).count();
            target.is_relative()
                && real.starts_with(self.top)
                && path.strip_prefix(self.top).is_ok_and(|it| it.iter().count() > ups)
        };
        if let Some(target) = fs::read_link(path).ok().filter(stays_inside) {
            header.set_entry_type(EntryType::Symlink);
            return self.tar.append_link(&mut header, name, target);
        }
        if !metadata.is_dir() {
            let file = open(&real, &metadata, self.bytes)?;
            (self.files, self.bytes) = (self.files + 1, self.bytes + metadata.len());
            header.set_size(metadata.len());
            // The size in the header must hold even if the file shrinks meanwhile.
            return self.tar.append_data(
                &mut header,
                name,
                file.chain(io::repeat(0)).take(metadata.len()),
            );
        }
        if self.open.contains(&real) {
            return Err(io::Error::other(format!(
                "the link {} leads to a folder that contains it",
                name.display()
            )));
        }
        if !name.as_os_str().is_empty() {
            header.set_entry_type(EntryType::Directory);
            self.tar.append_data(&mut header, name, io::empty())?;
        }
        let mut names =
            real.read_dir()?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
        names.sort();
        self.open.push(real.clone());
        names
            .iter()
            .filter(|child| !is_never_sent(child))
            .try_for_each(|child| self.add(&real.join(child), &name.join(child)))?;
        self.open.pop();
        Ok(())
    }
}

/// The `mesoform_secrets` of the INI files in `folder`. They may belong to other clusters than the selected one.
fn secrets_of_inventories(folder: &Path) -> Vec<PathBuf> {
    let files = folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let files =
        files.filter(|file| file.extension().is_some_and(|it| it == "ini") && file.is_file());
    let value = |line: &str| {
        let value = line.trim().strip_prefix("mesoform_secrets")?.trim().strip_prefix('=')?;
        Some(folder.join(value.split(['"', '\'', '#']).map(str::trim).find(|it| !it.is_empty())?))
    };
    files
        .flat_map(|file| read_text(Some(&file)))
        .filter_map(|text| text.lines().find_map(value))
        .collect()
}

/// `before` is the size of the earlier files.
fn open(path: &Path, metadata: &Metadata, before: u64) -> io::Result<io::Take<File>> {
    let failed =
        |cause: &dyn std::fmt::Display| io::Error::other(format!("{}: {cause}", path.display()));
    if !metadata.is_file() {
        return Err(failed(&"it is neither a file nor a folder"));
    }
    if before.saturating_add(metadata.len()) > MAX_BYTES {
        return Err(failed(
            &"the limit is 1 GiB; put the files into an image, or fetch them from a URL",
        ));
    }
    File::open(path).map(|file| file.take(metadata.len())).map_err(|error| failed(&error))
}

fn is_never_sent(name: &std::ffi::OsStr) -> bool {
    NEVER_SENT.iter().any(|never| name.eq_ignore_ascii_case(never))
}

fn is_executable(metadata: &Metadata) -> bool {
    metadata.permissions().mode() & 0o100 != 0
}
