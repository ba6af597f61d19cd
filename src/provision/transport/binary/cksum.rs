/// The CRC of POSIX `cksum`. It covers the content, followed by the length of the content with the
/// least significant byte first. `cksum` starts with the high bit of each byte and `crc32fast` with
/// the low bit, so the bits of all bytes are reversed.
pub(super) struct Cksum {
    hasher: crc32fast::Hasher,
    length: u64,
}

impl Cksum {
    pub fn new() -> Self {
        // `crc32fast` inverts the start value; cksum starts with 0.
        Self { hasher: crc32fast::Hasher::new_with_initial(u32::MAX), length: 0 }
    }

    /// Adds the next chunk of the content. Reverses the bits of `chunk` in place to avoid a copy.
    pub fn update_and_reverse(&mut self, chunk: &mut [u8]) {
        self.length += chunk.len() as u64;
        reverse_bits(chunk);
        self.hasher.update(chunk);
    }

    /// Number of bytes so far.
    pub fn length(&self) -> u64 {
        self.length
    }

    pub fn finish(mut self) -> u32 {
        let mut length = self.length.to_le_bytes();
        let used = length.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        reverse_bits(&mut length);
        self.hasher.update(&length[..used]);
        self.hasher.finalize().reverse_bits()
    }
}

/// Reverses the bits of each byte, 16 bytes at once and in place. Development builds do not optimise this crate, and each
/// `up` reads a binary of 100 MB: appending the reversed bytes to another buffer would take five times as long.
fn reverse_bits(bytes: &mut [u8]) {
    let (words, rest) = bytes.as_chunks_mut::<16>();
    for word in words {
        *word = u128::from_le_bytes(*word).reverse_bits().to_be_bytes();
    }
    for byte in rest {
        *byte = byte.reverse_bits();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cksum(content: &[u8], chunk_length: usize) -> u32 {
        let mut cksum = Cksum::new();
        for chunk in content.chunks(chunk_length) {
            cksum.update_and_reverse(&mut chunk.to_vec());
        }
        cksum.finish()
    }

    #[test]
    fn checksum_matches_posix_cksum() {
        // As printed by `printf 123456789 | cksum`, and for the same text three times.
        assert_eq!(cksum(b"123456789", 100), 930_766_865);
        for chunk_length in [1, 16, 17, 100] {
            assert_eq!(cksum(&b"123456789".repeat(3), chunk_length), 1_636_352_285);
        }
    }
}
