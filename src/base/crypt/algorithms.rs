//! bcrypt, MD5-crypt, and SHA-crypt by Ulrich Drepper, <https://www.akkadia.org/drepper/SHA-crypt.txt>.

use base64::Engine as _;
use base64::engine::{GeneralPurpose, general_purpose::NO_PAD};
use blowfish::Blowfish;
use ring::digest::{Algorithm, Context, SHA256, SHA512};

/// The base64 alphabet of `crypt`.
pub const DIGITS: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// With this number of rounds, a hash of SHA-crypt omits the field `rounds=`.
pub const IMPLICIT_ROUNDS: u64 = 5_000;

/// The key is expanded `2^cost` times (Provos and Mazières, "A Future-Adaptable Password Scheme").
/// `None` if the salt is not 22 characters of [`DIGITS`].
pub fn bcrypt(password: &[u8], salt: &str, cost: u64) -> Option<String> {
    let config = NO_PAD.with_decode_allow_trailing_bits(true);
    let base64 = GeneralPurpose::new(&base64::alphabet::BCRYPT, config);
    let salt = base64.decode(salt).ok().filter(|salt| salt.len() == 16)?;
    let key: Vec<u8> = password.iter().copied().chain([0]).take(72).collect();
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
    Some(format!("$2b${cost:02}${}{}", base64.encode(salt), base64.encode(hash)))
}

/// The encoded digest of a hash `$5$`, without the salt and the number of rounds.
pub fn sha256_crypt(password: &[u8], salt: &[u8], rounds: u64) -> String {
    encode(&digest(&SHA256, password, salt, rounds))
}

/// The same for `$6$`.
pub fn sha512_crypt(password: &[u8], salt: &[u8], rounds: u64) -> String {
    encode(&digest(&SHA512, password, salt, rounds))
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

/// The MD5-based `crypt` by Poul-Henning Kamp. `id` is `1`, or `apr1` for Apache's variant.
pub fn md5_crypt(id: &str, password: &[u8], salt: &[u8]) -> String {
    let inner = md5::compute([password, salt, password].concat()).0;
    let mut text = [password, b"$", id.as_bytes(), b"$", salt].concat();
    text.extend(inner.iter().cycle().take(password.len()));
    let mut length = password.len();
    while length > 0 {
        text.push(if length & 1 == 1 { 0 } else { password[0] });
        length >>= 1;
    }
    let mut hash = md5::compute(text).0;
    for round in 0..1000 {
        let is_odd = round % 2 == 1;
        let mut text = if is_odd { password.to_vec() } else { hash.to_vec() };
        if round % 3 != 0 {
            text.extend(salt);
        }
        if round % 7 != 0 {
            text.extend(password);
        }
        text.extend(if is_odd { &hash[..] } else { password });
        hash = md5::compute(text).0;
    }
    let mut encoded = String::new();
    let mut encode = |value: usize, digits: u32| {
        for digit in 0..digits {
            encoded.push(char::from(DIGITS[(value >> (6 * digit)) & 63]));
        }
    };
    // The order in which `crypt` encodes the bytes, as groups of three.
    for [a, b, c] in [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5]] {
        let byte = |at: usize| usize::from(hash[at]);
        encode((byte(a) << 16) | (byte(b) << 8) | byte(c), 4);
    }
    encode(usize::from(hash[11]), 2);
    format!("${id}${}${encoded}", String::from_utf8_lossy(salt))
}
