use super::key_files::{
    KEY_FILE_ARGUMENTS, REGENERATE, Regenerate, remove_key_file, update_key_file,
};
use super::openssl_keys::{PrivateKey, fingerprints, openssl_output};
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::{Attributes, Mode};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System};
use serde_json::Value;

/// Generates, converts or removes a private key for TLS.
pub struct OpensslPrivateKey;

const TYPES: &[&str] = &["DSA", "ECC", "Ed25519", "Ed448", "RSA", "X25519", "X448"];
const CURVES: &[&str] = &[
    "secp224r1",
    "secp256k1",
    "secp256r1",
    "secp384r1",
    "secp521r1",
    "secp192r1",
    "brainpoolP256r1",
    "brainpoolP384r1",
    "brainpoolP512r1",
    "sect163k1",
    "sect163r2",
    "sect233k1",
    "sect233r1",
    "sect283k1",
    "sect283r1",
    "sect409k1",
    "sect409r1",
    "sect571k1",
    "sect571r1",
];
/// `auto` means `aes256`. Older playbooks name the cipher.
const CIPHERS: &[&str] =
    &["auto", "aes128", "aes192", "aes256", "aes-128-cbc", "aes-192-cbc", "aes-256-cbc", "des3"];

impl Module for OpensslPrivateKey {
    fn names(&self) -> &'static [&'static str] {
        &["openssl_privatekey"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("type").default("RSA").one_of(TYPES),
                Argument::integer("size").default("4096"),
                Argument::text("curve").one_of(CURVES),
                Argument::text("passphrase"),
                Argument::text("cipher").default("auto").one_of(CIPHERS),
                Argument::text("format").default("auto_ignore").one_of(&[
                    "auto",
                    "auto_ignore",
                    "pkcs1",
                    "pkcs8",
                ]),
                Argument::text("format_mismatch")
                    .default("regenerate")
                    .one_of(&["convert", "regenerate"]),
                Argument::text("regenerate").default("full_idempotence").one_of(REGENERATE),
            ],
            KEY_FILE_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("type", "ECC", &["curve"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let wanted = WantedKey::new(arguments);
        let outcome = match arguments.value("state").as_str() {
            "absent" => remove_key_file(arguments, system)?,
            _ => wanted.save(arguments, system)?,
        };
        let outcome = outcome.with("type", wanted.kind).with("size", wanted.size);
        Ok(match wanted.curve {
            Some(curve) => outcome.with("curve", curve),
            None => outcome,
        })
    }
}

/// What happens to an existing file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Keep,
    /// Write the same key in another format.
    Convert,
    Generate,
}

/// The key that a task describes.
struct WantedKey {
    kind: String,
    size: u64,
    /// For `ECC` only.
    curve: Option<String>,
    passphrase: Option<String>,
    cipher: String,
    is_pkcs8: bool,
}

impl WantedKey {
    fn new(arguments: &Arguments) -> Self {
        let kind = arguments.value("type");
        let cipher = arguments.value("cipher");
        let has_pkcs1 = ["DSA", "ECC", "RSA"].contains(&kind.as_str());
        Self {
            size: arguments.integer("size").and_then(|size| size.try_into().ok()).unwrap_or(0),
            curve: arguments.text("curve").filter(|_| kind == "ECC"),
            passphrase: arguments.text("passphrase").filter(|text| !text.is_empty()),
            cipher: if cipher == "auto" { "aes256".to_owned() } else { cipher },
            is_pkcs8: match arguments.value("format").as_str() {
                "pkcs1" => false,
                "pkcs8" => true,
                _ => !has_pkcs1,
            },
            kind,
        }
    }

    /// Generates or converts the key, unless the existing file is to be kept.
    fn save(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let found = system.read(&arguments.required_path("path")?)?;
        let read = |pem| PrivateKey::read(pem, self.passphrase.clone(), system);
        let existing = found.clone().map(read).transpose()?.flatten();
        let action = self.action(found.as_deref(), existing.as_ref(), arguments)?;
        let key = match existing {
            Some(key) if action != Action::Generate => key,
            _ => self.generate(system)?,
        };
        let new = (action != Action::Keep).then(|| self.encode(&key, system)).transpose()?;
        let attributes = arguments.attributes()?;
        let mode = attributes.mode.clone().or(Some(Mode::Exact(0o600)));
        let attributes = Attributes { mode, ..attributes };
        let outcome = update_key_file("privatekey", new, &attributes, arguments, system)?;
        // A diff would show the private keys.
        let outcome = Outcome { diffs: Vec::new(), ..outcome };
        Ok(outcome.with("fingerprint", fingerprints(&key.public_key.der)))
    }

    /// Decides what to do with the key file. `found` is the file's content, and `existing` is the
    /// key in the file, if the key can be read.
    fn action(
        &self,
        found: Option<&[u8]>,
        existing: Option<&PrivateKey>,
        arguments: &Arguments,
    ) -> Result<Action> {
        let regenerate = Regenerate::new(arguments);
        let Some(found) = found.filter(|_| !regenerate.is_always()) else {
            return Ok(Action::Generate);
        };
        let Some(existing) = existing else {
            regenerate.check_replaces_unreadable(
                "Unable to read the key. The key is protected with another passphrase / no passphrase or broken.",
            )?;
            return Ok(Action::Generate);
        };
        if !self.matches_key(existing)
            && regenerate.replaces_different("Key has wrong type and/or size.")?
        {
            return Ok(Action::Generate);
        }
        if arguments.value("format") == "auto_ignore" || is_pkcs8(found) == self.is_pkcs8 {
            return Ok(Action::Keep);
        }
        if arguments.value("format_mismatch") == "convert" {
            return Ok(Action::Convert);
        }
        Ok(match regenerate.replaces_different("Key has wrong format.")? {
            true => Action::Generate,
            false => Action::Keep,
        })
    }

    /// Whether type, size and curve of a key are as in the task.
    fn matches_key(&self, key: &PrivateKey) -> bool {
        let data = &key.public_key.data;
        let has_size = match self.kind.as_str() {
            "RSA" | "DSA" => data.get("size").and_then(Value::as_u64) == Some(self.size),
            "ECC" => data.get("curve").and_then(Value::as_str) == self.curve.as_deref(),
            _ => true,
        };
        key.public_key.kind == self.kind && has_size
    }

    fn generate(&self, system: &System) -> Result<PrivateKey> {
        let size = self.size.to_string();
        let command = Command::new("openssl");
        let command = match (self.kind.as_str(), &self.curve) {
            ("DSA", _) => command.args(["dsaparam", "-noout", "-genkey", &size]),
            ("RSA", _) => {
                let option = format!("rsa_keygen_bits:{size}");
                command.args(["genpkey", "-algorithm", "RSA", "-pkeyopt", &option])
            }
            (_, Some(curve)) => {
                let curve = match curve.as_str() {
                    "secp192r1" => "prime192v1",
                    "secp256r1" => "prime256v1",
                    other => other,
                };
                let option = format!("ec_paramgen_curve:{curve}");
                command.args(["genpkey", "-algorithm", "EC", "-pkeyopt", &option])
            }
            (kind, None) => command.args(["genpkey", "-algorithm", kind]),
        };
        let pem = openssl_output(&command, system)?;
        let invalid = || ModuleError::new("openssl has created a key that it cannot read");
        PrivateKey::read(pem, None, system)?.ok_or_else(invalid)
    }

    /// The key in the format and with the passphrase of the task.
    fn encode(&self, key: &PrivateKey, system: &System) -> Result<Vec<u8>> {
        let cipher = format!("-{}", self.cipher);
        let mut options = Vec::new();
        options.extend((!self.is_pkcs8).then_some("-traditional"));
        options.extend(self.passphrase.as_ref().map(|_| cipher.as_str()));
        key.convert(&options, self.passphrase.as_deref().unwrap_or_default(), system)
    }
}

/// Whether a PEM file has a key in PKCS #8 rather than the traditional format of its type.
fn is_pkcs8(pem: &[u8]) -> bool {
    let text = String::from_utf8_lossy(pem);
    let first = text.lines().find(|line| line.starts_with("-----BEGIN ")).unwrap_or_default();
    let labels = ["-----BEGIN PRIVATE KEY-----", "-----BEGIN ENCRYPTED PRIVATE KEY-----"];
    labels.contains(&first.trim_end())
}
