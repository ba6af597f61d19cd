//! The HTTP client for the ACME server.

use crate::state::lock;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::HeaderMap;
use http::header::RETRY_AFTER;
use http_body_util::{BodyExt as _, Limited};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use mesoform_download::{ClientSettings, Proxies, Trust};
use mesoform_settings::AcmeSettings;
use serde::de::DeserializeOwned;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE: usize = 1 << 20;

/// Clones share what they know of the last response.
#[derive(Clone)]
pub(super) struct Transport {
    client: reqwest::Client,
    retry_after: Arc<Mutex<Option<Duration>>>,
}

impl Transport {
    pub fn new(settings: &AcmeSettings) -> Result<Self, Error> {
        let mut client = ClientSettings::new(Proxies::of_this_process(), REQUEST_TIMEOUT);
        client.trust = settings.ca.clone().map_or(Trust::Host, Trust::File);
        let client = client.build(|client| client.timeout(REQUEST_TIMEOUT)).map_err(other)?;
        Ok(Self { client, retry_after: Arc::default() })
    }

    /// The pause that the last response has asked for.
    pub fn retry_after(&self) -> Option<Duration> {
        *lock(&self.retry_after)
    }

    pub async fn get<T: DeserializeOwned>(&self, url: &str) -> Result<T, Error> {
        let (head, body) = self.send(self.client.get(url).build().map_err(other)?).await?;
        match head.status.is_success() {
            true => Ok(serde_json::from_slice(&body)?),
            false => Err(Error::Str("the server has refused the request")),
        }
    }

    async fn send(
        &self,
        request: reqwest::Request,
    ) -> Result<(http::response::Parts, Bytes), Error> {
        let response = self.client.execute(request).await;
        let response =
            response.map_err(|error| Error::Other(mesoform_download::cause(&error).into()))?;
        let (head, body) = http::Response::from(response).into_parts();
        *lock(&self.retry_after) = retry_after(&head.headers);
        let body = Limited::new(body, MAX_RESPONSE).collect().await.map_err(Error::Other)?;
        Ok((head, body.to_bytes()))
    }
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let this = self.clone();
        Box::pin(async move {
            let request =
                reqwest::Request::try_from(request.map(reqwest::Body::wrap)).map_err(other)?;
            let (parts, body) = this.send(request).await?;
            Ok(BytesResponse { parts, body: Box::new(body) })
        })
    }
}

/// The header has seconds or a date.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    let until =
        |date: Timestamp| date.duration_since(Timestamp::now()).try_into().unwrap_or_default();
    text.parse()
        .map(Duration::from_secs)
        .ok()
        .or_else(|| DateTimeParser::new().parse_timestamp(text).ok().map(until))
}

pub(super) fn other(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    Error::Other(Box::new(error))
}
