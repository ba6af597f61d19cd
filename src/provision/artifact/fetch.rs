//! Downloads binaries from a release server, and checks them against its checksums.

use crate::checkout::BuildEvent;
use crate::{ArtifactError, elf};
use mesoform_download::{ClientSettings, Proxies, cause};
use reqwest::{Client, Response, Url};
use sha2::{Digest, Sha256};
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Name of the checksum file in a release.
pub(crate) const CHECKSUMS: &str = "SHA256SUMS";
/// The connect timeout and read timeout.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum sizes of the files, in bytes.
const MAX_BINARY: u64 = 1 << 30;
const MAX_CHECKSUMS: u64 = 1 << 20;

/// The binary for one architecture on a release server, and the cache for downloads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseServer {
    /// URL of the binary. Must use https, since the binary runs as root on the hosts.
    pub url: String,
    pub cache: PathBuf,
}

impl ReleaseServer {
    /// Returns the binary for `arch` from the cache. Downloads it if the server has a different
    /// one.
    ///
    /// # Errors
    /// The download fails, the checksum is wrong, or the file is not a static binary for `arch`.
    pub(crate) async fn download(
        &self,
        arch: &str,
        on_event: &(dyn Fn(BuildEvent) + Sync),
    ) -> Result<PathBuf, ArtifactError> {
        let error = |cause| ArtifactError::Fetch { url: self.url.clone(), cause };
        let settings = ClientSettings::new(Proxies::of_this_process(), IDLE_TIMEOUT);
        let client = settings.build(|client| client.https_only(true));
        let client = client.map_err(|cause| error(cause.to_string()))?;
        self.download_from(client, arch, on_event).await.map_err(error)
    }

    async fn download_from(
        &self,
        client: Client,
        arch: &str,
        on_event: &(dyn Fn(BuildEvent) + Sync),
    ) -> Result<PathBuf, String> {
        let url = Url::parse(&self.url).map_err(|error| error.to_string())?;
        let name = url.path_segments().and_then(|mut parts| parts.next_back()).unwrap_or_default();
        let sums = url.join(CHECKSUMS).map_err(|error| error.to_string())?;
        let checksum = self.checksum(&client, sums, name).await?;
        let path = self.cache.join(name);
        if fs::read(&path).is_ok_and(|cached| hex::encode(Sha256::digest(&cached)) == checksum) {
            return Ok(path);
        }
        on_event(BuildEvent::Notice(format!("downloading the binary for {arch} hosts from {url}")));
        let report = |size: usize| {
            on_event(BuildEvent::Progress(format!("{} MB of {name}", size / 1_000_000)));
        };
        let content = get(&client, url.clone(), MAX_BINARY, &report).await?;
        if hex::encode(Sha256::digest(&content)) != checksum {
            return Err(format!("its checksum differs from the one in {CHECKSUMS}"));
        }
        if elf::static_arch(&*content) != Ok(arch) {
            return Err(format!("it is not a static binary for {arch}"));
        }
        write_to_cache(&path, &content).map_err(|error| format!("{}: {error}", path.display()))?;
        Ok(path)
    }

    async fn checksum(&self, client: &Client, sums: Url, name: &str) -> Result<String, String> {
        let url = sums.to_string();
        let text = get(client, sums, MAX_CHECKSUMS, &|_| {}).await;
        let text = text.map_err(|cause| format!("{url}: {cause}"))?;
        let text = String::from_utf8_lossy(&text).into_owned();
        let line = text.lines().find_map(|line| line.strip_suffix(name)?.strip_suffix("  "));
        line.map(str::to_owned).ok_or_else(|| format!("{url} does not contain {name:?}"))
    }
}

/// Downloads a whole file.
async fn get(
    client: &Client,
    url: Url,
    max_bytes: u64,
    report: &(dyn Fn(usize) + Sync),
) -> Result<Vec<u8>, String> {
    let response = client.get(url).send().await.and_then(Response::error_for_status);
    let mut response = response.map_err(|error| cause(&error))?;
    let mut content = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(|error| cause(&error))? {
        content.extend_from_slice(&piece);
        if content.len() as u64 > max_bytes {
            return Err(format!("it has more than {max_bytes} bytes"));
        }
        report(content.len());
    }
    Ok(content)
}

/// Writes to a folder that only the current user can change.
fn write_to_cache(path: &Path, content: &[u8]) -> std::io::Result<()> {
    let folder = path.parent().unwrap_or(path);
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    mesoform_files::write_atomic(path, content, 0o600)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;
    use std::sync::{Arc, Mutex};

    const NAME: &str = "mesoform-1-x86_64-unknown-linux-musl";

    /// Serves these files, and records the requests.
    fn server(files: Vec<(&'static str, Vec<u8>)>) -> (String, Arc<Mutex<Vec<String>>>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/dist/{NAME}", listener.local_addr().unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let log = requests.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                let mut lines = BufReader::new(stream.try_clone().unwrap()).lines();
                let line = lines.next().unwrap().unwrap();
                let path = line.split(' ').nth(1).unwrap().trim_start_matches("/dist/").to_owned();
                while lines.next().is_some_and(|line| line.is_ok_and(|line| !line.is_empty())) {}
                let file = files.iter().find(|(name, _)| *name == path);
                let (status, content) = match file {
                    Some((_, content)) => ("200 OK", content.as_slice()),
                    None => ("404 Not Found", &b""[..]),
                };
                log.lock().unwrap().push(path);
                let length = content.len();
                let head = format!(
                    "HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n"
                );
                stream.write_all(&[head.as_bytes(), content].concat()).unwrap();
            }
        });
        (url, requests)
    }

    async fn download(url: &str, cache: &Path) -> Result<PathBuf, String> {
        let remote = ReleaseServer { url: url.to_owned(), cache: cache.to_owned() };
        let client = ClientSettings::new(Proxies::default(), IDLE_TIMEOUT).build(|client| client);
        remote.download_from(client.unwrap(), "x86_64", &|_| {}).await
    }

    fn binary() -> Vec<u8> {
        elf::tests::header(elf::tests::X86_64)
    }

    fn sums(content: &[u8]) -> Vec<u8> {
        format!("{}  other\n{}  {NAME}\n", "0".repeat(64), hex::encode(Sha256::digest(content)))
            .into_bytes()
    }

    #[tokio::test]
    async fn release_is_downloaded_once() {
        let cache = tempfile::tempdir().unwrap();
        let cache = cache.path().join("mesoform");
        let (url, requests) = server(vec![(CHECKSUMS, sums(&binary())), (NAME, binary())]);
        let path = download(&url, &cache).await.unwrap();
        assert_eq!((fs::read(&path).unwrap(), path), (binary(), cache.join(NAME)));
        download(&url, &cache).await.unwrap();
        assert_eq!(*requests.lock().unwrap(), [CHECKSUMS, NAME, CHECKSUMS]);
        // A modified file in the cache is not used.
        fs::write(cache.join(NAME), "x").unwrap();
        download(&url, &cache).await.unwrap();
        assert_eq!(fs::read(cache.join(NAME)).unwrap(), binary());
    }

    #[tokio::test]
    async fn wrong_downloads_are_refused() {
        let cache = tempfile::tempdir().unwrap();
        let script = b"#!/bin/sh\n".to_vec();
        for (files, message) in [
            (vec![(NAME, binary())], "SHA256SUMS: status 404 Not Found"),
            (vec![(CHECKSUMS, Vec::new()), (NAME, binary())], "does not contain"),
            (vec![(CHECKSUMS, sums(b"x")), (NAME, binary())], "its checksum differs"),
            (vec![(CHECKSUMS, sums(&script)), (NAME, script)], "not a static binary for x86_64"),
        ] {
            let error = download(&server(files).0, cache.path()).await.unwrap_err();
            assert!(error.contains(message), "{error}");
        }
        assert_eq!(fs::read_dir(cache.path()).unwrap().count(), 0);
    }

    #[tokio::test]
    async fn only_https_release_urls_are_used() {
        let (url, requests) = server(Vec::new());
        let remote = ReleaseServer { url, cache: "/nowhere".into() };
        let error = remote.download("x86_64", &|_| {}).await.unwrap_err().to_string();
        assert!(error.contains("http://127.0.0.1"), "{error}");
        assert!(requests.lock().unwrap().is_empty());
    }
}
