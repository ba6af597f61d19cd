//! Password hashes for `/etc/shadow`: bcrypt, and SHA-crypt by Ulrich Drepper, <https://www.akkadia.org/drepper/SHA-crypt.txt>.

use base64::Engine as _;
use base64::engine::{GeneralPurpose, general_purpose::NO_PAD};
use blowfish::Blowfish;
use mesoform_value::text::to_bytes;
use ring::digest::{Algorithm, Context, SHA256, SHA512};

/// The base64 alphabet of `crypt`.
pub const DIGITS: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const SALT_LENGTH: usize = 16;
/// With this number of rounds, the hash omits the `rounds=` field.
const IMPLICIT_ROUNDS: u64 = 5_000;

/// The number of characters in a new salt for [`password_hash`].
pub fn salt_length(kind: &str) -> usize {
    if matches!(kind, "bcrypt" | "blowfish") { 22 } else { SALT_LENGTH }
}

/// Hashes a password. `kind` is `sha512`, `sha256` or `bcrypt`. `rounds` has the same default as in Ansible.
///
/// # Errors
/// The kind is not supported, or the salt has characters that a hash cannot contain.
pub fn password_hash(
    password: &str,
    kind: &str,
    salt: &str,
    rounds: Option<u64>,
) -> Result<String, String> {
    let (algorithm, id, default_rounds) = match kind {
        "sha512" | "sha512_crypt" => (&SHA512, 6, 656_000),
        "sha256" | "sha256_crypt" => (&SHA256, 5, 535_000),
        "bcrypt" | "blowfish" => return bcrypt(password, salt, rounds.unwrap_or(12).clamp(4, 31)),
        other => {
            return Err(format!("password_hash supports sha512, sha256 and bcrypt, not {other}"));
        }
    };
    if salt.len() > SALT_LENGTH || !salt.bytes().all(|byte| DIGITS.contains(&byte)) {
        return Err(format!("a salt has at most {SALT_LENGTH} characters of ./0-9A-Za-z"));
    }
    let rounds = rounds.unwrap_or(default_rounds).clamp(1_000, 999_999_999);
    let hash = encode(&digest(algorithm, &to_bytes(password), salt.as_bytes(), rounds));
    let rounds_field =
        if rounds == IMPLICIT_ROUNDS { String::new() } else { format!("rounds={rounds}$") };
    Ok(format!("${id}${rounds_field}{salt}${hash}"))
}

/// The key is expanded `2^cost` times (Provos and Mazières, "A Future-Adaptable Password Scheme").
fn bcrypt(password: &str, salt: &str, cost: u64) -> Result<String, String> {
    let config = NO_PAD.with_decode_allow_trailing_bits(true);
    let base64 = GeneralPurpose::new(&base64::alphabet::BCRYPT, config);
    let salt = base64.decode(salt).ok().filter(|salt| salt.len() == 16);
    let salt = salt.ok_or("a salt for bcrypt has 22 characters of ./0-9A-Za-z")?;
    let key: Vec<u8> = to_bytes(password).iter().copied().chain([0]).take(72).collect();
    let mut cipher = Blowfish::bc_init_state();
    cipher.salted_expand_key(&salt, &key);
    for _ in 0..1u64 << cost {
        cipher.bc_expand_key(&key);
        cipher.bc_expand_key(&salt);
    }
    let encrypted = |block: &[u8; 8]| {
        let block = u64::from_be_bytes(*block);
        let halves = [(block >> 32) as u32, block as u32];
        (0..64).fold(halves, |halves, _| cipher.bc_encrypt(halves)).map(u32::to_be_bytes).concat()
    };
    let blocks = b"OrpheanBeholderScryDoubt".as_chunks::<8>().0;
    let hash: Vec<u8> = blocks.iter().flat_map(encrypted).take(23).collect();
    Ok(format!("$2b${cost:02}${}{}", base64.encode(salt), base64.encode(hash)))
}

/// The encoded digest of a SHA-256 crypt hash, without the salt and number of rounds.
pub(crate) fn sha256_crypt_digest(password: &str, salt: &[u8], rounds: u64) -> String {
    encode(&digest(&SHA256, &to_bytes(password), salt, rounds))
}

fn digest(algorithm: &'static Algorithm, password: &[u8], salt: &[u8], rounds: u64) -> Vec<u8> {
    let hash = |parts: &[&[u8]]| {
        let mut context = Context::new(algorithm);
        parts.iter().for_each(|part| context.update(part));
        context.finish().as_ref().to_vec()
    };
    let stretched = |bytes: &[u8], length: usize| -> Vec<u8> {
        bytes.iter().copied().cycle().take(length).collect()
    };
    // The specification calls this digest B.
    let digest_b = hash(&[password, salt, password]);
    let digest_b_stretched = stretched(&digest_b, password.len());
    let mut parts: Vec<&[u8]> = vec![password, salt, &digest_b_stretched];
    let mut length = password.len();
    while length > 0 {
        parts.push(if length & 1 == 1 { &digest_b[..] } else { password });
        length >>= 1;
    }
    let mut last = hash(&parts);
    let password = stretched(&hash(&vec![password; password.len()]), password.len());
    let salt = stretched(&hash(&vec![salt; 16 + usize::from(last[0])]), salt.len());
    for round in 0..rounds {
        let is_odd = round % 2 == 1;
        let mut context = Context::new(algorithm);
        context.update(if is_odd { &password } else { &last });
        if round % 3 != 0 {
            context.update(&salt);
        }
        if round % 7 != 0 {
            context.update(&password);
        }
        context.update(if is_odd { &last } else { &password });
        last = context.finish().as_ref().to_vec();
    }
    last
}

/// Encodes a digest in the base64 of `crypt`. Each group of three bytes, which are a third of the
/// digest apart, is rotated and written as four digits.
fn encode(hash: &[u8]) -> String {
    let third = hash.len() / 3;
    let mut text = String::new();
    let mut group = |bytes: [u8; 3], digits: usize| {
        let mut number = bytes.iter().fold(0, |number, byte| (number << 8) | usize::from(*byte));
        for _ in 0..digits {
            text.push(char::from(DIGITS[number & 63]));
            number >>= 6;
        }
    };
    let is_sha512 = hash.len() == 64;
    for at in 0..third {
        let mut bytes = [hash[at], hash[at + third], hash[at + 2 * third]];
        // SHA-512 rotates to the left, SHA-256 to the right.
        if is_sha512 {
            bytes.rotate_left(at % 3)
        } else {
            bytes.rotate_right(at % 3)
        }
        group(bytes, 4);
    }
    match hash {
        [.., last] if is_sha512 => group([0, 0, *last], 2),
        [.., before, last] => group([0, *last, *before], 3),
        _ => {}
    }
    text
}

#[cfg(test)]
mod tests {
    use super::password_hash;

    /// The expected hash is from libxcrypt.
    #[test]
    fn bcrypt_hashes_match_those_of_crypt() {
        let hash = super::password_hash("U*U", "bcrypt", "CCCCCCCCCCCCCCCCCCCCC.", Some(5));
        assert_eq!(hash.unwrap(), "$2b$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW");
    }

    /// A number of rounds below 1000 is raised to 1000.
    #[test]
    fn hashes_match_the_test_vectors_of_the_specification() {
        for (password, kind, salt, rounds, wanted) in [
            (
                "Hello world!",
                "sha512",
                "saltstring",
                5000,
                "$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjl/O817G3uBnIFNjnQJuesI68u4OTLiBFdcbYEdFCoEOfaS35inz1",
            ),
            (
                "Hello world!",
                "sha512",
                "saltstringsaltst",
                10_000,
                "$6$rounds=10000$saltstringsaltst$OW1/O6BYHV6BcXZu8QVeXbDWra3Oeqh0sbHbbMCVNSnCM/UrjmM0Dp8vOuZeHBy/YTBmSK6H9qs/y3RnOaw5v.",
            ),
            (
                "the minimum number is still observed",
                "sha512",
                "roundstoolow",
                10,
                "$6$rounds=1000$roundstoolow$kUMsbe306n21p9R.FRkW3IGn.S9NPN0x50YhH1xhLsPuWGsUSklZt58jaTfF4ZEQpyUNGc0dqbpBYYBaHHrsX.",
            ),
            (
                "Hello world!",
                "sha256",
                "saltstring",
                5000,
                "$5$saltstring$5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5",
            ),
            (
                "a very much longer text to encrypt.  This one even stretches over morethan one line.",
                "sha256",
                "anotherlongsalts",
                1400,
                "$5$rounds=1400$anotherlongsalts$Rx.j8H.h8HjEDGomFU8bDkXm3XIUnzyxf12oP84Bnq1",
            ),
            (
                "the minimum number is still observed",
                "sha256",
                "roundstoolow",
                10,
                "$5$rounds=1000$roundstoolow$yfvwcWrQ8l/K0DAWyuPMDNHpIVlTQebY9l/gL972bIC",
            ),
        ] {
            assert_eq!(password_hash(password, kind, salt, Some(rounds)).unwrap(), wanted);
        }
    }

    /// The expected hashes were created by ansible-core with passlib.
    #[test]
    fn hashes_match_the_output_of_ansible() {
        let long =
            "sécret a much longer password than usual 0123456789012345678901234567890123456789";
        for (password, kind, salt, rounds, wanted) in [
            (
                "secret",
                "sha512",
                "saltsalt",
                5000,
                "$6$saltsalt$TVLlQcbpFVof5W3Yz4DTP6gRstiNuHwwTt6GLc1E5n0U0aDehy0S5knV8wiOQSpT0Y77vwPZN.Pq.H91p5hVO1",
            ),
            (
                "secret",
                "sha256",
                "saltsalt",
                5001,
                "$5$rounds=5001$saltsalt$E8RKNNg09MGFJ3uLheuCtO4yuAGjYA8XpMjDfo6zoE.",
            ),
            (
                long,
                "sha512",
                "s",
                1000,
                "$6$rounds=1000$s$GCgY8dTSPp5I5VdS9MkMN6Q4qIwCRqEpetFngwtI6dkAJZzvJI4z8Kz63PV4fllWI7Yp4HKoyFT3Xt46M8i3d.",
            ),
        ] {
            assert_eq!(password_hash(password, kind, salt, Some(rounds)).unwrap(), wanted);
        }
        assert!(password_hash("x", "sha1", "s", None).is_err());
        assert!(password_hash("x", "sha512", "a$b", None).is_err());
    }
}
