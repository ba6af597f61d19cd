//! A client for the Docker Engine API, which Podman also implements.

use crate::error::Result;
use crate::http::Request;
use crate::system::{CHANGE_TIMEOUT, expand_path};
use crate::{Argument, Arguments, Command, ModuleError, System, text_of};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use mesoform_download::Proxies;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;

/// Arguments of all modules for Docker.
pub const ENGINE_ARGUMENTS: &[Argument] = &[
    Argument::text("docker_host").default("unix:///var/run/docker.sock").aliases(&["docker_url"]),
    Argument::text("api_version").aliases(&["docker_api_version"]),
    Argument::integer("timeout").default("60"),
    Argument::flag("tls"),
    Argument::flag("validate_certs").aliases(&["tls_verify"]),
    Argument::path("ca_path").aliases(&["ca_cert", "tls_ca_cert", "cacert_path"]),
    Argument::path("client_cert").aliases(&["tls_client_cert", "cert_path"]),
    Argument::path("client_key").aliases(&["tls_client_key", "key_path"]),
    // Ignored: there is no debug mode, and the certificate must be for the host in `docker_host`.
    Argument::flag("debug"),
    Argument::text("tls_hostname").ignored(),
];

/// The program `docker` with the TLS options and the API version of a task. The caller sets `DOCKER_HOST`.
pub fn docker_command(arguments: &Arguments) -> Command {
    let docker = Command::new("docker").args(tls_options(arguments));
    match api_version(arguments) {
        Some(version) => docker.env("DOCKER_API_VERSION", &version),
        None => docker,
    }
}

/// The API version that the task requests. `None` means the engine's latest version.
fn api_version(arguments: &Arguments) -> Option<String> {
    arguments.text("api_version").filter(|version| version != "auto")
}

/// The address of the engine: from the task, from `DOCKER_HOST` in its environment, or the default.
pub fn engine_address(arguments: &Arguments, system: &System) -> String {
    let variable = system.environment.iter().rev().find(|(name, _)| name == "DOCKER_HOST");
    match variable {
        Some((_, address)) if !arguments.has("docker_host") => address.clone(),
        _ => arguments.value("docker_host"),
    }
}

fn tls_options(arguments: &Arguments) -> Vec<String> {
    let flags = [("validate_certs", "--tlsverify"), ("tls", "--tls")];
    let flag = flags.iter().find(|(argument, _)| arguments.flag(argument));
    let mut options: Vec<String> =
        flag.map(|(_, option)| (*option).to_owned()).into_iter().collect();
    for (argument, option) in
        [("ca_path", "--tlscacert"), ("client_cert", "--tlscert"), ("client_key", "--tlskey")]
    {
        let path = arguments.path(argument);
        options.extend(path.map(|path| format!("{option}={}", path.display())));
    }
    options
}

/// Minimum timeout for requests other than `GET`. Long enough for image pulls and pushes.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1800);

/// The characters to percent-encode: all except those in image names, which are valid in URLs.
const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b':').remove(b'.').remove(b'-').remove(b'_').remove(b'@');

/// Percent-encodes a name for the path or query of a URL.
pub fn escaped(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Splits `nginx:1.27` into name and tag. The default is `latest`. Names with a digest, `nginx@sha256:…`, have no tag.
pub fn name_and_tag(image: &str) -> (&str, &str) {
    match image.rsplit_once(':') {
        _ if image.contains('@') => (image, ""),
        // The colon may belong to the port of the registry.
        Some((name, tag)) if !tag.contains('/') => (name, tag),
        _ => (image, "latest"),
    }
}

/// A client for the Docker Engine API.
pub struct Engine {
    request: Request,
    url: String,
    check: bool,
    home: String,
}

impl Engine {
    pub fn new(arguments: &Arguments, system: &System) -> Self {
        let host = engine_address(arguments, system);
        let mut request = Request::get("", arguments.seconds("timeout"), system);
        // Proxy variables do not apply to the connection to the engine.
        request.proxies = Proxies::default();
        let has_tls = arguments.flag("tls") || arguments.flag("validate_certs");
        let address = match host.strip_prefix("unix://") {
            Some(path) => {
                request.socket = Some(PathBuf::from(path));
                "http://localhost".to_owned()
            }
            None => host.replace("tcp://", if has_tls { "https://" } else { "http://" }),
        };
        request.validates_certificates = arguments.flag("validate_certs");
        request.authorities = arguments.path("ca_path");
        request.identity = arguments.path("client_cert").zip(arguments.path("client_key"));
        let version = api_version(arguments).map(|version| format!("/v{version}"));
        let version = version.unwrap_or_default();
        let url = format!("{}{version}", address.trim_end_matches('/'));
        Self { request, url, check: system.check, home: system.home.clone() }
    }

    /// Sends a request. Returns the status and the body of the response.
    fn call(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
        registry_auth: Option<&str>,
    ) -> Result<(u16, Vec<u8>)> {
        let mut request = self.request.clone();
        request.method = method.to_owned();
        request.url = format!("{}{path}", self.url);
        if method != "GET" {
            // The response to `/wait` arrives only when the container exits, so that request gets
            // the same timeout as commands (one week).
            let minimum = if path.ends_with("/wait") { CHANGE_TIMEOUT } else { TRANSFER_TIMEOUT };
            request.timeout = request.timeout.max(minimum);
        }
        if let Some(body) = body {
            request.headers.push(("Content-Type".to_owned(), "application/json".to_owned()));
            request.body = Some(body.to_string().into_bytes());
        }
        if let Some(login) = registry_auth {
            request.headers.push(("X-Registry-Auth".to_owned(), login.to_owned()));
        }
        let response = request.send().map_err(|error| {
            ModuleError::new(format!("Error connecting to the Docker daemon: {error}"))
        })?;
        Ok((response.status, response.body))
    }

    /// Reads an object. `None` if it does not exist.
    pub fn get(&self, path: &str) -> Result<Option<Value>> {
        match self.call("GET", path, None, None)? {
            (404, _) => Ok(None),
            (status, body) => self.parse(path, status, &body).map(Some),
        }
    }

    /// Sends a request that changes something. Does nothing in check mode.
    pub fn run_change(&self, method: &str, path: &str, body: Option<&Value>) -> Result<Value> {
        if self.check {
            return Ok(Value::Null);
        }
        let (status, response) = self.call(method, path, body, None)?;
        self.parse(path, status, &response)
    }

    /// Removes an object. Succeeds if it is already gone or being removed.
    pub fn remove(&self, path: &str) -> Result<()> {
        if self.check {
            return Ok(());
        }
        let (status, response) = self.call("DELETE", path, None, None)?;
        let is_being_removed = String::from_utf8_lossy(&response).contains("already in progress");
        if status == 404 || is_being_removed {
            return Ok(());
        }
        self.parse(path, status, &response).map(drop)
    }

    fn parse(&self, path: &str, status: u16, body: &[u8]) -> Result<Value> {
        let value: Value = serde_json::from_slice(body).unwrap_or_default();
        // 304: the container is already running or stopped.
        if (200..300).contains(&status) || status == 304 {
            return Ok(value);
        }
        let cause = value.get("message").map(text_of);
        let cause = cause.unwrap_or_else(|| String::from_utf8_lossy(body).into_owned());
        let path = path.split('?').next().unwrap_or_default();
        Err(ModuleError::new(format!("Error of the Docker daemon at {path}: {status}: {cause}")))
    }

    /// The stdout and stderr of a container that has exited.
    pub fn logs(&self, id: &str) -> Result<String> {
        let path = format!("/containers/{id}/logs?stdout=1&stderr=1");
        let (_, bytes) = self.call("GET", &path, None, None)?;
        Ok(demultiplexed(&bytes))
    }

    /// Expands `~` and variables in the path of a file on this host.
    pub fn local_path(&self, text: &str) -> PathBuf {
        expand_path(text, &self.home)
    }

    /// The container with this name or id.
    pub fn container(&self, name: &str) -> Result<Option<Value>> {
        self.get(&format!("/containers/{}/json", escaped(name)))
    }

    /// The image with this name or id.
    pub fn image(&self, name: &str) -> Result<Option<Value>> {
        self.get(&format!("/images/{}/json", escaped(name)))
    }

    /// Pulls an image, for this machine's platform or another one.
    pub fn pull(&self, image: &str, platform: Option<&str>) -> Result<()> {
        let (name, tag) = name_and_tag(image);
        let platform = platform.map(|name| format!("&platform={}", escaped(name)));
        let platform = platform.unwrap_or_default();
        let (name, tag) = (escaped(name), escaped(tag));
        let path = format!("/images/create?fromImage={name}&tag={tag}{platform}");
        self.transfer(&path, image).map(drop)
    }

    /// Pushes an image. Returns whether any layer was uploaded.
    pub fn push(&self, image: &str) -> Result<bool> {
        let (name, tag) = name_and_tag(image);
        let path = format!("/images/{}/push?tag={}", escaped(name), escaped(tag));
        Ok(self.check || self.transfer(&path, image)?.contains("\"Pushing\""))
    }

    /// Pulls or pushes an image. Returns the engine's progress messages, which are JSON lines. The engine reports a
    /// failure in the last line.
    fn transfer(&self, path: &str, image: &str) -> Result<String> {
        if self.check {
            return Ok(String::new());
        }
        let (status, body) = self.call("POST", path, None, Some(&self.registry_auth(image)))?;
        self.parse(path, status, &body).map(drop)?;
        let text = String::from_utf8_lossy(&body);
        let mut lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let error = lines.find_map(|line| line.get("error").map(text_of));
        match error {
            Some(error) => Err(ModuleError::new(format!("Error transferring {image}: {error}"))),
            None => Ok(text.into_owned()),
        }
    }

    /// The credentials that `docker login` has stored for the registry of an image, for the header `X-Registry-Auth`.
    fn registry_auth(&self, image: &str) -> String {
        let registry = match image.split_once('/') {
            Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => {
                registry_host(host)
            }
            _ => "docker.io",
        };
        let login = || {
            let config = std::fs::read(self.local_path("~/.docker/config.json")).ok()?;
            let config: Value = serde_json::from_slice(&config).ok()?;
            let mut logins = config.get("auths")?.as_object()?.iter();
            let (address, login) =
                logins.find(|(address, _)| registry_host(address) == registry)?;
            let stored = login.get("auth")?.as_str()?;
            let stored = String::from_utf8(STANDARD.decode(stored).ok()?).ok()?;
            let (user, password) = stored.split_once(':')?;
            let login = json!({ "username": user, "password": password, "serveraddress": address });
            Some(URL_SAFE.encode(login.to_string()))
        };
        // Without stored credentials, send `{}`, since newer engines refuse an empty header.
        login().unwrap_or_else(|| URL_SAFE.encode("{}"))
    }
}

/// Extracts the registry's host from an address that `docker login` stores. Docker Hub's address
/// `https://index.docker.io/v1/` becomes `docker.io`.
fn registry_host(address: &str) -> &str {
    let address = address.split_once("://").map_or(address, |(_, rest)| rest);
    match address.split('/').next().unwrap_or(address) {
        "index.docker.io" => "docker.io",
        host => host,
    }
}

/// Joins the frames of a multiplexed log stream. Each has an 8-byte header: the stream, three zeros, and the length.
/// With a TTY, there are no headers.
fn demultiplexed(bytes: &[u8]) -> String {
    let mut text = Vec::new();
    let mut rest = bytes;
    while let [0..=2, 0, 0, 0, a, b, c, d, after @ ..] = rest {
        let length = u32::from_be_bytes([*a, *b, *c, *d]) as usize;
        let (part, next) = after.split_at(length.min(after.len()));
        text.extend(part);
        rest = next;
    }
    text.extend(rest);
    String::from_utf8_lossy(&text).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::modules::docker_image::DockerImage;

    #[test]
    fn image_tags_are_split_off_and_log_frames_are_joined() {
        assert_eq!(name_and_tag("nginx"), ("nginx", "latest"));
        assert_eq!(name_and_tag("h:5000/nginx"), ("h:5000/nginx", "latest"));
        assert_eq!(name_and_tag("h:5000/nginx:1"), ("h:5000/nginx", "1"));
        assert_eq!(demultiplexed(b"\x01\0\0\0\0\0\0\x02ab\x02\0\0\0\0\0\0\x01c"), "abc");
        assert_eq!(demultiplexed(b"plain"), "plain");
    }

    #[test]
    fn logins_are_found_for_all_names_of_a_registry() {
        let home = tempfile::tempdir().unwrap();
        let login = |login: &str| json!({ "auth": STANDARD.encode(login) });
        let logins = json!({ "auths": {
            "https://index.docker.io/v1/": login("joe:a"),
            "https://registry.example:5000": login("amy:b"),
        } });
        std::fs::create_dir(home.path().join(".docker")).unwrap();
        std::fs::write(home.path().join(".docker/config.json"), logins.to_string()).unwrap();
        let mut system = System::new().unwrap();
        system.home = home.path().display().to_string();
        let raw_arguments = json!({ "name": "web" }).as_object().cloned().unwrap();
        let engine =
            Engine::new(&Arguments::new(&DockerImage, raw_arguments, "/").unwrap(), &system);
        for (image, user) in [
            ("nginx:1", "joe"),
            ("docker.io/library/nginx", "joe"),
            ("index.docker.io/library/nginx", "joe"),
            ("registry.example:5000/web", "amy"),
        ] {
            let login = URL_SAFE.decode(engine.registry_auth(image)).unwrap();
            let login: Value = serde_json::from_slice(&login).unwrap();
            assert_eq!(login["username"], user, "{image}");
        }
        assert_eq!(engine.registry_auth("other.example/web"), URL_SAFE.encode("{}"));
    }
}
