use crate::{IdentityError, Result, Secret};
use mesoform_files::write_durable;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Far above the size of any certificate or key, so that a wrong path does not fill the memory.
const MAX_BYTES: u64 = 1 << 20;

/// Writes `bytes` to `path`, atomically and durably. Only the owner can read the file. The owner is
/// the user of this process, even if the replaced file belonged to another user.
///
/// # Errors
/// The folder is missing, or the file cannot be written.
pub fn write_secret(path: &Path, bytes: &[u8]) -> Result<()> {
    write(path, bytes, 0o600)
}

/// Like [`write_secret`], but everyone can read the file.
///
/// # Errors
/// See [`write_secret`].
pub fn write_public(path: &Path, bytes: &[u8]) -> Result<()> {
    write(path, bytes, 0o644)
}

/// Reads a secret text file.
///
/// # Errors
/// The file cannot be read, is not UTF-8, is too long, or other users can read it too.
pub fn read_secret(path: &Path) -> Result<Secret> {
    read_secret_up_to(path, MAX_BYTES)
}

/// Like [`read_secret`], but for files of up to `max_bytes` bytes.
///
/// # Errors
/// See [`read_secret`].
pub fn read_secret_up_to(path: &Path, max_bytes: u64) -> Result<Secret> {
    let file = File::open(path).map_err(read_error(path))?;
    let mode = file.metadata().map_err(read_error(path))?.mode() & 0o7777;
    if mode & 0o077 != 0 {
        return Err(IdentityError::KeyOpenToOthers { path: path.to_owned(), mode });
    }
    read_limited(file, max_bytes).map(Secret::new).map_err(read_error(path))
}

/// Reads a text file that contains no secret, without checking its permissions.
pub(crate) fn read_text(path: &Path) -> Result<String> {
    File::open(path).and_then(|file| read_limited(file, MAX_BYTES)).map_err(read_error(path))
}

/// Reads the whole file. A file with more than `max_bytes` is refused, not truncated.
fn read_limited(file: File, max_bytes: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        let message = format!("it has more than {max_bytes} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    // `FromUtf8Error` contains the file's bytes, which may be secret, so only its cause is kept.
    String::from_utf8(bytes).map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e.utf8_error()))
}

fn read_error(path: &Path) -> impl FnOnce(io::Error) -> IdentityError {
    let path = path.to_owned();
    move |source| IdentityError::Read { path, source }
}

fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<()> {
    write_durable(path, bytes, mode)
        .map_err(|source| IdentityError::Write { path: path.to_owned(), source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_long_file_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("secret");
        write_secret(&path, b"12345").unwrap();
        assert_eq!(read_secret_up_to(&path, 5).unwrap().expose(), "12345");
        let error = read_secret_up_to(&path, 4).unwrap_err().to_string();
        assert!(error.contains("more than 4 bytes"), "{error}");
    }

    #[test]
    fn error_does_not_contain_the_secret() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        write_secret(&path, b"abc\xff").unwrap();
        let error = format!("{:?}", read_secret(&path).unwrap_err());
        assert!(error.contains("valid_up_to: 3") && !error.contains("97, 98"), "{error}");
    }
}
