//! X.509 certificates and certificate signing requests (CSRs).

use super::der;
use super::openssl_keys::{PublicKey, query_openssl};
use super::x509_names::DistinguishedName;
use crate::error::Result;
use crate::{Command, ModuleError, System};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use std::collections::BTreeSet;
use x509_parser::certificate::X509Certificate;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::cri_attributes::ParsedCriAttribute;
use x509_parser::extensions::X509Extension;
use x509_parser::prelude::FromDer as _;

pub const SUBJECT_KEY_IDENTIFIER: &str = "2.5.29.14";
pub const KEY_USAGE: &str = "2.5.29.15";
pub const SUBJECT_ALT_NAME: &str = "2.5.29.17";
pub const BASIC_CONSTRAINTS: &str = "2.5.29.19";
pub const NAME_CONSTRAINTS: &str = "2.5.29.30";
pub const AUTHORITY_KEY_IDENTIFIER: &str = "2.5.29.35";
pub const EXTENDED_KEY_USAGE: &str = "2.5.29.37";
pub const TLS_FEATURE: &str = "1.3.6.1.5.5.7.1.24";
pub const AUTHORITY_INFO_ACCESS: &str = "1.3.6.1.5.5.7.1.1";

/// The fields that certificates and CSRs have in common.
pub struct Document {
    pub subject: DistinguishedName,
    pub public_key: PublicKey,
    pub extensions: Vec<Extension>,
    /// The part that is signed.
    body: Vec<u8>,
    /// The object identifier of the signature's algorithm.
    pub algorithm: String,
    signature: Vec<u8>,
}

impl Document {
    /// Reads a request in PEM. `None` if it is invalid.
    pub fn read_request(pem: &[u8]) -> Option<Self> {
        let der = der::from_pem(pem)?;
        let (_, request) = X509CertificationRequest::from_der(&der).ok()?;
        let info = &request.certification_request_info;
        let extensions = info.iter_attributes().find_map(|attribute| {
            let ParsedCriAttribute::ExtensionRequest(found) = attribute.parsed_attribute() else {
                return None;
            };
            Some(found.extensions.iter().map(Extension::read).collect::<Vec<Extension>>())
        });
        Some(Self {
            subject: DistinguishedName::read(&info.subject),
            public_key: PublicKey::read(info.subject_pki.raw)?,
            extensions: extensions.unwrap_or_default(),
            body: info.raw.to_vec(),
            algorithm: request.signature_algorithm.algorithm.to_id_string(),
            signature: request.signature_value.data.to_vec(),
        })
    }

    /// Verifies the signature with the public key `signer`.
    pub fn is_signed_by(&self, signer: &PublicKey, system: &System) -> Result<bool> {
        signer.has_signed(&self.body, &self.algorithm, &self.signature, system)
    }
}

/// Whether a request in PEM is signed with its own key. Uses `openssl req`, which supports more
/// algorithms than [`Document::is_signed_by`], since the request may come from any program.
pub fn is_signed_by_its_key(request: &[u8], system: &System) -> Result<bool> {
    let command = Command::new("openssl").args(["req", "-verify", "-noout"]).stdin(request);
    // `openssl` exits with 0 even if the signature is wrong.
    Ok(query_openssl(&command, system)?.error_text().contains("verify OK"))
}

/// A parsed certificate.
pub struct Certificate {
    pub document: Document,
    pub issuer: DistinguishedName,
    pub version: u32,
    /// The serial number, big-endian.
    pub serial: Vec<u8>,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
}

impl Certificate {
    /// Parses a certificate in DER. `None` if it is invalid.
    pub fn read(der: &[u8]) -> Option<Self> {
        let (_, found) = X509Certificate::from_der(der).ok()?;
        let body: &[u8] = found.tbs_certificate.as_ref();
        let document = Document {
            subject: DistinguishedName::read(found.subject()),
            public_key: PublicKey::read(found.public_key().raw)?,
            extensions: found.extensions().iter().map(Extension::read).collect(),
            body: body.to_vec(),
            algorithm: found.signature_algorithm.algorithm.to_id_string(),
            signature: found.signature_value.data.to_vec(),
        };
        let validity = found.validity();
        Some(Self {
            document,
            issuer: DistinguishedName::read(found.issuer()),
            version: found.version().0 + 1,
            serial: found.raw_serial().to_vec(),
            not_before: Timestamp::from_second(validity.not_before.timestamp()).ok()?,
            not_after: Timestamp::from_second(validity.not_after.timestamp()).ok()?,
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Extension {
    /// The object identifier of its type.
    pub identifier: String,
    pub is_critical: bool,
    pub value: Vec<u8>,
}

impl Extension {
    pub fn new(identifier: &str, is_critical: bool, value: Vec<u8>) -> Self {
        Self { identifier: identifier.to_owned(), is_critical, value }
    }

    /// The extension that identifies the subject's key.
    pub fn subject_key(key: &PublicKey) -> Self {
        let value = der::value(der::OCTET_STRING, &key.identifier());
        Self::new(SUBJECT_KEY_IDENTIFIER, false, value)
    }

    /// The extension that identifies the signer's key.
    pub fn authority_key(identifier: &[u8]) -> Self {
        let value = der::sequence(&[&der::value(der::primitive_tag(0), identifier)]);
        Self::new(AUTHORITY_KEY_IDENTIFIER, false, value)
    }

    fn read(extension: &X509Extension<'_>) -> Self {
        let identifier = extension.oid.to_id_string();
        Self { identifier, is_critical: extension.critical, value: extension.value.to_vec() }
    }

    fn encode(&self) -> Result<Vec<u8>> {
        let identifier = der::object_identifier(&self.identifier)?;
        let identifier = der::value(der::OBJECT_IDENTIFIER, &identifier);
        let critical = match self.is_critical {
            true => der::value(der::BOOLEAN, &[0xff]),
            false => Vec::new(),
        };
        let value = der::value(der::OCTET_STRING, &self.value);
        Ok(der::sequence(&[&identifier, &critical, &value]))
    }

    /// The value in a form that does not depend on the order of names and usages.
    fn sorted_value(&self) -> BTreeSet<(u32, &[u8])> {
        let has_list = [SUBJECT_ALT_NAME, EXTENDED_KEY_USAGE].contains(&self.identifier.as_str());
        let values = der::elements(&self.value);
        match values.first() {
            Some(list) if has_list => {
                let elements = der::elements(list.data);
                elements.iter().map(|element| (element.tag().0, element.data)).collect()
            }
            _ => BTreeSet::from([(0, self.value.as_slice())]),
        }
    }
}

/// Encodes the extensions as a DER sequence.
pub fn encode_extensions(extensions: &[Extension]) -> Result<Vec<u8>> {
    let encoded = extensions.iter().map(Extension::encode).collect::<Result<Vec<Vec<u8>>>>()?;
    Ok(der::value(der::SEQUENCE, &encoded.concat()))
}

/// Whether two certificates or CSRs have the same extensions, in any order.
pub fn are_same_extensions(one: &[Extension], other: &[Extension]) -> bool {
    let has_same = |extension: &Extension| {
        other.iter().any(|found| {
            (&found.identifier, found.is_critical) == (&extension.identifier, extension.is_critical)
                && found.sorted_value() == extension.sorted_value()
        })
    };
    one.len() == other.len() && one.iter().all(has_same)
}

/// Reads the time in the argument `name`: `YYYYMMDDHHMMSSZ`, or an offset from `now` such as `+52w1d` or `-1h`.
pub fn parse_time(text: &str, name: &str, now: Timestamp) -> Result<Timestamp> {
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let time = match text.strip_prefix(['+', '-']) {
        Some(offset) => seconds_in(offset)
            .and_then(|seconds| now.as_second().checked_add(sign * seconds))
            .and_then(|second| Timestamp::from_second(second).ok()),
        None => ["%Y%m%d%H%M%SZ", "%Y%m%d%H%MZ"].iter().find_map(|format| {
            let time = DateTime::strptime(format, text).ok()?;
            Some(time.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp())
        }),
    };
    let message = || ModuleError::new(format!("The time spec \"{text}\" for {name} is invalid"));
    time.ok_or_else(message)
}

/// The seconds in a string such as `1w2d3h4m5s`.
fn seconds_in(text: &str) -> Option<i64> {
    let (mut seconds, mut rest) = (0_i64, text);
    loop {
        let end = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
        let count: i64 = rest[..end].parse().ok()?;
        let mut letters = rest[end..].chars();
        let unit = match letters.next() {
            Some('w' | 'W') => 604_800,
            Some('d' | 'D') => 86_400,
            Some('h' | 'H') => 3600,
            Some('m' | 'M') => 60,
            Some('s' | 'S') | None => 1,
            Some(_) => return None,
        };
        seconds = seconds.checked_add(count.checked_mul(unit)?)?;
        rest = letters.as_str();
        if rest.is_empty() {
            return Some(seconds);
        }
    }
}

/// A time as results show it: `YYYYMMDDHHMMSSZ`.
pub fn time_text(time: Timestamp) -> String {
    time.strftime("%Y%m%d%H%M%SZ").to_string()
}

/// Encodes a time in DER.
pub fn encode_time(time: Timestamp) -> Vec<u8> {
    let text = time_text(time);
    // RFC 5280: UTCTime has a two-digit year, and is valid only before 2050.
    match text.as_str() < "2050" {
        true => der::value(der::UTC_TIME, &text.as_bytes()[2..]),
        false => der::value(der::GENERALIZED_TIME, text.as_bytes()),
    }
}
