//! Which servers the client trusts, and how it authenticates.

use super::Stream;
use crate::cli::ApiOptions;
use anyhow::{Context as _, anyhow, bail};
use axum::http::HeaderValue;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use mesoform_cluster::{ClusterSpec, OperatorDir};
use mesoform_identity::{Identity, Role, Secret, peer_of};
use mesoform_inventory::decode_text;
use mesoform_settings::PkiPaths;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::TlsConnector;

const TOKEN_VARIABLE: &str = "MESOFORM_TOKEN";
const MAX_TOKEN_BYTES: u64 = 4096;
/// A token is accepted as the password of any user, so the admin password can stand in for a token.
const USER: &str = "admin";

pub struct Access {
    /// `None`: plain HTTP.
    tls: Option<Arc<ClientConfig>>,
    pub authorization: Option<HeaderValue>,
    is_token: bool,
}

impl Access {
    /// Plain HTTP without credentials.
    pub fn anonymous() -> Self {
        Self { tls: None, authorization: None, is_token: false }
    }

    /// Plain HTTP, with the token of the options if there is one.
    pub fn plain(options: &ApiOptions) -> anyhow::Result<Self> {
        let authorization = token(options)?.map(|token| basic(USER, &token)).transpose()?;
        Ok(Self { tls: None, is_token: authorization.is_some(), authorization })
    }

    /// TLS with `--ca-file` or the CAs of this machine, and without stored credentials.
    pub fn explicit(options: &ApiOptions) -> anyhow::Result<Self> {
        Ok(Self { tls: Some(trusting(options.ca_file.as_deref())?), ..Self::plain(options)? })
    }

    /// TLS with the CA in the operator's folder. The stored credentials only reach servers that this
    /// CA has signed. Ports with plain HTTP accept TLS, too.
    pub fn stored(spec: &ClusterSpec, options: &ApiOptions) -> anyhow::Result<Self> {
        let dir = &spec.state_dir;
        if !OperatorDir::exists(dir) {
            if options.ca_file.is_some() {
                return Self::explicit(options);
            }
            bail!(
                "there are no credentials for the cluster {:?} on this machine ({} is missing); \
                 `mesoform up` creates the cluster, `mesoform adopt` gets credentials for a running \
                 one, or use --ca-file and --token-file",
                spec.name,
                dir.display()
            );
        }
        let pki = PkiPaths::in_dir(dir, Role::Operator.as_str());
        let mut access = Self { tls: Some(trusting(Some(&pki.ca))?), ..Self::plain(options)? };
        // Beside a `MESOFORM_URL` that an option overrides, `MESOFORM_TOKEN` belongs to that other cluster.
        let is_foreign = options.url.is_empty()
            && options.token_file.is_none()
            && crate::commands::find_cluster::has_url_variable();
        if (options.is_operator || is_foreign) && pki.key.exists() {
            (access.is_token, access.authorization) = (false, None);
        }
        if access.is_token {
            return Ok(access);
        }
        // The certificate is preferred: unlike the password, it does not give the server a secret.
        if let Ok(identity) = Identity::load(&pki) {
            access.tls = Some(identity.client_config_to(&[Role::Scheduler], &[b"http/1.1"])?);
        } else if dir.join("admin.yml").exists() {
            let admin = OperatorDir::read(dir, &spec.name)?.credential;
            let header = admin.password.map(|password| basic(&admin.user, &password));
            access.authorization = header.transpose()?;
        }
        Ok(access)
    }

    /// The message for status 401.
    pub fn refusal(&self) -> &'static str {
        match (self.is_token, &self.authorization) {
            (true, _) => "the cluster refuses the token; it is wrong, or was revoked",
            (false, Some(_)) => {
                "the cluster refuses the stored password; `mesoform adopt` gets new credentials"
            }
            (false, None) => {
                "the cluster needs credentials; use --token-file or MESOFORM_TOKEN, or -i with the \
                 inventory whose credentials are stored on this machine"
            }
        }
    }

    /// Starts TLS with the server `name`, unless the API is plain HTTP.
    pub async fn secure(&self, stream: Stream, name: &str) -> Result<Stream, String> {
        let Some(tls) = &self.tls else { return Ok(stream) };
        let name = ServerName::try_from(name.to_owned()).map_err(|error| error.to_string())?;
        let stream = TlsConnector::from(tls.clone()).connect(name, stream).await;
        let stream = stream.map_err(|error| tls_cause(&error))?;
        // Any agent has a certificate of the same CA, and must not receive the credentials.
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        match certificate.and_then(|certificate| peer_of(certificate).ok()) {
            Some(peer) if ![Role::Scheduler, Role::Master].contains(&peer.role) => {
                Err(format!("this is the port of the {}, not of a scheduler", peer.role))
            }
            _ => Ok(Box::new(stream)),
        }
    }
}

fn tls_cause(error: &std::io::Error) -> String {
    use CertificateError::{BadSignature, UnknownIssuer};
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature)) => {
            "its certificate is from another CA; --ca-file names the ca.crt of the cluster. After `mesoform rotate`, get the new file, or run `mesoform adopt`".into()
        }
        Some(rustls::Error::InvalidMessage(_)) => "the port does not use TLS".into(),
        _ => mesoform_errors::cause(error),
    }
}

fn trusting(ca_file: Option<&Path>) -> anyhow::Result<Arc<ClientConfig>> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = ca_file {
        let pem = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
        let pem = decode_text(&pem).unwrap_or_default();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        if roots.is_empty() {
            bail!("{} has no certificate in PEM; use the ca.crt of the cluster", path.display());
        }
    } else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    let provider = mesoform_tls::provider();
    let builder = ClientConfig::builder_with_provider(provider);
    let builder = builder.with_safe_default_protocol_versions()?;
    Ok(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()))
}

fn token(options: &ApiOptions) -> anyhow::Result<Option<Secret>> {
    let Some(path) = &options.token_file else {
        let token = std::env::var(TOKEN_VARIABLE).unwrap_or_default();
        return Ok(Some(token.trim()).filter(|token| !token.is_empty()).map(Secret::new));
    };
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_TOKEN_BYTES).read_to_end(&mut bytes))
        .with_context(|| format!("cannot read {}", path.display()))?;
    let text = Secret::new(decode_text(&bytes).unwrap_or_default());
    match text.expose().split_whitespace().collect::<Vec<_>>()[..] {
        [token] => Ok(Some(Secret::new(token))),
        _ => Err(anyhow!("{} must contain only the token", path.display())),
    }
}

fn basic(user: &str, password: &Secret) -> anyhow::Result<HeaderValue> {
    let encoded = BASE64_STANDARD.encode(format!("{user}:{}", password.expose()));
    let mut header = HeaderValue::from_str(&format!("Basic {encoded}"))?;
    header.set_sensitive(true);
    Ok(header)
}
