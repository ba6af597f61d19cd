use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::{Compress, Compression, Crc, FlushCompress, Status};
use std::cell::RefCell;
use std::io;

/// Gzipped, base64-encoded content. The encoding is deterministic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompressedContent(String);

impl CompressedContent {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn into_string(self) -> String {
        self.0
    }
}

/// Gzip header without a timestamp or file name, so that the output is deterministic.
const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 2, 255];

thread_local! {
    /// The compressor is reused, since initialising it takes as long as compressing a file.
    static COMPRESS: RefCell<Compress> = RefCell::new(Compress::new(Compression::best(), false));
}

/// Compresses a string.
///
/// # Errors
/// None in practice, since the compressor writes to memory.
pub fn compress(content: &str) -> io::Result<CompressedContent> {
    let content = content.as_bytes();
    let mut gzip = GZIP_HEADER.to_vec();
    COMPRESS.with_borrow_mut(|compress| deflate(compress, content, &mut gzip))?;
    let mut crc = Crc::new();
    crc.update(content);
    gzip.extend(crc.sum().to_le_bytes());
    gzip.extend(crc.amount().to_le_bytes());
    Ok(CompressedContent(STANDARD.encode(gzip)))
}

fn deflate(compress: &mut Compress, content: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
    compress.reset();
    loop {
        // This capacity holds the compressed form of most strings.
        out.reserve(content.len() / 2 + 64);
        let consumed = usize::try_from(compress.total_in()).unwrap_or(usize::MAX);
        let rest = content.get(consumed..).unwrap_or_default();
        if compress.compress_vec(rest, out, FlushCompress::Finish)? == Status::StreamEnd {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    #[test]
    fn compressed_content_round_trips() {
        let noise: String =
            (0..9999_u32).map(|n| n.wrapping_mul(2_654_435_761).to_string()).collect();
        for content in ["", "a", &"mesoform\n".repeat(500), &noise] {
            let compressed = compress(content).unwrap();
            assert_eq!(compressed, compress(content).unwrap());
            let bytes = STANDARD.decode(compressed.as_str()).unwrap();
            let mut text = String::new();
            flate2::read::GzDecoder::new(&bytes[..]).read_to_string(&mut text).unwrap();
            assert_eq!(text, content);
        }
    }
}
