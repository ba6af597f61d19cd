//! The content of a volume as a tar archive in GNU's format.
//!
//! Two global pax headers, which other programs skip, frame the entries: [`BEGIN`], and [`END`] with the CRC-32 of all
//! bytes before its content. An archive of changes also has entries of the type [`REMOVAL`].

mod pack;
#[cfg(test)]
pub(super) mod tests;
mod unpack;
mod writer;

pub use pack::Packer;
pub use unpack::unpack;
pub(super) use writer::Writer;

const BEGIN: &str = "27 comment=mesoform volume\n";
const END: &str = "35 comment=mesoform crc32 ";
const REMOVAL: u8 = b'R';
const XATTR: &str = "SCHILY.xattr.";
/// For values with line breaks, which the crate `tar` cannot read.
const XATTR_IN_BASE64: &str = "LIBARCHIVE.xattr.";

fn end_record(checksum: &crc32fast::Hasher) -> String {
    format!("{END}{:08x}\n", checksum.clone().finalize())
}
