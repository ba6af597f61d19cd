use std::hint::black_box;

/// Identifies binaries of this version of mesoform without running them.
pub const VERSION_MARKER: &str =
    concat!("\nmesoform binary, version ", env!("CARGO_PKG_VERSION"), "\n");

pub(crate) fn contains_marker(content: &[u8]) -> bool {
    // Without `black_box`, the compiler could inline the comparison and remove the text from this binary.
    let marker = black_box(VERSION_MARKER).as_bytes();
    content.windows(marker.len()).any(|bytes| bytes == marker)
}
