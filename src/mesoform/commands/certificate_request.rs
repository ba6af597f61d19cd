//! HTTPS requests to the servers that sign certificates.

use anyhow::{Context as _, bail};
use reqwest::{Client, Error, StatusCode};
use std::time::Duration;

/// Time limit for connecting to one server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

pub fn client(tls: &rustls::ClientConfig, timeout: Duration) -> anyhow::Result<Client> {
    mesoform_client::builder(tls, CONNECT_TIMEOUT)
        .timeout(timeout)
        .build()
        .context("cannot create the HTTP client")
}

/// Sends JSON, and returns a response of at most `max_response_size` bytes. Errors do not name the URL.
pub async fn post(
    client: &Client,
    url: &str,
    json: String,
    max_response_size: usize,
) -> anyhow::Result<(StatusCode, Vec<u8>)> {
    let request = client.post(url).header("content-type", "application/json").body(json);
    let mut response = request.send().await.map_err(Error::without_url)?;
    let mut bytes = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(Error::without_url)? {
        if bytes.len() + chunk.len() > max_response_size {
            bail!("the response is longer than {max_response_size} bytes");
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok((response.status(), bytes))
}
