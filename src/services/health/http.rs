//! The part of HTTP/1.1 that health checks need: a `GET` request, and the status and `Location` of
//! the response.

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::{Instant, timeout_at};

/// Maximum length of the status line, in bytes.
const MAX_STATUS_LINE: usize = 4 * 1024;
/// Maximum length of the headers, and of the body that is read and discarded, in bytes. The body is read because some
/// servers log an error if the client closes the connection early.
const MAX_DRAIN_BYTES: usize = 64 * 1024;
/// Maximum time for reading and discarding the rest of a response.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);

/// A `GET` request with `Connection: close`.
pub fn request(host: &str, port: u16, tls: bool, path: &str) -> String {
    let host = if host.contains(':') { format!("[{host}]") } else { escape(host) };
    let default_port = if tls { 443 } else { 80 };
    let port = if port == default_port { String::new() } else { format!(":{port}") };
    let slash = if path.starts_with('/') { "" } else { "/" };
    let path = escape(path.split('#').next().unwrap_or_default());
    format!(
        "GET {slash}{path} HTTP/1.1\r\nHost: {host}{port}\r\nUser-Agent: mesoform\r\nAccept: */*\r\n\
         Connection: close\r\n\r\n"
    )
}

/// Percent-encodes characters that would end the request line or a header.
fn escape(text: &str) -> String {
    const ESCAPED: &AsciiSet = &CONTROLS.add(b' ');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// The part of a response that matters for a check.
#[derive(Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    /// The `Location` header, if it was read.
    pub location: Option<String>,
}

/// Sends the request and reads the status, and the `Location` header of a redirect if
/// `with_location` is set. Reads and discards the rest of the response, until `deadline` at the
/// latest.
pub async fn exchange(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &str,
    with_location: bool,
    deadline: Instant,
) -> io::Result<Response> {
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut received = Vec::with_capacity(1024);
    let line = loop {
        if let Some(length) = received.iter().position(|byte| *byte == b'\n') {
            break received.get(..length).unwrap_or_default();
        }
        if received.len() >= MAX_STATUS_LINE {
            return Err(invalid("the response is not HTTP: its first line is too long"));
        }
        if stream.read_buf(&mut received).await? == 0 {
            return Err(invalid(if received.is_empty() {
                "the connection was closed without a response"
            } else {
                "the connection was closed within the status line"
            }));
        }
    };
    let status = parse_status(line).ok_or_else(|| invalid("the response is not HTTP"))?;
    if with_location && (300..=399).contains(&status) {
        read_headers(&mut stream, &mut received).await?;
    }
    let drain_deadline = (Instant::now() + DRAIN_TIMEOUT).min(deadline);
    let _ = timeout_at(drain_deadline, drain(&mut stream)).await;
    Ok(Response { status, location: location(&received) })
}

/// Reads until the end of the headers, and possibly a part of the body.
async fn read_headers(
    stream: &mut (impl AsyncRead + Unpin),
    received: &mut Vec<u8>,
) -> io::Result<()> {
    let has_all_headers = |bytes: &[u8]| {
        bytes.windows(4).any(|end| end == b"\r\n\r\n") || bytes.windows(2).any(|end| end == b"\n\n")
    };
    while !has_all_headers(received)
        && received.len() < MAX_DRAIN_BYTES
        && stream.read_buf(received).await? > 0
    {}
    Ok(())
}

/// Finds the header `Location` in the beginning of a response.
fn location(response: &[u8]) -> Option<String> {
    let lines = response.split(|byte| *byte == b'\n').skip(1);
    let mut headers = lines.map(String::from_utf8_lossy).take_while(|line| !line.trim().is_empty());
    headers.find_map(|line| {
        let (name, value) = line.split_once(':')?;
        let value = value.trim();
        (name.eq_ignore_ascii_case("location") && !value.is_empty()).then(|| value.to_owned())
    })
}

async fn drain(stream: &mut (impl AsyncRead + Unpin)) {
    let mut buffer = [0; 4096];
    let mut skipped = 0;
    while skipped < MAX_DRAIN_BYTES {
        match stream.read(&mut buffer).await {
            Ok(0) | Err(_) => return,
            Ok(length) => skipped += length,
        }
    }
}

/// Parses a line such as `HTTP/1.1 200 OK`.
fn parse_status(line: &[u8]) -> Option<u16> {
    let line = std::str::from_utf8(line.get(..12)?).ok()?;
    let status = line.strip_prefix("HTTP/1.")?.get(1..)?.strip_prefix(' ')?;
    status.parse().ok().filter(|status| (100..=999).contains(status))
}

fn invalid(cause: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, cause)
}
