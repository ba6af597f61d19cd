use super::der;
use super::key_files::{KEY_FILE_ARGUMENTS, input_key, remove_key_file, update_key_file};
use super::openssl_keys::{DIGESTS, PrivateKey, PublicKey};
use super::x509::{
    BASIC_CONSTRAINTS, Document, EXTENDED_KEY_USAGE, Extension, KEY_USAGE, NAME_CONSTRAINTS,
    SUBJECT_ALT_NAME, SUBJECT_KEY_IDENTIFIER, TLS_FEATURE, are_same_extensions, encode_extensions,
};
use super::x509_names::{DistinguishedName, KEY_USAGES, encode_general_name, identifier_of};
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, text_of};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Generates or removes a certificate signing request (CSR).
pub struct OpensslCsr;

/// Maps each argument that sets one attribute of the CSR's subject to the name of that attribute.
const ATTRIBUTES: &[(&str, &str)] = &[
    ("country_name", "C"),
    ("state_or_province_name", "ST"),
    ("locality_name", "L"),
    ("organization_name", "O"),
    ("organizational_unit_name", "OU"),
    ("common_name", "CN"),
    ("email_address", "emailAddress"),
];

impl Module for OpensslCsr {
    fn names(&self) -> &'static [&'static str] {
        &["openssl_csr"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const SUBJECT: &[Argument] = &[
            Argument::map("subject"),
            Argument::any("subject_ordered"),
            Argument::text("country_name").aliases(&["C", "countryName"]),
            Argument::text("state_or_province_name").aliases(&["ST", "stateOrProvinceName"]),
            Argument::text("locality_name").aliases(&["L", "localityName"]),
            Argument::text("organization_name").aliases(&["O", "organizationName"]),
            Argument::text("organizational_unit_name").aliases(&["OU", "organizationalUnitName"]),
            Argument::text("common_name").aliases(&["CN", "commonName"]),
            Argument::text("email_address").aliases(&["E", "emailAddress"]),
        ];
        const EXTENSIONS: &[Argument] = &[
            Argument::list("subject_alt_name").aliases(&["subjectAltName"]),
            Argument::flag("subject_alt_name_critical").aliases(&["subjectAltName_critical"]),
            Argument::flag("use_common_name_for_san")
                .default("yes")
                .aliases(&["useCommonNameForSAN"]),
            Argument::list("key_usage").aliases(&["keyUsage"]),
            Argument::flag("key_usage_critical").aliases(&["keyUsage_critical"]),
            Argument::list("extended_key_usage").aliases(&["extKeyUsage", "extendedKeyUsage"]),
            Argument::flag("extended_key_usage_critical")
                .aliases(&["extKeyUsage_critical", "extendedKeyUsage_critical"]),
            Argument::list("basic_constraints").aliases(&["basicConstraints"]),
            Argument::flag("basic_constraints_critical").aliases(&["basicConstraints_critical"]),
            Argument::flag("ocsp_must_staple").aliases(&["ocspMustStaple"]),
            Argument::flag("ocsp_must_staple_critical").aliases(&["ocspMustStaple_critical"]),
            Argument::list("name_constraints_permitted"),
            Argument::list("name_constraints_excluded"),
            Argument::flag("name_constraints_critical"),
            Argument::flag("create_subject_key_identifier"),
            Argument::text("subject_key_identifier"),
            Argument::text("authority_key_identifier"),
        ];
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("privatekey_path"),
                Argument::text("privatekey_content"),
                Argument::text("privatekey_passphrase"),
                Argument::text("digest").default("sha256").one_of(DIGESTS),
                // Version 1 is the only CSR version that exists.
                Argument::integer("version").default("1").one_of(&["1"]),
            ],
            SUBJECT,
            EXTENSIONS,
            KEY_FILE_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::Exclusive(&["privatekey_path", "privatekey_content"]),
            Rule::Exclusive(&["subject", "subject_ordered"]),
            Rule::AnyRequiredIf("state", "present", &["privatekey_path", "privatekey_content"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let subject = subject(arguments)?;
        let alt_names = alt_names(&subject, arguments);
        let outcome = match arguments.value("state").as_str() {
            "absent" => remove_key_file(arguments, system)?,
            _ => save(&subject, &alt_names, arguments, system)?,
        };
        let list = |name: &str| arguments.has(name).then(|| arguments.list(name));
        let key = arguments.path("privatekey_path").map(|path| path.display().to_string());
        Ok(outcome
            .with("privatekey", key)
            .with("subject", json!(subject))
            .with("subjectAltName", (!alt_names.is_empty()).then_some(alt_names))
            .with("keyUsage", list("key_usage"))
            .with("extendedKeyUsage", list("extended_key_usage"))
            .with("basicConstraints", list("basic_constraints"))
            .with("ocspMustStaple", arguments.flag("ocsp_must_staple"))
            .with("name_constraints_permitted", arguments.list("name_constraints_permitted"))
            .with("name_constraints_excluded", arguments.list("name_constraints_excluded")))
    }
}

/// The names and values of the subject's attributes, as in the task.
fn subject(arguments: &Arguments) -> Result<Vec<(String, String)>> {
    let single = ATTRIBUTES.iter().filter_map(|(argument, name)| {
        let text = arguments.text(argument).filter(|text| !text.is_empty())?;
        Some(((*name).to_owned(), text))
    });
    let mut subject: Vec<(String, String)> = single.collect();
    let ordered = match arguments.any("subject_ordered") {
        None => Vec::new(),
        Some(Value::Array(_)) if !subject.is_empty() => {
            let message = "subject_ordered cannot be combined with any other subject field";
            return Err(ModuleError::new(message));
        }
        Some(entries) => {
            let entries = entries.as_array().into_iter().flatten();
            entries.map(|entry| entry.as_object().cloned().unwrap_or_default()).collect()
        }
    };
    if ordered.iter().any(|entry| entry.len() != 1) {
        let message = "Each entry in subject_ordered must be a dictionary with one key-value pair";
        return Err(ModuleError::new(message));
    }
    for (name, value) in arguments.map("subject").into_iter().chain(ordered).flatten() {
        let texts = match value {
            Value::Array(texts) => texts,
            text => vec![text],
        };
        subject.extend(texts.iter().map(|text| (name.clone(), text_of(text))));
    }
    Ok(subject)
}

/// The subject alternative names. If the task lists none, they default to the common name.
fn alt_names(subject: &[(String, String)], arguments: &Arguments) -> Vec<String> {
    let names = arguments.list("subject_alt_name");
    if !names.is_empty() || !arguments.flag("use_common_name_for_san") {
        return names;
    }
    let common = subject.iter().find(|(name, _)| ["CN", "commonName"].contains(&name.as_str()));
    common.map(|(_, text)| format!("DNS:{text}")).into_iter().collect()
}

/// Writes a CSR, unless the file already holds a CSR with the same subject, extensions and key.
fn save(
    subject: &[(String, String)],
    alt_names: &[String],
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let key = input_key("privatekey", "private key", arguments, system)?;
    let attribute = |(name, text): &(String, String)| -> Result<(String, String)> {
        Ok((identifier_of(name)?, text.clone()))
    };
    let subject = DistinguishedName::new(subject.iter().map(attribute).collect::<Result<_>>()?)?;
    let extensions = extensions(alt_names, &key.public_key, arguments)?;
    let found = system.read(&arguments.required_path("path")?)?;
    let is_up_to_date = match found.and_then(|found| Document::read_request(&found)) {
        Some(found) if !arguments.flag("force") => {
            let is_ordered = arguments.has("subject_ordered");
            has_subject(&found, &subject, is_ordered)
                && are_same_extensions(&found.extensions, &extensions)
                && found.public_key.der == key.public_key.der
                && found.is_signed_by(&key.public_key, system)?
        }
        _ => false,
    };
    let digest = arguments.value("digest");
    let new = (!is_up_to_date)
        .then(|| request(&subject, &extensions, &key, &digest, system))
        .transpose()?;
    update_key_file("csr", new, &arguments.attributes()?, arguments, system)
}

fn has_subject(found: &Document, wanted: &DistinguishedName, is_ordered: bool) -> bool {
    let (found, wanted) = (&found.subject.attributes, &wanted.attributes);
    let set = |attributes: &Vec<(String, String)>| -> BTreeSet<(String, String)> {
        attributes.iter().cloned().collect()
    };
    if is_ordered { found == wanted } else { set(found) == set(wanted) }
}

/// Creates a CSR, in PEM.
fn request(
    subject: &DistinguishedName,
    extensions: &[Extension],
    key: &PrivateKey,
    digest: &str,
    system: &System,
) -> Result<Vec<u8>> {
    const EXTENSION_REQUEST: &str = "1.2.840.113549.1.9.14";
    let attribute = match extensions {
        [] => Vec::new(),
        extensions => der::sequence(&[
            &der::value(der::OBJECT_IDENTIFIER, &der::object_identifier(EXTENSION_REQUEST)?),
            &der::value(der::SET, &encode_extensions(extensions)?),
        ]),
    };
    let body = der::sequence(&[
        &der::integer(&[0]),
        &subject.der,
        &key.public_key.der,
        &der::value(der::constructed_tag(0), &attribute),
    ]);
    let signed = key.sign(&body, digest, system)?;
    Ok(der::to_pem("CERTIFICATE REQUEST", &signed).into_bytes())
}

/// The extensions that a task describes.
fn extensions(
    alt_names: &[String],
    key: &PublicKey,
    arguments: &Arguments,
) -> Result<Vec<Extension>> {
    let mut extensions = Vec::new();
    let mut add = |identifier, critical: &str, value: Vec<u8>| {
        extensions.push(Extension::new(identifier, arguments.flag(critical), value));
    };
    if !alt_names.is_empty() {
        let names = encode_names(alt_names, "Subject Alternative Name")?;
        add(
            SUBJECT_ALT_NAME,
            "subject_alt_name_critical",
            der::value(der::SEQUENCE, &names.concat()),
        );
    }
    let usages = arguments.list("key_usage");
    if !usages.is_empty() {
        add(KEY_USAGE, "key_usage_critical", key_usage(&usages)?);
    }
    let usages = arguments.list("extended_key_usage");
    if !usages.is_empty() {
        let usage = |name: &String| -> Result<Vec<u8>> {
            let identifier = der::object_identifier(&identifier_of(name)?)?;
            Ok(der::value(der::OBJECT_IDENTIFIER, &identifier))
        };
        let usages = usages.iter().map(usage).collect::<Result<Vec<Vec<u8>>>>()?;
        let value = der::value(der::SEQUENCE, &usages.concat());
        add(EXTENDED_KEY_USAGE, "extended_key_usage_critical", value);
    }
    let constraints = arguments.list("basic_constraints");
    if !constraints.is_empty() {
        let value = basic_constraints(&constraints)?;
        add(BASIC_CONSTRAINTS, "basic_constraints_critical", value);
    }
    if arguments.flag("ocsp_must_staple") {
        const STATUS_REQUEST: u8 = 5;
        let value = der::sequence(&[&der::integer(&[STATUS_REQUEST])]);
        add(TLS_FEATURE, "ocsp_must_staple_critical", value);
    }
    let subtrees = |tag: u8, list: &str| -> Result<Vec<u8>> {
        let names = encode_names(&arguments.list(list), "name constraint")?;
        let names: Vec<Vec<u8>> = names.iter().map(|name| der::sequence(&[name])).collect();
        Ok(if names.is_empty() { Vec::new() } else { der::value(tag, &names.concat()) })
    };
    let permitted = subtrees(der::constructed_tag(0), "name_constraints_permitted")?;
    let excluded = subtrees(der::constructed_tag(1), "name_constraints_excluded")?;
    if !permitted.is_empty() || !excluded.is_empty() {
        let value = der::sequence(&[&permitted, &excluded]);
        add(NAME_CONSTRAINTS, "name_constraints_critical", value);
    }
    let identifier = |name: &str| -> Result<Option<Vec<u8>>> {
        let Some(text) = arguments.text(name) else { return Ok(None) };
        let bytes = hex::decode(text.replace(':', ""));
        bytes.map(Some).map_err(|error| ModuleError::new(format!("Cannot parse {name}: {error}")))
    };
    match identifier("subject_key_identifier")? {
        Some(_) if arguments.flag("create_subject_key_identifier") => {
            let message = "subject_key_identifier cannot be specified if create_subject_key_identifier is true";
            return Err(ModuleError::new(message));
        }
        Some(bytes) => {
            let value = der::value(der::OCTET_STRING, &bytes);
            extensions.push(Extension::new(SUBJECT_KEY_IDENTIFIER, false, value));
        }
        None if arguments.flag("create_subject_key_identifier") => {
            extensions.push(Extension::subject_key(key));
        }
        None => {}
    }
    let authority = identifier("authority_key_identifier")?;
    extensions.extend(authority.map(|bytes| Extension::authority_key(&bytes)));
    Ok(extensions)
}

fn encode_names(names: &[String], description: &str) -> Result<Vec<Vec<u8>>> {
    names.iter().map(|name| encode_general_name(name, description)).collect()
}

fn key_usage(usages: &[String]) -> Result<Vec<u8>> {
    let mut bits = 0_u16;
    for usage in usages {
        let position = KEY_USAGES.iter().position(|(short, long)| short == usage || long == usage);
        let unknown = || ModuleError::new(format!("Unknown key usage \"{usage}\""));
        bits |= 0x8000 >> position.ok_or_else(unknown)?;
    }
    let [first, second] = bits.to_be_bytes();
    let used = if second == 0 { vec![first] } else { vec![first, second] };
    let unused_bits = used.last().map_or(0, |last| last.trailing_zeros());
    Ok(der::value(der::BIT_STRING, &[vec![unused_bits as u8], used].concat()))
}

/// Encodes entries such as `CA:TRUE` and `pathlen:0`.
fn basic_constraints(entries: &[String]) -> Result<Vec<u8>> {
    let (mut is_ca, mut length) = (false, None);
    for entry in entries {
        match (entry.as_str(), entry.strip_prefix("pathlen:").map(str::parse::<u32>)) {
            ("CA:TRUE", _) => is_ca = true,
            ("CA:FALSE", _) => is_ca = false,
            (_, Some(Ok(number))) => length = Some(number),
            _ => return Err(ModuleError::new(format!("Unknown basic constraint \"{entry}\""))),
        }
    }
    if length.is_some() && !is_ca {
        return Err(ModuleError::new("The basic constraint pathlen needs CA:TRUE"));
    }
    let is_ca = if is_ca { der::value(der::BOOLEAN, &[0xff]) } else { Vec::new() };
    let length = length.map(|length| der::integer(&length.to_be_bytes())).unwrap_or_default();
    Ok(der::sequence(&[&is_ca, &length]))
}
