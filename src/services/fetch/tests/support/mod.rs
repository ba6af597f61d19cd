//! An HTTP server on a loopback address that sends prepared responses.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// The response to one request.
#[derive(Debug, Clone)]
pub enum MockResponse {
    /// Send these bytes and close the connection.
    Bytes(Vec<u8>),
    /// Send these bytes and keep the connection open.
    Stall(Vec<u8>),
    /// Send the first field once, then repeat the second field forever.
    Endless(Vec<u8>, Vec<u8>),
}

impl MockResponse {
    /// A response with status 200 and the correct length.
    pub fn ok(headers: &str, content: impl AsRef<[u8]>) -> Self {
        Self::with("200 OK", headers, content)
    }

    pub fn with(status: &str, headers: &str, content: impl AsRef<[u8]>) -> Self {
        let content = content.as_ref();
        let length = content.len();
        let head = format!(
            "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n"
        );
        Self::Bytes([head.as_bytes(), content].concat())
    }
}

/// Sends the prepared responses in order, and repeats the last one.
pub struct Server {
    pub address: std::net::SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    pub async fn start(responses: Vec<MockResponse>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let recorded = requests.clone();
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                tokio::spawn(serve(stream, responses.clone(), recorded.clone()));
            }
        });
        Self { address, requests }
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}/{path}", self.address)
    }

    /// All requests, without the headers that are always the same.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

async fn serve(
    mut stream: TcpStream,
    responses: Vec<MockResponse>,
    recorded: Arc<Mutex<Vec<String>>>,
) {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") {
        if stream.read_buf(&mut request).await.unwrap_or(0) == 0 {
            return;
        }
    }
    let request = String::from_utf8(request).unwrap();
    let common = ["host:", "user-agent:", "accept:"];
    let lines = request.lines().filter(|line| {
        !line.is_empty() && !common.iter().any(|name| line.to_lowercase().starts_with(name))
    });
    let number = {
        let mut recorded = recorded.lock().unwrap();
        recorded.push(lines.collect::<Vec<_>>().join(" | ").replace(" HTTP/1.1", ""));
        recorded.len() - 1
    };
    match responses.get(number).or(responses.last()) {
        Some(MockResponse::Bytes(bytes)) => {
            let _ = stream.write_all(bytes).await;
            let _ = stream.shutdown().await;
        }
        Some(MockResponse::Stall(bytes)) => {
            let _ = stream.write_all(bytes).await;
            // Returns when the client closes the connection.
            let _ = stream.read(&mut [0; 16]).await;
        }
        Some(MockResponse::Endless(head, bytes)) => {
            let _ = stream.write_all(head).await;
            while stream.write_all(bytes).await.is_ok() {}
        }
        None => {}
    }
}

/// A temporary folder with a sandbox.
pub struct TestDir {
    pub dir: tempfile::TempDir,
}

impl TestDir {
    pub fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("sandbox")).unwrap();
        Self { dir }
    }

    pub fn sandbox(&self) -> PathBuf {
        self.dir.path().join("sandbox")
    }

    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.sandbox().join(name)).unwrap()
    }

    /// The paths of all files in the sandbox.
    pub fn files(&self) -> String {
        let mut files = Vec::new();
        let mut folders = vec![self.sandbox()];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    folders.push(path);
                } else {
                    let path = path.strip_prefix(self.sandbox()).unwrap();
                    files.push(path.display().to_string());
                }
            }
        }
        files.sort();
        files.join(" ")
    }
}
