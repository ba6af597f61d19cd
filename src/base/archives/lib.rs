//! Reads the entries of zip archives, and of tar archives with or without compression. The content determines the
//! format, and an incomplete or corrupt archive is an error. Callers decide where an entry goes, and limit its size.
//!
//! To support another compression, add it to `format`, and its decoder to `decompress`.

mod decompress;
mod entry;
mod format;
mod tar;
mod zip;

pub use decompress::gunzip;
pub use entry::{Entry, EntryKind, Owner};
pub use format::Format;

use std::io::{self, BufReader, Read, Seek};

/// Buffer size, in bytes.
const BUFFER_SIZE: usize = 128 * 1024;

/// Passes each entry of the archive to `visit`, from the start of `source`. `memory` limits the decoder, in bytes.
///
/// # Errors
/// `visit` fails, or the archive cannot be read: `to_error` converts that error, whose kind is `OutOfMemory` if
/// `memory` is too small. Checksums follow the data, so `visit` may have received corrupt entries by then.
pub fn read_entries<E>(
    source: impl Read + Seek,
    memory: u64,
    to_error: fn(io::Error) -> E,
    mut visit: impl FnMut(Entry<'_>) -> Result<(), E>,
) -> Result<Format, E> {
    let mut source = BufReader::with_capacity(BUFFER_SIZE, source);
    let format = Format::of(&mut source).map_err(to_error)?;
    if format == Format::Zip {
        zip::read_entries(source, to_error, &mut visit)?;
    } else {
        let content = decompress::decoder(source, format, memory).map_err(to_error)?;
        tar::read_entries(content, to_error, &mut visit)?;
    }
    Ok(format)
}

#[cfg(test)]
mod tests;
