//! The encoding of a [`Batch`] in a log entry. It depends on the cluster's level (version of the
//! data format, see [`crate::levels`]).
//!
//! | from level | bytes |
//! |---|---|
//! | 1 | the [`Batch`] as protobuf |
//! | 2 | [`MARKER`], 2, the CRC-32 of the rest (little-endian), the [`Batch`] as protobuf |
//!
//! The proposing voter computes the checksum, and each voter verifies it before it applies the batch. So
//! damage in memory or on a disk is detected before it reaches the state machine.

use super::Batch;
use crate::levels::LevelRange;
use bytes::Bytes;
use prost::Message;
use thiserror::Error;

/// No protobuf message starts with this byte, so older versions refuse such a batch.
const MARKER: u8 = 0;
/// The first level with a checksum. Clusters at later levels use the same encoding, and also write
/// this number as the level byte.
const CHECKSUM_LEVEL: u32 = 2;
/// The size of the marker, the level byte and the checksum.
const HEADER_SIZE: usize = 6;

/// Why a batch cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BatchError {
    #[error("the batch is encoded in level {0}")]
    Newer(u32),
    #[error("{0}")]
    Damaged(String),
}

/// Encodes a batch for a cluster at `level`.
pub fn encode_batch(batch: &Batch, level: u32) -> Bytes {
    if level < CHECKSUM_LEVEL {
        return batch.encode_to_vec().into();
    }
    let mut bytes = Vec::with_capacity(HEADER_SIZE + batch.encoded_len());
    bytes.extend([MARKER, CHECKSUM_LEVEL as u8, 0, 0, 0, 0]);
    // This fails only for buffers of fixed size.
    let _ = batch.encode(&mut bytes);
    let checksum = crc32fast::hash(&bytes[HEADER_SIZE..]);
    bytes[2..HEADER_SIZE].copy_from_slice(&checksum.to_le_bytes());
    bytes.into()
}

/// Decodes a batch.
///
/// # Errors
/// The batch is damaged, or its level is above `supported`.
pub fn decode_batch(bytes: Bytes, supported: LevelRange) -> Result<Batch, BatchError> {
    let damaged = |cause: String| BatchError::Damaged(format!("a log entry: {cause}"));
    if bytes.first() != Some(&MARKER) {
        return Batch::decode(bytes).map_err(|e| damaged(e.to_string()));
    }
    let level = bytes.get(1).map_or(0, |level| u32::from(*level));
    if level > supported.newest() {
        return Err(BatchError::Newer(level));
    }
    let Some([_, _, checksum @ ..]) = bytes.first_chunk::<HEADER_SIZE>() else {
        return Err(damaged("it is too short".to_owned()));
    };
    let checksum = u32::from_le_bytes(*checksum);
    let batch = bytes.slice(HEADER_SIZE..);
    if level != CHECKSUM_LEVEL || crc32fast::hash(&batch) != checksum {
        return Err(damaged("its checksum does not match".to_owned()));
    }
    Batch::decode(batch).map_err(|e| damaged(e.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::command::Kind;
    use mesoform_etcd::pb::PutRequest;

    fn batch() -> Batch {
        let put = PutRequest { key: "k".into(), value: "v".into(), ..Default::default() };
        Batch { commands: vec![Kind::Put(put).into()] }
    }

    #[test]
    fn batches_of_all_known_levels_are_decoded() {
        for batch in [batch(), Batch::default()] {
            for level in 1..=3 {
                let encoded = encode_batch(&batch, level);
                assert_eq!(
                    decode_batch(encoded.clone(), LevelRange::up_to(level)),
                    Ok(batch.clone())
                );
                assert_eq!(decode_batch(encoded, LevelRange::up_to(9)), Ok(batch.clone()));
            }
        }
        assert_eq!(encode_batch(&batch(), 1), batch().encode_to_vec());
    }

    #[test]
    fn older_versions_reject_newer_batches() {
        let encoded = encode_batch(&batch(), 2);
        assert_eq!(decode_batch(encoded.clone(), LevelRange::up_to(1)), Err(BatchError::Newer(2)));
        // Versions without levels decode the bytes directly.
        assert!(Batch::decode(encoded).is_err());
        let later = Bytes::from_static(&[MARKER, 3, 7, 7]);
        assert_eq!(decode_batch(later, LevelRange::up_to(2)), Err(BatchError::Newer(3)));
    }

    #[test]
    fn flipped_bit_is_detected() {
        let encoded = encode_batch(&batch(), 2);
        // Skip the marker byte: with a damaged marker, the batch would be decoded as level 1, which
        // has no checksum.
        let marker_bits = 8;
        for bit in marker_bits..encoded.len() * 8 {
            let mut bytes = encoded.to_vec();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(decode_batch(bytes.into(), LevelRange::up_to(2)).is_err(), "bit {bit}");
        }
        for length in 1..encoded.len() {
            assert!(
                decode_batch(encoded.slice(..length), LevelRange::up_to(2)).is_err(),
                "{length} bytes"
            );
        }
    }
}
