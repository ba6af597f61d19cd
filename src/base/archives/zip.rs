use crate::{Entry, EntryKind};
use std::ffi::OsString;
use std::io::{self, Read, Seek};
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use zip::read::ZipFile;
use zip::{ExtraField, HasZipMetadata as _, System, ZipArchive};

/// Maximum length of a link's target, in bytes.
const MAX_LINK: u64 = 4096;

pub fn read_entries<E>(
    source: impl Read + Seek,
    to_error: fn(io::Error) -> E,
    visit: &mut dyn FnMut(Entry<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let zip_error = |error| to_error(io::Error::other(error));
    let mut archive = ZipArchive::new(source).map_err(zip_error)?;
    for index in 0..archive.len() {
        let mut file = archive.by_index(index).map_err(zip_error)?;
        visit(convert(&mut file).map_err(to_error)?)?;
    }
    Ok(())
}

fn convert<'a>(file: &'a mut ZipFile<'_, impl Read>) -> io::Result<Entry<'a>> {
    let mut name = file.name_raw().to_vec();
    if file.get_metadata().system == System::Dos {
        // Older tools of Windows write names in code page 437.
        if str::from_utf8(&name).is_err() {
            name = file.name()?.as_bytes().to_vec();
        }
        // Windows PowerShell and other tools separate folders with backslashes. Convert them under
        // the same conditions as `unzip`.
        if !name.contains(&b'/') {
            name.iter_mut().filter(|byte| **byte == b'\\').for_each(|byte| *byte = b'/');
        }
    }
    // Like unzip, clear the setuid, setgid and sticky bits. Archives from Windows contain no permissions.
    let mode = file.unix_mode().map(|mode| mode & 0o777).filter(|mode| *mode != 0);
    let mode = mode.unwrap_or(if file.is_dir() { 0o755 } else { 0o644 });
    let modified = modification_time(file);
    let kind = if file.is_dir() {
        EntryKind::Folder
    } else if file.is_symlink() {
        let mut target = Vec::new();
        file.take(MAX_LINK).read_to_end(&mut target)?;
        EntryKind::Symlink(path_of(target))
    } else {
        EntryKind::File(file)
    };
    Ok(Entry { path: path_of(name), mode, owners: None, modified, kind })
}

/// Without the extra field of Unix, an entry has only a local time.
fn modification_time(file: &ZipFile<'_, impl Read>) -> Option<SystemTime> {
    let exact = file.extra_data_fields().find_map(|field| match field {
        ExtraField::ExtendedTimestamp(times) => times.mod_time(),
        _ => None,
    });
    if let Some(seconds) = exact {
        return SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds.into()));
    }
    let local: jiff::civil::DateTime = file.last_modified()?.to_string().parse().ok()?;
    local.to_zoned_datetime(jiff::tz::TimeZone::system()).ok()?.timestamp().try_into().ok()
}

fn path_of(bytes: Vec<u8>) -> PathBuf {
    OsString::from_vec(bytes).into()
}
