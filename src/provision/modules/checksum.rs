//! Digests, selected by the algorithm names that tasks use in `checksum` and `checksum_algorithm`.

use ring::digest::{self, Algorithm};
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// SHA-1, which Ansible reports as `checksum`.
pub fn sha1_hex(bytes: &[u8]) -> String {
    hex::encode(digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, bytes))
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
pub(crate) fn of_file(algorithm: &str, path: &Path) -> Option<std::io::Result<String>> {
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

enum Context {
    Sha(digest::Context),
    Md5(md5::Context),
}

impl Context {
    fn new(name: &str) -> Option<Self> {
        let algorithm: &'static Algorithm = match name.to_ascii_lowercase().as_str() {
            "md5" => return Some(Self::Md5(md5::Context::new())),
            "sha1" | "sha" => &digest::SHA1_FOR_LEGACY_USE_ONLY,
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
            Self::Md5(context) => context.consume(bytes),
        }
    }

    fn finish(self) -> String {
        match self {
            Self::Sha(context) => hex::encode(context.finish()),
            Self::Md5(context) => hex::encode(context.finalize().0),
        }
    }
}
