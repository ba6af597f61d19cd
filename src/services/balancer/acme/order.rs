//! One order at the ACME server.

use super::Store;
use super::peers::Peers;
use crate::state::Challenges;
use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, Error, HttpClient,
    Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use mesoform_download::{ClientSettings, Proxies, Trust};
use mesoform_settings::AcmeSettings;
use mesoform_tlscert::ServerCertificate;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE: usize = 1 << 20;
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(90));

pub(super) struct Orderer<'a> {
    pub settings: &'a AcmeSettings,
    pub store: &'a Store,
    pub peers: &'a Peers,
    pub challenges: &'a Challenges,
}

impl Orderer<'_> {
    pub async fn order(&self, host: &str) -> Result<ServerCertificate, Error> {
        let identifiers = [Identifier::Dns(host.to_owned())];
        let order = self.account().await?.new_order(&NewOrder::new(&identifiers)).await;
        let mut order = order.inspect_err(|error| {
            if is_problem(error, "accountDoesNotExist") {
                self.store.remove_account();
            }
        })?;
        self.answer_challenges(&mut order).await?;
        let status = order.poll_ready(&POLLING).await;
        if !matches!(status, Ok(OrderStatus::Ready)) {
            let fallback = status.err().unwrap_or(Error::Str("the order is invalid"));
            return Err(challenge_error(&mut order).await.unwrap_or(fallback));
        }
        let key = order.finalize().await?;
        let chain = order.poll_certificate(&POLLING).await?;
        ServerCertificate::parse(&format!("{key}\n{chain}")).map_err(other)
    }

    async fn account(&self) -> Result<Account, Error> {
        let mut client = ClientSettings::new(Proxies::of_this_process(), REQUEST_TIMEOUT);
        client.trust = self.settings.ca.clone().map_or(Trust::Host, Trust::File);
        let client = client.build(|client| client.timeout(REQUEST_TIMEOUT)).map_err(other)?;
        let builder = Account::builder_with_http(Box::new(Transport(client)));
        if let Some(stored) =
            self.store.account().and_then(|json| serde_json::from_slice(&json).ok())
        {
            return builder.from_credentials(stored).await;
        }
        let contact = self.settings.email.as_ref().map(|email| format!("mailto:{email}"));
        let contact = contact.as_deref();
        let new = NewAccount {
            contact: contact.as_slice(),
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let (account, credentials) =
            builder.create(&new, self.settings.directory.clone(), None).await?;
        self.store.save_account(&serde_json::to_vec(&credentials)?).map_err(other)?;
        Ok(account)
    }

    async fn answer_challenges(&self, order: &mut Order) -> Result<(), Error> {
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            let challenge = authorization.challenge(ChallengeType::Http01);
            let mut challenge =
                challenge.ok_or(Error::Str("the server offers no HTTP challenge"))?;
            let answer = challenge.key_authorization().as_str().to_owned();
            self.peers.announce_challenge(&challenge.token, &answer).await;
            self.challenges.insert(challenge.token.clone(), answer);
            challenge.set_ready().await?;
        }
        Ok(())
    }
}

/// Why the server could not validate the host name.
async fn challenge_error(order: &mut Order) -> Option<Error> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    let state = authorization.refresh().await.ok()?;
    state.challenges.iter().find_map(|challenge| challenge.error.clone()).map(Error::Api)
}

/// Whether the server has answered with this one of the error types of RFC 8555.
pub(super) fn is_problem(error: &Error, name: &str) -> bool {
    let Error::Api(problem) = error else { return false };
    problem.r#type.as_ref().is_some_and(|kind| kind.rsplit(':').next() == Some(name))
}

fn other(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    Error::Other(Box::new(error))
}

struct Transport(reqwest::Client);

impl HttpClient for Transport {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let client = self.0.clone();
        Box::pin(async move {
            let request =
                reqwest::Request::try_from(request.map(reqwest::Body::wrap)).map_err(other)?;
            let response = client.execute(request).await;
            let response =
                response.map_err(|error| Error::Other(mesoform_download::cause(&error).into()))?;
            let (parts, body) = http::Response::from(response).into_parts();
            let body = Limited::new(body, MAX_RESPONSE).collect().await.map_err(Error::Other)?;
            Ok(BytesResponse { parts, body: Box::new(body.to_bytes()) })
        })
    }
}
