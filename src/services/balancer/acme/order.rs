//! One order at the ACME server.

use super::Store;
use super::need::Outcome;
use super::peers::Peers;
use super::transport::{Transport, other};
use crate::state::Challenges;
use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::{GeneralPurpose, general_purpose::NO_PAD};
use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeType, Error, ExternalAccountKey,
    Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use mesoform_settings::{AcmeSettings, ExternalAccount};
use mesoform_tlscert::ServerCertificate;
use rcgen::{CertificateParams, CertificateSigningRequest, DistinguishedName, KeyPair};
use std::collections::BTreeMap;
use std::time::Duration;

const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(90));

pub(super) struct Orderer<'a> {
    pub settings: &'a AcmeSettings,
    pub store: &'a Store,
    pub peers: &'a Peers,
    pub challenges: &'a Challenges,
}

pub(super) struct Failure {
    pub error: Error,
    pub outcome: Outcome,
    /// The names that the server could not validate, with the causes.
    pub invalid: BTreeMap<String, Error>,
}

impl Orderer<'_> {
    /// Orders one certificate for all `hosts`.
    pub async fn order(
        &self,
        hosts: &[String],
        replaces: Option<CertificateIdentifier<'_>>,
    ) -> Result<ServerCertificate, Failure> {
        let (mut invalid, mut retry_after) = (BTreeMap::new(), None);
        let attempt = async {
            let transport = Transport::new(self.settings)?;
            let result = self.attempt(&transport, hosts, replaces, &mut invalid).await;
            retry_after = transport.retry_after();
            result
        };
        let error = match attempt.await {
            Ok(certificate) => return Ok(certificate),
            Err(error) => error,
        };
        let is_any = |names: &[&str]| names.iter().any(|name| is_problem(&error, name));
        let outcome = match &error {
            Error::Other(_) => Outcome::Unreachable,
            _ if is_any(&["rateLimited"]) => Outcome::RateLimited(retry_after),
            _ if is_any(&[
                "badNonce",
                "accountDoesNotExist",
                "alreadyReplaced",
                "serverInternal",
            ]) =>
            {
                Outcome::Transient
            }
            _ => Outcome::Refused,
        };
        Err(Failure { error, outcome, invalid })
    }

    async fn attempt(
        &self,
        transport: &Transport,
        hosts: &[String],
        replaces: Option<CertificateIdentifier<'_>>,
        invalid: &mut BTreeMap<String, Error>,
    ) -> Result<ServerCertificate, Error> {
        let identifiers: Vec<_> = hosts.iter().cloned().map(Identifier::Dns).collect();
        let new = replaces.into_iter().fold(NewOrder::new(&identifiers), NewOrder::replaces);
        let order = self.account(transport).await?.new_order(&new).await;
        let mut order = order.inspect_err(|error| {
            if is_problem(error, "accountDoesNotExist") {
                self.store.remove_account();
            }
        })?;
        self.answer_challenges(&mut order).await?;
        let status = order.poll_ready(&POLLING).await;
        if !matches!(status, Ok(OrderStatus::Ready)) {
            *invalid = challenge_errors(&mut order).await;
            return Err(status.err().unwrap_or(Error::Str("the order is invalid")));
        }
        let (key, request) = new_request(hosts).map_err(other)?;
        order.finalize_csr(request.der()).await?;
        let chain = order.poll_certificate(&POLLING).await?;
        ServerCertificate::parse(&format!("{key}\n{chain}")).map_err(other)
    }

    async fn account(&self, transport: &Transport) -> Result<Account, Error> {
        let builder = Account::builder_with_http(Box::new(transport.clone()));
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
        let external = self.settings.external_account.as_ref().map(read_key).transpose()?;
        let (account, credentials) =
            builder.create(&new, self.settings.directory.clone(), external.as_ref()).await?;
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

/// Returns a new key as PEM, and the request for its certificate. The ACME client would choose P-384, whose handshakes
/// take several times as long.
fn new_request(hosts: &[String]) -> Result<(String, CertificateSigningRequest), rcgen::Error> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name = DistinguishedName::new();
    Ok((key.serialize_pem(), params.serialize_request(&key)?))
}

fn read_key(
    ExternalAccount { key_id, key_file }: &ExternalAccount,
) -> Result<ExternalAccountKey, Error> {
    let unusable = |cause: String| {
        Error::Other(format!("{} cannot be used: {cause}", key_file.display()).into())
    };
    let text = std::fs::read_to_string(key_file).map_err(|error| unusable(error.to_string()))?;
    let key = GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true))
        .decode(text.trim());
    Ok(ExternalAccountKey::new(
        key_id.clone(),
        &key.map_err(|_| unusable("it is not base64url".into()))?,
    ))
}

/// The names that the server could not validate, with the causes.
async fn challenge_errors(order: &mut Order) -> BTreeMap<String, Error> {
    let (mut authorizations, mut errors) = (order.authorizations(), BTreeMap::new());
    while let Some(Ok(mut authorization)) = authorizations.next().await {
        let Ok(state) = authorization.refresh().await else { continue };
        let problem = state.challenges.iter().find_map(|challenge| challenge.error.clone());
        errors.extend(problem.map(|problem| (state.identifier().to_string(), Error::Api(problem))));
    }
    errors
}

/// Whether the server has answered with this one of the error types of RFC 8555.
pub(super) fn is_problem(error: &Error, name: &str) -> bool {
    let Error::Api(problem) = error else { return false };
    problem.r#type.as_ref().is_some_and(|kind| kind.rsplit(':').next() == Some(name))
}
