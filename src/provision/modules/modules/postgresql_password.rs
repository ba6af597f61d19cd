//! Passwords as PostgreSQL stores them: `md5` with a hash, or `SCRAM-SHA-256$rounds:salt$StoredKey:ServerKey`.

use crate::error::Result;
use crate::{ModuleError, md5_hex};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{hmac, pbkdf2};
use std::num::NonZeroU32;

const SCRAM: &str = "SCRAM-SHA-256$";
/// PostgreSQL's default number of SCRAM iterations.
const ROUNDS: u32 = 4096;

/// Whether the role's `stored` hash matches `password`, which may itself be a hash.
/// `method` is the server's setting `password_encryption`. If it is `scram-sha-256`, a plain
/// password never matches a stored MD5 hash, so that the caller replaces that hash.
pub fn is_stored(password: &str, stored: &str, role: &str, method: &str) -> bool {
    let is_scram = || {
        let (rounds, rest) = stored.strip_prefix(SCRAM)?.split_once(':')?;
        let salt = STANDARD.decode(rest.split('$').next()?).ok()?;
        Some(scram_hash(password, &salt, rounds.parse().ok()?) == stored)
    };
    stored == password
        || is_scram() == Some(true)
        || (method != "scram-sha-256" && stored == md5_hash(password, role))
}

/// Hashes a password, so that it does not appear in the server's log. Returns the password
/// unchanged if it is already a hash, or if SCRAM may have to normalize it.
pub fn hashed(password: &str, role: &str, method: &str) -> Result<String> {
    let is_md5 = password.starts_with("md5") && password.len() == 35;
    if is_md5 || password.starts_with(SCRAM) {
        return Ok(password.to_owned());
    }
    if method != "scram-sha-256" {
        return Ok(md5_hash(password, role));
    }
    // SCRAM hashes the normalized password, which only the server can compute.
    if !password.chars().all(is_normalized) {
        return Ok(password.to_owned());
    }
    let mut salt = [0; 16];
    let filled = SystemRandom::new().fill(&mut salt);
    filled.map_err(|_| ModuleError::new("the system's random number generator failed"))?;
    Ok(scram_hash(password, &salt, ROUNDS))
}

/// Whether SASLprep (RFC 4013) is known to keep this character. None of these ranges has a combining mark, or a
/// character that SASLprep maps or that NFKC changes.
fn is_normalized(character: char) -> bool {
    let is_sign = matches!(character, '\u{a1}'..='\u{a7}' | '€');
    let is_latin =
        matches!(character, '\u{c0}'..='\u{131}' | '\u{141}'..='\u{148}' | '\u{14a}'..='\u{17e}');
    let is_cyrillic = matches!(character, '\u{400}'..='\u{45f}');
    character.is_ascii() || is_sign || is_latin || is_cyrillic
}

fn md5_hash(password: &str, role: &str) -> String {
    format!("md5{}", md5_hex(format!("{password}{role}").as_bytes()))
}

/// The SCRAM-SHA-256 hash of a password, in the format of RFC 5803.
fn scram_hash(password: &str, salt: &[u8], rounds: u32) -> String {
    let (mut salted, password) = ([0; 32], password.as_bytes());
    let count = NonZeroU32::new(rounds).unwrap_or(NonZeroU32::MIN);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, count, salt, password, &mut salted);
    let key = hmac::Key::new(hmac::HMAC_SHA256, &salted);
    let stored_key = digest(&SHA256, hmac::sign(&key, b"Client Key").as_ref());
    let server_key = hmac::sign(&key, b"Server Key");
    let [salt, stored_key, server_key] =
        [salt, stored_key.as_ref(), server_key.as_ref()].map(|bytes| STANDARD.encode(bytes));
    format!("{SCRAM}{rounds}:{salt}${stored_key}:{server_key}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hashes are from `pg_authid` of PostgreSQL 15.
    #[test]
    fn passwords_match_their_hashes() {
        let scram = "SCRAM-SHA-256$4096:N82Mx5UfROoai4oVY7PbFQ==$RxwUQRMa3mKjERiaBb59O8OIdMvRsXR4Dcnuxxo56S4=:\
                     tiO3V/hXxjeCoGnAQhLiMIa93Ts1FmOnAP40e8VKBQc=";
        let md5 = "md54489eed4ef8fbc7dd325ec0f630f2af1";
        for method in ["scram-sha-256", "md5"] {
            assert!(is_stored("secret", scram, "u1", method));
            assert!(!is_stored("other", scram, "u1", method));
            assert!(is_stored(md5, md5, "u2", method));
            assert_eq!(is_stored("secret", md5, "u2", method), method == "md5");
            let hash = hashed("secret", "u3", method).unwrap();
            assert!(hash != "secret" && is_stored("secret", &hash, "u3", method), "{hash}");
        }
        assert_eq!(hashed("secret", "u2", "md5").unwrap(), md5);
    }

    #[test]
    fn non_ascii_passwords_are_hashed_unless_scram_may_normalize_them() {
        for method in ["scram-sha-256", "md5"] {
            let hash = hashed("Grüße§€", "u1", method).unwrap();
            assert!(hash.is_ascii() && is_stored("Grüße§€", &hash, "u1", method), "{hash}");
        }
        // SASLprep replaces a no-break space with a space.
        let password = "a\u{a0}b";
        assert_eq!(hashed(password, "u1", "scram-sha-256").unwrap(), password);
        assert!(hashed(password, "u1", "md5").unwrap().starts_with("md5"));
    }
}
