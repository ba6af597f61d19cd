//! Compresses files until a document (a machine's user data) meets its size limit. As many files as
//! possible stay uncompressed, and thus readable. The files whose compression saves the most bytes
//! are compressed first.

use crate::error::LargestParts;
use crate::{BootConfig, Compressor, File, RenderError};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Compressed files, by their index in [`BootConfig::files`].
pub(crate) type CompressedFiles = BTreeMap<usize, Rc<str>>;

/// Number of largest files that the error lists.
const SHOWN_PARTS: usize = 3;

/// Writes `boot` with as few compressed files as possible. `limit` is in bytes. `embedded_size`
/// returns the number of bytes that an uncompressed text takes in this format.
///
/// # Errors
/// The document is too large even with all files compressed.
pub(crate) fn compress_to_fit(
    boot: &BootConfig,
    compressor: &Compressor,
    limit: Option<usize>,
    embedded_size: impl Fn(&str) -> usize,
    write: impl Fn(&CompressedFiles) -> Result<String, RenderError>,
) -> Result<String, RenderError> {
    let mut compressed = CompressedFiles::new();
    let mut text = write(&compressed)?;
    let Some(limit) = limit else { return Ok(text) };
    if text.len() <= limit {
        return Ok(text);
    }
    let mut all_savings = savings(boot, compressor, &embedded_size)?.into_iter().peekable();
    while text.len() > limit && all_savings.peek().is_some() {
        // The savings are estimates, so write the document again to get its size.
        let mut size = text.len();
        for saving in all_savings.by_ref() {
            size = size.saturating_sub(saving.bytes);
            compressed.insert(saving.file, saving.gzipped);
            if size <= limit {
                break;
            }
        }
        text = write(&compressed)?;
    }
    if text.len() > limit {
        let (host, size) = (boot.host.clone(), text.len());
        let largest = largest(boot, &compressed, embedded_size);
        return Err(RenderError::TooLarge { host, size, limit, largest });
    }
    Ok(text)
}

/// The effect of compressing one file.
struct Saving {
    /// Index in [`BootConfig::files`].
    file: usize,
    gzipped: Rc<str>,
    /// Number of bytes by which the document becomes smaller.
    bytes: usize,
}

/// The saving for each file, starting with the largest. Ties are broken by file order,
/// so that the output is deterministic.
fn savings(
    boot: &BootConfig,
    compressor: &Compressor,
    embedded_size: impl Fn(&str) -> usize,
) -> Result<Vec<Saving>, RenderError> {
    let mut all_savings = Vec::new();
    for (file, content) in boot.files.iter().map(|file| &file.content).enumerate() {
        let gzipped = compressor.compress(content)?;
        let bytes = embedded_size(content).saturating_sub(gzipped.len());
        if bytes > 0 {
            all_savings.push(Saving { file, gzipped, bytes });
        }
    }
    all_savings.sort_by_key(|saving| (Reverse(saving.bytes), saving.file));
    Ok(all_savings)
}

/// Compresses all files that become smaller.
#[cfg(test)]
pub(crate) fn compress_all(boot: &BootConfig) -> Result<CompressedFiles, RenderError> {
    Ok(savings(boot, &Compressor::default(), str::len)?
        .into_iter()
        .map(|saving| (saving.file, saving.gzipped))
        .collect())
}

/// The largest files in the document.
fn largest(
    boot: &BootConfig,
    compressed: &CompressedFiles,
    embedded_size: impl Fn(&str) -> usize,
) -> LargestParts {
    let path_and_size = |(number, file): (usize, &File)| {
        let size = match compressed.get(&number) {
            Some(gzipped) => gzipped.len(),
            None => embedded_size(&file.content),
        };
        (file.path.display().to_string(), size)
    };
    let mut parts: Vec<(String, usize)> =
        boot.files.iter().enumerate().map(path_and_size).collect();
    parts.sort_by_key(|(_, bytes)| Reverse(*bytes));
    parts.truncate(SHOWN_PARTS);
    LargestParts(parts)
}
