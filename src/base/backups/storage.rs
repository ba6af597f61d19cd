//! Opens a bucket or a folder.

use mesoform_api::backups::BackupLocation;
use mesoform_download::{ClientSettings, Proxies};
use object_store::aws::AmazonS3Builder;
use object_store::client::{HttpClient, HttpConnector};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ClientOptions, ObjectStore};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// It also limits the upload of one part.
const READ_TIMEOUT: Duration = Duration::from_secs(300);

/// The host's proxies and CA certificates apply, as for all other servers outside of the cluster.
#[derive(Debug)]
struct Connector(reqwest::Client);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.0.clone()))
    }
}

pub fn open(location: &BackupLocation) -> io::Result<Arc<dyn ObjectStore>> {
    let BackupLocation { url, endpoint, region, access_key_id, secret_access_key } = location;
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
    let client = ClientSettings::new(Proxies::of_this_process(), READ_TIMEOUT)
        .build(|it| it)
        .map_err(io::Error::other)?;
    let bucket = AmazonS3Builder::new()
        .with_endpoint(endpoint.as_str().trim_end_matches('/'))
        .with_allow_http(true)
        .with_bucket_name(bucket)
        .with_region(region)
        .with_access_key_id(id)
        .with_secret_access_key(key)
        // Google's and some other implementations lack it.
        .with_disable_bulk_delete(true)
        .with_http_connector(Connector(client));
    Ok(Arc::new(PrefixStore::new(bucket.build()?, Path::parse(path).map_err(io::Error::other)?)))
}
