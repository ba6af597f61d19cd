//! Digests, selected by the algorithm names that tasks use in `checksum` and `checksum_algorithm`.

use ring::digest::{self, Algorithm};
use sha1::{Digest as _, Sha1};
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

/// SHA-1, which Ansible reports as `checksum`.
pub fn sha1_hex(bytes: &[u8]) -> String {
    hex::encode(Sha1::digest(bytes))
}

/// MD5, which Ansible reports as `md5sum`.
pub fn md5_hex(bytes: &[u8]) -> String {
    hex::encode(md5::compute(bytes).0)
}

/// The hex digest of `bytes`. `None` for unknown algorithms.
pub fn digest(algorithm: &str, bytes: &[u8]) -> Option<String> {
    let mut context = Context::new(algorithm)?;
    context.update(bytes);
    Some(context.finish())
}

/// The hex digest of a file. `None` for unknown algorithms.
pub(crate) fn of_file(algorithm: &str, path: &Path) -> Option<io::Result<String>> {
    let mut context = Context::new(algorithm)?;
    Some(File::open(path).and_then(|mut file| {
        let mut buffer = vec![0; 128 * 1024];
        loop {
            match file.read(&mut buffer)? {
                0 => return Ok(context.finish()),
                read => context.update(&buffer[..read]),
            }
        }
    }))
}

/// The SHA-1 of a regular file. `None` if it is missing, or does not have this size.
pub(crate) fn sha1_if_size(path: &Path, size: u64) -> io::Result<Option<String>> {
    match path.metadata().is_ok_and(|file| file.is_file() && file.len() == size) {
        true => of_file("sha1", path).transpose(),
        false => Ok(None),
    }
}

/// The MD5 of a file of up to 16 MiB. For larger ones, it would take as long as their transfer.
pub(crate) fn md5_unless_large(path: &Path) -> Option<String> {
    path.metadata().ok().filter(|file| file.len() <= 16 * 1024 * 1024)?;
    of_file("md5", path)?.ok()
}

/// Computes the SHA-1 of the bytes that are read or written.
pub(crate) struct Sha1Stream<T> {
    inner: T,
    context: Sha1,
}

impl<T> Sha1Stream<T> {
    pub fn new(inner: T) -> Self {
        Self { inner, context: Sha1::new() }
    }

    pub fn finish(self) -> (T, String) {
        (self.inner, hex::encode(self.context.finalize()))
    }
}

impl<T: Read> Read for Sha1Stream<T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.inner.read(buffer).inspect(|read| self.context.update(&buffer[..*read]))
    }
}

impl<T: Write> Write for Sha1Stream<T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.inner.write(bytes).inspect(|written| self.context.update(&bytes[..*written]))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

enum Context {
    Sha(digest::Context),
    Sha1(Sha1),
    Md5(md5::Context),
}

impl Context {
    fn new(name: &str) -> Option<Self> {
        let algorithm: &'static Algorithm = match name.to_ascii_lowercase().as_str() {
            "md5" => return Some(Self::Md5(md5::Context::new())),
            "sha1" | "sha" => return Some(Self::Sha1(Sha1::new())),
            "sha256" => &digest::SHA256,
            "sha384" => &digest::SHA384,
            "sha512" => &digest::SHA512,
            _ => return None,
        };
        Some(Self::Sha(digest::Context::new(algorithm)))
    }

    fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Sha(context) => context.update(bytes),
            Self::Sha1(context) => context.update(bytes),
            Self::Md5(context) => context.consume(bytes),
        }
    }

    fn finish(self) -> String {
        match self {
            Self::Sha(context) => hex::encode(context.finish()),
            Self::Sha1(context) => hex::encode(context.finalize()),
            Self::Md5(context) => hex::encode(context.finalize().0),
        }
    }
}
