//! Writes gzip, and spends no time on parts that do not shrink, such as pictures.

use flate2::{Compress, Compression, Crc, FlushCompress};
use std::io::{self, BufWriter, Write};

/// RFC 1952, without a name or a time. There is only one member, since version 0.4 reads no further ones.
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255];
const END_OF_FLUSH: [u8; 4] = [0, 0, 0xff, 0xff];
const PART_BYTES: usize = 256 << 10;
const SAMPLE_BYTES: usize = 4 << 10;

pub fn compress<T>(
    mut output: impl Write,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    output.write_all(&HEADER)?;
    let encoder = Compress::new(Compression::fast(), false);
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
    encoder: Compress,
    sum: Crc,
}

impl<W> Parts<W> {
    /// Blocks that refer to no earlier ones, and end at a whole byte.
    fn deflate(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        // A flush is only complete if room is left, which `DeflateEncoder::flush` does not ensure.
        let mut blocks = Vec::with_capacity(2 * bytes.len() + 1024);
        self.encoder.reset();
        self.encoder.compress_vec(bytes, &mut blocks, FlushCompress::Sync)?;
        let is_complete = self.encoder.total_in() == bytes.len() as u64
            && blocks.len() < blocks.capacity()
            && blocks.ends_with(&END_OF_FLUSH);
        is_complete
            .then_some(blocks)
            .ok_or_else(|| io::Error::other("the compression is incomplete"))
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
    fn parts_are_complete_wherever_the_compressors_last_block_begins() {
        let hash = BuildHasherDefault::<DefaultHasher>::new();
        let noise = Vec::from_iter((0..PART_BYTES).map(|it| hash.hash_one(it) as u8 % 128));
        for size in (30_000..PART_BYTES).step_by(997) {
            let (mut packed, mut read) = (Vec::new(), Vec::new());
            compress(&mut packed, |to| to.write_all(&noise[..size])).unwrap();
            flate2::read::GzDecoder::new(&packed[..]).read_to_end(&mut read).unwrap();
            assert!(read == noise[..size], "{size}");
        }
    }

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
