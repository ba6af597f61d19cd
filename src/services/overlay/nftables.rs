//! Writes a table of nftables over netlink, so that hosts need neither `nft` nor `iptables`. Has only the expressions
//! that the module `filter` uses. The numbers are from the kernel's `linux/netfilter/nf_tables.h`.

use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, setsockopt, socket,
    sockopt,
};
use std::io;
use std::os::fd::AsRawFd;

const NEW_TABLE: u16 = 0xa00;
const DELETE_TABLE: u16 = 0xa02;
const NEW_CHAIN: u16 = 0xa03;
const NEW_RULE: u16 = 0xa06;
const GET_RULE: u16 = 0xa07;
const NEW_SET: u16 = 0xa09;
const NEW_SET_ELEMENTS: u16 = 0xa0c;
const BATCH_BEGIN: u16 = 0x10;
const BATCH_END: u16 = 0x11;
const ERROR: u16 = 2;

const REQUEST: u16 = 0x1;
const DUMP: u16 = 0x300;
const CREATE_AND_APPEND: u16 = 0xc00;
const NESTED: u16 = 0x8000;
const HEADER_BYTES: usize = 16;

/// The register in which expressions pass on their value.
const REGISTER: u32 = 1;
/// The length of an attribute has 16 bits, which limits the elements of one message.
const ELEMENTS_PER_MESSAGE: usize = 1000;

/// A part of a rule. A rule ends at the first comparison that fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Expression {
    /// Loads a property of the packet.
    Meta(Meta),
    /// Loads bytes of the IP header.
    Network {
        offset: u32,
        length: u32,
    },
    /// Loads the destination port.
    DestinationPort,
    /// Loads a constant.
    Value(Vec<u8>),
    Mask(Vec<u8>),
    Equals(Vec<u8>),
    Differs(Vec<u8>),
    InSet,
    NotInSet,
    /// Changes the source to the loaded IPv4 address.
    SourceNat,
    Accept,
    Drop,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meta {
    InputInterface = 6,
    OutputInterface = 7,
    Family = 15,
    Protocol = 16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hook {
    Prerouting = 0,
    Input = 1,
    Postrouting = 4,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain {
    pub name: &'static str,
    /// `filter` or `nat`.
    pub kind: &'static str,
    pub hook: Hook,
    /// Chains with a lower number run first.
    pub priority: i32,
    pub rules: Vec<Vec<Expression>>,
}

/// A table of the family `inet`, with one set of addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    pub name: &'static str,
    pub set_name: &'static str,
    pub set_is_ipv4: bool,
    pub set: Vec<Vec<u8>>,
    pub chains: Vec<Chain>,
}

impl Table {
    /// Replaces the kernel's table in one transaction.
    pub fn write(&self) -> io::Result<()> {
        let table = || text(1, self.name);
        let mut messages = removal(self.name);
        messages.push(change(NEW_TABLE, &[table()]));
        let (key_type, key_bytes) = if self.set_is_ipv4 { (7, 4) } else { (8, 16) };
        let set = || text(2, self.set_name);
        let id = number(10, 1);
        messages.push(change(
            NEW_SET,
            &[table(), set(), number(4, key_type), number(5, key_bytes), id],
        ));
        for keys in self.set.chunks(ELEMENTS_PER_MESSAGE) {
            let elements: Vec<_> = keys.iter().map(|key| nested(1, &[data(1, key)])).collect();
            messages.push(change(NEW_SET_ELEMENTS, &[table(), set(), nested(3, &elements)]));
        }
        for chain in &self.chains {
            let priority = number(2, chain.priority.cast_unsigned());
            let hook = nested(4, &[number(1, chain.hook as u32), priority]);
            let (name, kind) = (text(3, chain.name), text(7, chain.kind));
            messages.push(change(NEW_CHAIN, &[table(), name, hook, kind]));
            for rule in &chain.rules {
                let list: Vec<_> = rule.iter().map(|part| self.encode(part)).collect();
                messages.push(change(NEW_RULE, &[table(), text(2, chain.name), nested(4, &list)]));
            }
        }
        commit(&messages)
    }

    /// Whether the kernel's table has as many rules as this one. The reload of a firewall may have removed them.
    pub fn is_complete(&self) -> bool {
        count_rules(self.name).ok() == Some(self.chains.iter().map(|chain| chain.rules.len()).sum())
    }

    fn encode(&self, expression: &Expression) -> Vec<u8> {
        let register = |kind| number(kind, REGISTER);
        let load = |header, offset, length| {
            ("payload", vec![register(1), number(2, header), number(3, offset), number(4, length)])
        };
        let compare = |operator, value: &[u8]| {
            ("cmp", vec![register(1), number(2, operator), data(3, value)])
        };
        let look_up =
            |flags| ("lookup", vec![text(1, self.set_name), register(2), number(5, flags)]);
        let verdict =
            |code| ("immediate", vec![number(1, 0), nested(2, &[nested(2, &[number(1, code)])])]);
        let (name, attributes) = match expression {
            Expression::Meta(key) => ("meta", vec![register(1), number(2, *key as u32)]),
            Expression::Network { offset, length } => load(1, *offset, *length),
            Expression::DestinationPort => load(2, 2, 2),
            Expression::Value(value) => ("immediate", vec![register(1), data(2, value)]),
            Expression::Mask(mask) => {
                let (length, xor) = (number(3, mask.len() as u32), data(5, &vec![0; mask.len()]));
                ("bitwise", vec![register(1), register(2), length, data(4, mask), xor])
            }
            Expression::Equals(value) => compare(0, value),
            Expression::Differs(value) => compare(1, value),
            Expression::InSet => look_up(0),
            Expression::NotInSet => look_up(1),
            Expression::SourceNat => ("nat", vec![number(1, 0), number(2, 2), register(3)]),
            Expression::Accept => verdict(1),
            Expression::Drop => verdict(0),
        };
        nested(1, &[text(1, name), nested(2, &attributes)])
    }
}

pub fn count_rules(table: &str) -> io::Result<usize> {
    let responses = exchange(&message(GET_RULE, DUMP, [1, 0, 0, 0], &[text(1, table)]))?;
    Ok(responses.into_iter().filter(|kind| *kind == NEW_RULE).count())
}

/// Removes the table, if it exists.
pub fn remove_table(name: &str) -> io::Result<()> {
    commit(&removal(name))
}

/// Creates the table first, since the removal of a missing table fails.
fn removal(name: &str) -> Vec<Vec<u8>> {
    [NEW_TABLE, DELETE_TABLE].map(|kind| change(kind, &[text(1, name)])).to_vec()
}

fn commit(messages: &[Vec<u8>]) -> io::Result<()> {
    // The last byte of the header selects the subsystem nftables.
    let mark = |kind| message(kind, 0, [0, 0, 0, 10], &[]);
    exchange(&[mark(BATCH_BEGIN), messages.concat(), mark(BATCH_END)].concat()).map(drop)
}

/// Sends messages, and returns the types of the responses. The kernel queues responses during `send` and `recv`, so
/// there is nothing to wait for.
fn exchange(request: &[u8]) -> io::Result<Vec<u16>> {
    let protocol = SockProtocol::NetlinkNetFilter;
    let socket = socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol)?;
    // A transaction must fit the buffer. If this fails, the default size is enough for thousands of peers.
    let _ = setsockopt(&socket, sockopt::SndBufForce, &(request.len() + 4096));
    send(socket.as_raw_fd(), request, MsgFlags::empty())?;
    let (mut kinds, mut buffer) = (Vec::new(), vec![0; 1 << 16]);
    loop {
        let mut rest = match recv(socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
            Ok(length) => &buffer[..length],
            Err(Errno::EAGAIN) => return Ok(kinds),
            Err(errno) => return Err(errno.into()),
        };
        while let Some((&[l0, l1, l2, l3, k0, k1, ..], body)) =
            rest.split_first_chunk::<HEADER_BYTES>()
        {
            let kind = u16::from_ne_bytes([k0, k1]);
            if let (ERROR, Some(code)) = (kind, body.first_chunk()) {
                return Err(io::Error::from_raw_os_error(-i32::from_ne_bytes(*code)));
            }
            kinds.push(kind);
            let length = u32::from_ne_bytes([l0, l1, l2, l3]) as usize;
            rest = rest.get(length.max(HEADER_BYTES).next_multiple_of(4)..).unwrap_or_default();
        }
    }
}

/// A message of a transaction, for the family `inet`.
fn change(kind: u16, attributes: &[Vec<u8>]) -> Vec<u8> {
    let flags = if kind == DELETE_TABLE { 0 } else { CREATE_AND_APPEND };
    message(kind, flags, [1, 0, 0, 0], attributes)
}

/// `header` is a `struct nfgenmsg`: family, version and resource.
fn message(kind: u16, flags: u16, header: [u8; 4], attributes: &[Vec<u8>]) -> Vec<u8> {
    let body = [&header[..], &attributes.concat()].concat();
    let length = ((HEADER_BYTES + body.len()) as u32).to_ne_bytes();
    let sequence_and_port = [0; 8];
    [&length[..], &kind.to_ne_bytes(), &(flags | REQUEST).to_ne_bytes(), &sequence_and_port, &body]
        .concat()
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = (4 + value.len()) as u16;
    let mut bytes = [&length.to_ne_bytes()[..], &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

fn nested(kind: u16, attributes: &[Vec<u8>]) -> Vec<u8> {
    attribute(kind | NESTED, &attributes.concat())
}

fn number(kind: u16, value: u32) -> Vec<u8> {
    attribute(kind, &value.to_be_bytes())
}

fn text(kind: u16, value: &str) -> Vec<u8> {
    attribute(kind, &[value.as_bytes(), &[0]].concat())
}

fn data(kind: u16, value: &[u8]) -> Vec<u8> {
    nested(kind, &[attribute(1, value)])
}
