//! Names in certificates: attributes, usages, distinguished names and alternative names.

use super::der;
use crate::ModuleError;
use crate::error::Result;
use reqwest::Url;
use std::net::IpAddr;
use x509_parser::extensions::GeneralName;
use x509_parser::x509::X509Name;

const COMMON_NAME: &str = "2.5.4.3";
const COUNTRY: &str = "2.5.4.6";
const JURISDICTION_COUNTRY: &str = "1.3.6.1.4.1.311.60.2.1.3";

/// Object identifiers with their names. Results show the first name, and tasks can use any of them.
/// The last name is the shortest.
const NAMES: &[(&str, &[&str])] = &[
    // Attributes of subjects.
    ("0.9.2342.19200300.100.1.1", &["userId", "userID", "UID"]),
    ("0.9.2342.19200300.100.1.25", &["domainComponent", "DC"]),
    ("1.2.840.113549.1.9.1", &["emailAddress"]),
    ("1.2.840.113549.1.9.2", &["unstructuredName"]),
    ("1.3.6.1.4.1.311.60.2.1.1", &["jurisdictionLocalityName", "jurisdictionL"]),
    ("1.3.6.1.4.1.311.60.2.1.2", &["jurisdictionStateOrProvinceName", "jurisdictionST"]),
    (JURISDICTION_COUNTRY, &["jurisdictionCountryName", "jurisdictionC"]),
    (COMMON_NAME, &["commonName", "CN"]),
    ("2.5.4.4", &["surname", "SN"]),
    ("2.5.4.5", &["serialNumber"]),
    (COUNTRY, &["countryName", "C"]),
    ("2.5.4.7", &["localityName", "L"]),
    ("2.5.4.8", &["stateOrProvinceName", "ST"]),
    ("2.5.4.9", &["streetAddress", "street"]),
    ("2.5.4.10", &["organizationName", "O"]),
    ("2.5.4.11", &["organizationalUnitName", "OU"]),
    ("2.5.4.12", &["title"]),
    ("2.5.4.13", &["description"]),
    ("2.5.4.15", &["businessCategory"]),
    ("2.5.4.17", &["postalCode"]),
    ("2.5.4.41", &["name"]),
    ("2.5.4.42", &["givenName", "GN"]),
    ("2.5.4.43", &["initials"]),
    ("2.5.4.44", &["generationQualifier"]),
    ("2.5.4.46", &["dnQualifier"]),
    ("2.5.4.65", &["pseudonym"]),
    ("2.5.4.97", &["organizationIdentifier"]),
    // Usages of keys.
    ("1.3.6.1.4.1.311.10.3.4", &["Microsoft Encrypted File System", "msEFS"]),
    ("1.3.6.1.4.1.311.20.2.2", &["Microsoft Smartcardlogin", "msSmartcardLogin"]),
    ("1.3.6.1.5.2.3.4", &["PKINIT Client Auth", "pkInitClientAuth"]),
    ("1.3.6.1.5.2.3.5", &["Signing KDC Response", "pkInitKDC"]),
    ("1.3.6.1.5.5.7.3.1", &["TLS Web Server Authentication", "serverAuth"]),
    ("1.3.6.1.5.5.7.3.2", &["TLS Web Client Authentication", "clientAuth"]),
    ("1.3.6.1.5.5.7.3.3", &["Code Signing", "codeSigning"]),
    ("1.3.6.1.5.5.7.3.4", &["E-mail Protection", "emailProtection"]),
    ("1.3.6.1.5.5.7.3.5", &["IPSec End System", "ipsecEndSystem"]),
    ("1.3.6.1.5.5.7.3.6", &["IPSec Tunnel", "ipsecTunnel"]),
    ("1.3.6.1.5.5.7.3.7", &["IPSec User", "ipsecUser"]),
    ("1.3.6.1.5.5.7.3.8", &["Time Stamping", "timeStamping"]),
    ("1.3.6.1.5.5.7.3.9", &["OCSP Signing", "OCSPSigning"]),
    ("1.3.6.1.5.5.7.3.17", &["ipsec Internet Key Exchange", "ipsecIKE"]),
    ("2.5.29.37.0", &["Any Extended Key Usage", "anyExtendedKeyUsage"]),
    // Signatures.
    ("1.2.840.10040.4.3", &["dsaWithSHA1"]),
    ("1.2.840.10045.4.1", &["ecdsa-with-SHA1"]),
    ("1.2.840.10045.4.3.2", &["ecdsa-with-SHA256"]),
    ("1.2.840.10045.4.3.3", &["ecdsa-with-SHA384"]),
    ("1.2.840.10045.4.3.4", &["ecdsa-with-SHA512"]),
    ("1.2.840.113549.1.1.4", &["md5WithRSAEncryption"]),
    ("1.2.840.113549.1.1.5", &["sha1WithRSAEncryption"]),
    ("1.2.840.113549.1.1.10", &["rsassaPss"]),
    ("1.2.840.113549.1.1.11", &["sha256WithRSAEncryption"]),
    ("1.2.840.113549.1.1.12", &["sha384WithRSAEncryption"]),
    ("1.2.840.113549.1.1.13", &["sha512WithRSAEncryption"]),
    ("1.3.101.112", &["ED25519"]),
    ("1.3.101.113", &["ED448"]),
    ("2.16.840.1.101.3.4.3.2", &["dsa_with_SHA256"]),
    ("2.16.840.1.101.3.4.3.3", &["dsa_with_SHA384"]),
    ("2.16.840.1.101.3.4.3.4", &["dsa_with_SHA512"]),
];

/// The key usages in bit order, each with its short and long name.
pub const KEY_USAGES: [(&str, &str); 9] = [
    ("digitalSignature", "Digital Signature"),
    ("nonRepudiation", "Non Repudiation"),
    ("keyEncipherment", "Key Encipherment"),
    ("dataEncipherment", "Data Encipherment"),
    ("keyAgreement", "Key Agreement"),
    ("keyCertSign", "Certificate Sign"),
    ("cRLSign", "CRL Sign"),
    ("encipherOnly", "Encipher Only"),
    ("decipherOnly", "Decipher Only"),
];

/// Resolves a name to its object identifier. Also accepts an identifier in dotted form.
pub fn identifier_of(name: &str) -> Result<String> {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    match NAMES.iter().find(|(_, names)| names.contains(&name)) {
        Some((identifier, _)) => Ok((*identifier).to_owned()),
        None if name.contains('.') && name.split('.').all(is_number) => Ok(name.to_owned()),
        None => Err(ModuleError::new(format!("Cannot find OID for \"{name}\""))),
    }
}

/// The name of an object identifier in results.
pub fn name_of(identifier: &str) -> &str {
    names_of(identifier).and_then(|names| names.first().copied()).unwrap_or(identifier)
}

fn names_of(identifier: &str) -> Option<&'static [&'static str]> {
    NAMES.iter().find(|(known, _)| *known == identifier).map(|(_, names)| *names)
}

/// The name of a subject or an issuer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DistinguishedName {
    pub der: Vec<u8>,
    /// Pairs of object identifier and value.
    pub attributes: Vec<(String, String)>,
}

impl DistinguishedName {
    pub fn new(attributes: Vec<(String, String)>) -> Result<Self> {
        let parts = attributes.iter().map(|(identifier, text)| attribute(identifier, text));
        let parts = parts.collect::<Result<Vec<Vec<u8>>>>()?;
        Ok(Self { der: der::value(der::SEQUENCE, &parts.concat()), attributes })
    }

    pub fn read(name: &X509Name<'_>) -> Self {
        let attributes = name.iter_attributes().map(|attribute| {
            let text = String::from_utf8_lossy(attribute.as_slice()).into_owned();
            (attribute.attr_type().to_id_string(), text)
        });
        Self { der: name.as_raw().to_vec(), attributes: attributes.collect() }
    }
}

/// One attribute of a distinguished name, with the ASN.1 string type that `openssl` uses.
fn attribute(identifier: &str, text: &str) -> Result<Vec<u8>> {
    let problem = match identifier {
        COUNTRY | JURISDICTION_COUNTRY if text.len() != 2 => Some("must have 2 letters"),
        COMMON_NAME if text.len() > 64 => Some("can have up to 64 bytes"),
        _ if text.is_empty() => Some("must not be empty"),
        _ => None,
    };
    if let Some(problem) = problem {
        return Err(ModuleError::new(format!("{} {problem}: \"{text}\"", name_of(identifier))));
    }
    let tag = match name_of(identifier) {
        "countryName" | "dnQualifier" | "jurisdictionCountryName" | "serialNumber" => {
            der::PRINTABLE_STRING
        }
        "domainComponent" | "emailAddress" => der::IA5_STRING,
        _ => der::UTF8_STRING,
    };
    let identifier = der::value(der::OBJECT_IDENTIFIER, &der::object_identifier(identifier)?);
    let pair = der::sequence(&[&identifier, &der::value(tag, text.as_bytes())]);
    Ok(der::value(der::SET, &pair))
}

/// Encodes an alternative name such as `DNS:example.com`. `description` appears in errors.
pub fn encode_general_name(text: &str, description: &str) -> Result<Vec<u8>> {
    let fail =
        |hint: &str| ModuleError::new(format!("Cannot parse {description} \"{text}\"{hint}"));
    let (kind, name) = text.split_once(':').ok_or_else(|| fail(" (forgot \"DNS:\" prefix?)"))?;
    let (tag, content) = match kind {
        "otherName" => (der::constructed_tag(0), other_name(name)),
        "email" => (der::primitive_tag(1), name.is_ascii().then(|| name.into())),
        "DNS" => (der::primitive_tag(2), ascii_host(name).map(String::into_bytes)),
        "URI" => (der::primitive_tag(6), name.is_ascii().then(|| name.into())),
        "IP" => (der::primitive_tag(7), address_bytes(name)),
        "RID" => (der::primitive_tag(8), der::object_identifier(name).ok()),
        _ => return Err(fail(&format!(": {kind} is not supported"))),
    };
    Ok(der::value(tag, &content.ok_or_else(|| fail(""))?))
}

/// A host name in ASCII: `münchen.example` becomes `xn--mnchen-3ya.example`.
fn ascii_host(name: &str) -> Option<String> {
    if name.is_ascii() {
        return Some(name.to_owned());
    }
    // These characters would end the host part of the URL below.
    if name.contains(['/', '\\', '?', '#', '@', ':']) {
        return None;
    }
    Url::parse(&format!("http://{name}/")).ok()?.host_str().map(str::to_owned)
}

/// The bytes of an IP address or, for a network such as `10.0.0.0/8`, of its address and mask.
fn address_bytes(text: &str) -> Option<Vec<u8>> {
    let (address, prefix) = match text.split_once('/') {
        Some((address, prefix)) => (address, Some(prefix.parse::<usize>().ok()?)),
        None => (text, None),
    };
    let mut bytes = match address.parse::<IpAddr>().ok()? {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    if let Some(prefix) = prefix {
        let length = bytes.len();
        if prefix > length * 8 {
            return None;
        }
        let ones_in = |index: usize| prefix.saturating_sub(index * 8).min(8);
        bytes.extend((0..length).map(|index| !(0xff_u16 >> ones_in(index)) as u8));
    }
    Some(bytes)
}

/// Encodes an `otherName`: `<object identifier>;UTF8:<text>`, or `<object identifier>;` followed by
/// DER bytes in hex, such as `0c:01:61`.
fn other_name(text: &str) -> Option<Vec<u8>> {
    let (identifier, value) = text.split_once(';')?;
    let bytes = value.split(':').map(|byte| u8::from_str_radix(byte, 16).ok());
    let value = match (value.strip_prefix("UTF8:"), bytes.collect::<Option<Vec<u8>>>()) {
        (Some(text), _) => der::value(der::UTF8_STRING, text.as_bytes()),
        (None, bytes) => bytes?,
    };
    let identifier = der::object_identifier(identifier).ok()?;
    let identifier = der::value(der::OBJECT_IDENTIFIER, &identifier);
    Some([identifier, der::value(der::constructed_tag(0), &value)].concat())
}

/// The text of an alternative name, as in tasks.
pub fn general_name_text(name: &GeneralName<'_>) -> String {
    match name {
        GeneralName::DNSName(name) => format!("DNS:{name}"),
        GeneralName::RFC822Name(name) => format!("email:{name}"),
        GeneralName::URI(name) => format!("URI:{name}"),
        GeneralName::IPAddress(bytes) => format!("IP:{}", address_text(bytes)),
        GeneralName::RegisteredID(identifier) => format!("RID:{}", identifier.to_id_string()),
        GeneralName::DirectoryName(name) => format!("dirName:{}", directory_name_text(name)),
        GeneralName::OtherName(identifier, value) => {
            let value = der::elements(value).first().map(|value| hex::encode(value.data));
            let value = super::openssl_keys::with_colons(&value.unwrap_or_default());
            format!("otherName:{};{value}", identifier.to_id_string())
        }
        other => other.to_string(),
    }
}

fn address_text(bytes: &[u8]) -> String {
    let address = |bytes: &[u8]| {
        let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
        let v6 = <[u8; 16]>::try_from(bytes).map(IpAddr::from);
        v4.or(v6).map_or_else(|_| hex::encode(bytes), |address| address.to_string())
    };
    match bytes.len() {
        8 | 32 => {
            let (base, mask) = bytes.split_at(bytes.len() / 2);
            let prefix: u32 = mask.iter().map(|byte| byte.count_ones()).sum();
            format!("{}/{prefix}", address(base))
        }
        _ => address(bytes),
    }
}

/// Formats a name like `CN=Example,O=Company`, with the last attribute first.
fn directory_name_text(name: &X509Name<'_>) -> String {
    let attributes = DistinguishedName::read(name).attributes;
    let parts = attributes.iter().rev().map(|(identifier, text)| {
        let name = names_of(identifier).and_then(|names| names.last().copied());
        let mut escaped = String::new();
        for letter in text.chars() {
            escaped.extend("\\,+<>;\"".contains(letter).then_some('\\'));
            escaped.push(letter);
        }
        format!("{}={escaped}", name.unwrap_or(identifier))
    });
    parts.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bytes are from Ansible's module, which uses Python's `cryptography`.
    #[test]
    fn alternative_names_are_encoded_as_ansible_encodes_them() {
        for (text, expected) in [
            ("DNS:*.example.com", "820d2a2e6578616d706c652e636f6d"),
            ("DNS:*.münchen.example", "82182a2e786e2d2d6d6e6368656e2d3379612e6578616d706c65"),
            ("email:a@example.com", "810d61406578616d706c652e636f6d"),
            ("URI:https://a/b?c,d", "860f68747470733a2f2f612f623f632c64"),
            ("IP:10.1.2.3", "87040a010203"),
            ("IP:::1", "871000000000000000000000000000000001"),
            ("IP:10.0.0.0/9", "87080a000000ff800000"),
            ("RID:1.2.3.4", "88032a0304"),
            (
                "otherName:1.3.6.1.4.1.311.20.2.3;UTF8:a,b@c",
                "a015060a2b060104018237140203a0070c05612c624063",
            ),
            ("otherName:1.2.3;0c:01:61", "a00906022a03a0030c0161"),
        ] {
            let encoded = encode_general_name(text, "name").unwrap();
            assert_eq!(hex::encode(encoded), expected, "{text}");
        }
        for (text, hint) in [
            ("example.com", "(forgot \"DNS:\" prefix?)"),
            ("dirName:CN=a", "dirName is not supported"),
            ("IP:10.0.0.0/33", "Cannot parse name \"IP:10.0.0.0/33\""),
        ] {
            let error = encode_general_name(text, "name").unwrap_err().to_string();
            assert!(error.contains(hint), "{error}");
        }
    }
}
