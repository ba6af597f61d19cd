use super::der;
use super::key_files::CRYPTO_BACKEND;
use super::openssl_keys::{fingerprints, number_value, with_colons};
use super::x509::{
    AUTHORITY_INFO_ACCESS, AUTHORITY_KEY_IDENTIFIER, BASIC_CONSTRAINTS, Certificate,
    EXTENDED_KEY_USAGE, KEY_USAGE, SUBJECT_ALT_NAME, SUBJECT_KEY_IDENTIFIER, TLS_FEATURE,
    parse_time, time_text,
};
use super::x509_names::{DistinguishedName, KEY_USAGES, general_name_text, name_of};
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, text_of};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Map, Value, json};
use x509_parser::asn1_rs::Oid;
use x509_parser::extensions::{
    AuthorityInfoAccess, AuthorityKeyIdentifier, BasicConstraints, GeneralName, KeyUsage,
    SubjectAlternativeName,
};
use x509_parser::prelude::FromDer as _;

/// Reads a certificate.
pub struct X509CertificateInfo;

/// Reads the value of an extension for the result.
type Reader = fn(&[u8]) -> Option<Value>;

/// The extensions that the result reports: the name of the result field, the extension's OID, and
/// the function that parses its value. For each extension, the result also has a field such as
/// `key_usage_critical`, which says whether the extension is critical.
const EXTENSIONS: &[(&str, &str, Reader)] = &[
    ("key_usage", KEY_USAGE, key_usage),
    ("extended_key_usage", EXTENDED_KEY_USAGE, extended_key_usage),
    ("basic_constraints", BASIC_CONSTRAINTS, basic_constraints),
    ("ocsp_must_staple", TLS_FEATURE, must_staple),
    ("subject_alt_name", SUBJECT_ALT_NAME, alternative_names),
];

impl Module for X509CertificateInfo {
    fn names(&self) -> &'static [&'static str] {
        &["x509_certificate_info", "openssl_certificate_info"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::path("path"),
            Argument::text("content"),
            Argument::map("valid_at"),
            Argument::text("name_encoding").default("ignore").one_of(&["ignore"]),
            CRYPTO_BACKEND,
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["path", "content"]), Rule::AnyOf(&["path", "content"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let content = match arguments.path("path") {
            Some(path) => system.read(&path)?.ok_or_else(|| {
                let path_text = path.display();
                ModuleError::new(format!("The certificate file {path_text} does not exist"))
            })?,
            None => arguments.value("content").into_bytes(),
        };
        // The certificate can be PEM or DER.
        let der = der::from_pem(&content).unwrap_or(content);
        let certificate = Certificate::read(&der);
        let certificate =
            certificate.ok_or_else(|| ModuleError::new("The certificate is invalid"))?;
        let now = Timestamp::now();
        let mut valid_at = Map::new();
        for (name, time) in arguments.map("valid_at").unwrap_or_default() {
            let time = parse_time(&text_of(&time), &format!("valid_at.{name}"), now)?;
            let is_valid = (certificate.not_before..=certificate.not_after).contains(&time);
            valid_at.insert(name, is_valid.into());
        }
        let outcome = Outcome::new(false)
            .with("expired", certificate.not_after < now)
            .with("valid_at", valid_at)
            .with("fingerprints", fingerprints(&der));
        Ok(outcome.with_all(fields(&certificate)).with_all(extension_fields(&certificate)))
    }
}

fn fields(certificate: &Certificate) -> Map<String, Value> {
    let document = &certificate.document;
    let key = &document.public_key;
    let (subject, subject_ordered) = attributes(&document.subject);
    let (issuer, issuer_ordered) = attributes(&certificate.issuer);
    let fields = json!({
        "version": certificate.version,
        "serial_number": number_value(&certificate.serial),
        "signature_algorithm": name_of(&document.algorithm),
        "subject": subject,
        "subject_ordered": subject_ordered,
        "issuer": issuer,
        "issuer_ordered": issuer_ordered,
        "not_before": time_text(certificate.not_before),
        "not_after": time_text(certificate.not_after),
        "public_key": der::to_pem("PUBLIC KEY", &key.der),
        "public_key_type": key.kind,
        "public_key_data": key.data,
        "public_key_fingerprints": fingerprints(&key.der),
    });
    fields.as_object().cloned().unwrap_or_default()
}

/// The attributes of a name as a map and as a list.
fn attributes(name: &DistinguishedName) -> (Map<String, Value>, Vec<(&str, &str)>) {
    let pairs = name.attributes.iter();
    let ordered: Vec<(&str, &str)> =
        pairs.map(|(identifier, text)| (name_of(identifier), text.as_str())).collect();
    let map = ordered.iter().map(|(name, text)| ((*name).to_owned(), (*text).into()));
    (map.collect(), ordered)
}

fn extension_fields(certificate: &Certificate) -> Map<String, Value> {
    let extensions = &certificate.document.extensions;
    let find = |identifier: &str| extensions.iter().find(|found| found.identifier == identifier);
    let value_of = |identifier: &str| find(identifier).map(|found| found.value.as_slice());
    let mut fields = Map::new();
    for (name, identifier, read) in EXTENSIONS {
        let is_critical = find(identifier).is_some_and(|found| found.is_critical);
        fields.insert((*name).to_owned(), value_of(identifier).and_then(*read).into());
        fields.insert(format!("{name}_critical"), is_critical.into());
    }
    let all = extensions.iter().map(|extension| {
        let value = STANDARD.encode(&extension.value);
        let entry = json!({ "critical": extension.is_critical, "value": value });
        (extension.identifier.clone(), entry)
    });
    fields.insert("extensions_by_oid".to_owned(), Value::Object(all.collect()));

    let subject_key = value_of(SUBJECT_KEY_IDENTIFIER).and_then(|value| {
        der::elements(value).first().map(|identifier| with_colons(&hex::encode(identifier.data)))
    });
    fields.insert("subject_key_identifier".to_owned(), subject_key.into());
    let authority = value_of(AUTHORITY_KEY_IDENTIFIER)
        .and_then(|value| AuthorityKeyIdentifier::from_der(value).ok())
        .map(|(_, authority)| authority);
    let (identifier, issuer, serial) = match authority {
        Some(found) => (
            found.key_identifier.map(|identifier| with_colons(&hex::encode(identifier.0))),
            found.authority_cert_issuer.map(|names| texts(&names)),
            found.authority_cert_serial.map(number_value),
        ),
        None => (None, None, None),
    };
    fields.insert("authority_key_identifier".to_owned(), identifier.into());
    fields.insert("authority_cert_issuer".to_owned(), issuer.into());
    fields.insert("authority_cert_serial_number".to_owned(), serial.into());

    let access = value_of(AUTHORITY_INFO_ACCESS)
        .and_then(|value| AuthorityInfoAccess::from_der(value).ok())
        .map(|(_, access)| access.accessdescs)
        .unwrap_or_default();
    for (name, method) in [("ocsp_uri", "1.3.6.1.5.5.7.48.1"), ("issuer_uri", "1.3.6.1.5.5.7.48.2")]
    {
        let uri = access.iter().find_map(|found| match &found.access_location {
            GeneralName::URI(uri) if found.access_method.to_id_string() == method => Some(*uri),
            _ => None,
        });
        fields.insert(name.to_owned(), uri.into());
    }
    fields
}

fn key_usage(value: &[u8]) -> Option<Value> {
    let (_, usage) = KeyUsage::from_der(value).ok()?;
    let used = KEY_USAGES.iter().enumerate().filter(|(bit, _)| (usage.flags >> bit) & 1 == 1);
    let mut names: Vec<&str> = used.map(|(_, (_, name))| *name).collect();
    names.sort_unstable();
    Some(json!(names))
}

fn extended_key_usage(value: &[u8]) -> Option<Value> {
    let usages = der::elements(der::elements(value).first()?.data);
    let name = |usage: &[u8]| name_of(&Oid::new(usage.into()).to_id_string()).to_owned();
    let mut names: Vec<String> = usages.iter().map(|usage| name(usage.data)).collect();
    names.sort_unstable();
    Some(json!(names))
}

fn basic_constraints(value: &[u8]) -> Option<Value> {
    let (_, constraints) = BasicConstraints::from_der(value).ok()?;
    let is_ca = if constraints.ca { "CA:TRUE" } else { "CA:FALSE" };
    let length = constraints.path_len_constraint.map(|length| format!("pathlen:{length}"));
    Some(std::iter::once(is_ca.to_owned()).chain(length).collect())
}

fn must_staple(value: &[u8]) -> Option<Value> {
    const STATUS_REQUEST: &[u8] = &[5];
    let features = der::elements(der::elements(value).first()?.data);
    Some(features.iter().any(|feature| feature.data == STATUS_REQUEST).into())
}

fn alternative_names(value: &[u8]) -> Option<Value> {
    let (_, names) = SubjectAlternativeName::from_der(value).ok()?;
    Some(texts(&names.general_names).into())
}

fn texts(names: &[GeneralName<'_>]) -> Vec<String> {
    names.iter().map(general_name_text).collect()
}
