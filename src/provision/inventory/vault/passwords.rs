use super::{Vault, VaultKey, is_encrypted};
use crate::user_path::resolved;
use std::collections::HashMap;
use std::fmt;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// Asks the operator for a password. Returns `None` without a terminal.
pub type Ask = fn(&str) -> Option<String>;

type Plaintext = Vec<u8>;

/// The passwords of Ansible Vault. Each one is read, or asked for, when an encrypted text first needs it.
#[derive(Clone, Default)]
pub struct VaultPasswords {
    passwords: Vec<Arc<Password>>,
    ask: Option<Ask>,
    /// Cache of decrypted values, keyed by ciphertext. `None` means that no password decrypts the value.
    values: Arc<Mutex<HashMap<String, Option<Plaintext>>>>,
}

struct Password {
    source: Source,
    /// The password, or why it cannot be read. Set at the first use.
    value: OnceLock<Result<String, String>>,
}

enum Source {
    /// A file with a password, or a program that prints one, as `PATH` or `LABEL@PATH`.
    File(PathBuf),
    /// `prompt` or `LABEL@prompt`. `question` is the text of the prompt.
    Prompt { id: String, question: String },
    /// A password that the operator entered before the inventory was read.
    Typed,
}

/// The identity that Ansible uses for `--ask-vault-pass`.
pub const ASK_VAULT_PASS: &str = "prompt_ask_vault_pass";

/// Whether an identity such as `LABEL@prompt` means that the operator is asked.
pub(crate) fn is_prompt(id: &str) -> bool {
    let (_, source) = id.split_once('@').unwrap_or(("", id));
    matches!(source, "prompt" | ASK_VAULT_PASS)
}

impl VaultPasswords {
    /// `ids` are identities as in Ansible's `--vault-id`: `PATH`, `LABEL@PATH` or `LABEL@prompt`. `typed`
    /// are passwords that the operator has entered.
    pub fn new(ids: Vec<PathBuf>, typed: Vec<String>) -> Self {
        let password = |source, value| Arc::new(Password { source, value });
        let by_id = ids.into_iter().map(|id| password(Source::of(id), OnceLock::new()));
        let typed = typed
            .into_iter()
            .map(|text| password(Source::Typed, OnceLock::from(Ok(text.trim_ascii().to_owned()))));
        Self { passwords: by_id.chain(typed).collect(), ..Self::default() }
    }

    /// The passwords for Ansible's own code. Each is read when the iterator reaches it. `None`: it cannot be read.
    pub fn passwords(&self) -> impl ExactSizeIterator<Item = Option<String>> {
        self.passwords.iter().enumerate().map(|(number, password)| {
            password.value.get_or_init(|| self.read(number, &password.source)).clone().ok()
        })
    }

    /// Sets the function that prompts for the password of an identity such as `LABEL@prompt`.
    #[must_use]
    pub fn with_prompt(self, ask: Ask) -> Self {
        Self { ask: Some(ask), ..self }
    }

    /// Decrypts a vault. Passwords that cannot be read only matter if no other password works.
    ///
    /// # Errors
    /// No password decrypts it.
    pub fn decrypt(&self, text: &str) -> Result<String, String> {
        self.decrypt_bytes(text).and_then(utf8)
    }

    /// Same as [`Self::decrypt`] for content that need not be text.
    ///
    /// # Errors
    /// No password decrypts it.
    pub fn decrypt_bytes(&self, text: &str) -> Result<Plaintext, String> {
        self.open(text).map(|(plaintext, _)| plaintext)
    }

    /// Same as [`Self::decrypt_bytes`]. Also returns the key that encrypts with the vault's password and label.
    ///
    /// # Errors
    /// No password decrypts it.
    pub fn open(&self, text: &str) -> Result<(Plaintext, VaultKey), String> {
        self.decrypt_with(self.passwords.len(), text)
    }

    /// The password with this label, or else the only password.
    ///
    /// # Errors
    /// There is no such password, or it cannot be read.
    pub fn key(&self, label: Option<&str>) -> Result<VaultKey, String> {
        let labels = self.passwords.iter().map(|it| it.source.label().unwrap_or("default"));
        let labels: Vec<&str> = labels.collect();
        let known = labels.join(", ");
        let number = match label {
            Some(label) => labels.iter().position(|it| *it == label).ok_or_else(|| {
                format!("no password has the vault id {label}; the ids are: {known}")
            })?,
            None if labels.len() == 1 => 0,
            None => {
                return Err(format!(
                    "there are passwords with the vault ids {known}; choose one with --encrypt-vault-id"
                ));
            }
        };
        let Password { source, value } = &*self.passwords[number];
        let password = value.get_or_init(|| self.read(number, source)).clone()?;
        Ok(VaultKey { label: source.label().map(str::to_owned), password })
    }

    /// Same as [`Self::decrypt`] for the value of a variable. An inventory is read and merged several times, and each
    /// decryption takes milliseconds, so the result is cached.
    pub fn decrypt_value(&self, text: &str) -> Option<Plaintext> {
        let values = || self.values.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = values().get(text).cloned();
        cached.unwrap_or_else(|| {
            let plaintext = self.decrypt_bytes(text).ok();
            values().insert(text.to_owned(), plaintext.clone());
            plaintext
        })
    }

    /// Tries the first `count` passwords. Like Ansible, starts with the passwords whose label
    /// matches the vault's label. Of the others, passwords that need a prompt come last.
    fn decrypt_with(&self, count: usize, text: &str) -> Result<(Plaintext, VaultKey), String> {
        let vault = Vault::parse(text)?;
        let rank = |password: &Password| match &password.source {
            source if vault.label.is_some() && source.label() == vault.label => 0,
            Source::File(_) | Source::Typed => 1,
            Source::Prompt { .. } => 2,
        };
        let mut order: Vec<(usize, &Arc<Password>)> =
            self.passwords.iter().take(count).enumerate().collect();
        order.sort_by_key(|(_, password)| rank(password));
        let mut failures: Vec<&str> = Vec::new();
        for (number, password) in order {
            match password.value.get_or_init(|| self.read(number, &password.source)) {
                Ok(password) => {
                    if let Some(plaintext) = vault.decrypt(password) {
                        let (label, password) = (vault.label.map(str::to_owned), password.clone());
                        return Ok((plaintext, VaultKey { label, password }));
                    }
                }
                Err(cause) => failures.push(cause),
            }
        }
        Err(match (count, failures.len()) {
            (0, _) => "there is no password for Ansible Vault; name a file with it in \
                ANSIBLE_VAULT_PASSWORD_FILE"
                .to_owned(),
            (_, 0) => "none of the vault passwords is correct".to_owned(),
            (count, failed) if failed == count => failures.join("; "),
            _ => {
                format!("none of the readable vault passwords is correct; {}", failures.join("; "))
            }
        })
    }

    fn read(&self, number: usize, source: &Source) -> Result<String, String> {
        let password = match source {
            Source::File(file) => self.read_file(number, file)?,
            Source::Prompt { id, question } => {
                let missing = || {
                    format!(
                        "the vault identity {id} asks for a password, and there is no terminal; \
                         name a file with the password in ANSIBLE_VAULT_PASSWORD_FILE"
                    )
                };
                // As in Ansible, spaces at the ends do not count.
                self.ask.and_then(|ask| ask(question)).ok_or_else(missing)?.trim_ascii().to_owned()
            }
            // Unreachable: `Password::value` is initialized up front for typed passwords.
            Source::Typed => String::new(),
        };
        match password.is_empty() {
            true => Err(format!("the vault password of {source} is empty")),
            false => Ok(password),
        }
    }

    /// Reads the file of the password at index `number`. The file can be encrypted with one of the earlier
    /// passwords.
    fn read_file(&self, number: usize, file: &Path) -> Result<String, String> {
        let text = file.to_string_lossy();
        let (label, file) = match text.split_once('@') {
            // A shell does not expand the ~ in `LABEL@~/PATH`.
            Some((label, path)) if !file.exists() => (label, resolved(path, Path::new(""))),
            _ => ("default", file.to_owned()),
        };
        let failed = |cause: String| format!("the vault password file {}: {cause}", file.display());
        let text = read_password(&file, Some(label)).map_err(failed)?;
        if !is_encrypted(&text) {
            return Ok(text);
        }
        let plaintext =
            self.decrypt_with(number, &text).and_then(|(text, _)| utf8(text)).map_err(failed)?;
        Ok(without_line_breaks(&plaintext))
    }
}

fn utf8(plaintext: Plaintext) -> Result<String, String> {
    String::from_utf8(plaintext).map_err(|_| "the decrypted text is not UTF-8".to_owned())
}

impl Source {
    fn of(id: PathBuf) -> Self {
        let text = id.to_string_lossy().into_owned();
        if !is_prompt(&text) {
            return Self::File(id);
        }
        let question = match text.split_once('@') {
            _ if text.ends_with(ASK_VAULT_PASS) => "Vault password: ".to_owned(),
            Some((label, _)) => format!("Vault password ({label}): "),
            None => "Vault password (default): ".to_owned(),
        };
        Self::Prompt { id: text, question }
    }

    /// `LABEL` of `LABEL@…`
    fn label(&self) -> Option<&str> {
        let id = match self {
            // The path of a file can contain `@`, too.
            Self::File(id) if id.exists() => return None,
            Self::File(id) => id.to_str()?,
            Self::Prompt { id, .. } => id,
            Self::Typed => return None,
        };
        id.split_once('@').map(|(label, _)| label)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(file) => write!(f, "{}", file.display()),
            Self::Prompt { id, .. } => f.write_str(id),
            Self::Typed => f.write_str("the terminal"),
        }
    }
}

/// Does not show the passwords.
impl fmt::Debug for VaultPasswords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sources = self.passwords.iter().map(|password| password.source.to_string());
        f.debug_tuple("VaultPasswords").field(&sources.collect::<Vec<_>>()).finish()
    }
}

/// Reads the password from a file, or runs the file if it is executable and returns its output.
/// `label` is the vault ID, and is only set for passwords of Ansible Vault.
///
/// As in Ansible, spaces at the ends are removed from the password in a file, but not from the output of a program.
///
/// # Errors
/// The file cannot be read, or the program fails.
pub fn read_password(file: &Path, label: Option<&str>) -> Result<String, String> {
    let found = std::fs::metadata(file).map_err(|error| error.to_string())?;
    if found.permissions().mode() & 0o111 != 0 {
        return Ok(without_line_breaks(&output(file, label)?));
    }
    let text = std::fs::read_to_string(file).map_err(|error| error.to_string())?;
    Ok(text.trim_ascii().to_owned())
}

fn without_line_breaks(output: &str) -> String {
    output.trim_matches(['\r', '\n']).to_owned()
}

/// The output of a program. As in Ansible, only programs named `…-client` get the label.
fn output(program: &Path, label: Option<&str>) -> Result<String, String> {
    let path = program.canonicalize().map_err(|error| error.to_string())?;
    let mut command = Command::new(&path);
    let is_client = path.file_stem().is_some_and(|it| it.to_string_lossy().ends_with("-client"));
    if let Some(label) = label.filter(|_| is_client) {
        command.args(["--vault-id", label]);
    }
    // The program may prompt the user on the terminal.
    command.stdin(Stdio::inherit()).stderr(Stdio::inherit());
    let output = command.output().map_err(|error| error.to_string())?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        false => Err(format!("the program ended with {}", output.status)),
    }
}

#[cfg(test)]
mod tests {
    use super::{VaultPasswords, read_password};
    use std::os::unix::fs::PermissionsExt as _;
    use std::path::PathBuf;

    /// Encrypted with the password `sesame`.
    const UNLABELLED: &str = include_str!("../tests/fixtures/vault/group_vars/all/vault.yml");
    /// Encrypted with the password `mellon`, which has the label `dev`.
    const LABELLED: &str = include_str!("../tests/fixtures/vault/labelled.yml");
    /// Encrypted with the password ` mellon `.
    const WITH_SPACES: &str = include_str!("../tests/fixtures/vault/password-with-spaces.yml");

    fn passwords(ids: &[&str]) -> VaultPasswords {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/vault");
        let ids = ids.iter().map(|id| PathBuf::from(id.replace("FOLDER", folder)));
        VaultPasswords::new(ids.collect(), Vec::new())
    }

    #[test]
    fn password_files_can_be_programs() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("ask-client");
        assert!(read_password(&file, None).is_err());
        std::fs::write(&file, "two words\n").unwrap();
        assert_eq!(read_password(&file, None).as_deref(), Ok("two words"));
        // Non-ASCII whitespace is part of the password.
        std::fs::write(&file, " two words\u{a0} \r\n").unwrap();
        assert_eq!(read_password(&file, None).as_deref(), Ok("two words\u{a0}"));
        std::fs::write(&file, "#!/bin/sh\necho \"for $*\"\n").unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o700)).unwrap();
        assert_eq!(read_password(&file, None).as_deref(), Ok("for "));
        assert_eq!(read_password(&file, Some("dev")).as_deref(), Ok("for --vault-id dev"));
    }

    #[test]
    fn unreadable_files_only_matter_if_no_other_password_works() {
        let some = passwords(&["/none/such", "FOLDER/password", "dev@/none/other"]);
        assert!(some.decrypt(UNLABELLED).is_ok());
        let error = some.decrypt(LABELLED).unwrap_err();
        assert!(error.starts_with("none of the readable vault passwords is correct; "), "{error}");
        assert!(error.contains("/none/such: ") && error.contains("/none/other: "), "{error}");
        let none = passwords(&["/none/such"]).decrypt(UNLABELLED).unwrap_err();
        assert!(none.starts_with("the vault password file /none/such: "), "{none}");
    }

    #[test]
    fn operator_is_asked_only_if_necessary() {
        let ids = ["dev@prompt", "FOLDER/password"];
        let with = |answer| passwords(&ids).with_prompt(answer);
        let without_prompt = with(|question| panic!("{question}"));
        assert!(without_prompt.decrypt(UNLABELLED).is_ok(), "files come before prompts");
        let with_answer = with(|question| {
            assert_eq!(question, "Vault password (dev): ");
            Some("mellon".to_owned())
        });
        assert_eq!(with_answer.decrypt(LABELLED).as_deref(), Ok("user: ann\n"));
        let error = with(|_| None).decrypt(LABELLED).unwrap_err();
        assert!(error.contains("dev@prompt asks for a password, and there is no term"), "{error}");
    }

    #[test]
    fn password_file_can_be_encrypted_itself() {
        let ids = ["FOLDER/password", "dev@FOLDER/encrypted-password"];
        assert_eq!(passwords(&ids).decrypt(LABELLED).as_deref(), Ok("user: ann\n"));
        let ids = ["FOLDER/password", "FOLDER/encrypted-password-with-spaces"];
        assert_eq!(passwords(&ids).decrypt(WITH_SPACES).as_deref(), Ok("user: ann\n"));
    }
}
