//! Agents have no access to the key-value store, so they ask a master about each token. They send
//! only its digest.

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use futures::future::{BoxFuture, select_ok};
use http::StatusCode;
use mesoform_errors::cause;
use mesoform_http::{Purpose, TokenDigest, TokenHolder, TokenVerifier, error_response};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

const PATH: &str = "/mesoform/verify-token";
const TIMEOUT: Duration = Duration::from_secs(8);
/// The next master is asked, too, if the previous ones have not answered within this time.
const NEXT_MASTER_DELAY: Duration = Duration::from_millis(200);
/// Limits the requests to the masters that clients without credentials can cause.
const MAX_CONCURRENT: usize = 4;

#[derive(Debug, Serialize, Deserialize)]
struct Question {
    digest: TokenDigest,
    is_read: bool,
}

/// Verifies tokens at the masters' [`verification_route`].
#[derive(Debug)]
pub struct RemoteVerifier {
    client: reqwest::Client,
    masters: Vec<String>,
    slots: Semaphore,
}

impl RemoteVerifier {
    /// `masters` are the addresses of the internal ports. `tls` must accept only masters as servers.
    ///
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(masters: &[String], tls: &rustls::ClientConfig) -> reqwest::Result<Arc<Self>> {
        let client = mesoform_client::builder(tls, TIMEOUT).build()?;
        let slots = Semaphore::new(MAX_CONCURRENT);
        Ok(Arc::new(Self { client, masters: masters.to_vec(), slots }))
    }

    async fn ask_any(&self, question: Question) -> Result<Option<TokenHolder>, String> {
        if self.masters.is_empty() {
            return Err("no master is known".to_owned());
        }
        let _slot = self.slots.acquire().await;
        let attempts = self.masters.iter().zip(0..).map(|(master, position)| {
            Box::pin(self.ask(master, &question, NEXT_MASTER_DELAY * position))
        });
        let answer = select_ok(attempts).await.map(|(holder, _)| holder);
        answer.map_err(|error| format!("no master can verify it ({})", cause(&error)))
    }

    async fn ask(
        &self,
        master: &str,
        question: &Question,
        delay: Duration,
    ) -> reqwest::Result<Option<TokenHolder>> {
        sleep(delay).await;
        let request = self.client.post(format!("https://{master}{PATH}")).json(question);
        request.send().await?.error_for_status()?.json().await
    }
}

impl TokenVerifier for RemoteVerifier {
    fn verify(
        &self,
        digest: TokenDigest,
        purpose: Purpose,
    ) -> BoxFuture<'_, Result<Option<TokenHolder>, String>> {
        let answer = self.ask_any(Question { digest, is_read: purpose == Purpose::Read });
        Box::pin(async { timeout(TIMEOUT, answer).await.map_err(|_| "no master answers")? })
    }
}

/// The route at which a master answers a [`RemoteVerifier`], for its internal port.
pub fn verification_route(verifier: Arc<dyn TokenVerifier>) -> Router {
    Router::new().route(PATH, post(answer)).with_state(verifier)
}

async fn answer(
    State(verifier): State<Arc<dyn TokenVerifier>>,
    Json(question): Json<Question>,
) -> Response {
    let purpose = if question.is_read { Purpose::Read } else { Purpose::Change };
    match verifier.verify(question.digest, purpose).await {
        Ok(holder) => Json(holder).into_response(),
        Err(cause) => error_response(StatusCode::SERVICE_UNAVAILABLE, cause),
    }
}
