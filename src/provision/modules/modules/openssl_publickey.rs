use super::der;
use super::key_files::{KEY_FILE_ARGUMENTS, input_key, remove_key_file, update_key_file};
use super::openssl_keys::{PublicKey, fingerprints};
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

/// Writes the public key of a private key to a file, or removes that file.
pub struct OpensslPublicKey;

impl Module for OpensslPublicKey {
    fn names(&self) -> &'static [&'static str] {
        &["openssl_publickey"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("format").default("PEM").one_of(&["OpenSSH", "PEM"]),
                Argument::path("privatekey_path"),
                Argument::text("privatekey_content"),
                Argument::text("privatekey_passphrase"),
            ],
            KEY_FILE_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::Exclusive(&["privatekey_path", "privatekey_content"]),
            Rule::AnyRequiredIf("state", "present", &["privatekey_path", "privatekey_content"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let format = arguments.value("format");
        let outcome = match arguments.value("state").as_str() {
            "absent" => remove_key_file(arguments, system)?,
            _ => save(&format, arguments, system)?,
        };
        let key = arguments.path("privatekey_path").map(|path| path.display().to_string());
        Ok(outcome.with("format", format).with("privatekey", key))
    }
}

fn save(format: &str, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    let key = input_key("privatekey", "private key", arguments, system)?.public_key;
    let found = system.read(&arguments.required_path("path")?)?.unwrap_or_default();
    let (wanted, is_up_to_date) = if format == "OpenSSH" {
        let wanted = to_openssh(&key)?;
        let is_up_to_date = without_comment(&found) == wanted;
        (wanted, is_up_to_date)
    } else {
        (der::to_pem("PUBLIC KEY", &key.der), der::from_pem(&found).as_ref() == Some(&key.der))
    };
    let new = (!is_up_to_date || arguments.flag("force")).then(|| wanted.into_bytes());
    let outcome = update_key_file("publickey", new, &arguments.attributes()?, arguments, system)?;
    Ok(outcome.with("fingerprint", fingerprints(&key.der)))
}

/// The type and the key in a line for `authorized_keys`.
fn without_comment(line: &[u8]) -> String {
    let text = String::from_utf8_lossy(line);
    text.split_whitespace().take(2).collect::<Vec<_>>().join(" ")
}

/// The line for `authorized_keys`, without a comment.
fn to_openssh(key: &PublicKey) -> Result<String> {
    let curve = match key.data.get("curve").and_then(Value::as_str) {
        Some("secp256r1") => "nistp256",
        Some("secp384r1") => "nistp384",
        Some("secp521r1") => "nistp521",
        _ => "",
    };
    let elements = der::elements(&key.bits);
    let (name, fields) = match (key.kind, elements.first()) {
        ("RSA", Some(numbers)) => {
            let numbers = der::elements(numbers.data);
            // OpenSSH's format has the exponent before the modulus, and DER has it after.
            let fields = numbers.iter().rev().map(|number| number.data).collect();
            ("ssh-rsa".to_owned(), fields)
        }
        ("ECC", _) if !curve.is_empty() => {
            (format!("ecdsa-sha2-{curve}"), vec![curve.as_bytes(), &key.bits])
        }
        ("Ed25519", _) => ("ssh-ed25519".to_owned(), vec![key.bits.as_slice()]),
        (kind, _) => {
            let message = format!("OpenSSH has no format for this key of the type {kind}");
            return Err(ModuleError::new(message));
        }
    };
    let mut bytes = Vec::new();
    for field in std::iter::once(name.as_bytes()).chain(fields) {
        bytes.extend_from_slice(&(field.len() as u32).to_be_bytes());
        bytes.extend_from_slice(field);
    }
    Ok(format!("{name} {}", STANDARD.encode(bytes)))
}
