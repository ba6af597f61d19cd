//! Opens a bucket or a folder.

use crate::client::Client;
use mesoform_api::backups::BackupLocation;
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ObjectStore, RetryConfig};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// How long one request is repeated. Its signature is valid for 15 minutes.
pub const PATIENCE: Duration = Duration::from_secs(600);
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// A bucket with Object Lock demands `checksums`, and some servers reject them.
pub fn open(location: &BackupLocation, checksums: bool) -> io::Result<Arc<dyn ObjectStore>> {
    let BackupLocation { url, endpoint, region, access_key_id, secret_access_key, session_token } =
        location;
    let invalid = |cause: &str| io::Error::other(format!("{url}: {cause}"));
    if url.starts_with('/') {
        let folder = LocalFileSystem::new_with_prefix(url)
            .map_err(|_| invalid("there is no such folder; mount it"))?;
        return Ok(Arc::new(folder.with_fsync(true).with_automatic_cleanup(true)));
    }
    let rest = url
        .strip_prefix("s3://")
        .ok_or_else(|| invalid("expected s3://BUCKET/PATH, or the absolute path of a folder"))?;
    let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
    // Without keys, the library would ask the host's metadata service.
    let keys = access_key_id.as_ref().zip(secret_access_key.as_ref());
    let (id, key) =
        keys.ok_or_else(|| invalid("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"))?;
    let region = region.as_deref().unwrap_or("us-east-1");
    // The library panics if these give an invalid URL or header.
    let consists_of = |text: &str, others: &str| {
        !text.is_empty()
            && text.len() < 256
            && text.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c))
    };
    if !consists_of(bucket, "._-") || !consists_of(region, "_-") || !consists_of(id, "._-+=:@/") {
        return Err(invalid("the bucket, the region or AWS_ACCESS_KEY_ID has invalid characters"));
    }
    let endpoint = endpoint.clone().unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
    let endpoint = reqwest::Url::parse(&endpoint).ok().filter(|it| {
        ["http", "https"].contains(&it.scheme()) && consists_of(it.as_str(), "._-:/[]")
    });
    let endpoint = endpoint
        .ok_or_else(|| invalid("the endpoint must be a URL such as https://s3.example.com"))?;
    let backoff = BackoffConfig { max_backoff: MAX_PAUSE, base: 3.0, ..BackoffConfig::default() };
    let mut bucket = AmazonS3Builder::new()
        .with_endpoint(endpoint.as_str().trim_end_matches('/'))
        .with_allow_http(true)
        .with_bucket_name(bucket)
        .with_region(region)
        .with_access_key_id(id)
        .with_secret_access_key(key)
        // Google's and some other implementations lack it.
        .with_disable_bulk_delete(true)
        .with_retry(RetryConfig { backoff, max_retries: usize::MAX, retry_timeout: PATIENCE })
        .with_http_connector(Client::new()?);
    if checksums {
        bucket = bucket.with_checksum_algorithm(Checksum::SHA256);
    }
    if let Some(token) = session_token {
        if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(invalid("AWS_SESSION_TOKEN has invalid characters"));
        }
        bucket = bucket.with_token(token);
    }
    Ok(Arc::new(PrefixStore::new(bucket.build()?, Path::parse(path).map_err(io::Error::other)?)))
}

/// The innermost cause. Of an answer of S3, only its code and its message.
pub fn describe(error: impl Into<io::Error>) -> io::Error {
    let error = error.into();
    let cause = mesoform_errors::cause(&error);
    let element = |name: &str| Some(cause.split_once(&format!("<{name}>"))?.1.split_once('<')?.0);
    let answer = element("Code").map(|code| {
        format!("the bucket answers {code}: {}", element("Message").unwrap_or_default())
    });
    io::Error::new(error.kind(), String::from_iter(answer.unwrap_or(cause).chars().take(500)))
}

/// Whether a [described](describe) error says that a file may not be replaced or deleted yet, as with the bucket locks
/// of R2 and the retention policies of Google.
pub fn is_locked(error: &io::Error) -> bool {
    let text = error.to_string();
    ["ObjectLocked", "RetentionPolicyNotMet"].iter().any(|code| text.contains(code))
}
