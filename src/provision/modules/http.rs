//! HTTP for modules: one request at a time, with a limit on time and size.

use crate::error::Result;
use crate::{Argument, Arguments, ModuleError, System, text_of};
use flate2::write::MultiGzDecoder;
use mesoform_download::{ClientSettings, MAX_REDIRECTS, Proxies, Trust};
use mesoform_value::text::from_bytes;
use percent_encoding::percent_decode_str;
use reqwest::{Method, RequestBuilder, Response};
use std::borrow::Cow;
use std::ffi::OsString;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Maximum size of a response that is kept in memory.
const MAX_RESPONSE: usize = 64 * 1024 * 1024;

/// Compressed data is unpacked in pieces of this many bytes, since it can grow a thousandfold.
const GZIP_PIECE: usize = 4096;

/// The arguments of all modules that send HTTP requests.
pub const REQUEST_ARGUMENTS: &[Argument] = &[
    Argument::text("url").required(),
    Argument::map("headers"),
    Argument::text("http_agent"),
    Argument::text("url_username").aliases(&["user", "username"]),
    Argument::text("url_password").aliases(&["password"]),
    Argument::flag("validate_certs").default("yes"),
    Argument::path("client_cert"),
    Argument::path("client_key"),
    Argument::flag("use_proxy").default("yes"),
    Argument::flag("force").aliases(&["thirsty"]),
    // The password is always sent with the first request.
    Argument::flag("force_basic_auth"),
    // The client has only the strong ciphers of TLS 1.2 and 1.3.
    Argument::any("ciphers").ignored(),
    Argument::flag("decompress").default("yes"),
    Argument::list("unredirected_headers"),
    Argument::flag("use_gssapi"),
    Argument::flag("use_netrc").default("yes"),
];

/// [`crate::Module::check_value`] for [`REQUEST_ARGUMENTS`]. This client would send a Kerberos password to the web server.
pub fn check_request_value(name: &str, value: &serde_json::Value) -> Result<()> {
    match name == "use_gssapi" && crate::to_bool(value) == Some(true) {
        true => Err(ModuleError::new("use_gssapi is not supported")),
        false => Ok(()),
    }
}

/// An HTTP request of a module.
#[derive(Debug, Clone)]
pub struct Request {
    pub url: String,
    pub method: String,
    pub headers: Vec<(String, String)>,
    pub body: Option<Vec<u8>>,
    /// User name and password for basic authentication.
    pub user: Option<(String, String)>,
    /// Timeout for the response headers, and for each chunk of the body.
    pub timeout: Duration,
    /// Deadline for the whole response, derived from the task's timeout.
    pub deadline: Option<Instant>,
    pub follows_redirects: bool,
    /// Whether a body with `Content-Encoding: gzip` is unpacked.
    pub decompresses: bool,
    /// The names of the headers that the target of a redirect does not get.
    pub unredirected_headers: Vec<String>,
    /// The netrc file, for a request without other credentials.
    pub netrc: Option<PathBuf>,
    /// If false, any server certificate is accepted.
    pub validates_certificates: bool,
    /// A CA bundle. If `None`, the host's trust store is used.
    pub authorities: Option<PathBuf>,
    /// The paths of the client certificate and its key.
    pub identity: Option<(PathBuf, PathBuf)>,
    pub proxies: Proxies,
    /// A Unix socket on which the server listens. It replaces the address in the URL.
    pub socket: Option<PathBuf>,
}

/// The server's response.
#[derive(Debug, Clone, Default)]
pub struct HttpResponse {
    pub status: u16,
    pub reason: String,
    /// The URL after redirects.
    pub url: String,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
    /// The size of the body in bytes, even if [`Request::send_to`] has streamed it and `body` is empty.
    pub length: u64,
}

/// The task's `environment` overrides the environment of this process. An empty value in the
/// task disables the proxy. As in Ansible, `all_proxy` has no effect.
fn proxies(environment: &[(String, String)]) -> Proxies {
    Proxies::from_env(|name| {
        let from_task = environment.iter().rfind(|(key, _)| key.eq_ignore_ascii_case(name));
        let value = from_task.map(|(_, value)| value.clone()).or_else(|| std::env::var(name).ok());
        value.filter(|_| !name.eq_ignore_ascii_case("all_proxy"))
    })
}

impl Request {
    /// A `GET` request without headers. [`Self::send`] sends it.
    pub fn get(url: &str, timeout: Duration, system: &System) -> Self {
        Self {
            url: url.to_owned(),
            method: "GET".to_owned(),
            headers: Vec::new(),
            body: None,
            user: None,
            timeout,
            deadline: system.deadline(None),
            follows_redirects: true,
            decompresses: false,
            unredirected_headers: Vec::new(),
            netrc: None,
            validates_certificates: true,
            authorities: None,
            identity: None,
            proxies: proxies(&system.environment),
            socket: None,
        }
    }

    /// The request that [`REQUEST_ARGUMENTS`] and the argument `timeout` describe.
    pub fn new(arguments: &Arguments, system: &System) -> Self {
        let headers = arguments.map("headers").unwrap_or_default();
        let agent = arguments.text("http_agent").map(|agent| ("User-Agent".to_owned(), agent));
        let headers = headers.iter().map(|(name, value)| (name.clone(), text_of(value)));
        let user = arguments.text("url_username");
        let mut request = Self::get(&arguments.value("url"), arguments.seconds("timeout"), system);
        request.headers = headers.chain(agent).collect();
        request.user = user.map(|user| (user, arguments.value("url_password")));
        request.unredirected_headers = arguments.list("unredirected_headers");
        request.decompresses = arguments.flag("decompress");
        request.netrc =
            crate::netrc::path(&system.environment).filter(|_| arguments.flag("use_netrc"));
        request.validates_certificates = arguments.flag("validate_certs");
        if let Some(certificate) = arguments.path("client_cert") {
            // One file may contain the certificate and the key.
            let key = arguments.path("client_key").unwrap_or_else(|| certificate.clone());
            request.identity = Some((certificate, key));
        }
        if !arguments.flag("use_proxy") {
            request.proxies = Proxies::default();
        }
        request
    }

    /// Sends the request and returns the response with its body.
    ///
    /// # Errors
    /// The server does not respond. A response with an error status is not an error.
    pub fn send(&self) -> Result<HttpResponse> {
        let mut body = Vec::new();
        let mut response = self.send_to(&mut |part| {
            if body.len() + part.len() > MAX_RESPONSE {
                return Err(std::io::Error::other("the response is larger than 64 MiB"));
            }
            body.write_all(part)
        })?;
        response.body = body;
        Ok(response)
    }

    /// Sends the request and writes the body to a new file.
    ///
    /// # Errors
    /// As [`Self::send`], or the status is not 200, or the file cannot be written.
    pub fn download(&self, path: &Path) -> Result<()> {
        let mut file = File::create(path).map_err(ModuleError::io("cannot write", path))?;
        match self.send_to(&mut |part| file.write_all(part))?.status {
            200 => Ok(()),
            status => {
                let message = format!("Failure downloading {}, HTTP Error {status}", self.url);
                Err(ModuleError::new(message))
            }
        }
    }

    /// Sends the request and streams the body to `write` in chunks. Also reads `file://` URLs.
    ///
    /// # Errors
    /// There is no response, or `write` fails.
    pub fn send_to(
        &self,
        write: &mut dyn FnMut(&[u8]) -> std::io::Result<()>,
    ) -> Result<HttpResponse> {
        if let Some(path) = self.url.strip_prefix("file://") {
            let path = PathBuf::from(OsString::from_vec(percent_decode_str(path).collect()));
            let response =
                read_file(&path, write).map_err(ModuleError::io("cannot read", &path))?;
            return Ok(HttpResponse { url: self.url.clone(), ..response });
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(ModuleError::io("cannot start", "the async runtime"))?;
        let response = self.send_over_http(write);
        let response = runtime.block_on(async {
            let Some(deadline) = self.deadline else { return response.await };
            let result = tokio::time::timeout_at(deadline.into(), response).await;
            result.unwrap_or_else(|_| Err("the request exceeded the time limit of the task".into()))
        });
        response.map_err(ModuleError::new)
    }

    async fn send_over_http(
        &self,
        write: &mut dyn FnMut(&[u8]) -> std::io::Result<()>,
    ) -> std::result::Result<HttpResponse, String> {
        let failure = |error: reqwest::Error| match error.is_timeout() {
            true => format!("The read operation timed out after {} s", self.timeout.as_secs()),
            false => cause(&error),
        };
        // Redirects are followed here, since reqwest can neither remove headers nor add cookies for them.
        let (mut request, mut cookies) = (Cow::Borrowed(self), Vec::new());
        let mut response = request.request_builder()?.send().await.map_err(failure)?;
        for number in 0.. {
            let Some(next) = request.redirected(&response).filter(|_| self.follows_redirects)
            else {
                break;
            };
            if number == MAX_REDIRECTS {
                return Err("Request failed: <urlopen error too many redirects>".to_owned());
            }
            cookies.extend(
                without_body(&response)
                    .headers
                    .into_iter()
                    .filter(|(name, _)| name == "set-cookie"),
            );
            response = next.request_builder()?.send().await.map_err(failure)?;
            request = Cow::Owned(next);
        }
        let mut result = without_body(&response);
        result.headers.splice(..0, cookies);
        let is_gzip = self.decompresses
            && response.headers().get("content-encoding").is_some_and(|it| it == "gzip");
        let mut decoder = MultiGzDecoder::new(Vec::new());
        while let Some(part) = response.chunk().await.map_err(failure)? {
            result.length += part.len() as u64;
            let written = match is_gzip {
                true => part.chunks(GZIP_PIECE).try_for_each(|piece| {
                    decoder.write_all(piece)?;
                    write(&std::mem::take(decoder.get_mut()))
                }),
                false => write(&part),
            };
            written.map_err(|error| error.to_string())?;
        }
        if is_gzip && result.length > 0 {
            decoder.finish().and_then(|rest| write(&rest)).map_err(|error| error.to_string())?;
        }
        Ok(result)
    }

    /// Adds the cookies of a response. Each replaces an earlier cookie with the same name.
    fn add_cookies(&mut self, response: &Response) {
        for header in response.headers().get_all("set-cookie") {
            let Some(new) = header.to_str().ok().and_then(|it| it.split(';').next()) else {
                continue;
            };
            let old = Vec::from_iter(
                self.headers.extract_if(.., |(name, _)| name.eq_ignore_ascii_case("cookie")),
            );
            let old = old.iter().flat_map(|(_, line)| line.split(';')).map(str::trim);
            let kept = old.filter(|old| old.split('=').next() != new.split('=').next());
            self.headers.push(("Cookie".to_owned(), Vec::from_iter(kept.chain([new])).join("; ")));
        }
    }

    /// The request for the target of a redirect. As in reqwest, another server gets no credentials.
    fn redirected(&self, response: &Response) -> Option<Self> {
        let url = response.url().join(response.headers().get("location")?.to_str().ok()?).ok()?;
        let mut next = Self { url: url.to_string(), ..self.clone() };
        next.user = next.user.or_else(|| login_in(&self.url));
        next.add_cookies(response);
        let mut removed = Vec::from_iter(self.unredirected_headers.iter().map(|name| name.trim()));
        match (response.status().as_u16(), self.method.as_str()) {
            (301..=303, "HEAD") => {}
            (301 | 302, "POST") | (303, _) => {
                (next.method, next.body) = ("GET".to_owned(), None);
                removed.extend(["content-length", "content-type"]);
            }
            (301 | 302 | 307 | 308, _) => {}
            _ => return None,
        }
        if url.origin() != response.url().origin() {
            removed.extend(["authorization", "cookie", "proxy-authorization"]);
        }
        let is_removed = |name: &str| removed.iter().any(|it| it.eq_ignore_ascii_case(name));
        next.headers.retain(|(name, _)| !is_removed(name));
        if is_removed("authorization") {
            (next.user, next.netrc) = (None, None);
        }
        Some(next)
    }

    fn login_from_netrc(&self) -> Option<(String, String)> {
        let url = reqwest::Url::parse(&self.url).ok()?;
        let has_header =
            self.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("authorization"));
        let file = self.netrc.as_ref().filter(|_| !has_header && url.username().is_empty())?;
        crate::netrc::login(&std::fs::read_to_string(file).ok()?, url.host_str()?)
    }

    fn request_builder(&self) -> std::result::Result<RequestBuilder, String> {
        let settings = ClientSettings {
            proxies: self.proxies.clone(),
            trust: match self.validates_certificates {
                true => self.authorities.clone().map_or(Trust::Host, Trust::File),
                false => Trust::Any,
            },
            identity: self.identity.clone(),
            connect_timeout: self.timeout,
            read_timeout: self.timeout,
            follows_redirects: false,
        };
        let client = settings.build(|client| {
            let client = client.user_agent("ansible-httpget");
            match &self.socket {
                Some(socket) => client.unix_socket(socket.clone()),
                None => client,
            }
        });
        let client = client.map_err(|error| error.to_string())?;
        let method =
            Method::from_bytes(self.method.as_bytes()).map_err(|error| error.to_string())?;
        let mut request = client.request(method, &self.url);
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        if let Some((user, password)) = self.user.clone().or_else(|| self.login_from_netrc()) {
            request = request.basic_auth(user, Some(password));
        }
        let has_length =
            self.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-length"));
        Ok(match self.body.as_ref().filter(|body| !body.is_empty()) {
            Some(body) => request.body(body.clone()),
            // Some servers refuse these methods without `Content-Length`, even with no body.
            None if matches!(self.method.as_str(), "PATCH" | "POST" | "PUT") && !has_length => {
                request.header("Content-Length", "0")
            }
            None => request,
        })
    }
}

/// The user and the password in a URL.
fn login_in(url: &str) -> Option<(String, String)> {
    let url = reqwest::Url::parse(url).ok().filter(|url| !url.username().is_empty())?;
    let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
    Some((decoded(url.username()), decoded(url.password().unwrap_or_default())))
}

/// Names the passwords of a request that its result contains, so that the output masks them.
pub fn with_secrets(
    result: Result<crate::Outcome>,
    arguments: &Arguments,
) -> Result<crate::Outcome> {
    let url = arguments.value("url");
    let encoded = reqwest::Url::parse(&url).ok().and_then(|url| url.password().map(str::to_owned));
    let passwords =
        [arguments.text("url_password"), login_in(&url).map(|(_, password)| password), encoded];
    let is_shown = |password: &String| {
        let content = match &result {
            Ok(outcome) => outcome.fields.get("content").or(outcome.fields.get("json")),
            Err(error) => error.field("content"),
        };
        url.contains(&format!(":{password}@"))
            || content.is_some_and(|it| text_of(it).contains(password))
    };
    match Vec::from_iter(passwords.into_iter().flatten().filter(is_shown)) {
        shown if shown.is_empty() => result,
        shown => result
            .map(|it| it.with(crate::SECRETS, shown.clone()))
            .map_err(|it| it.with(crate::SECRETS, shown)),
    }
}

fn read_file(
    path: &Path,
    write: &mut dyn FnMut(&[u8]) -> std::io::Result<()>,
) -> std::io::Result<HttpResponse> {
    let mut file = File::open(path)?;
    let mut buffer = vec![0; 128 * 1024];
    let length = file.metadata()?.len();
    loop {
        match file.read(&mut buffer)? {
            0 => break,
            read => write(&buffer[..read])?,
        }
    }
    Ok(HttpResponse { status: 200, reason: "OK".to_owned(), length, ..HttpResponse::default() })
}

/// Copies the status, URL and headers of a response. The body is left empty.
fn without_body(response: &Response) -> HttpResponse {
    let status = response.status();
    let header = |(name, value): (&reqwest::header::HeaderName, &reqwest::header::HeaderValue)| {
        (name.as_str().to_owned(), from_bytes(value.as_bytes()).into_owned())
    };
    HttpResponse {
        status: status.as_u16(),
        reason: status.canonical_reason().unwrap_or_default().to_owned(),
        url: response.url().to_string(),
        headers: response.headers().iter().map(header).collect(),
        ..HttpResponse::default()
    }
}

/// Returns the innermost cause, which is the most specific one, in the format of Ansible.
fn cause(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(next) = cause.source() {
        cause = next;
    }
    format!("Request failed: <urlopen error {cause}>")
}

#[cfg(test)]
mod tests {
    use super::{Proxies, proxies};

    #[test]
    fn proxy_variables_of_the_task_have_priority() {
        let task = [
            ("HTTP_PROXY", "p:3128"),
            ("https_proxy", ""),
            ("all_proxy", "q"),
            ("no_proxy", "a,.b"),
        ];
        let task = task.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let expected = serde_json::json!({ "http": "p:3128", "except": "a,.b" });
        assert_eq!(proxies(&task), serde_json::from_value::<Proxies>(expected).unwrap());
    }
}
