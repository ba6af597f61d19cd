//! Decrypts private keys in OpenSSL's PEM format (`ssh-keygen -m PEM`, and the default of OpenSSH
//! before 7.8). In this format, russh decrypts only RSA keys with AES-128.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt, KeyIvInit};
use aes::{Aes128, Aes192, Aes256};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cbc::Decryptor;
use russh::keys::PrivateKey;

/// Whether the key is encrypted in a format that also hides the public key.
pub(super) fn is_encrypted(text: &str) -> bool {
    text.contains("-----BEGIN ENCRYPTED PRIVATE KEY-----") || cipher(text).is_some()
}

/// A cipher that cannot be decrypted here, such as DES.
pub(super) fn unsupported_cipher(text: &str) -> Option<&str> {
    cipher(text).filter(|cipher| !cipher.starts_with("AES-"))
}

fn cipher(text: &str) -> Option<&str> {
    Some(text.split_once("\nDEK-Info: ")?.1.split_once(',')?.0)
}

/// Decrypts a key in the format with `DEK-Info`. Returns `None` for other formats and for a wrong passphrase.
pub(super) fn decrypt(text: &str, passphrase: &str) -> Option<PrivateKey> {
    let (before, info) = text.split_once("\nDEK-Info: ")?;
    let kind = before.rsplit_once("-----BEGIN ")?.1.split_once("-----")?.0;
    let (cipher, rest) = info.split_once(',')?;
    let (iv, rest) = rest.split_once('\n')?;
    let iv = hex::decode(iv.trim()).ok()?;
    let body: String = rest.split_once("-----END ")?.0.split_whitespace().collect();
    let mut data = STANDARD.decode(body).ok()?;
    let key = derived_key(passphrase, iv.get(..8)?);
    let plain = match cipher {
        "AES-128-CBC" => Decryptor::<Aes128>::new_from_slices(&key[..16], &iv)
            .ok()?
            .decrypt_padded::<Pkcs7>(&mut data),
        "AES-192-CBC" => Decryptor::<Aes192>::new_from_slices(&key[..24], &iv)
            .ok()?
            .decrypt_padded::<Pkcs7>(&mut data),
        "AES-256-CBC" => {
            Decryptor::<Aes256>::new_from_slices(&key, &iv).ok()?.decrypt_padded::<Pkcs7>(&mut data)
        }
        _ => return None,
    };
    let plain = STANDARD.encode(plain.ok()?);
    let text = format!("-----BEGIN {kind}-----\n{plain}\n-----END {kind}-----\n");
    russh::keys::decode_secret_key(&text, None).ok()
}

/// OpenSSL's `EVP_BytesToKey` with MD5 and one iteration.
fn derived_key(passphrase: &str, salt: &[u8]) -> [u8; 32] {
    let secret = [passphrase.as_bytes(), salt].concat();
    let first = md5::compute(&secret).0;
    let second = md5::compute([&first[..], &secret[..]].concat()).0;
    let mut key = [0; 32];
    key[..16].copy_from_slice(&first);
    key[16..].copy_from_slice(&second);
    key
}
