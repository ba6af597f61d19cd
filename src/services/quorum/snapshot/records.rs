//! The encoding of a snapshot: length-delimited [`Record`]s with all leases and events. The reader
//! rebuilds the current keys, and their leases, from the events.

use crate::levels::{LevelError, LevelRange};
use crate::mvcc::{self, MvccError, ReadTables, Tables, WriteTables};
use bytes::{Bytes, BytesMut};
use mesoform_etcd::pb::Event;
use prost::Message;
use redb::ReadableTable;
use std::fs::File;
use std::io::{BufReader, Read};

/// Approximate size of a chunk.
const CHUNK_BYTES: usize = 256 * 1024;
/// The size limit of a record, far above the size of any event. A larger record means that the file
/// is damaged.
const MAX_RECORD_BYTES: usize = 64 * 1024 * 1024;

#[derive(Clone, PartialEq, prost::Message)]
struct Record {
    #[prost(oneof = "record::Kind", tags = "1, 2, 3, 4")]
    kind: Option<record::Kind>,
}

mod record {
    use bytes::Bytes;

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Header {
        /// The state machine's level (version of the data format, see [`crate::levels`]), which a
        /// version of mesoform must support to read the records.
        #[prost(uint32, tag = "1")]
        pub format: u32,
        #[prost(int64, tag = "2")]
        pub revision: i64,
        #[prost(int64, tag = "3")]
        pub compacted: i64,
    }

    #[derive(Clone, Copy, PartialEq, prost::Message)]
    pub struct Lease {
        #[prost(int64, tag = "1")]
        pub id: i64,
        #[prost(int64, tag = "2")]
        pub ttl: i64,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct RecordedEvent {
        #[prost(uint64, tag = "1")]
        pub revision: u64,
        #[prost(uint32, tag = "2")]
        pub event_index: u32,
        #[prost(bytes = "bytes", tag = "3")]
        pub event: Bytes,
    }

    #[derive(Clone, PartialEq, prost::Oneof)]
    pub enum Kind {
        #[prost(message, tag = "1")]
        Header(Header),
        #[prost(message, tag = "2")]
        Lease(Lease),
        #[prost(message, tag = "3")]
        RecordedEvent(RecordedEvent),
        /// The number of records before this one.
        #[prost(uint64, tag = "4")]
        End(u64),
    }
}

use record::{Header, Kind, Lease, RecordedEvent};

/// Encodes `tables` as records, and passes them to `send` in chunks. Stops early if `send` returns
/// false.
///
/// # Errors
/// The storage failed.
pub fn write_records(tables: &ReadTables, send: impl FnMut(Bytes) -> bool) -> mvcc::Result<()> {
    let mut out = Chunks { buffer: BytesMut::with_capacity(CHUNK_BYTES * 2), records: 0, send };
    let (revision, compacted) = (tables.revision(), tables.compacted());
    let format = mvcc::level(tables)?;
    let mut connected = out.push(Kind::Header(Header { format, revision, compacted }));
    for (id, ttl) in mvcc::leases(tables)? {
        connected = connected && out.push(Kind::Lease(Lease { id, ttl }));
    }
    for row in tables.revisions().iter()? {
        if !connected {
            return Ok(());
        }
        let (position, event) = row?;
        let (revision, event_index) = position.value();
        let event = Bytes::copy_from_slice(event.value());
        connected = out.push(Kind::RecordedEvent(RecordedEvent { revision, event_index, event }));
    }
    let records = out.records;
    out.push(Kind::End(records));
    out.flush();
    Ok(())
}

/// Collects encoded records, and sends them in chunks.
struct Chunks<F> {
    buffer: BytesMut,
    /// The number of records so far.
    records: u64,
    send: F,
}

impl<F: FnMut(Bytes) -> bool> Chunks<F> {
    /// Adds a record. Returns false if `send` has returned false.
    fn push(&mut self, kind: Kind) -> bool {
        /// The longest encoding of the record's length.
        const MAX_PREFIX: usize = 10;
        self.records += 1;
        let record = Record { kind: Some(kind) };
        self.buffer.reserve(record.encoded_len() + MAX_PREFIX);
        // This fails only without space in the buffer.
        let _ = record.encode_length_delimited(&mut self.buffer);
        self.buffer.len() < CHUNK_BYTES || self.flush()
    }

    fn flush(&mut self) -> bool {
        (self.send)(self.buffer.split().freeze())
    }
}

/// Decodes records from the file's current position into empty tables. `supported` are the levels
/// that this version can read.
///
/// # Errors
/// The records are damaged or have an unsupported level, or the storage failed.
pub fn read_records(
    tables: &mut WriteTables<'_>,
    file: &mut File,
    supported: LevelRange,
) -> mvcc::Result<()> {
    let mut source = BufReader::with_capacity(CHUNK_BYTES, file);
    let mut reader = Reader { records: 0, source: &mut source };
    while let Some(kind) = reader.next()? {
        restore(tables, kind, supported)?;
    }
    Ok(())
}

/// Calls `visit` with each event in the records from the file's current position on.
///
/// # Errors
/// The records are damaged.
pub fn read_events(file: &mut File, mut visit: impl FnMut(Event)) -> mvcc::Result<()> {
    let mut source = BufReader::with_capacity(CHUNK_BYTES, file);
    let mut reader = Reader { records: 0, source: &mut source };
    while let Some(kind) = reader.next()? {
        if let Kind::RecordedEvent(recorded) = kind {
            visit(Event::decode(recorded.event)?);
        }
    }
    Ok(())
}

fn restore(tables: &mut WriteTables<'_>, kind: Kind, supported: LevelRange) -> mvcc::Result<()> {
    match kind {
        Kind::Header(header) => {
            LevelError::check(header.format, supported)?;
            tables.set_level(header.format)?;
            tables.restore_revision(header.revision, header.compacted)
        }
        Kind::Lease(lease) => tables.restore_lease(lease.id, lease.ttl),
        Kind::RecordedEvent(event) => {
            tables.restore_event(event.revision, event.event_index, event.event)
        }
        Kind::End(_) => Ok(()),
    }
}

struct Reader<'s, S> {
    /// The number of records so far.
    records: u64,
    source: &'s mut S,
}

impl<S: Read> Reader<'_, S> {
    /// The next record; none after the last one.
    fn next(&mut self) -> mvcc::Result<Option<Kind>> {
        let length = self.length()?;
        if length > MAX_RECORD_BYTES {
            return Err(damaged("a record is too long"));
        }
        let mut bytes = vec![0; length];
        self.source.read_exact(&mut bytes)?;
        let kind = Record::decode(Bytes::from(bytes))?.kind;
        match kind.ok_or_else(|| damaged("a record has an unknown type"))? {
            Kind::End(records) if records == self.records => Ok(None),
            Kind::End(_) => Err(damaged("records are missing")),
            kind => {
                self.records += 1;
                Ok(Some(kind))
            }
        }
    }

    /// Reads the length before a record: a protobuf varint, of which 28 bits are enough for [`MAX_RECORD_BYTES`].
    fn length(&mut self) -> mvcc::Result<usize> {
        let mut length = 0;
        for shift in (0..28).step_by(7) {
            let mut byte = [0];
            self.source.read_exact(&mut byte)?;
            length |= usize::from(byte[0] & 0x7f) << shift;
            if byte[0] & 0x80 == 0 {
                return Ok(length);
            }
        }
        Err(damaged("a record is too long"))
    }
}

fn damaged(cause: &str) -> MvccError {
    MvccError::Damaged(format!("in a snapshot, {cause}"))
}
