//! Decides about a packet, without IO.

use crate::message::{Owner, Request, Response, Section, Transport, write_name};
use crate::names::{Index, Lookup, NAME_SERVER, Records, Zone, Zones};
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::{DNSClass, RecordType};
use std::net::IpAddr;

/// The size of the smallest record: an IPv4 address.
const MIN_RECORD_SIZE: usize = 16;
/// Priority 0 and weight 1, as in Mesos-DNS.
const SRV_PRIORITY_AND_WEIGHT: [u8; 4] = [0, 0, 0, 1];
/// Refresh, retry and expire of SOA records in seconds, as in Mesos-DNS.
const SOA_TIMES: [u32; 3] = [60, 600, 86400];

/// What to do with a packet.
#[derive(Debug)]
pub enum Decision {
    Ignore,
    Respond(Vec<u8>),
    /// The name is outside of the cluster.
    Forward(Box<Request>),
}

/// Who asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Client {
    Foreign,
    Host,
    Container(IpAddr),
}

/// Answers queries from an index.
pub struct Responder<'a> {
    pub zones: &'a Zones,
    pub index: &'a Index,
    pub client: Client,
}

impl Responder<'_> {
    pub fn decide(&self, packet: &[u8], transport: Transport) -> Decision {
        let request = match Request::parse(packet, transport) {
            Ok(request) => request,
            Err(response) => return response.map_or(Decision::Ignore, Decision::Respond),
        };
        let error = |code| Decision::Respond(Response::new(&request, code).finish());
        let is_transfer = matches!(request.query.query_type, RecordType::AXFR | RecordType::IXFR);
        if self.client == Client::Foreign
            || is_transfer
            || request.query.query_class != DNSClass::IN
        {
            return error(ResponseCode::Refused);
        }
        if request.edns.as_ref().is_some_and(|edns| edns.version() > 0) {
            return error(ResponseCode::BADVERS);
        }
        let name = request.name();
        let response = match (self.zones.containing(&name), self.index.serial()) {
            (Some(zone), Some(serial)) => Some(self.answer(&request, &name, zone, serial)),
            // Without a table, no name is known to be missing.
            (Some(_), None) => return error(ResponseCode::ServFail),
            (None, _) => self.answer_short_name(&request, &name),
        };
        response.map_or_else(|| Decision::Forward(Box::new(request)), Decision::Respond)
    }

    fn answer(&self, request: &Request, name: &str, zone: &Zone, serial: u32) -> Vec<u8> {
        let mut response = Response::new(request, ResponseCode::NoError);
        response.metadata.authoritative = true;
        let kind = request.query.query_type;
        let has_answer = match (name == zone.name, kind) {
            (true, RecordType::SOA) => add_soa(&mut response, Section::Answer, zone, serial),
            (true, RecordType::NS) => {
                let data = |bytes: &mut Vec<u8>| write_name(bytes, NAME_SERVER);
                response.add(Section::Answer, Owner::Question, kind, zone.ttl, data)
            }
            (true, _) => false,
            (false, _) => match self.lookup(name) {
                Lookup::Records(records) => add_answers(&mut response, request, &records, zone.ttl),
                Lookup::Parent => false,
                Lookup::Unknown => {
                    response.metadata.response_code = ResponseCode::NXDomain;
                    false
                }
            },
        };
        if !has_answer {
            // Tells caches for how long the negative answer is valid (RFC 2308).
            add_soa(&mut response, Section::Authority, zone, serial);
        }
        response.finish()
    }

    fn lookup(&self, name: &str) -> Lookup {
        match self.client {
            Client::Container(address) => self.index.lookup_for(address, name),
            _ => self.index.lookup(name),
        }
    }

    /// A container gets the names of its group. As in WeaveDNS, any other single label may be a container's name.
    fn answer_short_name(&self, request: &Request, name: &str) -> Option<Vec<u8>> {
        let is_address = matches!(request.query.query_type, RecordType::A | RecordType::AAAA);
        if !is_address {
            return None;
        }
        let zone = self.zones.of_containers();
        let in_group = match self.client {
            Client::Container(address) => self.index.lookup_in_group(address, name),
            _ => None,
        };
        let records = match in_group {
            Some(records) => records,
            None if name.contains('.') => return None,
            None => self.index.lookup(&format!("{name}.{}", zone.name)).into_records()?,
        };
        let mut response = Response::new(request, ResponseCode::NoError);
        response.metadata.authoritative = true;
        add_answers(&mut response, request, &records, zone.ttl);
        Some(response.finish())
    }
}

/// Adds the records of the requested type in random order, as many as fit. Returns whether there are any.
fn add_answers(
    response: &mut Response<'_>,
    request: &Request,
    records: &Records,
    ttl: u32,
) -> bool {
    let kind = match request.query.query_type {
        // One type is a valid answer (RFC 8482).
        RecordType::ANY if !records.ipv4().is_empty() => RecordType::A,
        RecordType::ANY if !records.ipv6().is_empty() => RecordType::AAAA,
        RecordType::ANY => RecordType::SRV,
        kind => kind,
    };
    let (added, all) = match kind {
        RecordType::A => (add_addresses(response, records.ipv4(), ttl), records.ipv4().len()),
        RecordType::AAAA => (add_addresses(response, records.ipv6(), ttl), records.ipv6().len()),
        RecordType::SRV => (add_targets(response, records, ttl), records.targets().len()),
        _ => (0, 0),
    };
    // Over TCP, the client has no way to get more.
    response.metadata.truncation = added < all && request.transport == Transport::Udp;
    all > 0
}

fn add_addresses(response: &mut Response<'_>, addresses: &[IpAddr], ttl: u32) -> usize {
    shuffled(addresses, response.room())
        .take_while(|address| {
            add_address(response, Section::Answer, Owner::Question, **address, ttl)
        })
        .count()
}

/// Adds SRV records, and then the addresses of their hosts as far as there is room. Returns the number of the former.
fn add_targets(response: &mut Response<'_>, records: &Records, ttl: u32) -> usize {
    let mut hosts = Vec::new();
    for target in shuffled(records.targets(), response.room()) {
        let mut name_offset = 0;
        let data = |bytes: &mut Vec<u8>| {
            bytes.extend(SRV_PRIORITY_AND_WEIGHT);
            bytes.extend(target.port.to_be_bytes());
            name_offset = bytes.len();
            // RFC 2782 forbids compression here.
            write_name(bytes, &target.host);
        };
        if !response.add(Section::Answer, Owner::Question, RecordType::SRV, ttl, data) {
            break;
        }
        hosts.push((&target.host, target.address, name_offset));
    }
    let added = hosts.len();
    hosts.sort_unstable();
    hosts.dedup_by_key(|(host, address, _)| (*host, *address));
    for (host, address, offset) in hosts {
        add_address(response, Section::Additional, Owner::Repeated(host, offset), address, ttl);
    }
    added
}

fn add_address(
    response: &mut Response<'_>,
    section: Section,
    owner: Owner<'_>,
    address: IpAddr,
    ttl: u32,
) -> bool {
    match address {
        IpAddr::V4(ip) => {
            response.add(section, owner, RecordType::A, ttl, |b| b.extend(ip.octets()))
        }
        IpAddr::V6(ip) => {
            response.add(section, owner, RecordType::AAAA, ttl, |b| b.extend(ip.octets()))
        }
    }
}

fn add_soa(response: &mut Response<'_>, section: Section, zone: &Zone, serial: u32) -> bool {
    response.add(section, Owner::Name(&zone.name), RecordType::SOA, zone.ttl, |bytes| {
        write_name(bytes, NAME_SERVER);
        write_name(bytes, "root.ns1.mesos");
        let numbers = [serial].into_iter().chain(SOA_TIMES).chain([zone.ttl]);
        bytes.extend(numbers.flat_map(u32::to_be_bytes));
    })
}

/// A random selection in random order, with no more items than can fit into `room` bytes.
fn shuffled<T>(items: &[T], room: usize) -> impl Iterator<Item = &T> {
    let amount = items.len().min(room / MIN_RECORD_SIZE);
    let indices = rand::seq::index::sample(&mut rand::rng(), items.len(), amount);
    indices.into_iter().map(move |index| &items[index])
}
