//! Private and public keys, and signatures. The host's `openssl` does the cryptography.

use super::der;
use crate::error::Result;
use crate::system::private_folder;
use crate::{Command, ModuleError, Output, System};
use mesoform_value::BigInt;
use serde_json::{Map, Value, json};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use tempfile::TempDir;
use x509_parser::asn1_rs::Oid;
use x509_parser::num_bigint::BigUint;
use x509_parser::prelude::{FromDer as _, SubjectPublicKeyInfo};

/// The digests for signatures.
pub const DIGESTS: &[&str] = &["md5", "sha1", "sha256", "sha384", "sha512"];

/// Passphrases are passed in environment variables, since all users of the host can read command lines.
const PASSPHRASE_VARIABLE: &str = "MESOFORM_PASSPHRASE";
const NEW_PASSPHRASE_VARIABLE: &str = "MESOFORM_NEW_PASSPHRASE";

/// Maps the OID of a public key's algorithm to the key type.
const TYPES: &[(&str, &str)] = &[
    ("1.2.840.113549.1.1.1", "RSA"),
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.10045.2.1", "ECC"),
    ("1.3.101.110", "X25519"),
    ("1.3.101.111", "X448"),
    ("1.3.101.112", "Ed25519"),
    ("1.3.101.113", "Ed448"),
];

/// Elliptic curves: the object identifier, the name in tasks, and the size in bits.
const CURVES: &[(&str, &str, u64)] = &[
    ("1.2.840.10045.3.1.1", "secp192r1", 192),
    ("1.3.132.0.33", "secp224r1", 224),
    ("1.3.132.0.10", "secp256k1", 256),
    ("1.2.840.10045.3.1.7", "secp256r1", 256),
    ("1.3.132.0.34", "secp384r1", 384),
    ("1.3.132.0.35", "secp521r1", 521),
    ("1.3.36.3.3.2.8.1.1.7", "brainpoolP256r1", 256),
    ("1.3.36.3.3.2.8.1.1.11", "brainpoolP384r1", 384),
    ("1.3.36.3.3.2.8.1.1.13", "brainpoolP512r1", 512),
    ("1.3.132.0.1", "sect163k1", 163),
    ("1.3.132.0.15", "sect163r2", 163),
    ("1.3.132.0.26", "sect233k1", 233),
    ("1.3.132.0.27", "sect233r1", 233),
    ("1.3.132.0.16", "sect283k1", 283),
    ("1.3.132.0.17", "sect283r1", 283),
    ("1.3.132.0.36", "sect409k1", 409),
    ("1.3.132.0.37", "sect409r1", 409),
    ("1.3.132.0.38", "sect571k1", 571),
    ("1.3.132.0.39", "sect571r1", 571),
];

/// Signature algorithms: key type, digest and OID. The digest is empty for EdDSA, whose hash
/// function is fixed.
const SIGNATURES: &[(&str, &str, &str)] = &[
    ("RSA", "md5", "1.2.840.113549.1.1.4"),
    ("RSA", "sha1", "1.2.840.113549.1.1.5"),
    ("RSA", "sha256", "1.2.840.113549.1.1.11"),
    ("RSA", "sha384", "1.2.840.113549.1.1.12"),
    ("RSA", "sha512", "1.2.840.113549.1.1.13"),
    ("DSA", "sha1", "1.2.840.10040.4.3"),
    ("DSA", "sha256", "2.16.840.1.101.3.4.3.2"),
    ("DSA", "sha384", "2.16.840.1.101.3.4.3.3"),
    ("DSA", "sha512", "2.16.840.1.101.3.4.3.4"),
    ("ECC", "sha1", "1.2.840.10045.4.1"),
    ("ECC", "sha256", "1.2.840.10045.4.3.2"),
    ("ECC", "sha384", "1.2.840.10045.4.3.3"),
    ("ECC", "sha512", "1.2.840.10045.4.3.4"),
    ("Ed25519", "", "1.3.101.112"),
    ("Ed448", "", "1.3.101.113"),
];

/// Runs `openssl`. Exit codes other than 0 are not errors.
pub fn query_openssl(command: &Command, system: &System) -> Result<Output> {
    system.query(command).map_err(|error| error.with_package("openssl"))
}

/// Runs `openssl`, which must succeed, and returns its output.
pub fn openssl_output(command: &Command, system: &System) -> Result<Vec<u8>> {
    let output = query_openssl(command, system)?;
    if output.is_success() {
        return Ok(output.stdout);
    }
    let error = ModuleError::new(command.failure(&output.error_text(), &output));
    Err(error.with("cmd", command.line()).with("rc", output.code))
}

/// Writes an input file for `openssl` or `ssh-keygen`, and returns its path. Other users cannot
/// read the file, which `ssh-keygen` requires.
pub fn write_for_program(folder: &TempDir, name: &str, content: &[u8]) -> Result<String> {
    let path = folder.path().join(name);
    fs::write(&path, content)
        .and_then(|()| fs::set_permissions(&path, Permissions::from_mode(0o600)))
        .map_err(ModuleError::io("cannot write", &path))?;
    Ok(path.display().to_string())
}

/// A private key that `openssl` has read.
pub struct PrivateKey {
    pem: Vec<u8>,
    passphrase: String,
    pub public_key: PublicKey,
}

impl PrivateKey {
    /// Reads a key in PEM. `None` if it is invalid, or if the passphrase is wrong, missing or superfluous.
    pub fn read(pem: Vec<u8>, passphrase: Option<String>, system: &System) -> Result<Option<Self>> {
        let passphrase = passphrase.unwrap_or_default();
        if is_encrypted(&pem) == passphrase.is_empty() {
            return Ok(None);
        }
        let command = Command::new("openssl")
            .args([
                "pkey",
                "-passin",
                &format!("env:{PASSPHRASE_VARIABLE}"),
                "-pubout",
                "-outform",
                "DER",
            ])
            .env(PASSPHRASE_VARIABLE, &passphrase)
            .stdin(pem.clone());
        let output = query_openssl(&command, system)?;
        let public_key = PublicKey::read(&output.stdout).filter(|_| output.is_success());
        Ok(public_key.map(|public_key| Self { pem, passphrase, public_key }))
    }

    /// Converts the key to PEM. `options` are options of `openssl pkey` that select the format. To
    /// encrypt the key with `passphrase`, they must include a cipher.
    pub fn convert(&self, options: &[&str], passphrase: &str, system: &System) -> Result<Vec<u8>> {
        let command = Command::new("openssl")
            .args(["pkey", "-passin", &format!("env:{PASSPHRASE_VARIABLE}")])
            .args(["-passout", &format!("env:{NEW_PASSPHRASE_VARIABLE}")])
            .args(options)
            .env(PASSPHRASE_VARIABLE, &self.passphrase)
            .env(NEW_PASSPHRASE_VARIABLE, passphrase)
            .stdin(self.pem.clone());
        openssl_output(&command, system)
    }

    /// Signs `body`, the to-be-signed part of a certificate or request, and returns the complete
    /// certificate or request in DER. `digest` is one of [`DIGESTS`].
    pub fn sign(&self, body: &[u8], digest: &str, system: &System) -> Result<Vec<u8>> {
        let algorithm = self.signature_algorithm(digest)?;
        let folder = private_folder()?;
        let file = write_for_program(&folder, "body", body)?;
        let passphrase = format!("env:{PASSPHRASE_VARIABLE}");
        let command = if self.public_key.kind.starts_with("Ed") {
            Command::new("openssl")
                .args(["pkeyutl", "-sign", "-rawin", "-passin", &passphrase])
                .args(["-inkey", "/dev/stdin", "-in", &file])
        } else {
            Command::new("openssl")
                .args(["dgst", &format!("-{digest}"), "-passin", &passphrase])
                .args(["-sign", "/dev/stdin", &file])
        };
        let command = command.env(PASSPHRASE_VARIABLE, &self.passphrase).stdin(self.pem.clone());
        let signature = openssl_output(&command, system)?;
        Ok(der::sequence(&[body, &algorithm, &der::bit_string(&signature)]))
    }

    /// The DER-encoded `AlgorithmIdentifier` for [`Self::sign`].
    pub fn signature_algorithm(&self, digest: &str) -> Result<Vec<u8>> {
        let kind = self.public_key.kind;
        let known = SIGNATURES
            .iter()
            .find(|(key, known, _)| *key == kind && (*known == digest || known.is_empty()));
        let (_, _, oid) = known.ok_or_else(|| {
            ModuleError::new(format!("Keys of the type {kind} cannot sign with {digest}"))
        })?;
        let oid = der::value(der::OBJECT_IDENTIFIER, &der::object_identifier(oid)?);
        let parameters = if kind == "RSA" { der::value(der::NULL, &[]) } else { Vec::new() };
        Ok(der::sequence(&[&oid, &parameters]))
    }
}

/// Whether a PEM file says that its key is encrypted.
fn is_encrypted(pem: &[u8]) -> bool {
    let text = String::from_utf8_lossy(pem);
    let headers = ["-----BEGIN ENCRYPTED PRIVATE KEY-----", "Proc-Type: 4,ENCRYPTED"];
    text.lines().any(|line| headers.contains(&line.trim_end()))
}

/// A public key, with the details that task results report.
#[derive(Clone)]
pub struct PublicKey {
    /// The `SubjectPublicKeyInfo`.
    pub der: Vec<u8>,
    /// The key type, as in the argument `type` of `openssl_privatekey`. `unknown` for other types.
    pub kind: &'static str,
    /// The raw `subjectPublicKey`, without the algorithm.
    pub bits: Vec<u8>,
    /// The size, curve and key parameters, under Ansible's field names.
    pub data: Map<String, Value>,
}

impl PublicKey {
    pub fn read(der: &[u8]) -> Option<Self> {
        let (_, info) = SubjectPublicKeyInfo::from_der(der).ok()?;
        let algorithm = info.algorithm.algorithm.to_id_string();
        let kind = TYPES.iter().find(|(oid, _)| *oid == algorithm);
        let kind = kind.map_or("unknown", |(_, kind)| *kind);
        let bits = info.subject_public_key.data.to_vec();
        let parameters = info.algorithm.parameters.as_ref();
        let parameters = parameters.map(|found| found.data).unwrap_or_default();
        let data = match kind {
            "RSA" => {
                let [modulus, exponent] = numbers::<2>(der::elements(&bits).first()?.data)?;
                json!({
                    "size": count_bits(modulus),
                    "modulus": number_value(modulus),
                    "exponent": number_value(exponent),
                })
            }
            "DSA" => {
                let [p, q, g] = numbers::<3>(parameters)?;
                let [y] = numbers::<1>(&bits)?;
                json!({
                    "size": count_bits(p),
                    "p": number_value(p),
                    "q": number_value(q),
                    "g": number_value(g),
                    "y": number_value(y),
                })
            }
            "ECC" => {
                let oid = Oid::new(parameters.into()).to_id_string();
                let curve = CURVES.iter().find(|(known, _, _)| *known == oid);
                let (curve, size) =
                    curve.map_or((oid.as_str(), 0), |(_, name, size)| (*name, *size));
                // The first byte is the format of the point.
                let point = bits.get(1..).unwrap_or_default();
                let (x, y) = point.split_at(point.len() / 2);
                json!({
                    "curve": curve,
                    "x": number_value(x),
                    "y": number_value(y),
                    "exponent_size": size,
                })
            }
            _ => Value::Null,
        };
        let data = data.as_object().cloned().unwrap_or_default();
        Some(Self { der: der.to_vec(), kind, bits, data })
    }

    /// The subject key identifier.
    pub fn identifier(&self) -> Vec<u8> {
        use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
        digest(&SHA1_FOR_LEGACY_USE_ONLY, &self.bits).as_ref().to_vec()
    }

    /// Verifies a signature with this key. `algorithm` is the OID of the signature algorithm.
    pub fn has_signed(
        &self,
        body: &[u8],
        algorithm: &str,
        signature: &[u8],
        system: &System,
    ) -> Result<bool> {
        let known =
            SIGNATURES.iter().find(|(kind, _, oid)| *kind == self.kind && *oid == algorithm);
        let Some((_, digest, _)) = known else { return Ok(false) };
        let folder = private_folder()?;
        let pem = der::to_pem("PUBLIC KEY", &self.der);
        let key = write_for_program(&folder, "key", pem.as_bytes())?;
        let signature = write_for_program(&folder, "signature", signature)?;
        let body = write_for_program(&folder, "body", body)?;
        let command =
            if digest.is_empty() {
                Command::new("openssl")
                    .args(["pkeyutl", "-verify", "-rawin", "-pubin", "-inkey", &key])
                    .args(["-sigfile", &signature, "-in", &body])
            } else {
                Command::new("openssl")
                    .args(["dgst", &format!("-{digest}"), "-verify", &key])
                    .args(["-signature", &signature, &body])
            };
        Ok(query_openssl(&command, system)?.is_success())
    }
}

/// The integers in a DER sequence. `None` unless there are exactly `COUNT`.
fn numbers<const COUNT: usize>(sequence: &[u8]) -> Option<[&[u8]; COUNT]> {
    let found: Vec<&[u8]> = der::elements(sequence).iter().map(|number| number.data).collect();
    found.try_into().ok()
}

/// Converts a big-endian integer of any size to the stored form.
pub fn number_value(bytes: &[u8]) -> Value {
    let number = bytes.iter().fold(BigInt::ZERO, |number, byte| (number << 8_u8) + *byte);
    mesoform_value::Value::Int(number).to_stored().unwrap_or_default()
}

fn count_bits(number: &[u8]) -> u64 {
    BigUint::from_bytes_be(number).bits()
}

/// The digests of a key or certificate, as Ansible shows them.
pub fn fingerprints(der: &[u8]) -> Value {
    let digest =
        |name: &&str| Some(((*name).to_owned(), with_colons(&crate::digest(name, der)?).into()));
    Value::Object(DIGESTS.iter().filter_map(digest).collect())
}

/// Inserts a colon between pairs of hex digits: `01ab` becomes `01:ab`.
pub fn with_colons(hex: &str) -> String {
    let bytes = hex.as_bytes().chunks(2).map(String::from_utf8_lossy);
    bytes.collect::<Vec<_>>().join(":")
}
