//! SSH host keys in the labels of machines. Only Ed25519 keys are short enough: their public key has 32 bytes.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use mesoform_identity::Secret;
use russh::keys::PrivateKey;
use russh::keys::ssh_key::LineEnding;
use russh::keys::ssh_key::private::Ed25519Keypair;
use std::fmt;

const KEY_TYPE: &str = "ssh-ed25519";
/// The bytes before the key in OpenSSH's format: the key type and the length of the key. Each string has its length
/// before it, in 32 bits.
const PREFIX: &[u8] = b"\0\0\0\x0bssh-ed25519\0\0\0\x20";

/// The public half of a host's Ed25519 key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct HostKey([u8; 32]);

/// A temporary host key that mesoform puts in a machine's user-data. All processes on the machine
/// can read the user-data, so mesoform replaces this key at the first login.
pub struct OneTimeKey {
    pub public: HostKey,
    /// In OpenSSH's format.
    pub private: Secret,
}

impl HostKey {
    /// Reads `ssh-ed25519 AAAA… comment`.
    pub fn from_openssh(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace();
        if words.next()? != KEY_TYPE {
            return None;
        }
        let bytes = STANDARD.decode(words.next()?).ok()?;
        bytes.strip_prefix(PREFIX)?.try_into().ok().map(Self)
    }

    pub fn to_openssh(self) -> String {
        let bytes = [PREFIX, &self.0].concat();
        format!("{KEY_TYPE} {}", STANDARD.encode(bytes))
    }

    /// Encodes the key as a label value of 45 characters. The first and the last are letters, since
    /// Hetzner Cloud rejects values that begin or end with punctuation.
    pub fn to_label(self) -> String {
        format!("k{}k", URL_SAFE_NO_PAD.encode(self.0))
    }

    pub fn from_label(text: &str) -> Option<Self> {
        let inner = text.strip_prefix('k')?.strip_suffix('k')?;
        URL_SAFE_NO_PAD.decode(inner).ok()?.try_into().ok().map(Self)
    }
}

impl fmt::Debug for HostKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_openssh())
    }
}

impl OneTimeKey {
    /// # Errors
    /// The key cannot be encoded.
    pub fn generate() -> Result<Self, String> {
        let pair = Ed25519Keypair::from_seed(&rand::random::<[u8; 32]>());
        let public = HostKey(pair.public.0);
        let private = PrivateKey::from(pair).to_openssh(LineEnding::LF);
        let private = private.map_err(|error| error.to_string())?;
        Ok(Self { public, private: Secret::new(private.to_string()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_can_be_written_and_read_again() {
        let line =
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILIG2T/B0l0gaqj3puu510tu9N1OkQ4znY3LYuEm5zCF";
        let key = HostKey::from_openssh(&format!("{line} root@h1\n")).unwrap();
        assert_eq!(key.to_openssh(), line);
        let label = key.to_label();
        assert!(label.len() <= 63, "{label}");
        assert_eq!(HostKey::from_label(&label), Some(key));
        for other in ["", "kk", "k?k", "ssh-rsa AAAA", "ssh-ed25519", "ssh-ed25519 AAAA"] {
            assert_eq!(
                HostKey::from_label(other).or(HostKey::from_openssh(other)),
                None,
                "{other}"
            );
        }
    }

    #[test]
    fn one_time_keys_are_openssh_keys() {
        let one = OneTimeKey::generate().unwrap();
        let read = PrivateKey::from_openssh(one.private.expose()).unwrap();
        let public = read.public_key().to_openssh().unwrap();
        assert_eq!(HostKey::from_openssh(&public), Some(one.public));
    }
}
