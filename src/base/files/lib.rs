//! Replaces files atomically: readers see the old or the new content, also if the process is killed.
//! Also has the functions on paths that several crates need.

use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Component, Path, PathBuf};
use tempfile::{Builder, NamedTempFile};

/// Writes `content` to `path`. The new content can be lost in a power failure; use
/// [`write_durable`] where that matters.
///
/// # Errors
/// The folder is missing, or the file cannot be written.
pub fn write_atomic(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let file = create_temp_sibling(path, mode)?;
    file.as_file().write_all(content)?;
    file.persist(path)?;
    Ok(())
}

/// Like [`write_atomic`], but returns only after the disk has the new content.
///
/// # Errors
/// See [`write_atomic`].
pub fn write_durable(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let file = create_temp_sibling(path, mode)?;
    file.as_file().write_all(content)?;
    persist_durable(file, path)
}

/// Creates a hidden temporary file in the folder of `path`, which is deleted when dropped.
///
/// # Errors
/// The folder is missing, or has no space.
pub fn create_temp_sibling(path: &Path, mode: u32) -> io::Result<NamedTempFile> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create_new(true).mode(mode);
    let file = Builder::new().make_in(folder_of(path), |path| options.open(path))?;
    // The umask may have removed bits of `mode`.
    file.as_file().set_permissions(Permissions::from_mode(mode))?;
    Ok(file)
}

/// Renames a complete file from [`create_temp_sibling`] to `path`, and flushes it to the disk.
///
/// # Errors
/// The disk failed, or `path` is a folder.
pub fn persist_durable(file: NamedTempFile, path: &Path) -> io::Result<()> {
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(folder_of(path))?.sync_all()
}

/// The folder that contains `path`. Returns `.` for a bare file name.
pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Removes `.`, `..` and doubled slashes, without access to the file system. The result is absolute.
pub fn normalize(path: &Path) -> PathBuf {
    let mut normalized = PathBuf::from("/");
    for component in path.components() {
        match component {
            Component::Normal(name) => normalized.push(name),
            Component::ParentDir => drop(normalized.pop()),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
        }
    }
    normalized
}

/// Keeps all files in `folder` out of git, unless it has its own rules.
///
/// # Errors
/// The folder is missing, or cannot be written to.
pub fn hide_folder_from_git(folder: &Path) -> io::Result<()> {
    let rules = folder.join(".gitignore");
    if rules.exists() { Ok(()) } else { write_atomic(&rules, b"*\n", 0o644) }
}

/// Adds `file` to the `.gitignore` in its folder.
///
/// # Errors
/// That file cannot be written.
pub fn hide_from_git(file: &Path) -> io::Result<()> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let escaped =
        name.chars().flat_map(|c| "\\*?[ ".contains(c).then_some('\\').into_iter().chain([c]));
    let (rule, path) =
        (format!("/{}", String::from_iter(escaped)), folder_of(file).join(".gitignore"));
    let rules = String::from_utf8_lossy(&std::fs::read(&path).unwrap_or_default()).into_owned();
    if rules.lines().any(|line| line == rule) {
        return Ok(());
    }
    let separator = if rules.is_empty() || rules.ends_with('\n') { "" } else { "\n" };
    writeln!(OpenOptions::new().create(true).append(true).open(path)?, "{separator}{rule}")
}

/// Like [`hide_from_git`], but leaves folders alone that are in no checkout.
///
/// # Errors
/// See [`hide_from_git`].
pub fn hide_if_in_checkout(file: &Path) -> io::Result<()> {
    let is_in_checkout =
        folder_of(file).canonicalize()?.ancestors().any(|it| it.join(".git").exists());
    if is_in_checkout { hide_from_git(file) } else { Ok(()) }
}

/// Whether this is a key of age that `mesoform backup schedule` has made, or that has the name from the manual. Other keys
/// may belong to an app; those of `age-keygen` begin with a date.
pub fn is_backup_key(path: &Path) -> bool {
    const MAX_LENGTH: u64 = 1024;
    if !path.metadata().is_ok_and(|it| it.is_file() && it.len() <= MAX_LENGTH) {
        return false;
    }
    // This also drops a BOM, and the zeros of UTF-16.
    let bytes = std::fs::read(path).unwrap_or_default();
    let text: String = bytes.into_iter().filter(u8::is_ascii_graphic).map(char::from).collect();
    let has_usual_name = path.file_name().is_some_and(|it| it.eq_ignore_ascii_case("backup.key"));
    text.contains("AGE-SECRET-KEY-1") && (has_usual_name || text.starts_with("#publickey:age1"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_key_is_recognised_as_people_save_it() {
        let dir = tempfile::tempdir().unwrap();
        let is_key = |name: &str, content: &[u8]| {
            std::fs::write(dir.path().join(name), content).unwrap();
            is_backup_key(&dir.path().join(name))
        };
        let own = "# public key: age1abc\nAGE-SECRET-KEY-1ABC\n";
        let from_windows = format!("\u{feff}\r\n{}", own.replace('\n', "\r\n"));
        let utf16 = Vec::from_iter(from_windows.encode_utf16().flat_map(u16::to_le_bytes));
        for content in [own.as_bytes(), from_windows.as_bytes(), &utf16] {
            assert!(is_key("copy.txt", content));
        }
        let generated = format!("# created: 2027-01-02T10:00:00Z\n{own}");
        assert!(is_key("backup.key", generated.as_bytes()));
        assert!(!is_key("key-of-the-app.txt", generated.as_bytes()));
        assert!(!is_key("backup.key", b"# public key: age1abc\n"));
    }

    #[test]
    fn file_is_replaced_with_its_mode() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("state");
        for (mode, is_durable) in [(0o666, false), (0o400, true)] {
            let write = if is_durable { write_durable } else { write_atomic };
            write(&path, mode.to_string().as_bytes(), mode).unwrap();
            assert_eq!(std::fs::read_to_string(&path).unwrap(), mode.to_string());
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o7777, mode);
        }
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn failed_write_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("folder");
        std::fs::create_dir(&folder).unwrap();
        assert!(write_durable(&folder, b"x", 0o600).is_err());
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
        // The error keeps its errno. `Builder::tempfile_in` would hide the errno, since it wraps
        // the error to add the temporary path.
        let missing = write_atomic(&folder.join("no/file"), b"x", 0o600).unwrap_err();
        assert_eq!(missing.raw_os_error(), Some(2), "{missing}");
    }
}
