use super::{BUFFER_SIZE, Extraction, archive_error, display_name};
use crate::Cause;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{BufReader, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use zip::{HasZipMetadata as _, System, ZipArchive};

/// Maximum length of a link's target, in bytes.
const MAX_LINK: u64 = 4096;

pub fn unpack(file: File, target: &mut Extraction<'_>) -> Result<(), Cause> {
    let mut archive =
        ZipArchive::new(BufReader::with_capacity(BUFFER_SIZE, file)).map_err(archive_error)?;
    let mut modes = Vec::new();
    for index in 0..archive.len() {
        let mut entry = archive.by_index(index).map_err(archive_error)?;
        let mut name = entry.name_raw().to_vec();
        // Windows PowerShell and other tools separate folders with backslashes. Convert them under
        // the same conditions as `unzip`.
        if entry.get_metadata().system == System::Dos && !name.contains(&b'/') {
            name.iter_mut().filter(|byte| **byte == b'\\').for_each(|byte| *byte = b'/');
        }
        // Archives from Windows contain no permissions.
        let mode = entry.unix_mode().filter(|mode| mode & 0o777 != 0);
        let write = |source| Cause::Write { path: display_name(&name), source };
        if entry.is_dir() {
            let Some(path) = target.begin_entry(&name)? else { continue };
            target.folder.create_folder(&path).map_err(write)?;
            modes.push((path, mode.unwrap_or(0o755)));
        } else if entry.is_symlink() {
            let mut link = Vec::new();
            entry.by_ref().take(MAX_LINK).read_to_end(&mut link).map_err(archive_error)?;
            let Some(path) = target.begin_entry(&name)? else { continue };
            target.folder.symlink(&path, OsStr::from_bytes(&link)).map_err(write)?;
        } else {
            target.write_file(&name, mode.unwrap_or(0o644), &mut entry)?;
        }
    }
    target.set_modes(modes)
}
