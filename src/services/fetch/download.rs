//! Downloads a file over HTTP or HTTPS.

use crate::error::format_bytes;
use crate::retry::RetrySchedule;
use crate::{Cause, FetchError, Limits, Proxies};
use mesoform_download::{ClientSettings, MAX_REDIRECTS, is_certificate_error};
use reqwest::header::{
    CONTENT_RANGE, ETAG, HeaderMap, HeaderName, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE,
    LAST_MODIFIED, RANGE, RETRY_AFTER,
};
use reqwest::{Client, RequestBuilder, Response, StatusCode, Url};
use serde::{Deserialize, Serialize};
use std::io::{self, SeekFrom};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::fs::File;
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};

/// Minimum time between two progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub struct Downloader {
    client: Client,
    limits: Limits,
}

/// The server's information about a file, to check later whether the file has changed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub etag: Option<String>,
    pub modified: Option<String>,
    pub size: Option<u64>,
}

/// The result of a download.
#[derive(Debug, PartialEq, Eq)]
pub enum Fetched {
    New(Version),
    /// The cached version is still current.
    Unchanged,
}

/// The result of a failed attempt.
enum Failure {
    Permanent(Cause),
    /// Another attempt may succeed. `wait` is the server's `Retry-After`.
    Temporary {
        cause: String,
        wait: Option<Duration>,
    },
}

/// What earlier attempts have received, so that the next attempt can resume the download.
#[derive(Default)]
struct Transfer {
    received: u64,
    version: Version,
}

impl Downloader {
    pub fn new(proxies: &Proxies, limits: Limits) -> Result<Self, FetchError> {
        let client =
            ClientSettings::new(proxies.clone(), limits.read_timeout).build(|client| client);
        Ok(Self { client: client.map_err(FetchError::Client)?, limits })
    }

    /// Downloads `url` into the empty `file`, unless `cached` is still the server's current
    /// version.
    pub async fn get(
        &self,
        url: &Url,
        file: std::fs::File,
        cached: Option<&Version>,
        progress: &Progress<'_>,
    ) -> Result<Fetched, Cause> {
        let mut file = File::from_std(file);
        let mut transfer = Transfer::default();
        let mut retry = RetrySchedule::new(self.limits.retry_pause);
        loop {
            match self.attempt(url, &mut file, &mut transfer, cached, progress).await {
                Ok(fetched) => return Ok(fetched),
                Err(Failure::Permanent(cause)) => return Err(cause),
                Err(Failure::Temporary { cause, wait }) => {
                    let Some(pause) = retry.next_pause(transfer.received, wait) else {
                        return Err(Cause::Connection { cause, attempts: retry.attempts() });
                    };
                    progress.report_throttled(|| format!("{cause}; trying again"));
                    tokio::time::sleep(pause).await;
                }
            }
        }
    }

    async fn attempt(
        &self,
        url: &Url,
        file: &mut File,
        transfer: &mut Transfer,
        cached: Option<&Version>,
        progress: &Progress<'_>,
    ) -> Result<Fetched, Failure> {
        let mut request = self.client.get(url.clone());
        let range_version = transfer.version.range_validator().filter(|_| transfer.received > 0);
        if let Some(version) = &range_version {
            let rest = format!("bytes={}-", transfer.received);
            request = request.header(RANGE, rest).header(IF_RANGE, version);
        } else if let Some(cached) = cached {
            request = cached.make_conditional(request);
        }
        let mut response = request.send().await.map_err(|error| self.failure(error))?;
        match response.status() {
            StatusCode::OK => {
                let version = Version::of(&response);
                if cached.is_some_and(|cached| cached.is_same(&version)) {
                    return Ok(Fetched::Unchanged);
                }
                *transfer = Transfer { received: 0, version };
                truncate(file).await.map_err(write_error)?;
            }
            StatusCode::NOT_MODIFIED if cached.is_some() => return Ok(Fetched::Unchanged),
            StatusCode::PARTIAL_CONTENT
                if range_version.is_some() && range_start(&response) == Some(transfer.received) => {
            }
            StatusCode::PARTIAL_CONTENT | StatusCode::RANGE_NOT_SATISFIABLE
                if range_version.is_some() =>
            {
                // Without a version, the next attempt requests the whole file.
                transfer.version = Version::default();
                return Err(temporary("the server did not send the requested range"));
            }
            status => return Err(status_failure(status, response.headers())),
        }
        let total = response.content_length().map(|rest| rest.saturating_add(transfer.received));
        let limit = self.limits.file_bytes;
        if total.is_some_and(|total| total > limit) {
            return Err(Failure::Permanent(Cause::FileTooLarge { limit }));
        }
        while let Some(chunk) = response.chunk().await.map_err(|error| self.failure(error))? {
            if transfer.received.saturating_add(chunk.len() as u64) > limit {
                return Err(Failure::Permanent(Cause::FileTooLarge { limit }));
            }
            file.write_all(&chunk).await.map_err(write_error)?;
            transfer.received += chunk.len() as u64;
            progress.report_throttled(|| match total {
                Some(total) => {
                    format!("{} of {}", format_bytes(transfer.received), format_bytes(total))
                }
                None => format_bytes(transfer.received),
            });
        }
        file.flush().await.map_err(write_error)?;
        let version = std::mem::take(&mut transfer.version);
        Ok(Fetched::New(Version { size: Some(transfer.received), ..version }))
    }

    /// Classifies an error of the HTTP client as permanent or temporary.
    fn failure(&self, error: reqwest::Error) -> Failure {
        let cause = mesoform_download::cause(&error);
        if is_certificate_error(&error) {
            return Failure::Permanent(Cause::Certificate { cause });
        }
        if error.is_redirect() {
            let cause =
                format!("the server redirects in a loop, or more than {MAX_REDIRECTS} times");
            return Failure::Permanent(Cause::Refused(cause));
        }
        if error.is_builder() {
            return Failure::Permanent(Cause::Refused(cause));
        }
        // Check `is_connect` first: the connect timeout differs from the read timeout.
        temporary(if error.is_connect() {
            format!("no connection: {cause}")
        } else if error.is_timeout() {
            format!("the server sent no data for {:?}", self.limits.read_timeout)
        } else {
            cause
        })
    }
}

impl Version {
    fn of(response: &Response) -> Self {
        let text = |name: HeaderName| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        Self { etag: text(ETAG), modified: text(LAST_MODIFIED), size: response.content_length() }
    }

    /// A validator for range requests, so that the received part and the rest belong to the same
    /// version of the file. Weak ETags do not guarantee that.
    fn range_validator(&self) -> Option<String> {
        let strong = self.etag.clone().filter(|etag| !etag.starts_with("W/"));
        strong.or_else(|| self.modified.clone())
    }

    fn make_conditional(&self, request: RequestBuilder) -> RequestBuilder {
        match (&self.etag, &self.modified) {
            (Some(etag), _) => request.header(IF_NONE_MATCH, etag),
            (None, Some(modified)) => request.header(IF_MODIFIED_SINCE, modified),
            (None, None) => request,
        }
    }

    /// Whether the file is known to be unchanged, for servers that ignore conditional requests.
    /// False without `ETag` and `Last-Modified`, since a changed file can have the same size.
    fn is_same(&self, other: &Self) -> bool {
        self == other && (self.etag.is_some() || self.modified.is_some())
    }
}

/// Reports the progress of a download to users.
pub struct Progress<'a> {
    report: &'a (dyn Fn(String) + Sync),
    name: &'a str,
    last: Mutex<Option<Instant>>,
}

impl<'a> Progress<'a> {
    /// `name` is the file name for the messages.
    pub fn new(name: &'a str, report: &'a (dyn Fn(String) + Sync)) -> Self {
        Self { report, name, last: Mutex::new(None) }
    }

    /// Reports `text`, unless less than `PROGRESS_INTERVAL` has passed since the last report.
    pub fn report_throttled(&self, text: impl FnOnce() -> String) {
        // Poisoning is harmless: the lock only protects a timestamp.
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_none_or(|last| last.elapsed() >= PROGRESS_INTERVAL) {
            *last = Some(Instant::now());
            (self.report)(format!("fetching {}: {}", self.name, text()));
        }
    }
}

/// Classifies an error status. Only server errors, timeouts and rate limits are retried.
fn status_failure(status: StatusCode, headers: &HeaderMap) -> Failure {
    let is_temporary = status.is_server_error()
        || matches!(
            status,
            StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_EARLY | StatusCode::TOO_MANY_REQUESTS
        );
    if !is_temporary {
        return Failure::Permanent(Cause::Refused(format!("status {status}")));
    }
    let wait = headers.get(RETRY_AFTER).and_then(|wait| wait.to_str().ok()?.parse().ok());
    Failure::Temporary { cause: format!("status {status}"), wait: wait.map(Duration::from_secs) }
}

fn temporary(cause: impl Into<String>) -> Failure {
    Failure::Temporary { cause: cause.into(), wait: None }
}

fn write_error(source: io::Error) -> Failure {
    Failure::Permanent(Cause::Write { path: "the download".into(), source })
}

async fn truncate(file: &mut File) -> io::Result<()> {
    file.set_len(0).await?;
    file.seek(SeekFrom::Start(0)).await.map(drop)
}

/// The start of the range: 100 in `Content-Range: bytes 100-199/200`.
fn range_start(response: &Response) -> Option<u64> {
    let range = response.headers().get(CONTENT_RANGE)?.to_str().ok()?;
    range.strip_prefix("bytes ")?.split_once('-')?.0.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_connect_timeout_is_reported_as_a_connection_failure() {
        let settings = ClientSettings {
            connect_timeout: Duration::from_millis(50),
            ..ClientSettings::new(Proxies::default(), Duration::from_secs(60))
        };
        let client = settings.build(|client| client).unwrap();
        let downloader = Downloader { client, limits: Limits::default() };
        // This server never answers, so the TLS handshake does not end.
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("https://{}/x", server.local_addr().unwrap());
        let error = downloader.client.get(url).send().await.unwrap_err();
        let Failure::Temporary { cause, .. } = downloader.failure(error) else { panic!() };
        assert!(cause.starts_with("no connection: "), "{cause}");
    }
}
