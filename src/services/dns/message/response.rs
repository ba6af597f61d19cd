//! Writes responses. hickory's encoder needs a copy of each record, and cannot leave out single ones that do not fit.

use super::{HEADER_SIZE, MAX_UDP_SIZE, Request};
use hickory_proto::op::{Header, HeaderCounts, Metadata, ResponseCode};
use hickory_proto::rr::{DNSClass, RecordType};
use hickory_proto::serialize::binary::BinEncodable as _;

/// The size of an OPT record without options.
const OPT_SIZE: usize = 11;
/// The two bits that mark a pointer to an earlier name. The other bits are the offset.
const POINTER: u16 = 0xC000;

/// Records must be added in this order.
#[derive(Debug, Clone, Copy)]
pub enum Section {
    Answer,
    Authority,
    Additional,
}

/// The name of a record.
#[derive(Debug, Clone, Copy)]
pub enum Owner<'a> {
    Question,
    Name(&'a str),
    /// A name that the response already has at this offset.
    Repeated(&'a str, usize),
}

/// A response that never exceeds the client's limit.
pub struct Response<'a> {
    pub metadata: Metadata,
    request: &'a Request,
    counts: HeaderCounts,
    bytes: Vec<u8>,
    /// The limit without the room for the OPT record.
    max_size: usize,
}

impl<'a> Response<'a> {
    pub fn new(request: &'a Request, code: ResponseCode) -> Self {
        let mut metadata = Metadata::response_from_request(&request.metadata);
        metadata.response_code = code;
        metadata.recursion_available = code != ResponseCode::Refused;
        let mut bytes = Vec::with_capacity(512);
        bytes.resize(HEADER_SIZE, 0);
        bytes.extend_from_slice(&request.question);
        let reserved = if request.edns.is_some() { OPT_SIZE } else { 0 };
        let max_size = usize::from(request.max_response_size()) - reserved;
        let counts = HeaderCounts { queries: 1, ..HeaderCounts::default() };
        Self { metadata, request, counts, bytes, max_size }
    }

    /// The number of bytes that are left for records.
    pub fn room(&self) -> usize {
        self.max_size.saturating_sub(self.bytes.len())
    }

    /// Adds a record whose data `write_data` appends. Returns whether the record fits.
    pub fn add(
        &mut self,
        section: Section,
        owner: Owner<'_>,
        kind: RecordType,
        ttl: u32,
        write_data: impl FnOnce(&mut Vec<u8>),
    ) -> bool {
        let bytes = &mut self.bytes;
        let start = bytes.len();
        match owner {
            Owner::Question => bytes.extend((POINTER | HEADER_SIZE as u16).to_be_bytes()),
            Owner::Repeated(_, offset) if offset <= usize::from(!POINTER) => {
                bytes.extend((POINTER | offset as u16).to_be_bytes());
            }
            Owner::Name(name) | Owner::Repeated(name, _) => write_name(bytes, name),
        }
        bytes.extend(u16::from(kind).to_be_bytes());
        bytes.extend(u16::from(DNSClass::IN).to_be_bytes());
        bytes.extend(ttl.to_be_bytes());
        bytes.extend([0, 0]);
        let data = bytes.len();
        write_data(bytes);
        if bytes.len() > self.max_size {
            bytes.truncate(start);
            return false;
        }
        let size = (bytes.len() - data) as u16;
        bytes[data - 2..data].copy_from_slice(&size.to_be_bytes());
        match section {
            Section::Answer => self.counts.answers += 1,
            Section::Authority => self.counts.authorities += 1,
            Section::Additional => self.counts.additionals += 1,
        }
        true
    }

    pub fn finish(mut self) -> Vec<u8> {
        if let Some(edns) = &self.request.edns {
            let flags = if edns.flags().dnssec_ok { 0x80 } else { 0 };
            write_name(&mut self.bytes, "");
            self.bytes.extend(u16::from(RecordType::OPT).to_be_bytes());
            self.bytes.extend(MAX_UDP_SIZE.to_be_bytes());
            // The upper bits of the response code, version 0, the flags, and the size of the options.
            self.bytes.extend([self.metadata.response_code.high(), 0, flags, 0, 0, 0]);
            self.counts.additionals += 1;
        }
        if let Ok(header) = (Header { metadata: self.metadata, counts: self.counts }).to_bytes() {
            self.bytes[..HEADER_SIZE].copy_from_slice(&header);
        }
        self.bytes
    }
}

/// Appends a name without compression. Its labels must have at most 63 bytes.
pub fn write_name(bytes: &mut Vec<u8>, name: &str) {
    for label in name.split_terminator('.') {
        bytes.push(label.len() as u8);
        bytes.extend_from_slice(label.as_bytes());
    }
    bytes.push(0);
}
