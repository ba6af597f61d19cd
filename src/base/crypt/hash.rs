use crate::{DIGITS, IMPLICIT_ROUNDS, bcrypt, md5_crypt, sha256_crypt, sha512_crypt};
use std::fmt;
use subtle::ConstantTimeEq as _;

/// With these limits, a check takes about a second at most.
const MAX_COST: u64 = 14;
const MAX_ROUNDS: u64 = 1_000_000;
/// The time of SHA-crypt grows with the length of the password.
const MAX_PASSWORD_BYTES: usize = 256;

/// A hash against which the passwords of untrusted clients can be checked.
#[derive(Clone, PartialEq, Eq)]
pub struct Hash {
    algorithm: Algorithm,
    salt: String,
    digest: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Algorithm {
    Md5 { id: &'static str },
    Sha256 { rounds: u64 },
    Sha512 { rounds: u64 },
    Bcrypt { cost: u64 },
}

impl Hash {
    /// `None` if the text is damaged, has another algorithm, or would take too long to check.
    pub fn parse(text: &str) -> Option<Self> {
        let sha = |id, rounds| match id {
            "5" => (Algorithm::Sha256 { rounds }, 43),
            _ => (Algorithm::Sha512 { rounds }, 86),
        };
        let ((algorithm, length), salt, digest) = match text.split('$').collect::<Vec<_>>()[..] {
            ["", "1", salt, digest] => ((Algorithm::Md5 { id: "1" }, 22), salt, digest),
            ["", "apr1", salt, digest] => ((Algorithm::Md5 { id: "apr1" }, 22), salt, digest),
            ["", id @ ("5" | "6"), salt, digest] => (sha(id, IMPLICIT_ROUNDS), salt, digest),
            ["", id @ ("5" | "6"), rounds, salt, digest] => {
                let rounds = rounds.strip_prefix("rounds=")?.parse().ok();
                (sha(id, rounds.filter(|it| (1000..=MAX_ROUNDS).contains(it))?), salt, digest)
            }
            ["", "2a" | "2b" | "2y", cost, rest] => {
                let cost = cost.parse().ok().filter(|it| (4..=MAX_COST).contains(it))?;
                let (salt, digest) = rest.split_at_checked(22)?;
                ((Algorithm::Bcrypt { cost }, 31), salt, digest)
            }
            _ => return None,
        };
        let is_valid = digest.len() == length
            && salt.len() <= 22
            && digest.bytes().all(|byte| DIGITS.contains(&byte));
        is_valid.then(|| Self { algorithm, salt: salt.to_owned(), digest: digest.to_owned() })
    }

    /// Takes long, by design.
    pub fn matches(&self, password: &[u8]) -> bool {
        if password.len() > MAX_PASSWORD_BYTES {
            return false;
        }
        let salt = self.salt.as_bytes();
        let hash = match self.algorithm {
            Algorithm::Md5 { id } => md5_crypt(id, password, salt),
            Algorithm::Sha256 { rounds } => sha256_crypt(password, salt, rounds),
            Algorithm::Sha512 { rounds } => sha512_crypt(password, salt, rounds),
            Algorithm::Bcrypt { cost } => bcrypt(password, &self.salt, cost).unwrap_or_default(),
        };
        let digest = &hash.as_bytes()[hash.len().saturating_sub(self.digest.len())..];
        digest.ct_eq(self.digest.as_bytes()).into()
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.algorithm.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// The hashes are from `openssl passwd` and libxcrypt.
    #[test]
    fn only_the_right_password_matches() {
        for text in [
            "$1$saltsalt$9xy1btjgzLYfb7hivXtC//",
            "$apr1$saltsalt$LrttParrLPdxvgutaSXWJ0",
            "$5$saltsalt$0IyaXrmV7.sGNS6tirgqHLqX/G.FBvgkYA.lpPdS5sA",
            "$6$saltsalt$TVLlQcbpFVof5W3Yz4DTP6gRstiNuHwwTt6GLc1E5n0U0aDehy0S5knV8wiOQSpT0Y77vwPZN.Pq.H91p5hVO1",
            "$5$rounds=1200$salt$HAJeL1m.ufYapWc5fs6FV2xXehvVAJkqiT2S1TW/3pA",
            "$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a",
        ] {
            let hash = Hash::parse(text).unwrap();
            assert!(hash.matches(b"secret") && !hash.matches(b"Secret"), "{text}");
            assert!(Hash::parse(&text[..text.len() - 1]).is_none(), "{text}");
        }
    }

    #[test]
    fn plain_and_expensive_hashes_are_refused() {
        let digest = "a".repeat(43);
        for text in [
            "secret",
            &format!("$5$rounds=9999999$s${digest}"),
            &format!("$2y$31${digest}0123456789"),
        ] {
            assert!(Hash::parse(text).is_none(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn no_text_causes_a_panic(text in r"\$(1|apr1|2y\$04)\$(\PC{0,22}\$?)?[./a-z]{0,53}") {
            prop_assert!(Hash::parse(&text).is_none_or(|hash| !hash.matches(b"secret")));
        }
    }
}
