//! RecordIO, see Mesos' `docs/recordio.md`: each record is its length in bytes as a decimal ASCII
//! number, a newline, and the bytes.

use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;

/// Maximum length of a record, in bytes.
pub const MAX_RECORD: usize = 16 * 1024 * 1024;

/// Maximum length of the length prefix: more than the digits of [`MAX_RECORD`], to allow leading zeros.
const MAX_HEADER: usize = 20;

/// The stream is not valid RecordIO.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RecordIoError {
    #[error("the length of a record is not a decimal number")]
    Header,
    #[error("a record has {length} bytes; the limit is {MAX_RECORD}")]
    TooLong { length: usize },
}

/// Encodes one record.
pub fn encode(record: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(record.len() + MAX_HEADER);
    out.extend_from_slice(record.len().to_string().as_bytes());
    out.push(b'\n');
    out.extend_from_slice(record);
    Bytes::from(out)
}

/// Splits a stream of bytes into records.
#[derive(Debug, Default)]
pub struct Decoder {
    buffer: BytesMut,
    /// The length of the next record, once it is known.
    length: Option<usize>,
}

impl Decoder {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds received bytes. Call [`Self::next_record`] until it returns `None` before the next
    /// push, so that at most one record is buffered.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The next complete record, if there is one.
    /// # Errors
    /// The stream is not RecordIO, or a record is longer than [`MAX_RECORD`]. After an error, the
    /// decoder cannot be used any more.
    pub fn next_record(&mut self) -> Result<Option<Bytes>, RecordIoError> {
        let length = match self.length {
            Some(length) => length,
            None => match self.read_header()? {
                Some(length) => length,
                None => return Ok(None),
            },
        };
        if self.buffer.len() < length {
            self.length = Some(length);
            return Ok(None);
        }
        self.length = None;
        Ok(Some(self.buffer.split_to(length).freeze()))
    }

    /// Removes the length and the newline before a record from the buffer, if they are complete.
    fn read_header(&mut self) -> Result<Option<usize>, RecordIoError> {
        let window = &self.buffer[..self.buffer.len().min(MAX_HEADER + 1)];
        let Some(end) = window.iter().position(|b| *b == b'\n') else {
            let is_invalid = window.len() > MAX_HEADER || !window.iter().all(u8::is_ascii_digit);
            return if is_invalid { Err(RecordIoError::Header) } else { Ok(None) };
        };
        let length = parse_length(&window[..end])?;
        self.buffer.advance(end + 1);
        Ok(Some(length))
    }
}

fn parse_length(digits: &[u8]) -> Result<usize, RecordIoError> {
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return Err(RecordIoError::Header);
    }
    let text = std::str::from_utf8(digits).map_err(|_| RecordIoError::Header)?;
    let length = text.parse().unwrap_or(usize::MAX);
    if length > MAX_RECORD { Err(RecordIoError::TooLong { length }) } else { Ok(length) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn records_are_read_from_any_chunks(
            records in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..200), 0..20),
            chunk_size in 1usize..50,
        ) {
            let stream: Vec<u8> = records.iter().flat_map(|r| encode(r).to_vec()).collect();
            let (mut decoder, mut decoded) = (Decoder::new(), Vec::new());
            for chunk in stream.chunks(chunk_size) {
                decoder.push(chunk);
                while let Some(record) = decoder.next_record().unwrap() {
                    decoded.push(record.to_vec());
                }
            }
            prop_assert_eq!(decoded, records);
        }

        #[test]
        fn random_bytes_cause_no_panic(bytes in prop::collection::vec(any::<u8>(), 0..500)) {
            let mut decoder = Decoder::new();
            decoder.push(&bytes);
            while let Ok(Some(_)) = decoder.next_record() {}
        }
    }

    #[test]
    fn invalid_record_lengths_are_refused() {
        for (bytes, error) in [
            (&b"x1\n"[..], RecordIoError::Header),
            (b"\n", RecordIoError::Header),
            (b"-1\n", RecordIoError::Header),
            (b"000000000000000000000000", RecordIoError::Header),
            (b"16777217\n", RecordIoError::TooLong { length: 16_777_217 }),
            (b"99999999999999999999\n", RecordIoError::TooLong { length: usize::MAX }),
        ] {
            let mut decoder = Decoder::new();
            decoder.push(bytes);
            assert_eq!(decoder.next_record(), Err(error));
        }
    }
}
