//! Shared code of the modules for keys and certificates. Each task creates, changes or removes one file.

use super::openssl_keys::PrivateKey;
use crate::error::Result;
use crate::system::{Attributes, FileKind, WriteResult};
use crate::{Argument, Arguments, ModuleError, Outcome, System};
use mesoform_value::text::{from_bytes, to_bytes};
use std::path::Path;

/// Arguments of all modules for keys and certificates.
pub const KEY_FILE_ARGUMENTS: &[Argument] = &[
    Argument::path("path").required(),
    Argument::text("state").default("present").one_of(&["absent", "present"]),
    Argument::flag("force"),
    Argument::flag("backup"),
    Argument::flag("return_content"),
    CRYPTO_BACKEND,
];

/// This argument is ignored: the modules always use the program `openssl`.
pub const CRYPTO_BACKEND: Argument = Argument::text("select_crypto_backend").one_of(&[
    "auto",
    "cryptography",
    "openssl",
    "pyopenssl",
]);

/// The values of the argument `regenerate` of private keys.
pub const REGENERATE: &[&str] =
    &["always", "fail", "full_idempotence", "never", "partial_idempotence"];

/// The policy for regenerating an existing private key.
pub struct Regenerate(String);

impl Regenerate {
    /// From the arguments `regenerate` and `force`.
    pub fn new(arguments: &Arguments) -> Self {
        Self(match arguments.flag("force") {
            true => "always".to_owned(),
            false => arguments.value("regenerate"),
        })
    }

    pub fn is_always(&self) -> bool {
        self.0 == "always"
    }

    /// Whether to replace an existing key that does not match the task's arguments. With
    /// `regenerate: fail`, returns an error that contains `message`.
    pub fn replaces_different(&self, message: &str) -> Result<bool> {
        match self.0.as_str() {
            "never" => Ok(false),
            "fail" => {
                Err(refusal(message, "'partial_idempotence', 'full_idempotence' or 'always'"))
            }
            _ => Ok(true),
        }
    }

    /// Fails unless the policy allows replacing an unreadable key.
    pub fn check_replaces_unreadable(&self, message: &str) -> Result<()> {
        match self.0.as_str() {
            "always" | "full_idempotence" => Ok(()),
            _ => Err(refusal(message, "'full_idempotence' or 'always'")),
        }
    }
}

fn refusal(message: &str, allowed_values: &str) -> ModuleError {
    ModuleError::new(format!(
        "{message} Will not proceed. To force regeneration, set 'regenerate' to {allowed_values}, or 'force' to true."
    ))
}

/// Writes `new` to the file in the argument `path`. If `new` is `None`, only sets the attributes.
/// With `return_content`, the result has the content in the field `name`.
pub fn update_key_file(
    name: &str,
    new: Option<Vec<u8>>,
    attributes: &Attributes,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let path = arguments.required_path("path")?;
    let write_result = match &new {
        Some(content) => {
            let backup = arguments.flag("backup");
            system.write_with_backup(&path, content, attributes, backup)?
        }
        None => WriteResult {
            changed: system.set_attributes(&path, attributes)?,
            ..WriteResult::default()
        },
    };
    let mut outcome = Outcome::new(new.is_some() || write_result.changed)
        .with("filename", path.display().to_string())
        .with_diff(write_result.diff);
    if let Some(backup) = write_result.backup {
        outcome = outcome.with("backup_file", backup.display().to_string());
    }
    if arguments.flag("return_content") {
        let content = system.read(&path)?.unwrap_or_default();
        outcome = outcome.with(name, from_bytes(&content).into_owned());
    }
    Ok(outcome)
}

/// Removes the file in the argument `path`.
pub fn remove_key_file(arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    let path = arguments.required_path("path")?;
    let backup = match arguments.flag("backup") {
        true => system.back_up(&path)?,
        false => None,
    };
    let changed = remove_file(&path, system)?;
    let outcome = Outcome::new(changed).with("filename", path.display().to_string());
    Ok(match backup {
        Some(backup) => outcome.with("backup_file", backup.display().to_string()),
        None => outcome,
    })
}

/// Removes a file, and fails for a folder. Returns whether the file existed.
pub fn remove_file(path: &Path, system: &mut System) -> Result<bool> {
    match system.lstat(path)? {
        None => Ok(false),
        Some(file) if file.kind == FileKind::Folder => {
            Err(ModuleError::new(format!("{} is a directory", path.display())))
        }
        Some(_) => system.remove(path).map(|()| true),
    }
}

/// The value of the argument `{name}_content`, or the content of the file that the argument
/// `{name}_path` names. `None` if the task sets neither.
/// `description` names the content in error messages.
pub fn input(
    name: &str,
    description: &str,
    arguments: &Arguments,
    system: &System,
) -> Result<Option<Vec<u8>>> {
    if let Some(content) = arguments.text(&format!("{name}_content")) {
        return Ok(Some(to_bytes(&content).into_owned()));
    }
    let Some(path) = arguments.path(&format!("{name}_path")) else { return Ok(None) };
    let content = system.read(&path)?;
    let missing =
        || ModuleError::new(format!("The {description} file {} does not exist", path.display()));
    content.map(Some).ok_or_else(missing)
}

/// The private key in `{name}_content` or `{name}_path`, with the passphrase `{name}_passphrase`.
pub fn input_key(
    name: &str,
    description: &str,
    arguments: &Arguments,
    system: &System,
) -> Result<PrivateKey> {
    let pem = input(name, description, arguments, system)?;
    let pem = pem.ok_or_else(|| ModuleError::Missing { names: format!("{name}_path") })?;
    let passphrase = arguments.text(&format!("{name}_passphrase"));
    let invalid =
        || ModuleError::new(format!("The {description} is invalid, or has another passphrase"));
    PrivateKey::read(pem, passphrase, system)?.ok_or_else(invalid)
}
