use super::{
    CONNECT_TIMEOUT, ClientError, ClientOptions, QUORUM, RESPONSE_TIMEOUT, SCHEDULER_PATH,
    STREAM_ID,
};
use crate::agent_protocol::QuorumId;
use crate::scheduler::Call;
use bytes::Bytes;
use mesoform_errors::cause;
use reqwest::header::{ACCEPT, CONTENT_TYPE, LOCATION};
use reqwest::{Client, Response};
use url::Url;

/// Protects against redirect loops.
const MAX_REDIRECTS: usize = 5;
/// Maximum length of an error response, in bytes.
const MAX_ERROR_BODY: usize = 4096;

/// The HTTP client and the addresses of the masters.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    http: Client,
    masters: Vec<Url>,
    quorum: Option<QuorumId>,
}

/// A successful response, and the master that sent it.
pub(super) struct Reply {
    pub master: Url,
    pub response: Response,
}

impl Connector {
    pub fn new(options: ClientOptions) -> Result<Self, ClientError> {
        let scheme = if options.tls.is_some() { "https" } else { "http" };
        let masters = options.masters.iter().map(|master| master_url(master, scheme));
        let masters: Vec<Url> = masters.collect::<Result<_, _>>()?;
        if masters.is_empty() {
            return Err(ClientError::NoMasters);
        }
        Ok(Self { http: http_client(&options)?, masters, quorum: options.quorum })
    }

    pub fn masters(&self) -> &[Url] {
        &self.masters
    }

    /// Posts a call, follows redirects to the leading master, and returns its response if the
    /// status is 2xx.
    pub async fn post(
        &self,
        master: &Url,
        body: Bytes,
        stream_id: Option<&str>,
    ) -> Result<Reply, ClientError> {
        let mut master = master.clone();
        let mut previous = master.clone();
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send(&master, body.clone(), stream_id).await?;
            if response.status().is_success() {
                return Ok(Reply { master, response });
            }
            if !response.status().is_redirection() {
                return Err(read_refusal(master, response).await);
            }
            let target = redirect_target(&master, &response)?;
            previous = std::mem::replace(&mut master, target);
        }
        Err(ClientError::Redirect {
            master: previous.to_string(),
            location: master.to_string(),
            cause: "too many redirects in a row",
        })
    }

    async fn send(
        &self,
        master: &Url,
        body: Bytes,
        stream_id: Option<&str>,
    ) -> Result<Response, ClientError> {
        let mut request = self
            .http
            .post(master.clone())
            .header(CONTENT_TYPE, "application/json")
            .header(ACCEPT, "application/json")
            .body(body);
        if let Some(id) = stream_id {
            request = request.header(STREAM_ID, id);
        }
        if let Some(quorum) = self.quorum {
            request = request.header(QUORUM, quorum.to_string());
        }
        match tokio::time::timeout(RESPONSE_TIMEOUT, request.send()).await {
            Ok(result) => result.map_err(|e| ClientError::Unreachable {
                master: master.to_string(),
                cause: cause(&e),
            }),
            Err(_) => {
                Err(ClientError::Timeout { master: master.to_string(), after: RESPONSE_TIMEOUT })
            }
        }
    }
}

pub(super) fn encode(call: &Call) -> Result<Vec<u8>, ClientError> {
    serde_json::to_vec(call).map_err(|e| ClientError::Encode { cause: e.to_string() })
}

fn http_client(options: &ClientOptions) -> Result<Client, ClientError> {
    let tls = match &options.tls {
        Some(tls) => rustls::ClientConfig::clone(tls),
        None => empty_tls_config()?,
    };
    mesoform_client::builder(&tls, CONNECT_TIMEOUT)
        .build()
        .map_err(|e| ClientError::Setup { cause: cause(&e) })
}

/// reqwest requires a TLS configuration even for plain HTTP.
fn empty_tls_config() -> Result<rustls::ClientConfig, ClientError> {
    let provider = mesoform_tls::provider();
    Ok(rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|e| ClientError::Setup { cause: e.to_string() })?
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth())
}

/// The URL of the scheduler API at `host:port` or at a URL.
fn master_url(text: &str, scheme: &str) -> Result<Url, ClientError> {
    let invalid = |cause: String| ClientError::Address { text: text.to_owned(), cause };
    let url = if text.contains("://") { text.to_owned() } else { format!("{scheme}://{text}") };
    let mut url = Url::parse(&url).map_err(|e| invalid(e.to_string()))?;
    if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
        return Err(invalid("the scheme must be http or https".to_owned()));
    }
    if url.scheme() == "https" && scheme == "http" {
        return Err(invalid("https needs a TLS configuration".to_owned()));
    }
    url.set_path(SCHEDULER_PATH);
    Ok(url)
}

fn redirect_target(master: &Url, response: &Response) -> Result<Url, ClientError> {
    let location = response.headers().get(LOCATION).and_then(|l| l.to_str().ok()).unwrap_or("");
    let invalid = |cause| ClientError::Redirect {
        master: master.to_string(),
        location: location.to_owned(),
        cause,
    };
    let mut target = master.join(location).map_err(|_| invalid("it is not a URL"))?;
    if target.scheme() != master.scheme() {
        return Err(invalid("it switches between HTTP and HTTPS"));
    }
    if location.is_empty() || target == *master {
        return Err(invalid("it points to the same master"));
    }
    target.set_path(SCHEDULER_PATH);
    target.set_query(None);
    Ok(target)
}

/// Reads the body of an error response, up to [`MAX_ERROR_BODY`].
async fn read_refusal(master: Url, mut response: Response) -> ClientError {
    let status = response.status().as_u16();
    let mut text = Vec::new();
    let read = async {
        while let Ok(Some(bytes)) = response.chunk().await {
            text.extend_from_slice(&bytes);
            if text.len() > MAX_ERROR_BODY {
                break;
            }
        }
    };
    let _ = tokio::time::timeout(RESPONSE_TIMEOUT, read).await;
    text.truncate(MAX_ERROR_BODY);
    ClientError::Refused {
        master: master.to_string(),
        status,
        body: String::from_utf8_lossy(&text).trim().to_owned(),
    }
}
