//! Reads the OpenPGP public keys of package repositories, so that hosts need no `gpg`. Signatures are not verified.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha1::{Digest as _, Sha1};

/// Tags of packets in OpenPGP files.
const PRIMARY_KEY: u8 = 6;
const SUBKEY: u8 = 14;

/// The URL of the key with these hex digits on a key server.
pub fn lookup_url(server: &str, id: &str) -> String {
    format!("{}/pks/lookup?op=get&options=mr&search=0x{id}", key_server_url(server))
}

/// Converts the address of a key server, which may have a scheme such as `hkps://`, to an HTTP URL.
fn key_server_url(server: &str) -> String {
    let (scheme, address) = server.split_once("://").unwrap_or(("hkp", server));
    let address = address.trim_end_matches('/');
    // `hkp` with a port, usually 11371, means HTTP. Without a port, HTTPS is used, which the large
    // key servers support.
    let is_plain = scheme == "http" || (scheme == "hkp" && address.contains(':'));
    format!("{}://{address}", if is_plain { "http" } else { "https" })
}

/// Whether an OpenPGP file has the text format (ASCII armor). Other lines can precede it.
pub fn is_armored(key: &[u8]) -> bool {
    const BEGIN: &[u8] = b"-----BEGIN PGP ";
    key.windows(BEGIN.len()).any(|part| part == BEGIN)
}

/// The fingerprints of all public keys in an OpenPGP file, in upper case.
pub fn fingerprints(key: &[u8]) -> Vec<String> {
    public_keys(key).into_iter().map(|key| key.fingerprint).collect()
}

pub struct PublicKey {
    /// Whether it is a primary key rather than a subkey.
    pub is_primary: bool,
    /// Upper-case hex digits.
    pub fingerprint: String,
}

/// The public keys in an OpenPGP file (RFC 9580, version 4).
pub fn public_keys(key: &[u8]) -> Vec<PublicKey> {
    let binary = dearmored(key);
    let mut rest = binary.as_deref().unwrap_or(key);
    let mut found = Vec::new();
    while let Some((tag, body, after)) = packet(rest) {
        if matches!(tag, PRIMARY_KEY | SUBKEY) && body.first() == Some(&4) {
            let length = u16::try_from(body.len()).unwrap_or(u16::MAX).to_be_bytes();
            let hashed = [&[0x99], &length[..], body].concat();
            let fingerprint = hex::encode_upper(Sha1::digest(hashed));
            found.push(PublicKey { is_primary: tag == PRIMARY_KEY, fingerprint });
        }
        rest = after;
    }
    found
}

/// Decodes the text format of OpenPGP (ASCII armor). `None` for other formats.
pub fn dearmored(key: &[u8]) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(key).ok()?;
    let mut binary = Vec::new();
    for block in text.split("-----BEGIN PGP PUBLIC KEY BLOCK-----").skip(1) {
        let (block, _) = block.split_once("-----END")?;
        // Headers have a colon. The checksum after the text begins with `=`.
        let words =
            block.lines().filter(|line| !line.contains(':')).flat_map(str::split_whitespace);
        let body: String = words.filter(|word| !word.starts_with('=')).collect();
        binary.extend(STANDARD.decode(body).ok()?);
    }
    (!binary.is_empty()).then_some(binary)
}

/// Splits a binary keyring into its primary keys, each with its subkeys and signatures. `None` if it is cut off, or does
/// not begin with a public key.
pub fn split_keyring(mut rest: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut keys: Vec<Vec<u8>> = Vec::new();
    while !rest.is_empty() {
        let (tag, _, after) = packet(rest)?;
        if tag == PRIMARY_KEY {
            keys.push(Vec::new());
        }
        keys.last_mut()?.extend(&rest[..rest.len() - after.len()]);
        rest = after;
    }
    Some(keys)
}

/// The tag and body of the first packet in an OpenPGP file, and the bytes after it.
fn packet(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&first, rest) = bytes.split_first()?;
    let number = |bytes: &[u8]| bytes.iter().fold(0usize, |sum, b| (sum << 8) | usize::from(*b));
    // The first byte has the tag. Bit 0x40 is set if the header has the new format.
    let (tag, length, skip) = if first & 0x40 != 0 {
        let (length, skip) = match *rest.first()? {
            short @ 0..192 => (usize::from(short), 1),
            middle @ 192..224 => {
                ((usize::from(middle) - 192) * 256 + usize::from(*rest.get(1)?) + 192, 2)
            }
            255 => (number(rest.get(1..5)?), 5),
            _ => return None,
        };
        (first & 0x3f, length, skip)
    } else {
        let size = match first & 3 {
            0 => 1,
            1 => 2,
            2 => 4,
            _ => return None,
        };
        ((first >> 2) & 0x0f, number(rest.get(..size)?), size)
    };
    let body = rest.get(skip..)?;
    Some((tag, body.get(..length)?, &body[length..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprints_are_computed_for_binary_and_armored_keys() {
        // Version 4, a creation time, an algorithm, and a part of the key.
        let body = [4, 0, 0, 0, 1, 1, 0, 8, 200];
        let old_format = [&[0x98, 9][..], &body].concat();
        let new_format = [&[0xc6, 9][..], &body].concat();
        let wanted = hex::encode_upper(Sha1::digest([&[0x99, 0, 9][..], &body].concat()));
        assert_eq!(fingerprints(&old_format), std::slice::from_ref(&wanted));
        let armored = format!(
            "-----BEGIN PGP PUBLIC KEY BLOCK-----\nVersion: x\n\n{}\n=abcd\n-----END PGP PUBLIC KEY BLOCK-----\n",
            STANDARD.encode(new_format)
        );
        assert_eq!(fingerprints(armored.as_bytes()), [wanted]);
        assert!(fingerprints(b"no key").is_empty() && fingerprints(b"").is_empty());
    }

    #[test]
    fn key_servers_use_https_except_for_hkp_with_a_port() {
        for (server, url) in [
            ("keys.example.com", "https://keys.example.com"),
            ("hkp://keys.example.com:80", "http://keys.example.com:80"),
            ("hkps://keys.example.com:443", "https://keys.example.com:443"),
            ("https://keys.example.com:8443/", "https://keys.example.com:8443"),
        ] {
            assert_eq!(key_server_url(server), url);
        }
    }
}
