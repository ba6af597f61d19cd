//! A URL for notifications or heartbeats. Most such URLs contain a password, so no message has more than its host.

use crate::message;
use crate::tracker::Alert;
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{HEARTBEAT_SECRET, Problem, ReceiverStatus, WEBHOOK_SECRET};
use mesoform_download::{ClientSettings, Proxies, cause};
use reqwest::Url;
use reqwest::header::RETRY_AFTER;
use sha2::{Digest as _, Sha256};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_URLS: usize = 10;

#[derive(Clone)]
pub struct Receiver {
    url: Url,
    pub(crate) kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Webhook,
    Alertmanager,
    Heartbeat,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub cause: String,
    pub retry_after: Duration,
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
                _ if secret == HEARTBEAT_SECRET => Kind::Heartbeat,
                path if path.ends_with("/api/v2/alerts") => Kind::Alertmanager,
                _ => Kind::Webhook,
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

    /// Sends a made-up problem, or a heartbeat.
    pub async fn test(&self, cluster: &str) -> ReceiverStatus {
        let problem = Problem::new("test", "", "this is a test of notifications", "nothing to do");
        let alert = Alert { problem, began: Timestamp::now(), ended: None, number: 0, relapses: 0 };
        ReceiverStatus {
            name: self.name(),
            error: self.send(cluster, &[alert]).await.err().map(|it| it.cause),
        }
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
        let failed = |cause| Failure { cause, retry_after: Duration::ZERO };
        let mut settings = ClientSettings::new(Proxies::of_this_process(), TIMEOUT);
        // A redirect would turn a POST into a GET, which succeeds without the message.
        settings.follows_redirects = self.kind == Kind::Heartbeat;
        let client = settings
            .build(|builder| builder.timeout(TIMEOUT))
            .map_err(|error| failed(error.to_string()))?;
        let request = match (self.kind, self.url.clone()) {
            (Kind::Heartbeat, url) => client.get(url),
            (Kind::Webhook, url) => client.post(url).json(&message::for_webhook(cluster, alerts)),
            (Kind::Alertmanager, url) => {
                client.post(url).json(&message::for_alertmanager(cluster, alerts))
            }
        };
        let response = request.send().await.map_err(|error| failed(cause(&error)))?;
        if response.status().is_success() {
            return Ok(());
        }
        let seconds =
            response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        Err(Failure {
            cause: format!("status {}", response.status()),
            retry_after: Duration::from_secs(seconds.unwrap_or(0)),
        })
    }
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
                kind: Kind::Webhook,
            };
            assert_eq!(
                receiver.send("shop", &[]).await.err().map(|it| it.retry_after.as_secs()),
                wait
            );
        }
    }
}
