//! Asks the server when a certificate should be renewed (ARI, RFC 9773). This is how a CA announces
//! that it revokes one.

use super::transport::Transport;
use instant_acme::{CertificateIdentifier, Error};
use jiff::Timestamp;
use mesoform_settings::AcmeSettings;
use mesoform_tlscert::ServerCertificate;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The limits for the pause that the server asks for. The first is also the pause after a failure.
const MIN_PAUSE: Duration = Duration::from_secs(3600);
const MAX_PAUSE: Duration = Duration::from_secs(12 * 3600);

/// By the certificate in DER.
#[derive(Default)]
pub(super) struct Renewals(BTreeMap<Vec<u8>, Advice>);

struct Advice {
    /// `None`: the server has given none.
    renew_from: Option<Timestamp>,
    next_question: Instant,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Directory {
    renewal_info: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RenewalInfo {
    suggested_window: Window,
}

#[derive(Deserialize)]
struct Window {
    start: Timestamp,
}

impl Renewals {
    /// After two thirds of its lifetime, or earlier if the server says so.
    pub fn is_due(&self, certificate: &ServerCertificate) -> bool {
        let (now, lifetime) =
            (Timestamp::now(), certificate.not_after.duration_since(certificate.not_before));
        certificate.not_after.duration_since(now) <= lifetime / 3
            || self.renew_from(certificate).is_some_and(|start| start <= now)
    }

    /// Set if the server takes it in an order, which its rate limits then do not count.
    pub fn identifier(
        &self,
        certificate: &ServerCertificate,
    ) -> Option<CertificateIdentifier<'static>> {
        self.renew_from(certificate).and_then(|_| identifier(certificate))
    }

    fn renew_from(&self, certificate: &ServerCertificate) -> Option<Timestamp> {
        self.0.get(der(certificate))?.renew_from
    }

    /// Asks about one of the certificates in use, if a question is due.
    pub async fn update(&mut self, in_use: &[Arc<ServerCertificate>], settings: &AcmeSettings) {
        if self.0.len() > 2 * in_use.len() {
            self.0.retain(|known, _| in_use.iter().any(|it| der(it) == known));
        }
        let is_next = |it: &&Arc<ServerCertificate>| {
            self.0.get(der(it)).is_none_or(|it| it.next_question <= Instant::now())
        };
        let Some(certificate) = in_use.iter().find(is_next) else { return };
        let (renew_from, pause) =
            ask(certificate, settings).await.unwrap_or((self.renew_from(certificate), MIN_PAUSE));
        self.0.insert(
            der(certificate).to_vec(),
            Advice { renew_from, next_question: Instant::now() + pause },
        );
    }
}

async fn ask(
    certificate: &ServerCertificate,
    settings: &AcmeSettings,
) -> Result<(Option<Timestamp>, Duration), Error> {
    let transport = Transport::new(settings)?;
    let directory: Directory = transport.get(&settings.directory).await?;
    let Some((url, id)) = directory.renewal_info.zip(identifier(certificate)) else {
        return Ok((None, MAX_PAUSE));
    };
    let info: RenewalInfo = transport.get(&format!("{}/{id}", url.trim_end_matches('/'))).await?;
    let pause = transport.retry_after().unwrap_or(MAX_PAUSE).clamp(MIN_PAUSE, MAX_PAUSE);
    Ok((Some(info.suggested_window.start), pause))
}

pub(super) fn der(certificate: &ServerCertificate) -> &[u8] {
    certificate.key.cert.first().map_or(&[], |leaf| leaf)
}

fn identifier(certificate: &ServerCertificate) -> Option<CertificateIdentifier<'static>> {
    CertificateIdentifier::try_from(certificate.key.cert.first()?)
        .ok()
        .map(CertificateIdentifier::into_owned)
}
