//! Sends the requests of `object_store`. Its own client limits the whole time of an upload, and repeats only some requests.
//! This one limits the time without progress, and lets the library repeat all.

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use http_body_util::{BodyExt as _, Limited};
use mesoform_download::{ClientSettings, Proxies};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

pub const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A server may need minutes to join the parts of a file.
const JOIN_TIMEOUT: Duration = Duration::from_secs(300);
/// For a request that makes progress.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3600);
const SLICE_BYTES: usize = 64 << 10;
const MAX_ANSWER_BYTES: usize = 16 << 20;

type Failure = Box<dyn Error + Send + Sync>;

#[derive(Debug, Clone)]
pub struct Client {
    client: reqwest::Client,
    /// Until then, a failed connection probably means a wrong address, which the user should learn at once.
    has_connected: Arc<AtomicBool>,
}

impl Client {
    /// The host's proxies and CA certificates apply, as for all other servers outside of the cluster.
    pub fn new() -> io::Result<Self> {
        // With HTTP/2, a repeated request would use the stalled connection again.
        let client = ClientSettings::new(Proxies::of_this_process(), REQUEST_TIMEOUT)
            .build(|it| it.http1_only());
        Ok(Self { client: client.map_err(io::Error::other)?, has_connected: Arc::default() })
    }

    async fn send(
        &self,
        request: HttpRequest,
        progress: Arc<Notify>,
    ) -> Result<HttpResponse, Failure> {
        let is_download = request.method() == Method::GET && request.uri().query().is_none();
        let request = request.map(|body| match body.as_bytes() {
            Some(bytes) => reqwest::Body::from(bytes.clone()),
            None => {
                let slices = body
                    .into_data_stream()
                    .map_ok(|bytes| stream::iter(slices(bytes)).map(Ok::<_, HttpError>))
                    .try_flatten();
                reqwest::Body::wrap_stream(slices.inspect(move |_| progress.notify_one()))
            }
        });
        let (head, body) =
            http::Response::from(self.client.execute(request.try_into()?).await?).into_parts();
        self.has_connected.store(true, Ordering::Relaxed);
        // The library does not repeat a request whose answer breaks off.
        let body = match is_download && head.status.is_success() {
            true => HttpResponseBody::new(
                body.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error)),
            ),
            false => Limited::new(body, MAX_ANSWER_BYTES).collect().await?.to_bytes().into(),
        };
        Ok(HttpResponse::from_parts(head, body))
    }

    fn classify(&self, error: &Failure) -> HttpError {
        let mut cause = mesoform_errors::cause(&**error);
        if cause.contains("certificate") {
            cause += "; for a private CA, add its certificate to the trusted ones of this host";
        }
        if let Some(host) =
            error.downcast_ref().and_then(reqwest::Error::url).and_then(|it| it.host_str())
        {
            cause = format!("{host}: {cause}");
        }
        let is_connect = error.downcast_ref().is_some_and(reqwest::Error::is_connect);
        let is_final = is_connect && !self.has_connected.load(Ordering::Relaxed);
        HttpError::new_boxed(
            if is_final { HttpErrorKind::Unknown } else { HttpErrorKind::Request },
            cause.into(),
        )
    }
}

fn slices(mut bytes: Bytes) -> impl Iterator<Item = Bytes> {
    std::iter::from_fn(move || {
        (!bytes.is_empty()).then(|| bytes.split_to(bytes.len().min(SLICE_BYTES)))
    })
}

impl HttpService for Client {
    fn call<'a, 'future>(
        &'a self,
        request: HttpRequest,
    ) -> BoxFuture<'future, Result<HttpResponse, HttpError>>
    where
        'a: 'future,
    {
        let joins_parts = request.method() == Method::POST && request.body().content_length() > 0;
        let (limit, progress) =
            (if joins_parts { JOIN_TIMEOUT } else { STALL_TIMEOUT }, Arc::new(Notify::new()));
        Box::pin(async move {
            let stalled = async { while timeout(limit, progress.notified()).await.is_ok() {} };
            let result = tokio::select! {
                result = self.send(request, progress.clone()) => result,
                () = stalled => Err(format!("no progress for {} s", limit.as_secs()).into()),
            };
            result.map_err(|error| self.classify(&error))
        })
    }
}

impl HttpConnector for Client {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
