//! Decompresses files. The magic number at the start determines the format.

use super::BUFFER_SIZE;
use flate2::bufread::GzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek as _};

const GZIP: &[u8] = &[0x1f, 0x8b];
const BZIP2: &[u8] = b"BZh";
const XZ: &[u8] = &[0xfd, b'7', b'z', b'X', b'Z', 0];
const ZSTD: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// Maximum window size, in bytes: more than `xz -9` and `zstd --ultra` use.
const MAX_WINDOW: u64 = 512 * 1024 * 1024;

/// Decompresses `file`, or returns it unchanged if it is not compressed. `memory` is the
/// decoder's memory limit in bytes.
pub fn decoder(file: &File, memory: u64) -> io::Result<Box<dyn Read>> {
    match decoder_with(file, memory)?.read(&mut [0]) {
        // The file declares a window above the memory limit, but the window may be larger than the
        // whole content. The decoder only allocates memory for actual content, so limit the size of
        // the content instead.
        Err(error) if error.kind() == io::ErrorKind::OutOfMemory => Ok(Box::new(LimitedReader {
            source: decoder_with(file, MAX_WINDOW)?,
            remaining: memory,
        })),
        // Create a new decoder, since the first one has consumed a byte.
        _ => decoder_with(file, memory),
    }
}

fn decoder_with(file: &File, window: u64) -> io::Result<Box<dyn Read>> {
    let mut source = from_start(file)?;
    let start = source.fill_buf()?;
    Ok(if start.starts_with(GZIP) {
        Box::new(Gzip { member: Some(GzDecoder::new(source)) })
    } else if start.starts_with(BZIP2) {
        Box::new(bzip2::bufread::MultiBzDecoder::new(source))
    } else if start.starts_with(XZ) {
        let kib = u32::try_from(window / 1024).unwrap_or(u32::MAX);
        Box::new(lzma_rust2::XzReader::new_mem_limit(source, true, kib))
    } else if start.starts_with(ZSTD) {
        Box::new(Zstd::new(source, window))
    } else {
        Box::new(source)
    })
}

/// Decompresses a gzip file.
pub fn gzip(file: &File) -> io::Result<impl Read + use<>> {
    Ok(Gzip { member: Some(GzDecoder::new(from_start(file)?)) })
}

fn from_start(file: &File) -> io::Result<BufReader<File>> {
    let mut file = file.try_clone()?;
    file.rewind()?;
    Ok(BufReader::with_capacity(BUFFER_SIZE, file))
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

/// Decompresses all members of a gzip file. Like gzip, it ignores trailing data, such as the zero padding
/// of tape archives.
struct Gzip<R> {
    member: Option<GzDecoder<R>>,
}

impl<R: BufRead> Read for Gzip<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.member {
            let length = member.read(buffer)?;
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            let Some(mut source) = self.member.take().map(GzDecoder::into_inner) else { break };
            // Compare only the first byte: the buffer may end between the two bytes of the magic
            // number.
            if source.fill_buf()?.first() == GZIP.first() {
                self.member = Some(GzDecoder::new(source));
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
