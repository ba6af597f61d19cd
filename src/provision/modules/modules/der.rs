//! DER, the binary format of keys and certificates, and PEM, its text form.

use crate::ModuleError;
use crate::error::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use x509_parser::asn1_rs::{Any, FromDer as _, Oid, ParseResult};

pub const BOOLEAN: u8 = 0x01;
pub const INTEGER: u8 = 0x02;
pub const BIT_STRING: u8 = 0x03;
pub const OCTET_STRING: u8 = 0x04;
pub const NULL: u8 = 0x05;
pub const OBJECT_IDENTIFIER: u8 = 0x06;
pub const UTF8_STRING: u8 = 0x0c;
pub const PRINTABLE_STRING: u8 = 0x13;
pub const IA5_STRING: u8 = 0x16;
pub const UTC_TIME: u8 = 0x17;
pub const GENERALIZED_TIME: u8 = 0x18;
pub const SEQUENCE: u8 = 0x30;
pub const SET: u8 = 0x31;

/// The ASN.1 context-specific tag `[number]` for a primitive value.
pub const fn primitive_tag(number: u8) -> u8 {
    0x80 | number
}

/// The ASN.1 context-specific tag `[number]` for a constructed value.
pub const fn constructed_tag(number: u8) -> u8 {
    0xa0 | number
}

/// Encodes a tag-length-value triple.
pub fn value(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len().to_be_bytes();
    let zeros = length.iter().take_while(|byte| **byte == 0).count();
    let mut out = vec![tag];
    match &length[zeros..] {
        [] => out.push(0),
        [short] if *short < 0x80 => out.push(*short),
        long => {
            out.push(0x80 | long.len() as u8);
            out.extend_from_slice(long);
        }
    }
    out.extend_from_slice(content);
    out
}

pub fn sequence(parts: &[&[u8]]) -> Vec<u8> {
    value(SEQUENCE, &parts.concat())
}

/// Encodes a non-negative integer, given as big-endian bytes.
pub fn integer(number: &[u8]) -> Vec<u8> {
    let zeros = number.iter().take_while(|byte| **byte == 0).count();
    let digits = &number[zeros..];
    // The highest bit is the sign, so prepend a zero byte if that bit is set.
    let is_sign_bit_clear = digits.first().is_some_and(|byte| *byte < 0x80);
    let sign: &[u8] = if is_sign_bit_clear { &[] } else { &[0] };
    value(INTEGER, &[sign, digits].concat())
}

pub fn bit_string(bytes: &[u8]) -> Vec<u8> {
    let no_unused_bits: &[u8] = &[0];
    value(BIT_STRING, &[no_unused_bits, bytes].concat())
}

/// Encodes an object identifier such as `2.5.4.3`, without tag and length.
pub fn object_identifier(dotted: &str) -> Result<Vec<u8>> {
    let parsed = dotted.parse::<Oid<'static>>();
    let parsed = parsed
        .map_err(|_| ModuleError::new(format!("{dotted} is not a valid object identifier")))?;
    Ok(parsed.as_bytes().to_vec())
}

/// The values in a sequence or set, up to the first invalid one.
pub fn elements(content: &[u8]) -> Vec<Any<'_>> {
    let (mut found, mut rest) = (Vec::new(), content);
    loop {
        let next: ParseResult<'_, Any<'_>> = Any::from_der(rest);
        let Ok((after, element)) = next else { return found };
        found.push(element);
        rest = after;
    }
}

pub fn to_pem(label: &str, der: &[u8]) -> String {
    let text = STANDARD.encode(der);
    let mut out = format!("-----BEGIN {label}-----\n");
    for line in text.as_bytes().chunks(64) {
        out.push_str(&String::from_utf8_lossy(line));
        out.push('\n');
    }
    out + &format!("-----END {label}-----\n")
}

/// The first value in a PEM file.
pub fn from_pem(text: &[u8]) -> Option<Vec<u8>> {
    x509_parser::pem::parse_x509_pem(text).ok().map(|(_, pem)| pem.contents)
}
