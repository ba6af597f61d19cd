use super::key_files::{REGENERATE, Regenerate, remove_file};
use super::openssl_keys::write_for_program;
use super::user_files::with_passphrase;
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::{Attributes, Mode, WriteResult, private_folder};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Output, System};
use mesoform_value::text::{from_bytes, to_bytes};
use std::fs;
use std::path::{Path, PathBuf};

/// Generates or removes an SSH private key and its public key file.
pub struct OpensshKeypair;

impl Module for OpensshKeypair {
    fn names(&self) -> &'static [&'static str] {
        &["openssh_keypair"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("path").required(),
                Argument::text("state").default("present").one_of(&["absent", "present"]),
                Argument::text("type").default("rsa").one_of(&["dsa", "ecdsa", "ed25519", "rsa"]),
                Argument::integer("size"),
                Argument::text("comment"),
                Argument::text("passphrase"),
                Argument::flag("force"),
                Argument::text("regenerate").default("partial_idempotence").one_of(REGENERATE),
                // Ignored: `ssh-keygen` always creates the keys, in its default format.
                Argument::text("backend").one_of(&["auto", "cryptography", "opensshbin"]),
                Argument::text("private_key_format").one_of(&["auto", "ssh"]),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path = arguments.required_path("path")?;
        let public_path = PathBuf::from(format!("{}.pub", path.display()));
        let kind = arguments.value("type");
        let size = size(&kind, arguments.integer("size"))?;
        let outcome = if arguments.value("state") == "absent" {
            let removed = [remove_file(&path, system)?, remove_file(&public_path, system)?];
            Outcome::new(removed.contains(&true))
        } else {
            let (public_key, is_new) = save_private_key(&path, &kind, size, arguments, system)?;
            let outcome = save_public_key(&public_path, &public_key, arguments, system)?;
            let fingerprint = KeyDescription::new(&public_key, system)?.fingerprint;
            Outcome { changed: outcome.changed || is_new, ..outcome }
                .with("fingerprint", fingerprint)
        };
        let filename = path.display().to_string();
        Ok(outcome.with("filename", filename).with("type", kind).with("size", size))
    }
}

/// Validates the key size in bits, or returns the default for the key type.
fn size(kind: &str, requested_size: Option<i64>) -> Result<i64> {
    let (default_size, allowed) = match kind {
        "rsa" => (4096, "at least 1024"),
        "dsa" => (1024, "1024"),
        "ecdsa" => (256, "256, 384 or 521"),
        // Ed25519 keys have a fixed size, so the argument is ignored.
        _ => return Ok(256),
    };
    let size = requested_size.unwrap_or(default_size);
    let is_allowed = match kind {
        "rsa" => size >= 1024,
        "dsa" => size == 1024,
        _ => [256, 384, 521].contains(&size),
    };
    let message = || ModuleError::new(format!("The size of {kind} keys must be {allowed} bits"));
    is_allowed.then_some(size).ok_or_else(message)
}

/// Creates a private key, unless the file already holds a key of the right type and size. Returns
/// the public key, and whether the file has changed.
fn save_private_key(
    path: &Path,
    kind: &str,
    size: i64,
    arguments: &Arguments,
    system: &mut System,
) -> Result<(String, bool)> {
    let regenerate = Regenerate::new(arguments);
    let passphrase = arguments.text("passphrase").filter(|text| !text.is_empty());
    let attributes = arguments.attributes()?;
    if let Some(found) = system.read(path)?.filter(|_| !regenerate.is_always()) {
        match read_public_key(&found, passphrase.as_deref(), system)? {
            None => regenerate.check_replaces_unreadable(
                "Unable to read the key. The key is protected with a passphrase or broken.",
            )?,
            Some(key) => {
                let found = KeyDescription::new(&key, system)?;
                let is_match = found.kind == kind && found.size == size;
                if is_match || !regenerate.replaces_different("Key has wrong type and/or size.")? {
                    return Ok((key, system.set_attributes(path, &attributes)?));
                }
            }
        }
    }
    let comment = arguments.value("comment");
    let (private_key, public_key) = generate(kind, size, &comment, passphrase.as_deref(), system)?;
    let mode = attributes.mode.clone().or(Some(Mode::Exact(0o600)));
    system.write(path, &private_key, &Attributes { mode, ..attributes })?;
    Ok((public_key, true))
}

/// Writes a public key, unless the file already holds that key. The comment of that key is kept if
/// the task sets no comment.
fn save_public_key(
    path: &Path,
    public_key: &str,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let (key, _) = split_comment(public_key);
    let found = system.read(path)?.unwrap_or_default();
    let found = from_bytes(&found).into_owned();
    let (found_key, found_comment) = split_comment(&found);
    let wanted = arguments.text("comment");
    let attributes = arguments.attributes()?;
    let has_comment = wanted.as_deref().is_none_or(|wanted| wanted == found_comment);
    let (comment, write_result) = if found_key == key && has_comment {
        let changed = system.set_attributes(path, &attributes)?;
        (found_comment.to_owned(), WriteResult { changed, ..WriteResult::default() })
    } else {
        let comment = wanted.unwrap_or_default();
        let line = format!("{}\n", format!("{key} {comment}").trim_end());
        (comment, system.write(path, &to_bytes(&line), &attributes)?)
    };
    let outcome = Outcome::new(write_result.changed).with_diff(write_result.diff);
    Ok(outcome.with("public_key", key).with("comment", comment))
}

/// Splits `ssh-rsa AAAA comment` into the key with its type, and the comment.
fn split_comment(line: &str) -> (&str, &str) {
    let line = line.trim();
    let second = line.match_indices(' ').nth(1).map_or(line.len(), |(position, _)| position);
    let (key, comment) = line.split_at(second);
    (key, comment.trim_start())
}

/// The output of `ssh-keygen -l` for a public key.
struct KeyDescription {
    /// The key size in bits.
    size: i64,
    fingerprint: String,
    kind: String,
}

impl KeyDescription {
    fn new(public_key: &str, system: &System) -> Result<Self> {
        let folder = private_folder()?;
        let file = write_for_program(&folder, "key.pub", public_key.as_bytes())?;
        let output =
            run_successfully(&Command::new("ssh-keygen").args(["-l", "-f", &file]), system)?.text();
        // The output looks like `256 SHA256:... comment (ED25519)`.
        let words: Vec<&str> = output.split_whitespace().collect();
        let kind = words.last().map(|kind| kind.trim_matches(['(', ')']).to_lowercase());
        Ok(Self {
            size: words.first().and_then(|size| size.parse().ok()).unwrap_or_default(),
            fingerprint: words.get(1).copied().unwrap_or_default().to_owned(),
            kind: kind.unwrap_or_default(),
        })
    }
}

/// Derives the public key of a private key. `None` if the private key is broken, or if `passphrase`
/// is not its passphrase.
fn read_public_key(
    private_key: &[u8],
    passphrase: Option<&str>,
    system: &System,
) -> Result<Option<String>> {
    let folder = private_folder()?;
    let file = write_for_program(&folder, "key", private_key)?;
    let command = Command::new("ssh-keygen").args(["-y", "-f", &file]);
    let without_passphrase = query(&command.clone().args(["-P", ""]), system)?;
    let output = match (passphrase, without_passphrase.is_success()) {
        (None, _) => without_passphrase,
        // The task has a passphrase, and the key has none.
        (Some(_), true) => return Ok(None),
        (Some(passphrase), false) => {
            query(&with_passphrase(command, passphrase, folder.path(), system)?, system)?
        }
    };
    Ok(output.is_success().then(|| output.text().trim().to_owned()))
}

/// Creates a private and a public key.
fn generate(
    kind: &str,
    size: i64,
    comment: &str,
    passphrase: Option<&str>,
    system: &System,
) -> Result<(Vec<u8>, String)> {
    let folder = private_folder()?;
    let file = folder.path().join("key").display().to_string();
    let command = Command::new("ssh-keygen")
        .args(["-q", "-t", kind, "-b", &size.to_string()])
        .args(["-C", comment, "-f", &file]);
    let command = match passphrase {
        Some(passphrase) => with_passphrase(command, passphrase, folder.path(), system)?,
        None => command.args(["-N", ""]),
    };
    run_successfully(&command, system)?;
    let read = |path: String| fs::read(&path).map_err(ModuleError::io("cannot read", &path));
    let public_key = read(format!("{file}.pub"))?;
    Ok((read(file)?, from_bytes(&public_key).trim().to_owned()))
}

fn query(command: &Command, system: &System) -> Result<Output> {
    system.query(command).map_err(|error| error.with_package("openssh-client"))
}

/// As [`query`], but the program must succeed.
fn run_successfully(command: &Command, system: &System) -> Result<Output> {
    let output = query(command, system)?;
    if output.is_success() {
        return Ok(output);
    }
    let cause = format!("{}{}", output.error_text(), output.text());
    let error = ModuleError::new(command.failure(&cause, &output));
    Err(error.with("cmd", command.line()).with("rc", output.code))
}
