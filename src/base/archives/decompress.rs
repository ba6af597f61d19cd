//! Decompresses files. In each format, a file can have several members, frames or streams: parallel compressors write
//! them, and so does `cat`.

use crate::{BUFFER_SIZE, Format};
use bzip2::bufread::BzDecoder;
use flate2::bufread::GzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::io::{self, BufRead, BufReader, Read, Seek};

/// Maximum window size, in bytes: more than `xz -9` and `zstd --ultra` use.
const MAX_WINDOW: u64 = 512 * 1024 * 1024;

#[derive(Debug, thiserror::Error)]
#[error("other data follows the compressed data")]
pub struct TrailingData;

/// Decompresses `source`, or returns it unchanged if it is not compressed. `memory` is the
/// decoder's memory limit in bytes.
pub fn decoder<'a>(
    mut source: impl BufRead + Seek + 'a,
    format: Format,
    memory: u64,
) -> io::Result<Box<dyn Read + 'a>> {
    let first_read = decoder_with(&mut source, format, memory).read(&mut [0]);
    source.rewind()?;
    Ok(match first_read {
        // The file declares a window above the memory limit, but the window may be larger than the
        // whole content. The decoder only allocates memory for actual content, so limit the size of
        // the content instead.
        Err(error) if error.kind() == io::ErrorKind::OutOfMemory => Box::new(LimitedReader {
            source: decoder_with(source, format, MAX_WINDOW),
            remaining: memory,
        }),
        _ => decoder_with(source, format, memory),
    })
}

fn decoder_with<'a>(source: impl BufRead + 'a, format: Format, window: u64) -> Box<dyn Read + 'a> {
    match format {
        Format::TarGzip => {
            Box::new(Members::new(source, 0x1f, GzDecoder::new, GzDecoder::into_inner))
        }
        Format::TarBzip2 => {
            Box::new(Members::new(source, b'B', BzDecoder::new, BzDecoder::into_inner))
        }
        Format::TarXz => {
            let kib = u32::try_from(window / 1024).unwrap_or(u32::MAX);
            Box::new(lzma_rust2::XzReader::new_mem_limit(source, true, kib))
        }
        Format::TarZstd => Box::new(Zstd::new(source, window)),
        Format::Tar | Format::Zip => Box::new(source),
    }
}

/// Decompresses a gzip file.
pub fn gunzip<'a>(source: impl Read + 'a) -> Box<dyn Read + 'a> {
    decoder_with(BufReader::with_capacity(BUFFER_SIZE, source), Format::TarGzip, MAX_WINDOW)
}

/// Returns an error after `remaining` bytes.
struct LimitedReader<R> {
    source: R,
    remaining: u64,
}

impl<R: Read> Read for LimitedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.remaining =
            self.remaining.checked_sub(length as u64).ok_or(io::ErrorKind::OutOfMemory)?;
        Ok(length)
    }
}

/// Decompresses all members of a gzip or bzip2 file. Skips zeros after a member, with which tape archives are padded.
struct Members<R, D> {
    member: Option<D>,
    /// The first byte of a member. The buffer may end before the second one.
    magic: u8,
    open: fn(R) -> D,
    close: fn(D) -> R,
}

impl<R, D> Members<R, D> {
    fn new(source: R, magic: u8, open: fn(R) -> D, close: fn(D) -> R) -> Self {
        Self { member: Some(open(source)), magic, open, close }
    }
}

impl<R: BufRead, D: Read> Read for Members<R, D> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.member {
            let length = member.read(buffer)?;
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            let Some(mut source) = self.member.take().map(self.close) else { break };
            while source.fill_buf()?.first() == Some(&0) {
                source.consume(1);
            }
            match source.fill_buf()?.first().copied() {
                None => {}
                Some(byte) if byte == self.magic => self.member = Some((self.open)(source)),
                Some(_) => return Err(io::Error::other(TrailingData)),
            }
        }
        Ok(0)
    }
}

/// Decompresses all frames of a Zstandard file.
struct Zstd<R> {
    source: R,
    frame: FrameDecoder,
    in_frame: bool,
}

impl<R: BufRead> Zstd<R> {
    fn new(source: R, window: u64) -> Self {
        let mut frame = FrameDecoder::new();
        frame.set_max_window_size(window);
        Self { source, frame, in_frame: false }
    }

    /// Returns false at the end of the file.
    fn next_frame(&mut self) -> io::Result<bool> {
        while !self.source.fill_buf()?.is_empty() {
            match self.frame.reset(&mut self.source) {
                Ok(()) => return Ok(true),
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => {
                    let length = u64::from(length);
                    if io::copy(&mut (&mut self.source).take(length), &mut io::sink())? < length {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
                Err(FrameDecoderError::WindowSizeTooBig { .. }) => {
                    return Err(io::ErrorKind::OutOfMemory.into());
                }
                Err(error) => return Err(io::Error::other(error)),
            }
        }
        Ok(false)
    }

    fn verify_checksum(&self) -> io::Result<()> {
        match (self.frame.get_checksum_from_data(), self.frame.get_calculated_checksum()) {
            (Some(stored), Some(calculated)) if stored != calculated => {
                Err(io::Error::new(io::ErrorKind::InvalidData, "the checksum does not match"))
            }
            _ => Ok(()),
        }
    }
}

impl<R: BufRead> Read for Zstd<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        loop {
            if !self.in_frame {
                if !self.next_frame()? {
                    return Ok(0);
                }
                self.in_frame = true;
            }
            while self.frame.can_collect() == 0 && !self.frame.is_finished() {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                self.frame.decode_blocks(&mut self.source, one).map_err(io::Error::other)?;
            }
            let length = self.frame.read(buffer)?;
            if length > 0 {
                return Ok(length);
            }
            self.verify_checksum()?;
            self.in_frame = false;
        }
    }
}
