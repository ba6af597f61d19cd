//! Secrets of apps are files on the schedulers' hosts, which are read when a task is launched.
//! Their values are not in records, logs or responses.

use crate::model::{AppDefinition, EnvValue, SecretSource};
use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;

/// The folder that contains the secrets.
#[derive(Debug, Clone)]
pub struct SecretFiles {
    dir: PathBuf,
}

/// The secrets of one app.
#[derive(Debug, Clone, Copy)]
pub struct AppSecrets<'a> {
    files: &'a SecretFiles,
    app: &'a AppDefinition,
}

impl SecretFiles {
    pub fn new(dir: PathBuf) -> Self {
        Self { dir }
    }

    pub fn of<'a>(&'a self, app: &'a AppDefinition) -> AppSecrets<'a> {
        AppSecrets { files: self, app }
    }

    fn read(&self, source: &SecretSource) -> Result<Vec<u8>, String> {
        let relative = source.relative_path().ok_or("its source is not a file path")?;
        let path = self.dir.join(relative);
        let failed = |cause: io::Error| {
            let path = path.display();
            format!("{path}: {cause}; each scheduler needs this file, readable by its user")
        };
        // Check the file type before opening the file, since opening a pipe waits until another
        // process writes to it.
        if !std::fs::metadata(&path).map_err(failed)?.is_file() {
            return Err(format!("{} is not a regular file", path.display()));
        }
        let file = File::open(&path).map_err(failed)?;
        let mut bytes = Vec::new();
        let limit = SecretSource::MAX_BYTES;
        file.take(limit as u64 + 1).read_to_end(&mut bytes).map_err(failed)?;
        if bytes.len() > limit {
            return Err(format!("{} has more than {limit} bytes", path.display()));
        }
        Ok(bytes)
    }
}

impl AppSecrets<'_> {
    /// The value of the app's secret `name`.
    /// # Errors
    /// A message for users with the cause.
    pub fn bytes(&self, name: &str) -> Result<Vec<u8>, String> {
        let source = self.app.secrets.get(name);
        let source = source.ok_or_else(|| format!("the secret '{name}' is not defined"))?;
        self.files.read(source).map_err(|cause| format!("the secret '{name}': {cause}"))
    }

    /// The value of a variable.
    /// # Errors
    /// As for [`AppSecrets::text`].
    pub fn value(&self, value: &EnvValue) -> Result<String, String> {
        match value {
            EnvValue::Text(text) => Ok(text.clone()),
            EnvValue::Secret { secret } => self.text(secret),
        }
    }

    /// The value as text, without the trailing newline that editors add.
    /// # Errors
    /// As for [`AppSecrets::bytes`], or the value is not valid text.
    pub fn text(&self, name: &str) -> Result<String, String> {
        let text = String::from_utf8(self.bytes(name)?).ok().filter(|text| !text.contains('\0'));
        let text = text.ok_or_else(|| {
            format!("the secret '{name}' is not valid UTF-8, or contains a zero character")
        })?;
        Ok(text.strip_suffix('\n').unwrap_or(&text).to_owned())
    }
}
