//! Credentials for image registries, from the files of Docker's client: `config.json`, the older
//! `.dockercfg`, and `docker.tar.gz`, the archive in which Marathon's users pack these files.

use super::image::{DOCKER_HUB, is_docker_hub};
use super::secure_open::open_existing_file;
use base64::Engine as _;
use bollard::auth::DockerCredentials;
use mesoform_archives::gunzip;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use thiserror::Error;

/// Maximum size of a file with credentials, in bytes.
const MAX_SIZE: u64 = 1024 * 1024;
/// Maximum number of entries of an archive that are searched.
const MAX_ENTRIES: usize = 100;
/// Paths of files with credentials, in the sandbox and in [`ARCHIVE`].
const FILES: [&str; 3] = [".docker/config.json", ".dockercfg", "config.json"];
/// The path of an archive with such files, in the sandbox.
const ARCHIVE: &str = "docker.tar.gz";

/// Why the credentials of a registry cannot be used. Messages contain no credentials.
#[derive(Debug, Error)]
pub enum CredentialsError {
    #[error("{file}: the credentials of registries cannot be read: {cause}")]
    Unreadable { file: String, cause: String },
    #[error(
        "{file}: the credentials of {registry} are kept by the program docker-credential-{helper}, which \
         mesoform does not run; write them into `auths` (docker login, without `credsStore` and `credHelpers`)"
    )]
    Helper { file: String, registry: String, helper: String },
}

/// The credentials in one file.
pub struct Credentials {
    /// The file name, for error messages.
    file: String,
    config: Config,
}

/// The content of `config.json`. Its maps have the registries as keys.
#[derive(Default, Deserialize)]
struct Config {
    #[serde(default)]
    auths: BTreeMap<String, Auth>,
    /// The default credential helper: `NAME` in `docker-credential-NAME`.
    #[serde(default, rename = "credsStore")]
    store: Option<String>,
    /// Credential helpers by registry.
    #[serde(default, rename = "credHelpers")]
    helpers: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
struct Auth {
    username: Option<String>,
    password: Option<String>,
    /// `username:password` in base64.
    auth: Option<String>,
    identitytoken: Option<String>,
    registrytoken: Option<String>,
}

impl Credentials {
    /// Parses a `config.json` or `.dockercfg`. `file` is the name for error messages.
    /// # Errors
    /// The text has neither format.
    pub fn parse(text: &[u8], file: &str) -> Result<Self, CredentialsError> {
        let file = file.to_owned();
        // The parser's message could contain a password.
        let failed = |e: serde_json::Error| CredentialsError::Unreadable {
            file: file.clone(),
            cause: format!("the JSON is invalid in line {}", e.line()),
        };
        let value: serde_json::Value = serde_json::from_slice(text).map_err(failed)?;
        let is_new_format =
            ["auths", "credsStore", "credHelpers"].iter().any(|key| value.get(key).is_some());
        let config = if is_new_format {
            serde_json::from_value(value).map_err(failed)?
        } else {
            Config { auths: serde_json::from_value(value).map_err(failed)?, ..Config::default() }
        };
        Ok(Self { file, config })
    }

    /// Reads a file; `None` if it does not exist.
    /// # Errors
    /// The file cannot be read.
    pub fn load(path: &Path) -> Result<Option<Self>, CredentialsError> {
        match File::open(path) {
            Ok(file) => Self::read(file, path).map(Some),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(unreadable(path, &e)),
        }
    }

    /// `path` is for error messages.
    fn read(file: File, path: &Path) -> Result<Self, CredentialsError> {
        let text = read_limited(file).map_err(|e| unreadable(path, &e))?;
        Self::parse(&text, &path.display().to_string())
    }

    /// The credentials for `registry` (`host[:port]`).
    /// # Errors
    /// The credentials are in a credential helper, which is not supported.
    pub fn of(&self, registry: &str) -> Result<Option<DockerCredentials>, CredentialsError> {
        let matches = |key: &String| same_registry(key, registry);
        let auths = &self.config.auths;
        if let Some((key, auth)) = auths.iter().find(|(key, auth)| matches(key) && auth.is_set()) {
            return Ok(Some(auth.credentials(key)));
        }
        let helper = self.config.helpers.iter().find(|(key, _)| matches(key));
        // A registry whose credentials are in the default credential helper has an empty entry in
        // `auths`.
        let default_helper = || self.config.store.as_ref().filter(|_| auths.keys().any(matches));
        match helper.map(|(_, helper)| helper).or_else(default_helper) {
            Some(helper) => Err(CredentialsError::Helper {
                file: self.file.clone(),
                registry: registry.to_owned(),
                helper: helper.clone(),
            }),
            None => Ok(None),
        }
    }
}

impl Auth {
    fn is_set(&self) -> bool {
        let texts = [&self.username, &self.auth, &self.identitytoken, &self.registrytoken];
        texts.into_iter().flatten().any(|text| !text.is_empty())
    }

    fn credentials(&self, server: &str) -> DockerCredentials {
        // Container engines ignore `auth` in API requests, and expect user name and password.
        let decoded = self.auth.as_ref().and_then(|auth| {
            let bytes = base64::engine::general_purpose::STANDARD.decode(auth.trim()).ok()?;
            let text = String::from_utf8(bytes).ok()?;
            let (user, password) = text.split_once(':')?;
            Some((user.to_owned(), password.trim_end_matches('\0').to_owned()))
        });
        // Docker ignores `username` and `password` if there is `auth`.
        let (username, password) = match decoded {
            Some((user, password)) => (Some(user), Some(password)),
            None => (self.username.clone(), self.password.clone()),
        };
        DockerCredentials {
            username,
            password,
            identitytoken: self.identitytoken.clone(),
            registrytoken: self.registrytoken.clone(),
            serveraddress: Some(server.to_owned()),
            ..DockerCredentials::default()
        }
    }
}

fn unreadable(path: &Path, error: &io::Error) -> CredentialsError {
    CredentialsError::Unreadable { file: path.display().to_string(), cause: error.to_string() }
}

/// Whether a key such as `https://index.docker.io/v1/` stands for `registry`.
fn same_registry(key: &str, registry: &str) -> bool {
    let key = key.trim_start_matches("https://").trim_start_matches("http://");
    let host = key.split('/').next().unwrap_or(key);
    host == registry || (registry == DOCKER_HUB && is_docker_hub(host))
}

/// All credentials that were fetched into the sandbox.
/// # Errors
/// One of the files cannot be read.
pub fn credentials_in_sandbox(sandbox: &Path) -> Result<Vec<Credentials>, CredentialsError> {
    let mut found = Vec::new();
    let real_sandbox = sandbox.canonicalize().unwrap_or_else(|_| sandbox.to_owned());
    for name in FILES {
        let path = sandbox.join(name);
        let credentials = match open_existing_file(&path, &real_sandbox) {
            Ok(None) => continue,
            Ok(Some(file)) => Credentials::read(file, &path),
            Err(e) => Err(unreadable(&path, &e)),
        };
        match credentials {
            // Other files may have the name config.json, too.
            Err(_) if name == "config.json" => {}
            credentials => found.push(credentials?),
        }
    }
    let archive = open_existing_file(&sandbox.join(ARCHIVE), &real_sandbox);
    let files = archive.and_then(|archive| archive.map_or(Ok(Vec::new()), read_files_in_archive));
    for (name, text) in files.map_err(|e| unreadable(Path::new(ARCHIVE), &e))? {
        found.push(Credentials::parse(&text, &format!("{ARCHIVE}: {name}"))?);
    }
    Ok(found)
}

/// The names and contents of the files with credentials in an archive.
fn read_files_in_archive(archive: File) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut archive = tar::Archive::new(gunzip(archive));
    let mut found = Vec::new();
    for entry in archive.entries()?.take(MAX_ENTRIES) {
        let entry = entry?;
        let name = entry.path()?.display().to_string();
        if FILES.iter().any(|file| name.trim_start_matches("./") == *file) {
            found.push((name, read_limited(entry)?));
        }
    }
    Ok(found)
}

fn read_limited(file: impl Read) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    file.take(MAX_SIZE + 1).read_to_end(&mut text)?;
    if text.len() as u64 > MAX_SIZE {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "it is larger than 1 MiB"));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEW_FORMAT: &str = r#"{"auths": {
        "https://index.docker.io/v1/": {"auth": "dXNlcjpwYTpzcw=="},
        "reg.example:5000": {"username": "a", "password": "b"},
        "stored.example": {}
    }, "credsStore": "pass", "credHelpers": {"aws.example": "ecr-login"}}"#;

    fn user_and_password(credentials: &Credentials, registry: &str) -> Option<(String, String)> {
        let found = credentials.of(registry).unwrap()?;
        Some((found.username.unwrap(), found.password.unwrap()))
    }

    #[test]
    fn both_formats_of_the_credentials_file_are_read() {
        let new = Credentials::parse(NEW_FORMAT.as_bytes(), "x").unwrap();
        assert_eq!(user_and_password(&new, DOCKER_HUB).unwrap(), ("user".into(), "pa:ss".into()));
        assert_eq!(user_and_password(&new, "reg.example:5000").unwrap(), ("a".into(), "b".into()));
        assert_eq!(user_and_password(&new, "reg.example"), None);
        let old = br#"{"reg.example": {"auth": "dXNlcjpwYTpzcw==", "email": "x"}}"#;
        let old = Credentials::parse(old, "x").unwrap();
        assert_eq!(user_and_password(&old, "reg.example").unwrap().0, "user");
    }

    #[test]
    fn auth_has_precedence_over_user_name_and_password() {
        for (username, password) in [("", ""), ("other", "wrong")] {
            let auth = serde_json::json!({
                "auth": "dXNlcjpwYTpzcw==", "username": username, "password": password,
            });
            let text = serde_json::json!({"auths": {"reg.example": auth}}).to_string();
            let credentials = Credentials::parse(text.as_bytes(), "x").unwrap();
            let found = user_and_password(&credentials, "reg.example").unwrap();
            assert_eq!(found, ("user".into(), "pa:ss".into()));
        }
    }

    #[test]
    fn errors_name_the_credential_helper() {
        let new = Credentials::parse(NEW_FORMAT.as_bytes(), "config.json").unwrap();
        for (registry, helper) in [("aws.example", "ecr-login"), ("stored.example", "pass")] {
            let error = new.of(registry).unwrap_err().to_string();
            assert!(error.contains(&format!("docker-credential-{helper}")), "{error}");
        }
    }

    #[test]
    fn no_error_shows_a_password() {
        let error = Credentials::parse(br#"{"auths": {"a": "secret"}}"#, "x").err().unwrap();
        assert!(!error.to_string().contains("secret"), "{error}");
    }

    #[test]
    fn files_and_archives_of_the_sandbox_are_found() {
        let dir = tempfile::tempdir().unwrap();
        assert!(credentials_in_sandbox(dir.path()).unwrap().is_empty());
        let gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        let mut archive = tar::Builder::new(gzip);
        let mut header = tar::Header::new_gnu();
        header.set_size(NEW_FORMAT.len() as u64);
        archive.append_data(&mut header, ".docker/config.json", NEW_FORMAT.as_bytes()).unwrap();
        let bytes = archive.into_inner().unwrap().finish().unwrap();
        std::fs::write(dir.path().join("docker.tar.gz"), bytes).unwrap();
        std::fs::write(dir.path().join("config.json"), "of the app").unwrap();
        let found = credentials_in_sandbox(dir.path()).unwrap();
        assert_eq!(user_and_password(&found[0], DOCKER_HUB).unwrap().0, "user");
        let outside = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(outside.path(), NEW_FORMAT).unwrap();
        std::os::unix::fs::symlink(outside.path(), dir.path().join(".dockercfg")).unwrap();
        assert_eq!(
            credentials_in_sandbox(dir.path()).unwrap().len(),
            1,
            "outside links are ignored"
        );
    }
}
