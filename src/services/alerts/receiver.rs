//! A URL for notifications or heartbeats. Most such URLs contain a password, so no message has more than its host.

use crate::message::{self, Format};
use crate::tracker::Alert;
use mesoform_api::monitoring::{HEARTBEAT_SECRET, WEBHOOK_SECRET};
use mesoform_download::{ClientSettings, Proxies, cause};
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Response, Url};
use sha2::{Digest as _, Sha256};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_URLS: usize = 10;
const MAX_RESPONSE_BYTES: usize = 16 << 10;
const MAX_EXPLANATION_CHARS: usize = 200;

#[derive(Clone)]
pub struct Receiver {
    url: Url,
    pub(crate) kind: ReceiverKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReceiverKind {
    Webhook,
    Alertmanager,
    Heartbeat,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub cause: String,
    pub retry_after: Duration,
    /// A webhook has refused the content, and may accept another message.
    pub is_refusal: bool,
    /// No answer has arrived, so another host may have more success.
    pub is_unreachable: bool,
}

impl Receiver {
    pub const SECRETS: [&str; 2] = [WEBHOOK_SECRET, HEARTBEAT_SECRET];

    /// The receivers in the value of one of [`Self::SECRETS`].
    /// # Errors
    /// A message for users, without the value.
    pub fn parse_all(secret: &str, value: &[u8]) -> Result<Vec<Self>, String> {
        let text = String::from_utf8_lossy(value).replace("\r\n", "\n");
        let lines = text.trim_start_matches('\u{feff}').split(['\n', '\r']).map(str::trim).zip(1..);
        let parse = |(line, number): (&str, usize)| {
            let url = Url::parse(line)
                .ok()
                .filter(|url| ["http", "https"].contains(&url.scheme()) && !line.contains(' '));
            let url = url.ok_or_else(|| format!("line {number} of {secret} is no URL; write one on each line, with http:// or https://"))?;
            let kind = match url.path().trim_end_matches('/') {
                _ if secret == HEARTBEAT_SECRET => ReceiverKind::Heartbeat,
                path if path.ends_with("/api/v2/alerts") => ReceiverKind::Alertmanager,
                _ => ReceiverKind::Webhook,
            };
            Ok(Self { url, kind })
        };
        let all = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')).map(parse);
        let all = all.collect::<Result<Vec<_>, String>>()?;
        (1..=MAX_URLS)
            .contains(&all.len())
            .then_some(all)
            .ok_or_else(|| format!("{secret} must have 1 to {MAX_URLS} URLs"))
    }

    pub(crate) fn name(&self) -> String {
        let port = self.url.port().map(|port| format!(":{port}")).unwrap_or_default();
        format!("{:?} at {}{port}", self.kind, self.url.host_str().unwrap_or_default())
            .to_lowercase()
    }

    pub(crate) fn id(&self) -> String {
        hex::encode(&Sha256::digest(format!("{:?} {}", self.kind, self.url))[..4])
    }

    pub(crate) async fn send(&self, cluster: &str, alerts: &[Alert]) -> Result<(), Failure> {
        let failed = |cause| Failure {
            cause,
            retry_after: Duration::ZERO,
            is_refusal: false,
            is_unreachable: true,
        };
        let mut settings = ClientSettings::new(Proxies::of_this_process(), TIMEOUT);
        // A redirect would turn a POST into a GET, which succeeds without the message.
        settings.follows_redirects = self.kind == ReceiverKind::Heartbeat;
        let client = settings
            .build(|builder| builder.timeout(TIMEOUT))
            .map_err(|error| failed(error.to_string()))?;
        let request = match (self.kind, self.url.clone()) {
            (ReceiverKind::Heartbeat, url) => client.get(url),
            (ReceiverKind::Webhook, mut url) => {
                let format = Format::of(&url);
                // Without `wait`, Discord reports no error for a message that it does not store.
                if format == Format::Discord && url.query_pairs().all(|(name, _)| name != "wait") {
                    url.query_pairs_mut().append_pair("wait", "true");
                }
                client
                    .post(url)
                    .header(CONTENT_TYPE, format.content_type())
                    .body(format.body(cluster, alerts))
            }
            (ReceiverKind::Alertmanager, url) => {
                client.post(url).json(&message::for_alertmanager(cluster, alerts))
            }
        };
        let response = request.send().await.map_err(|error| failed(cause(&error)))?;
        if response.status().is_success() {
            return Ok(());
        }
        Err(self.failure(response).await)
    }

    async fn failure(&self, mut response: Response) -> Failure {
        let status = response.status();
        let retry_after = response
            .headers()
            .get(RETRY_AFTER)
            .and_then(|value| Duration::try_from_secs_f64(value.to_str().ok()?.parse().ok()?).ok());
        let mut body = Vec::new();
        while body.len() < MAX_RESPONSE_BYTES
            && let Ok(Some(chunk)) = response.chunk().await
        {
            body.extend_from_slice(&chunk);
        }
        let explanation = explanation(&String::from_utf8_lossy(&body), &self.url);
        let separator = if explanation.is_empty() { "" } else { ": " };
        Failure {
            cause: format!("status {status}{separator}{explanation}"),
            retry_after: retry_after.unwrap_or_default(),
            is_refusal: self.kind == ReceiverKind::Webhook
                && matches!(status.as_u16(), 400 | 413 | 422),
            is_unreachable: false,
        }
    }
}

/// The start of a response, on one line. Servers often repeat the URL, so its words are hidden.
fn explanation(body: &str, url: &Url) -> String {
    let secrets = secret_words(url);
    let is_secret = |word: &str| {
        let word = word.to_lowercase();
        // A short secret is a part of too many other words.
        secrets.iter().any(|it| word == *it || it.len() > 3 && word.contains(it.as_str()))
    };
    let line = Vec::from_iter(body.split_whitespace()).join(" ").replace(char::is_control, "");
    let mut text = String::new();
    for piece in line.split_inclusive(is_separator).take(MAX_EXPLANATION_CHARS) {
        let word = piece.trim_end_matches(is_separator);
        text += if is_secret(word) { "…" } else { word };
        text += &piece[word.len()..];
    }
    text.chars().take(MAX_EXPLANATION_CHARS).collect()
}

/// The words of the credentials, the path and the query, with and without percent-encoding.
fn secret_words(url: &Url) -> Vec<String> {
    let (password, query) = (url.password().unwrap_or_default(), url.query().unwrap_or_default());
    let mut text = [url.username(), password, url.path(), query].join("/");
    // `Url` decodes only queries.
    let mut decoder = url.clone();
    decoder.set_query(Some(&text));
    text.extend(decoder.query_pairs().map(|(name, value)| format!("/{name}/{value}")));
    text.split(is_separator).filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

fn is_separator(character: char) -> bool {
    !character.is_alphanumeric()
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::response::Redirect;
    use axum::routing::{any, post};
    use reqwest::StatusCode;

    #[test]
    fn names_and_errors_have_no_passwords() {
        let names = |text: &str| {
            Ok::<_, String>(Vec::from_iter(
                Receiver::parse_all(WEBHOOK_SECRET, text.as_bytes())?.iter().map(Receiver::name),
            ))
        };
        assert_eq!(
            names("\u{feff}# chat\r\n HTTPS://chat.example/hunter2\r\rhttp://me:hunter2@h1:9093/api/v2/alerts\n").unwrap(),
            ["webhook at chat.example", "alertmanager at h1:9093"]
        );
        for text in ["chat.example/hunter2", "h1:9093/hunter2", "http://a/hunter2 http://b", "\n"] {
            assert!(!names(text).unwrap_err().contains("hunter2"));
        }
    }

    #[tokio::test]
    async fn a_rate_limit_and_a_redirect_are_failures() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let routes = axum::Router::new()
            .route("/ok", any("ok"))
            .route("/moved", post(Redirect::to("/ok")))
            .route("/limited", post((StatusCode::TOO_MANY_REQUESTS, [(RETRY_AFTER, "30")])));
        tokio::spawn(axum::serve(listener, routes).into_future());
        for (path, wait) in [("ok", None), ("moved", Some(0)), ("limited", Some(30))] {
            let receiver = Receiver {
                url: format!("http://{address}/{path}").parse().unwrap(),
                kind: ReceiverKind::Webhook,
            };
            assert_eq!(
                receiver.send("shop", &[]).await.err().map(|it| it.retry_after.as_secs()),
                wait
            );
        }
    }

    #[test]
    fn an_explanation_is_short_and_hides_the_url() {
        let url: Url = "http://me:pw@chat.example/hunter2/x%20yz?sig=abcd".parse().unwrap();
        let body = "Cannot POST\n/hunter2/x yz?sig=abcd (%2Fhunter2) as me:pw";
        assert_eq!(explanation(body, &url), "Cannot POST /…/… …?…=… (%…) as …:…");
        assert_eq!(explanation(&"long ".repeat(1000), &url).len(), MAX_EXPLANATION_CHARS);
    }
}
