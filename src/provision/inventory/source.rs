use crate::InventoryErrorKind;
use mesoform_files::folder_of;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

/// The value of `-i`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    File(PathBuf),
    /// A folder with inventories.
    Folder(PathBuf),
    /// `-i 'host,'`: a list of hosts.
    HostList(String),
}

impl Source {
    /// As in Ansible, a value with a comma is a list of hosts unless such a path exists.
    pub(crate) fn of(value: &str) -> Self {
        let path = Path::new(value);
        if path.is_dir() {
            return Self::Folder(path.to_owned());
        }
        if value.contains(',') && !path.exists() {
            return Self::HostList(value.to_owned());
        }
        Self::File(path.to_owned())
    }

    /// The file or folder. `None` for a list of hosts.
    pub fn path(&self) -> Option<&Path> {
        match self {
            Self::File(path) | Self::Folder(path) => Some(path),
            Self::HostList(_) => None,
        }
    }

    /// The folder with `group_vars` and `host_vars`. `None` for a list of hosts.
    pub fn folder(&self) -> Option<&Path> {
        match self {
            Self::File(path) => Some(folder_of(path)),
            Self::Folder(path) => Some(path),
            Self::HostList(_) => None,
        }
    }
}

/// The names in a folder, sorted. They need not be UTF-8.
pub(crate) fn sorted_names(folder: &Path) -> io::Result<Vec<OsString>> {
    let names = std::fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.file_name()));
    let mut names: Vec<OsString> = names.collect::<io::Result<_>>()?;
    names.sort();
    Ok(names)
}

/// Reads a text file. Converts UTF-16 with a byte order mark to UTF-8, removes the mark, and
/// replaces bare CR line endings with line feeds.
///
/// # Errors
/// The file cannot be read, or is binary. Reading stops at the first NUL byte, so that a disk image
/// does not fill the memory.
pub(crate) fn read_text(path: &Path) -> Result<Vec<u8>, InventoryErrorKind> {
    let file = File::open(path).map_err(InventoryErrorKind::Read)?;
    let size = file.metadata().map_or(0, |found| found.len());
    text_of(file, usize::try_from(size).unwrap_or_default().min(MAX_RESERVED))
}

/// Decodes the content of a text file as inventories are decoded: UTF-8, or UTF-16 with a byte order mark, with any
/// line endings. Returns `None` for other encodings and for binary data.
pub fn decode_text(bytes: &[u8]) -> Option<String> {
    String::from_utf8(text_of(bytes, bytes.len()).ok()?).ok()
}

/// Maximum number of bytes that are reserved before a file is read. The buffer grows for larger files.
const MAX_RESERVED: usize = 16 << 20;

/// Maximum number of bytes that are read at once.
const MAX_CHUNK: usize = 64 << 10;

fn text_of(mut file: impl Read, size: usize) -> Result<Vec<u8>, InventoryErrorKind> {
    let mut bytes = Vec::with_capacity(size);
    // Limit the buffer to the file size, since thousands of hosts may have a small file each. A
    // pipe reports the size 0, so its buffer has `MAX_CHUNK` bytes.
    let mut chunk = vec![0; if size == 0 { MAX_CHUNK } else { size.min(MAX_CHUNK) }];
    loop {
        let read = match file.read(&mut chunk) {
            Ok(0) => break,
            Ok(read) => read,
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(error) => return Err(InventoryErrorKind::Read(error)),
        };
        bytes.extend_from_slice(&chunk[..read]);
        if utf16(&bytes).is_none() && chunk[..read].contains(&0) {
            return Err(InventoryErrorKind::Binary);
        }
    }
    let Some(decode) = utf16(&bytes) else { return Ok(normalized(bytes)) };
    let (pairs, rest) = bytes[2..].as_chunks::<2>();
    let units = pairs.iter().map(|pair| decode(*pair));
    let text: Result<String, _> = char::decode_utf16(units).collect();
    match text {
        Ok(text) if rest.is_empty() && !text.contains('\0') => Ok(normalized(text.into_bytes())),
        _ => Err(InventoryErrorKind::Binary),
    }
}

/// Removes the byte order mark, and replaces bare CR characters with line feeds.
fn normalized(mut bytes: Vec<u8>) -> Vec<u8> {
    if bytes.starts_with(b"\xef\xbb\xbf") {
        bytes.drain(..3);
    }
    let mut begin = 0;
    while let Some(found) = bytes[begin..].iter().position(|byte| *byte == b'\r') {
        let at = begin + found;
        if bytes.get(at + 1) != Some(&b'\n') {
            bytes[at] = b'\n';
        }
        begin = at + 1;
    }
    bytes
}

/// Returns the decoder for the UTF-16 byte order mark at the start of `bytes`, if there is one.
fn utf16(bytes: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match bytes {
        [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<String, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        let text = read_text(file.path()).map_err(|error_kind| error_kind.to_string());
        text.map(|text| String::from_utf8(text).unwrap())
    }

    #[test]
    fn utf16_is_decoded_and_binary_files_are_refused() {
        assert_eq!(read(b"h1\n").as_deref(), Ok("h1\n"));
        for (mark, units) in [
            ([0xff, 0xfe], u16::to_le_bytes as fn(u16) -> [u8; 2]),
            ([0xfe, 0xff], u16::to_be_bytes as fn(u16) -> [u8; 2]),
        ] {
            let text = "[masters]\r\nh\u{e4}\u{1f600}\r\n";
            let bytes: Vec<u8> = text.encode_utf16().flat_map(units).collect();
            assert_eq!(read(&[&mark[..], &bytes].concat()).as_deref(), Ok(text));
            assert!(read(&[&mark[..], &[0; 4]].concat()).is_err(), "NUL characters");
            assert!(read(&[&mark[..], b"x"].concat()).is_err(), "half a character");
        }
        for binary in [&b"\0"[..], b"h1\n\0", b"h\x001\0"] {
            assert!(read(binary).unwrap_err().contains("is a binary file"), "{binary:?}");
        }
    }

    #[test]
    fn reading_ends_at_the_first_nul_byte() {
        struct Image(usize);
        impl Read for Image {
            fn read(&mut self, chunk: &mut [u8]) -> std::io::Result<usize> {
                self.0 += 1;
                chunk.fill(if self.0 < 3 { b'h' } else { 0 });
                assert!(self.0 < 4, "reading continues after a NUL byte");
                Ok(chunk.len())
            }
        }
        assert!(matches!(text_of(Image(0), 0), Err(InventoryErrorKind::Binary)));
    }
}
