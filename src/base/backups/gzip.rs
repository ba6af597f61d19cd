//! Writes gzip, and spends no time on parts that do not shrink, such as pictures.

use flate2::{Compression, Crc, write::DeflateEncoder};
use std::io::{self, BufWriter, Write};

/// RFC 1952, without a name or a time. There is only one member, since version 0.4 reads no further ones.
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255];
const PART_BYTES: usize = 256 << 10;
const SAMPLE_BYTES: usize = 4 << 10;

pub fn compress<T>(
    mut output: impl Write,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    output.write_all(&HEADER)?;
    let encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    let mut parts =
        BufWriter::with_capacity(PART_BYTES, Parts { output, encoder, sum: Crc::new() });
    let result = fill(&mut parts)?;
    let Parts { mut output, sum, .. } = parts.into_inner()?;
    write_stored_block(&mut output, &[], true)?;
    output.write_all([sum.sum(), sum.amount()].map(u32::to_le_bytes).as_flattened())?;
    Ok(result)
}

struct Parts<W> {
    output: W,
    encoder: DeflateEncoder<Vec<u8>>,
    sum: Crc,
}

impl<W> Parts<W> {
    /// Blocks that refer to no earlier ones, and end at a whole byte.
    fn deflate(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        self.encoder.write_all(bytes)?;
        self.encoder.flush()?;
        let blocks = std::mem::take(self.encoder.get_mut());
        self.encoder.reset(Vec::new())?;
        Ok(blocks)
    }
}

impl<W: Write> Write for Parts<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for part in bytes.chunks(PART_BYTES) {
            self.sum.update(part);
            let sample = &part[part.len().saturating_sub(SAMPLE_BYTES)..];
            if self.deflate(sample)?.len() < sample.len() {
                let blocks = self.deflate(part)?;
                self.output.write_all(&blocks)?;
            } else {
                let mut blocks = part.chunks(u16::MAX.into());
                blocks.try_for_each(|block| write_stored_block(&mut self.output, block, false))?;
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

/// RFC 1951, section 3.2.4.
fn write_stored_block(output: &mut impl Write, bytes: &[u8], is_last: bool) -> io::Result<()> {
    let [low, high] = (bytes.len() as u16).to_le_bytes();
    output.write_all(&[is_last.into(), low, high, !low, !high])?;
    output.write_all(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
    use std::io::Read as _;

    #[test]
    fn any_mix_of_text_and_noise_is_one_member_in_which_the_text_shrinks() {
        let hash = BuildHasherDefault::<DefaultHasher>::new();
        for size in [0, 1, 65_535, 65_536, PART_BYTES, 4 * PART_BYTES + 1] {
            let noise = Vec::from_iter((0..size).map(|it| hash.hash_one(it) as u8));
            let text = Vec::from_iter(b"paid by card\n".iter().copied().cycle().take(size));
            let plain = [&text[..], &noise, &text, &noise].concat();
            for step in [1000, usize::MAX] {
                let (mut packed, mut read) = (Vec::new(), Vec::new());
                compress(&mut packed, |to| plain.chunks(step).try_for_each(|it| to.write_all(it)))
                    .unwrap();
                flate2::read::GzDecoder::new(&packed[..]).read_to_end(&mut read).unwrap();
                assert!(read == plain, "{size}");
                assert!(packed.len() < 2 * size + 2 * PART_BYTES, "{size}");
            }
        }
    }
}
