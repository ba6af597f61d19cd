//! The part of HTTP/1.1 that checks need. It also accepts the incomplete responses of shell scripts,
//! which libraries refuse.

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
    let status = read_status(&mut stream, &mut received).await?;
    if with_location && (300..=399).contains(&status) {
        read_headers(&mut stream, &mut received).await?;
    }
    let drain_deadline = (Instant::now() + DRAIN_TIMEOUT).min(deadline);
    let _ = timeout_at(drain_deadline, drain(&mut stream)).await;
    Ok(Response { status, location: header(&received, "location") })
}

/// A response with the beginning of its body.
#[derive(Debug, PartialEq, Eq)]
pub struct Page {
    pub status: u16,
    pub content_type: String,
    pub body: Vec<u8>,
}

/// Sends the request, and reads the final response with at most `max_body` bytes of its body.
pub async fn read_page(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &str,
    max_body: usize,
) -> io::Result<Page> {
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut received = Vec::with_capacity(1024);
    let (status, head) = loop {
        let status = read_status(&mut stream, &mut received).await?;
        read_headers(&mut stream, &mut received).await?;
        let length = head_length(&received).ok_or_else(|| invalid("the headers are incomplete"))?;
        let rest = received.split_off(length);
        let head = std::mem::replace(&mut received, rest);
        if status >= 200 || status == 101 {
            break (status, head);
        }
    };
    let is_chunked =
        header(&head, "transfer-encoding").is_some_and(|it| it.eq_ignore_ascii_case("chunked"));
    let length = header(&head, "content-length").and_then(|it| it.parse().ok());
    let wanted = if matches!(status, 101 | 204 | 304) {
        0
    } else {
        length.unwrap_or(max_body).min(max_body)
    };
    let content_type = header(&head, "content-type").unwrap_or_default();
    loop {
        let (mut body, has_ended) =
            if is_chunked { join_chunks(&received) } else { (received.clone(), false) };
        let is_enough =
            has_ended || body.len() >= wanted || received.len() > max_body + MAX_DRAIN_BYTES;
        // Many servers close a TLS connection without announcing it, which is an error here.
        if is_enough || !stream.read_buf(&mut received).await.is_ok_and(|length| length > 0) {
            if !is_enough && (is_chunked || length.is_some()) {
                return Err(invalid("the body is incomplete"));
            }
            body.truncate(wanted);
            return Ok(Page { status, content_type, body });
        }
    }
}

/// The data in the beginning of a chunked body, and whether no more can follow.
fn join_chunks(mut encoded: &[u8]) -> (Vec<u8>, bool) {
    let mut body = Vec::new();
    loop {
        let mut parts = encoded.trim_ascii_start().splitn(2, |byte| *byte == b'\n');
        let (Some(line), Some(rest)) = (parts.next(), parts.next()) else { return (body, false) };
        let line = String::from_utf8_lossy(line);
        let size = usize::from_str_radix(line.split(';').next().unwrap_or_default().trim(), 16);
        let Ok(size @ 1..) = size else { return (body, true) };
        let (data, after) = rest.split_at(size.min(rest.len()));
        body.extend_from_slice(data);
        encoded = after;
    }
}

async fn read_status(
    stream: &mut (impl AsyncRead + Unpin),
    received: &mut Vec<u8>,
) -> io::Result<u16> {
    let line = loop {
        if let Some(length) = received.iter().position(|byte| *byte == b'\n') {
            break received.get(..length).unwrap_or_default();
        }
        if received.len() >= MAX_STATUS_LINE {
            return Err(invalid("the response is not HTTP: its first line is too long"));
        }
        if stream.read_buf(received).await? == 0 {
            return Err(invalid(if received.is_empty() {
                "the connection was closed without a response"
            } else {
                "the connection was closed within the status line"
            }));
        }
    };
    parse_status(line).ok_or_else(|| invalid("the response is not HTTP"))
}

/// The length of the status line and the headers, with the empty line after them.
fn head_length(response: &[u8]) -> Option<usize> {
    let mut length = 0;
    response.split_inclusive(|byte| *byte == b'\n').find_map(|line| {
        length += line.len();
        matches!(line, b"\n" | b"\r\n").then_some(length)
    })
}

/// Reads until the end of the headers, and possibly a part of the body.
async fn read_headers(
    stream: &mut (impl AsyncRead + Unpin),
    received: &mut Vec<u8>,
) -> io::Result<()> {
    while head_length(received).is_none()
        && received.len() < MAX_DRAIN_BYTES
        && stream.read_buf(received).await? > 0
    {}
    Ok(())
}

/// Finds a header in the beginning of a response.
fn header(response: &[u8], wanted: &str) -> Option<String> {
    let lines = response.split(|byte| *byte == b'\n').skip(1);
    let mut headers = lines.map(String::from_utf8_lossy).take_while(|line| !line.trim().is_empty());
    headers.find_map(|line| {
        let (name, value) = line.split_once(':')?;
        let value = value.trim();
        (name.eq_ignore_ascii_case(wanted) && !value.is_empty()).then(|| value.to_owned())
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

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// The server sends `response` in pieces, and keeps the connection open unless it `closes`.
    async fn page(response: &[u8], closes: bool, max_body: usize) -> io::Result<Page> {
        let (client, mut server) = tokio::io::duplex(3);
        let serve = async move {
            let _ = server.write_all(response).await;
            if !closes {
                std::future::pending::<()>().await;
            }
        };
        let serve = async {
            serve.await;
            std::future::pending().await
        };
        tokio::select! {
            biased;
            page = read_page(client, "", max_body) => page,
            never = serve => never,
        }
    }

    #[tokio::test]
    async fn a_body_is_read_in_each_framing() {
        let chunked = "Transfer-Encoding: chunked\r\n\r\n2;a=b\r\nhe\r\n3\r\nl\nl\r\n0\r\n\r\n";
        for (rest, closes, max_body, body) in [
            ("content-length: 5\r\n\r\nhello", false, 9, "hello"),
            ("Content-Length: 5\r\n\r\nhel", false, 2, "he"),
            ("\nhello", true, 9, "hello"),
            ("\r\n", false, 0, ""),
            (chunked, false, 9, "hel\nl"),
            (chunked, false, 3, "hel"),
        ] {
            let response =
                format!("HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 503 No\r\nContent-Type: a/b\r\n{rest}");
            let expected = Page { status: 503, content_type: "a/b".into(), body: body.into() };
            assert_eq!(
                page(response.as_bytes(), closes, max_body).await.unwrap(),
                expected,
                "{rest}"
            );
        }
    }

    #[tokio::test]
    async fn an_incomplete_response_is_an_error() {
        for rest in ["", "Content-Length: 5\r\n\r\nhe", "Transfer-Encoding: chunked\r\n\r\n2\r\nhe"]
        {
            let error =
                page(format!("HTTP/1.1 200 OK\r\n{rest}").as_bytes(), true, 9).await.unwrap_err();
            assert!(error.to_string().ends_with("incomplete"), "{rest}: {error}");
        }
    }

    proptest! {
        #[test]
        fn any_chunks_are_read_without_a_panic(encoded in "([0-9a-fx;]{0,18}[\r\n]{0,2}){0,8}") {
            prop_assert!(join_chunks(encoded.as_bytes()).0.len() <= encoded.len());
        }
    }
}
