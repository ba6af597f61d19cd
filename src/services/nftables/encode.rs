//! The messages of netlink for tables.

use crate::{Expression, Key, Table};

const NEW_TABLE: u16 = 0xa00;
const DELETE_TABLE: u16 = 0xa02;
const NEW_CHAIN: u16 = 0xa03;
pub const NEW_RULE: u16 = 0xa06;
const GET_RULE: u16 = 0xa07;
const NEW_SET: u16 = 0xa09;
pub const NEW_SET_ELEMENTS: u16 = 0xa0c;
const GET_SET_ELEMENTS: u16 = 0xa0d;
pub const NEW_GENERATION: u16 = 0xa0f;
const GET_GENERATION: u16 = 0xa10;
const BATCH_BEGIN: u16 = 0x10;
const BATCH_END: u16 = 0x11;

const REQUEST: u16 = 0x1;
pub const DUMP: u16 = 0x300;
const CREATE_AND_APPEND: u16 = 0xc00;
pub const NESTED: u16 = 0x8000;
pub const HEADER_BYTES: usize = 16;

/// The register in which expressions pass on their value.
const REGISTER: u32 = 1;
/// The length of an attribute has 16 bits, which limits the elements of one message.
const ELEMENTS_PER_MESSAGE: usize = 1000;

/// A transaction that replaces the kernel's table.
pub fn replacement(table: &Table, flags: u32) -> Vec<u8> {
    let name = || text(1, table.name);
    let mut messages = removal_messages(table.name);
    messages.push(change(NEW_TABLE, &[name(), number(2, flags)]));
    for (set, id) in table.sets.iter().zip(1..) {
        let (key_type, key_bytes) = match set.key {
            Key::Ipv4 => (7, 4),
            Key::Ipv6 => (8, 16),
            Key::Port => (13, 2),
        };
        let (key_type, key_bytes) = (number(4, key_type), number(5, key_bytes));
        let attributes = [name(), text(2, set.name), key_type, key_bytes, number(10, id)];
        messages.push(change(NEW_SET, &attributes));
        for keys in set.elements.chunks(ELEMENTS_PER_MESSAGE) {
            let elements: Vec<_> = keys.iter().map(|key| nested(1, &[data(1, key)])).collect();
            let attributes = [name(), text(2, set.name), nested(3, &elements)];
            messages.push(change(NEW_SET_ELEMENTS, &attributes));
        }
    }
    for chain in &table.chains {
        let priority = number(2, chain.priority.cast_unsigned());
        let hook = nested(4, &[number(1, chain.hook as u32), priority]);
        messages.push(change(NEW_CHAIN, &[name(), text(3, chain.name), hook, text(7, chain.kind)]));
        for rule in &chain.rules {
            let list: Vec<_> = rule.iter().map(expression).collect();
            messages.push(change(NEW_RULE, &[name(), text(2, chain.name), nested(4, &list)]));
        }
    }
    transaction(&messages)
}

pub fn removal(table: &str) -> Vec<u8> {
    transaction(&removal_messages(table))
}

pub fn rule_query(table: &str) -> Vec<u8> {
    message(GET_RULE, DUMP, [1, 0, 0, 0], &[text(1, table)])
}

pub fn element_query(table: &str, set: &str) -> Vec<u8> {
    message(GET_SET_ELEMENTS, DUMP, [1, 0, 0, 0], &[text(1, table), text(2, set)])
}

pub fn generation_query() -> Vec<u8> {
    message(GET_GENERATION, 0, [0; 4], &[])
}

/// Creates the table first, since the removal of a missing table fails.
fn removal_messages(name: &str) -> Vec<Vec<u8>> {
    [NEW_TABLE, DELETE_TABLE].map(|kind| change(kind, &[text(1, name)])).to_vec()
}

fn transaction(messages: &[Vec<u8>]) -> Vec<u8> {
    // The last byte of the header selects the subsystem nftables.
    let mark = |kind| message(kind, 0, [0, 0, 0, 10], &[]);
    [mark(BATCH_BEGIN), messages.concat(), mark(BATCH_END)].concat()
}

fn expression(expression: &Expression) -> Vec<u8> {
    let register = |kind| number(kind, REGISTER);
    let load = |header, offset, length| {
        ("payload", vec![register(1), number(2, header), number(3, offset), number(4, length)])
    };
    let compare =
        |operator, value: &[u8]| ("cmp", vec![register(1), number(2, operator), data(3, value)]);
    let look_up = |set, flags| ("lookup", vec![text(1, set), register(2), number(5, flags)]);
    let verdict =
        |code| ("immediate", vec![number(1, 0), nested(2, &[nested(2, &[number(1, code)])])]);
    let (name, attributes) = match expression {
        Expression::Meta(key) => ("meta", vec![register(1), number(2, *key as u32)]),
        Expression::Network { offset, length } => load(1, *offset, *length),
        Expression::DestinationPort => load(2, 2, 2),
        Expression::SourcePort => load(2, 0, 2),
        Expression::State => ("ct", vec![register(1), number(2, 0)]),
        Expression::OriginalPort => ("ct", vec![register(1), number(2, 12), attribute(3, &[0])]),
        Expression::Direction => ("ct", vec![register(1), number(2, 1)]),
        Expression::Status => ("ct", vec![register(1), number(2, 2)]),
        Expression::TopCgroup => ("socket", vec![number(1, 3), register(2), number(3, 1)]),
        Expression::Value(value) => ("immediate", vec![register(1), data(2, value)]),
        Expression::Mask(mask) => {
            let (length, xor) = (number(3, mask.len() as u32), data(5, &vec![0; mask.len()]));
            ("bitwise", vec![register(1), register(2), length, data(4, mask), xor])
        }
        Expression::Equals(value) => compare(0, value),
        Expression::Differs(value) => compare(1, value),
        Expression::AtMost(value) => compare(3, value),
        Expression::AtLeast(value) => compare(5, value),
        Expression::InSet(set) => look_up(set, 0),
        Expression::NotInSet(set) => look_up(set, 1),
        Expression::SourceNat => ("nat", vec![number(1, 0), number(2, 2), register(3)]),
        Expression::DestinationNat => ("nat", vec![number(1, 1), number(2, 2), register(3)]),
        Expression::SourceNat6 => ("nat", vec![number(1, 0), number(2, 10), register(3)]),
        Expression::DestinationNat6 => ("nat", vec![number(1, 1), number(2, 10), register(3)]),
        Expression::Masquerade => ("masq", Vec::new()),
        Expression::TcpFlags => load(2, 13, 1),
        Expression::LimitSegmentSize => (
            "exthdr",
            vec![register(7), attribute(2, &[2]), number(3, 2), number(4, 2), number(6, 1)],
        ),
        Expression::OriginalDestination => {
            ("ct", vec![register(1), number(2, 20), attribute(3, &[0])])
        }
        Expression::Random(limit) => ("numgen", vec![register(1), number(2, *limit), number(3, 1)]),
        Expression::Reset => ("reject", vec![number(1, 1)]),
        Expression::Reject => ("reject", vec![number(1, 2), attribute(2, &[1])]),
        Expression::Accept => verdict(1),
        Expression::Drop => verdict(0),
    };
    nested(1, &[text(1, name), nested(2, &attributes)])
}

/// A message of a transaction, for the family `inet`.
fn change(kind: u16, attributes: &[Vec<u8>]) -> Vec<u8> {
    let flags = if kind == DELETE_TABLE { 0 } else { CREATE_AND_APPEND };
    message(kind, flags, [1, 0, 0, 0], attributes)
}

/// `header` is a `struct nfgenmsg`: family, version and resource.
pub fn message(kind: u16, flags: u16, header: [u8; 4], attributes: &[Vec<u8>]) -> Vec<u8> {
    let body = [&header[..], &attributes.concat()].concat();
    let length = ((HEADER_BYTES + body.len()) as u32).to_ne_bytes();
    let sequence_and_port = [0; 8];
    [&length[..], &kind.to_ne_bytes(), &(flags | REQUEST).to_ne_bytes(), &sequence_and_port, &body]
        .concat()
}

pub fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = (4 + value.len()) as u16;
    let mut bytes = [&length.to_ne_bytes()[..], &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

pub fn nested(kind: u16, attributes: &[Vec<u8>]) -> Vec<u8> {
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
