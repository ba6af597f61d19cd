//! New password hashes, with the names and defaults of Ansible.

use mesoform_crypt::{DIGITS, IMPLICIT_ROUNDS, bcrypt, sha256_crypt, sha512_crypt};
use mesoform_value::text::to_bytes;

const SALT_LENGTH: usize = 16;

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
    let password = to_bytes(password);
    let (id, default_rounds) = match kind {
        "sha512" | "sha512_crypt" => (6, 656_000),
        "sha256" | "sha256_crypt" => (5, 535_000),
        "bcrypt" | "blowfish" => {
            let hash = bcrypt(&password, salt, rounds.unwrap_or(12).clamp(4, 31));
            return hash.ok_or_else(|| "a salt for bcrypt has 22 characters of ./0-9A-Za-z".into());
        }
        other => {
            return Err(format!("password_hash supports sha512, sha256 and bcrypt, not {other}"));
        }
    };
    if salt.len() > SALT_LENGTH || !salt.bytes().all(|byte| DIGITS.contains(&byte)) {
        return Err(format!("a salt has at most {SALT_LENGTH} characters of ./0-9A-Za-z"));
    }
    let rounds = rounds.unwrap_or(default_rounds).clamp(1_000, 999_999_999);
    let digest = if id == 6 { sha512_crypt } else { sha256_crypt };
    let hash = digest(&password, salt.as_bytes(), rounds);
    let rounds_field =
        if rounds == IMPLICIT_ROUNDS { String::new() } else { format!("rounds={rounds}$") };
    Ok(format!("${id}${rounds_field}{salt}${hash}"))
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
