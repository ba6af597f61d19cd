//! The encodings of a document and of its parts.

use crate::document_error::Mistake;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::io::Read as _;

/// Maximum size of a document. Cloud providers allow 16 to 64 KiB.
pub const MAX_DOCUMENT_SIZE: usize = 4 * 1024 * 1024;
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];

/// Removes base64 and gzip from a whole document. No plain document is valid base64, since it has a `#` or `:`.
///
/// # Errors
/// The document is damaged or too large.
pub fn unpack(bytes: Vec<u8>) -> Result<Vec<u8>, Mistake> {
    check_size(bytes.len())?;
    let is_document =
        |bytes: &Vec<u8>| bytes.starts_with(GZIP_MAGIC) || str::from_utf8(bytes).is_ok();
    let bytes = from_base64(&bytes).filter(is_document).unwrap_or(bytes);
    if bytes.starts_with(GZIP_MAGIC) { gunzip(&bytes) } else { Ok(bytes) }
}

pub fn check_size(size: usize) -> Result<(), Mistake> {
    match size {
        0..=MAX_DOCUMENT_SIZE => Ok(()),
        _ => {
            Err(Mistake::new("the document has more than 4 MiB", "download the files with runcmd"))
        }
    }
}

pub fn gunzip(bytes: &[u8]) -> Result<Vec<u8>, Mistake> {
    let mut unpacked = Vec::new();
    mesoform_archives::gunzip(bytes)
        .take(MAX_DOCUMENT_SIZE as u64 + 1)
        .read_to_end(&mut unpacked)
        .map_err(|error| {
            Mistake::new(format!("this is not valid gzip: {error}"), "compress it again")
        })?;
    check_size(unpacked.len()).map(|()| unpacked)
}

pub fn from_base64(bytes: &[u8]) -> Option<Vec<u8>> {
    let letters: Vec<u8> =
        bytes.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
    STANDARD.decode(letters).ok()
}

pub fn from_quoted_printable(text: &str) -> Option<Vec<u8>> {
    let text = text.strip_suffix('=').unwrap_or(text).replace("=\r\n", "").replace("=\n", "");
    let mut pieces = text.split('=');
    let mut bytes = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    Some(bytes)
}
