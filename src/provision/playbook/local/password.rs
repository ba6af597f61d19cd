//! The lookup `password`.

use super::file_lookups::key_and_options;
use super::{Result, expanded};
use mesoform_modules::{password_hash, salt_length, text_of};
use serde_json::{Map, Value};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::{fs, io};

const LETTERS: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

/// Serializes access to password files: the threads of several hosts evaluate the lookup
/// concurrently, and must all get the same password.
static PASSWORD_FILES: Mutex<()> = Mutex::new(());

/// Returns the password that is stored in a file, and generates the file if it is missing. `term`
/// looks like `path length=12 chars=ascii_letters,digits encrypt=sha512_crypt`. With the path
/// `/dev/null`, each call returns a new password.
pub(super) fn password(term: &str, options: &Map<String, Value>, folder: &Path) -> Result<Value> {
    let (path, all_options) = key_and_options(term, options, &["chars", "encrypt", "length"])?;
    let option = |name: &str| all_options.get(name).map(text_of).filter(|text| !text.is_empty());
    let is_persistent = path != "/dev/null";
    let file = folder.join(expanded(&path));
    let _guard = PASSWORD_FILES.lock().unwrap_or_else(PoisonError::into_inner);
    let fail = |error: io::Error| format!("{}: {error}", file.display());
    // `/dev/null` is read as an empty file.
    let stored = match fs::read_to_string(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        stored => Some(stored.map_err(fail)?),
    };
    // An empty line counts as a missing password.
    let line = stored.as_deref().and_then(|text| text.lines().next());
    let line = line.filter(|line| !line.trim().is_empty());
    let (password, mut salt) = match line {
        Some(line) => {
            let (password, rest) = line.split_once(" salt=").unwrap_or((line, ""));
            (password.to_owned(), rest.split(' ').next().unwrap_or_default().to_owned())
        }
        None => {
            let length = option("length").and_then(|text| text.parse().ok()).unwrap_or(20);
            (random_text(&letters(all_options.get("chars")), length)?, String::new())
        }
    };
    let kind = option("encrypt");
    let needs_salt = kind.is_some() && salt.is_empty();
    if needs_salt {
        salt = random_text(LETTERS, salt_length(kind.as_deref().unwrap_or_default()))?;
    }
    if is_persistent && (line.is_none() || needs_salt) {
        let salt = if salt.is_empty() { String::new() } else { format!(" salt={salt}") };
        let parent = file.parent().unwrap_or(Path::new("."));
        let line = format!("{password}{salt}\n");
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(parent)
            .and_then(|()| mesoform_files::write_durable(&file, line.as_bytes(), 0o600))
            .map_err(fail)?;
    }
    match kind {
        Some(kind) => password_hash(&password, &kind, &salt, None).map(Value::String),
        None => Ok(password.into()),
    }
}

/// The characters that a new password can have. The option `chars` lists sets such as `digits`, or characters.
fn letters(chars: Option<&Value>) -> String {
    let sets: Vec<String> = match chars {
        Some(Value::Array(sets)) => sets.iter().map(text_of).collect(),
        Some(sets) if !sets.is_null() => {
            // Two commas stand for the comma itself.
            let sets = text_of(sets);
            sets.split(',').chain(sets.contains(",,").then_some(",")).map(str::to_owned).collect()
        }
        _ => ["ascii_letters", "digits", ".,:-_"].map(str::to_owned).to_vec(),
    };
    let characters = |set: &String| match set.as_str() {
        "ascii_letters" => LETTERS.to_owned(),
        "ascii_lowercase" => LETTERS[..26].to_owned(),
        "ascii_uppercase" => LETTERS[26..].to_owned(),
        "digits" => "0123456789".to_owned(),
        "hexdigits" => "0123456789abcdefABCDEF".to_owned(),
        "octdigits" => "01234567".to_owned(),
        "punctuation" => r"!#$%&()*+,-./:;<=>?@[\]^_`{|}~".to_owned(),
        other => other.to_owned(),
    };
    sets.iter().map(characters).collect()
}

fn random_text(letters: &str, length: usize) -> Result<String> {
    let letters: Vec<char> = letters.chars().collect();
    if letters.is_empty() || length == 0 {
        return Err("a password needs characters and a length".to_owned());
    }
    Ok((0..length.min(4096)).map(|_| letters[rand::random_range(0..letters.len())]).collect())
}

#[cfg(test)]
mod tests {
    use super::password;
    use serde_json::{Map, Value, json};

    #[test]
    fn passwords_are_kept_in_their_files() {
        let folder = tempfile::tempdir().unwrap();
        let look_up = |term: &str, options: Value| -> String {
            let options: Map<String, Value> = options.as_object().cloned().unwrap();
            let generated = password(term, &options, folder.path()).unwrap();
            generated.as_str().unwrap().to_owned()
        };
        let first = look_up("keys/db length=12 chars=digits", json!({}));
        assert!(first.len() == 12 && first.bytes().all(|byte| byte.is_ascii_digit()), "{first}");
        assert_eq!(look_up("keys/db", json!({})), first);
        let hash = look_up("keys/db encrypt=sha512_crypt", json!({}));
        let file_content = std::fs::read_to_string(folder.path().join("keys/db")).unwrap();
        assert_eq!(
            file_content,
            format!("{first} salt={}\n", hash.split('$').nth(3).unwrap()),
            "{hash}"
        );
        assert_eq!(look_up("keys/db", json!({})), first);
        std::fs::write(folder.path().join("blank"), "\n").unwrap();
        assert_eq!(look_up("blank", json!({})).len(), 20);
        let new = || look_up("/dev/null", json!({"length": 30, "chars": ["ascii_letters"]}));
        assert!(new().len() == 30 && new() != new());
    }

    #[test]
    fn a_file_that_is_not_text_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("db");
        std::fs::write(&file, b"p\xe4ss\n").unwrap();
        let error = password("db", &Map::new(), folder.path()).unwrap_err();
        assert!(error.starts_with(&file.display().to_string()), "{error}");
        assert_eq!(std::fs::read(&file).unwrap(), b"p\xe4ss\n");
    }
}
