//! Downloads the cloud image of a distribution, and verifies it with the checksums that are published beside it.

use crate::{Event, MachineError, Report};
use mesoform_download::{ClientSettings, Proxies};
use reqwest::{Client, Response, StatusCode, Url};
use ring::digest::{Algorithm, Context, SHA256, SHA512};
use std::fmt;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;

/// The name of the box in progress messages.
pub(super) const PROGRESS_NAME: &str = "box";
/// Debian names its qcow2 images `.qcow2`, and Ubuntu `.img`. The Vagrantfile has the same list.
const EXTENSIONS: [&str; 2] = [".qcow2", ".img"];
/// Debian publishes the first file, and Ubuntu the second.
static CHECKSUM_FILES: [(&str, &Algorithm); 2] = [("SHA512SUMS", &SHA512), ("SHA256SUMS", &SHA256)];
/// The connect timeout and read timeout.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum sizes of the files, in bytes.
const MAX_IMAGE: u64 = 20 << 30;
const MAX_CHECKSUMS: usize = 1 << 20;

/// A disk image in the format qcow2 that contains cloud-init.
pub(super) struct CloudImage {
    url: Url,
}

/// A line of one of the [`CHECKSUM_FILES`].
struct Checksum {
    file: &'static str,
    algorithm: &'static Algorithm,
    hex: String,
}

/// The variant `generic`, since `genericcloud` has no drivers for the disks of VirtualBox and VMware.
pub(super) fn default_url() -> String {
    let arch = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    format!("https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-{arch}.qcow2")
}

/// Checks the value of `--box-url`.
///
/// # Errors
/// Says what is wrong with the URL.
pub fn check_box_url(text: &str) -> Result<String, String> {
    let url = Url::parse(text).map_err(|error| format!("it is not a URL ({error})"))?;
    match url.scheme() {
        "http" | "https" => Ok(url.into()),
        "file" if CloudImage::at(text).is_none() => Ok(url.into()),
        _ => Err("use https:// or http://; a .box may also have a file:// URL".to_owned()),
    }
}

impl CloudImage {
    /// `None` if `url` is not that of a cloud image. Vagrant then downloads it as a box.
    pub fn at(url: &str) -> Option<Self> {
        let url = Url::parse(url).ok()?;
        EXTENSIONS.iter().any(|end| url.path().ends_with(end)).then_some(Self { url })
    }

    pub fn file_name(&self) -> &str {
        self.url.path().rsplit('/').next().unwrap_or_default()
    }

    pub fn error(&self, cause: String) -> MachineError {
        MachineError::CloudImage { url: self.to_string(), cause }
    }

    /// Writes the image to `path`. After an error, the file must not be used.
    pub async fn download(&self, path: &Path, report: Report<'_>) -> Result<(), MachineError> {
        let download = async {
            let client = self.client()?;
            let checksum = self.checksum(&client).await?;
            self.save(&client, &checksum, path, report).await
        };
        // The caller waits after Ctrl-C until the current step has ended, as child processes do.
        let result = tokio::select! {
            result = download => result,
            Ok(()) = tokio::signal::ctrl_c() => Err("interrupted".to_owned()),
        };
        result.map_err(|cause| self.error(cause))
    }

    fn client(&self) -> Result<Client, String> {
        let settings = ClientSettings::new(Proxies::of_this_process(), IDLE_TIMEOUT);
        // A redirect must not lead from https to http.
        let client = settings.build(|client| client.https_only(self.url.scheme() == "https"));
        client.map_err(|error| error.to_string())
    }

    async fn checksum(&self, client: &Client) -> Result<Checksum, String> {
        let name = self.file_name();
        for (file, algorithm) in CHECKSUM_FILES {
            let url = self.url.join(file).map_err(|error| error.to_string())?;
            let text = read_checksums(client, url).await;
            let text = text.map_err(|cause| format!("{file}: {cause}"))?;
            if let Some(hex) = find_checksum(&text, name) {
                return Ok(Checksum { file, algorithm, hex: hex.to_ascii_lowercase() });
            }
        }
        Err(format!("its folder has no SHA512SUMS or SHA256SUMS with a checksum of {name}"))
    }

    async fn save(
        &self,
        client: &Client,
        checksum: &Checksum,
        path: &Path,
        report: Report<'_>,
    ) -> Result<(), String> {
        let response = client.get(self.url.clone()).send().await;
        let mut response = response.and_then(Response::error_for_status).map_err(cause_of)?;
        let write_error = |error: std::io::Error| format!("{}: {error}", path.display());
        let mut file = File::create(path).await.map_err(write_error)?;
        let total = response.content_length().map(|total| format!(" of {}", total / 1_000_000));
        let total = total.unwrap_or_default();
        let report_size = |size: u64| {
            let text = format!("downloaded {}{total} MB", size / 1_000_000);
            report(Event::progress(PROGRESS_NAME, text));
        };
        let (mut digest, mut size) = (Context::new(checksum.algorithm), 0);
        let mut reported_at = Instant::now();
        while let Some(chunk) = response.chunk().await.map_err(cause_of)? {
            size += chunk.len() as u64;
            if size > MAX_IMAGE {
                return Err(format!("it has more than {MAX_IMAGE} bytes"));
            }
            digest.update(&chunk);
            file.write_all(&chunk).await.map_err(write_error)?;
            if reported_at.elapsed() >= PROGRESS_INTERVAL {
                report_size(size);
                reported_at = Instant::now();
            }
        }
        file.flush().await.map_err(write_error)?;
        report_size(size);
        if hex::encode(digest.finish()) != checksum.hex {
            return Err(format!("its checksum differs from the one in {}", checksum.file));
        }
        Ok(())
    }
}

/// The URL without its password and query, which may be secrets.
impl fmt::Display for CloudImage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.url.origin().ascii_serialization(), self.url.path())
    }
}

/// The content of a file with checksums. It is empty if the server does not have the file.
async fn read_checksums(client: &Client, url: Url) -> Result<String, String> {
    let response = client.get(url).send().await.map_err(cause_of)?;
    // Object stores answer 403 for a file that does not exist.
    if matches!(response.status(), StatusCode::NOT_FOUND | StatusCode::FORBIDDEN) {
        return Ok(String::new());
    }
    let mut response = response.error_for_status().map_err(cause_of)?;
    let mut content = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(cause_of)? {
        content.extend_from_slice(&chunk);
        if content.len() > MAX_CHECKSUMS {
            return Err(format!("it has more than {MAX_CHECKSUMS} bytes"));
        }
    }
    Ok(String::from_utf8_lossy(&content).into_owned())
}

/// Reads the format of `sha512sum`: the checksum, a space, a space or `*`, and the file name.
fn find_checksum<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| {
        let (checksum, file) = line.split_once(' ')?;
        let file = file.strip_prefix([' ', '*'])?;
        (file.strip_prefix("./").unwrap_or(file) == name).then_some(checksum)
    })
}

fn cause_of(error: reqwest::Error) -> String {
    mesoform_download::cause(&error.without_url())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksum_is_found_by_the_whole_file_name() {
        let text =
            "01  old-a.qcow2\n02  a.qcow2.json\n03  a.qcow2\r\n04 *b.img\n05  ./c.img\nnone\n";
        let found = ["a.qcow2", "b.img", "c.img", "none"].map(|name| find_checksum(text, name));
        assert_eq!(found, [Some("03"), Some("04"), Some("05"), None]);
    }

    #[test]
    fn images_are_told_from_boxes() {
        let default = CloudImage::at(&default_url()).unwrap();
        assert!(default.file_name().starts_with("debian-12-generic-"), "{default}");
        let image =
            CloudImage::at("https://me:secret@example.org:8443/a/b.img?key=secret").unwrap();
        assert_eq!(image.to_string(), "https://example.org:8443/a/b.img");
        for url in
            ["https://example.org/a.box", "https://example.org/a.json?b.img", "file:///a.box"]
        {
            assert!(CloudImage::at(url).is_none() && check_box_url(url).is_ok(), "{url}");
        }
        for url in ["a.qcow2", "my/box", "ftp://example.org/a.box", "file:///a.qcow2"] {
            assert!(check_box_url(url).is_err(), "{url}");
        }
    }
}
