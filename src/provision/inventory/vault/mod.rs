//! Ansible Vault, versions 1.1 and 1.2: AES-256 in counter mode, with a MAC over the encrypted text.

mod passwords;

pub(crate) use passwords::is_prompt;
pub use passwords::{ASK_VAULT_PASS, Ask, VaultPasswords, read_password};

use aes::Aes256;
use ctr::Ctr128BE;
use ctr::cipher::{KeyIvInit as _, StreamCipher as _};
use ring::{hmac, pbkdf2};
use std::num::NonZeroU32;

const ITERATIONS: u32 = 10_000;

/// A dictionary with only this key wraps an encrypted value, as in the output of `ansible-inventory`.
pub const VAULT: &str = "__ansible_vault";

/// Whether a file is encrypted as a whole.
pub fn is_encrypted(text: &str) -> bool {
    text.starts_with("$ANSIBLE_VAULT;")
}

/// An encrypted text.
struct Vault<'a> {
    /// The vault ID, which names the password. Only in format 1.2.
    label: Option<&'a str>,
    salt: Vec<u8>,
    mac: Vec<u8>,
    ciphertext: Vec<u8>,
}

impl<'a> Vault<'a> {
    fn parse(text: &'a str) -> Result<Self, String> {
        let mut lines = text.trim().lines().map(str::trim);
        let header = lines.next().unwrap_or_default();
        let mut fields = header.split(';');
        let is_supported = fields.next() == Some("$ANSIBLE_VAULT")
            && matches!(fields.next(), Some("1.1" | "1.2"))
            && fields.next() == Some("AES256");
        if !is_supported {
            return Err(format!("the vault format '{header}' is not supported"));
        }
        let damaged = || "the vault is damaged".to_owned();
        let body = unhex(&lines.collect::<String>()).ok_or_else(damaged)?;
        let body = String::from_utf8(body).map_err(|_| damaged())?;
        let mut parts = body.split('\n').map(unhex);
        let (Some(Some(salt)), Some(Some(mac)), Some(Some(ciphertext))) =
            (parts.next(), parts.next(), parts.next())
        else {
            return Err(damaged());
        };
        Ok(Self { label: fields.next(), salt, mac, ciphertext })
    }

    /// Returns `None` if the password is wrong.
    fn decrypt(&self, password: &str) -> Option<Vec<u8>> {
        let (mut cipher, key) = derive_keys(password, &self.salt)?;
        hmac::verify(&key, &self.ciphertext, &self.mac).ok()?;
        let mut plaintext = self.ciphertext.clone();
        cipher.apply_keystream(&mut plaintext);
        // PKCS#7 padding: the last byte is its length.
        let padding = usize::from(*plaintext.last()?);
        plaintext.truncate(plaintext.len().checked_sub(padding)?);
        Some(plaintext)
    }
}

/// A password with which to encrypt, and its label.
#[derive(Clone)]
pub struct VaultKey {
    label: Option<String>,
    password: String,
}

impl VaultKey {
    /// Returns the text of a vault file.
    ///
    /// # Errors
    /// The label cannot be written in the header, or the system has no random numbers.
    pub fn encrypt(&self, plaintext: &[u8]) -> Result<String, String> {
        let mut text = match self.label.as_deref() {
            None | Some("" | "default") => "$ANSIBLE_VAULT;1.1;AES256\n".to_owned(),
            Some(label) if label.contains([';', '\n', '\r']) => {
                return Err(format!(
                    "the vault id {label:?} must contain no ';' and no line break"
                ));
            }
            Some(label) => format!("$ANSIBLE_VAULT;1.2;AES256;{label}\n"),
        };
        let salt = ring::rand::generate(&ring::rand::SystemRandom::new());
        let salt: [u8; 32] = salt.map_err(|_| "the system has no random numbers")?.expose();
        let (mut cipher, key) = derive_keys(&self.password, &salt).ok_or("cannot derive a key")?;
        let padding = 16 - plaintext.len() % 16;
        let mut ciphertext = [plaintext, &vec![padding as u8; padding]].concat();
        cipher.apply_keystream(&mut ciphertext);
        let mac = hmac::sign(&key, &ciphertext);
        let body = [&salt[..], mac.as_ref(), &ciphertext].map(hex::encode).join("\n");
        // Lines have 80 characters.
        text.extend(body.as_bytes().chunks(40).map(|line| hex::encode(line) + "\n"));
        Ok(text)
    }
}

fn derive_keys(password: &str, salt: &[u8]) -> Option<(Ctr128BE<Aes256>, hmac::Key)> {
    // 32 bytes for the cipher's key, 32 for the MAC's key, and 16 for the initial counter.
    let mut keys = [0; 80];
    let iterations = NonZeroU32::new(ITERATIONS)?;
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, salt, password.as_bytes(), &mut keys);
    let cipher = Ctr128BE::new_from_slices(&keys[..32], &keys[64..]).ok()?;
    Some((cipher, hmac::Key::new(hmac::HMAC_SHA256, &keys[32..64])))
}

fn unhex(text: &str) -> Option<Vec<u8>> {
    hex::decode(text.trim()).ok()
}
