//! A minimal HTTP server for the fake cloud APIs. It closes each connection after one response.

use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

const READ_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Request {
    pub method: String,
    /// Without the query.
    pub path: String,
    pub query: Vec<(String, String)>,
    /// Names in lower case, and values.
    pub headers: Vec<(String, String)>,
    /// Null if the body is empty or not JSON.
    pub body: Value,
    pub from: IpAddr,
}

pub(super) enum Reply {
    Json(u16, Value),
    /// With the status, an additional header and the body.
    Text(u16, &'static str, &'static str),
    /// Closes the connection without a response.
    Disconnect,
    /// Waits without a response until the client closes the connection, for [`READ_TIMEOUT`] at most.
    Silence,
}

impl Request {
    pub fn header(&self, name: &str) -> &str {
        let found = self.headers.iter().find(|(header, _)| header == name);
        found.map_or("", |(_, value)| value.as_str())
    }

    pub fn query(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// The segments of the path.
    pub fn parts(&self) -> Vec<&str> {
        self.path.split('/').filter(|part| !part.is_empty()).collect()
    }

    fn read(stream: &TcpStream) -> Option<Self> {
        stream.set_read_timeout(Some(READ_TIMEOUT)).ok()?;
        let from = stream.peer_addr().ok()?.ip();
        let mut reader = BufReader::new(stream);
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        let mut words = line.split_whitespace();
        let (method, target) = (words.next()?.to_owned(), words.next()?.to_owned());
        let mut headers = Vec::new();
        loop {
            let mut line = String::new();
            reader.read_line(&mut line).ok()?;
            let Some((name, value)) = line.split_once(':') else { break };
            headers.push((name.to_lowercase(), value.trim().to_owned()));
        }
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        let query = pairs.map(|(name, value)| (decode(name), decode(value))).collect();
        let mut request =
            Self { method, path: path.to_owned(), query, headers, body: Value::Null, from };
        let length = request.header("content-length").parse().unwrap_or(0);
        let mut body = vec![0; length];
        reader.read_exact(&mut body).ok()?;
        request.body = serde_json::from_slice(&body).unwrap_or_default();
        Some(request)
    }
}

fn decode(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        let hex = |byte: Option<u8>| (byte.unwrap_or(b'0') as char).to_digit(16).unwrap_or(0) as u8;
        bytes.push(match byte {
            b'%' => hex(rest.next()) * 16 + hex(rest.next()),
            b'+' => b' ',
            other => other,
        });
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Answers requests until the process ends.
pub(super) fn serve(listener: TcpListener, answer: Arc<dyn Fn(&Request) -> Reply + Send + Sync>) {
    for stream in listener.incoming() {
        let Ok(stream) = stream else { return };
        let answer = Arc::clone(&answer);
        std::thread::spawn(move || {
            if let Some(request) = Request::read(&stream) {
                write(stream, answer(&request));
            }
        });
    }
}

fn write(mut stream: TcpStream, reply: Reply) {
    let (status, kind, header, body) = match reply {
        Reply::Json(status, Value::Null) => (status, "", "", String::new()),
        Reply::Json(status, body) => {
            (status, "application/json; charset=utf-8", "", body.to_string())
        }
        Reply::Text(status, header, body) => (status, "text/html", header, body.to_owned()),
        Reply::Disconnect => return,
        Reply::Silence => {
            let _ = stream.read_to_end(&mut Vec::new());
            return;
        }
    };
    let header = if header.is_empty() { String::new() } else { format!("{header}\r\n") };
    // Responses with status 204 have neither a body nor a length, and only a body has a type.
    let length = match status {
        204 => String::new(),
        _ if body.is_empty() => "content-length: 0\r\n".to_owned(),
        _ => format!("content-type: {kind}\r\ncontent-length: {}\r\n", body.len()),
    };
    // Clients ignore the reason phrase, which is a dot here.
    let head = format!("HTTP/1.1 {status} .\r\nconnection: close\r\n{length}{header}\r\n");
    let _ = stream.write_all(&[head.as_bytes(), body.as_bytes()].concat());
}
