use super::{HEADER_SIZE, MAX_UDP_SIZE};
use hickory_proto::op::{
    Edns, Header, Message, MessageType, Metadata, OpCode, Query, ResponseCode,
};
use hickory_proto::serialize::binary::{BinDecodable as _, BinDecoder};

/// The size of responses over UDP that each client accepts.
const MIN_UDP_SIZE: u16 = 512;
/// The largest response that other servers are asked for.
const MAX_FORWARDED_SIZE: u16 = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Transport {
    Udp,
    Tcp,
}

/// A query with one question.
#[derive(Debug)]
pub struct Request {
    pub metadata: Metadata,
    pub query: Query,
    pub edns: Option<Edns>,
    pub transport: Transport,
    /// The question as it was sent. Clients compare its case with that in the response.
    pub(super) question: Vec<u8>,
}

impl Request {
    /// # Errors
    /// The packet is no valid query. The error has the response, if the packet deserves one.
    pub fn parse(packet: &[u8], transport: Transport) -> Result<Self, Option<Vec<u8>>> {
        let mut decoder = BinDecoder::new(packet);
        let Header { metadata, counts } = Header::read(&mut decoder).map_err(|_| None)?;
        let error = |code| Message::error_msg(metadata.id, metadata.op_code, code).to_vec().ok();
        let malformed = || error(ResponseCode::FormErr);
        if metadata.message_type == MessageType::Response {
            // Two servers would answer each other's errors forever.
            return Err(None);
        }
        if metadata.op_code != OpCode::Query {
            return Err(error(ResponseCode::NotImp));
        }
        if (counts.queries, counts.answers, counts.authorities) != (1, 0, 0) {
            return Err(malformed());
        }
        let query = Query::read(&mut decoder).map_err(|_| malformed())?;
        let question = packet.get(HEADER_SIZE..decoder.index()).unwrap_or_default().to_vec();
        // A name of another size is compressed, and its pointer would be wrong in the response.
        let name_size = query.name.iter().map(|label| label.len() + 1).sum::<usize>() + 1;
        if question.len() != name_size + 4 {
            return Err(malformed());
        }
        let (_, edns, _) =
            Message::read_records(&mut decoder, counts.additionals.into(), true, OpCode::Query)
                .map_err(|_| malformed())?;
        Ok(Self { metadata, query, edns, transport, question })
    }

    /// The name in lower case and without a final dot. Bytes that no name of the cluster has become `?`.
    pub fn name(&self) -> String {
        let mut name = String::with_capacity(self.question.len());
        for label in self.query.name.iter() {
            name.extend(label.iter().map(|byte| match byte {
                b'-' | b'_' => char::from(*byte),
                _ if byte.is_ascii_alphanumeric() => char::from(byte.to_ascii_lowercase()),
                _ => '?',
            }));
            name.push('.');
        }
        name.pop();
        name
    }

    /// The size in bytes of the largest response that the client accepts.
    pub fn max_response_size(&self) -> u16 {
        match (self.transport, &self.edns) {
            (Transport::Tcp, _) => u16::MAX,
            (Transport::Udp, Some(edns)) => edns.max_payload().clamp(MIN_UDP_SIZE, MAX_UDP_SIZE),
            (Transport::Udp, None) => MIN_UDP_SIZE,
        }
    }

    /// The query for another server, without what differs between clients: id, case and EDNS options.
    pub fn to_forwarded(&self) -> Option<Vec<u8>> {
        let mut message = Message::new(0, MessageType::Query, OpCode::Query);
        message.metadata.recursion_desired = self.metadata.recursion_desired;
        message.metadata.checking_disabled = self.metadata.checking_disabled;
        message.metadata.authentic_data = self.metadata.authentic_data;
        message.add_query(Query::query(self.query.name.to_lowercase(), self.query.query_type));
        if let Some(requested) = &self.edns {
            let mut edns = Edns::new();
            edns.set_max_payload(self.max_response_size().min(MAX_FORWARDED_SIZE));
            edns.set_dnssec_ok(requested.flags().dnssec_ok);
            message.set_edns(edns);
        }
        message.to_vec().ok()
    }

    /// Gives the response of another server this request's id and case. `None` if it has another question.
    pub fn adopt_response(&self, response: &[u8]) -> Option<Vec<u8>> {
        let mut response = response.to_vec();
        let question = response.get_mut(HEADER_SIZE..HEADER_SIZE + self.question.len())?;
        if !question.eq_ignore_ascii_case(&self.question) {
            return None;
        }
        question.copy_from_slice(&self.question);
        response[..2].copy_from_slice(&self.metadata.id.to_be_bytes());
        Some(response)
    }
}
