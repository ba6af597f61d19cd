use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, password_hash};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_crypt::{DIGITS, md5_crypt};
use mesoform_value::text::to_bytes;
use ring::rand::{SecureRandom as _, SystemRandom};
use std::path::Path;

/// Adds, updates or removes a user in the password file of an HTTP server.
pub struct Htpasswd;

impl Module for Htpasswd {
    fn names(&self) -> &'static [&'static str] {
        &["htpasswd"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const SCHEMES: &[&str] =
            &["apr_md5_crypt", "ldap_sha1", "plaintext", "sha256_crypt", "sha512_crypt"];
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("path").aliases(&["dest", "destfile"]).required(),
                Argument::text("name").aliases(&["username"]).required(),
                Argument::text("password"),
                Argument::text("hash_scheme")
                    .default("apr_md5_crypt")
                    .aliases(&["crypt_scheme"])
                    .one_of(SCHEMES),
                Argument::text("state").default("present").one_of(&["absent", "present"]),
                Argument::flag("create").default("yes"),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "present", &["password"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path = arguments.required_path("path")?;
        let (path_text, name) = (path.display().to_string(), arguments.value("name"));
        let is_present = arguments.value("state") == "present";
        if name.contains([':', '\n', '\r']) {
            return Err(ModuleError::new(format!(
                "the name {name:?} has a colon or a line break; remove it"
            )));
        }
        let old = system.read_text(&path)?;
        if old.is_none() && !is_present {
            return Ok(Outcome::new(false).with("msg", format!("{path_text} not present")));
        }
        if old.is_none() && !arguments.flag("create") {
            return Err(ModuleError::new(format!("Destination {path_text} does not exist")));
        }
        let text = old.as_deref().unwrap_or_default();
        let is_entry = |line: &&str| line.split_once(':').is_some_and(|(known, _)| known == name);
        let existing = text.lines().find(is_entry).and_then(|line| Some(line.split_once(':')?.1));
        let password = arguments.value("password");
        let has_password = is_present && existing.is_some_and(|hash| is_hash_of(hash, &password));
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        let message = match (is_present, existing) {
            (true, _) if has_password => format!("{name} already present"),
            (true, _) => {
                let line =
                    format!("{name}:{}", new_hash(&password, &arguments.value("hash_scheme"))?);
                match lines.iter_mut().find(|line| is_entry(&line.as_str())) {
                    Some(existing) => *existing = line,
                    None => lines.push(line),
                }
                match old.is_some() {
                    true => format!("Add/update {name}"),
                    false => format!("Created {path_text} and added {name}"),
                }
            }
            (false, Some(_)) => {
                lines.retain(|line| !is_entry(&line.as_str()));
                format!("Remove {name}")
            }
            (false, None) => format!("{name} not present"),
        };
        let is_unchanged = has_password || (!is_present && existing.is_none());
        let new = match is_unchanged {
            true => text.to_owned(),
            false => lines.iter().map(|line| format!("{line}\n")).collect(),
        };
        system.make_folders(path.parent().unwrap_or(Path::new("/")), &Attributes::default())?;
        // The outcome has no diff, which would show hashes of passwords.
        let write_result =
            system.write(&system.real_path(&path)?, &to_bytes(&new), &arguments.attributes()?)?;
        let message = match write_result.has_new_attributes {
            true => format!("{message} and ownership, perms or SE linux context changed"),
            false => message,
        };
        Ok(Outcome::new(write_result.changed).with("msg", message))
    }
}

fn new_hash(password: &str, scheme: &str) -> Result<String> {
    Ok(match scheme {
        "plaintext" => password.to_owned(),
        "ldap_sha1" => sha1_hash(password),
        "sha256_crypt" | "sha512_crypt" => {
            password_hash(password, scheme, &random_salt(16)?, None).map_err(ModuleError::new)?
        }
        _ => md5_crypt("apr1", &to_bytes(password), random_salt(8)?.as_bytes()),
    })
}

fn is_hash_of(hash: &str, password: &str) -> bool {
    let fields: Vec<&str> = hash.split('$').collect();
    match fields[..] {
        ["", "apr1", salt, _] => md5_crypt("apr1", &to_bytes(password), salt.as_bytes()) == hash,
        ["", kind @ ("5" | "6"), ref rest @ ..] => {
            let scheme = if kind == "5" { "sha256_crypt" } else { "sha512_crypt" };
            let (rounds, salt) = match rest {
                [rounds, salt, _] => (rounds.trim_start_matches("rounds=").parse().ok(), *salt),
                // 5000 rounds is the default of the SHA-crypt specification.
                [salt, _] => (Some(5000), *salt),
                _ => return false,
            };
            password_hash(password, scheme, salt, rounds).is_ok_and(|other| other == hash)
        }
        _ if hash.starts_with("{SHA}") => sha1_hash(password) == hash,
        _ => hash == password,
    }
}

fn sha1_hash(password: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA1_FOR_LEGACY_USE_ONLY, &to_bytes(password));
    format!("{{SHA}}{}", STANDARD.encode(digest))
}

fn random_salt(length: usize) -> Result<String> {
    let mut bytes = vec![0; length];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| ModuleError::new("the system's random number generator failed"))?;
    Ok(bytes.iter().map(|byte| char::from(DIGITS[usize::from(byte % 64)])).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected hashes come from Apache's documentation and from `openssl passwd`.
    #[test]
    fn passwords_match_their_hashes() {
        assert_eq!(
            md5_crypt("apr1", b"myPassword", b"r31....."),
            "$apr1$r31.....$HqJZimcKQFAMYayBlzkrA/"
        );
        for hash in ["{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=", "myPassword"] {
            assert!(is_hash_of(hash, "myPassword") && !is_hash_of(hash, "other"), "{hash}");
        }
        for scheme in ["apr_md5_crypt", "sha512_crypt"] {
            let hash = new_hash("x", scheme).unwrap();
            assert!(is_hash_of(&hash, "x") && !is_hash_of(&hash, "y"), "{hash}");
        }
    }
}
