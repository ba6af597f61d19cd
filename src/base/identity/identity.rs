use crate::Root;
use crate::reload::ReloadingKey;
use crate::verifier::RoleVerifier;
use crate::{IdentityError, Peer, Result, Role, files, tls, x509};
use mesoform_settings::PkiPaths;
use rustls::client::Resumption;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::sync::Arc;

/// Whether a server requires client certificates. Certificates of other CAs are always refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientCertificates {
    /// Clients need a certificate and TLS 1.3.
    Required,
    /// Clients without a certificate must authenticate in another way. Also allows TLS 1.2.
    Optional,
    /// Like `Optional`, but only TLS 1.3: for services of the cluster, and hosts that join it.
    OptionalTls13,
}

/// A service's certificate and key, and the cluster's root certificate. Cheap to clone.
///
/// All TLS configurations of this identity use a renewed certificate within seconds. To use a new
/// root certificate, the service must restart.
#[derive(Debug, Clone)]
pub struct Identity {
    key_pair: Arc<ReloadingKey>,
    roots: Arc<RootCertStore>,
    trusted: Arc<[Root]>,
}

impl Identity {
    /// Reads the files of `paths`.
    ///
    /// # Errors
    /// A file cannot be read or is malformed, other users can read the key, the key belongs to
    /// another certificate, or the certificate was not signed by the root, contains no role, or is
    /// not valid now.
    pub fn load(paths: &PkiPaths) -> Result<Self> {
        let ca_pem = files::read_text(&paths.ca)?;
        let roots = x509::certificates(&ca_pem, &paths.ca.display().to_string())?;
        let trusted = Root::all(&ca_pem).into();
        let key_pair = Arc::new(ReloadingKey::load(paths, ca_pem)?);

        Ok(Self { key_pair, roots: tls::root_store(roots)?, trusted })
    }

    /// Checks that this is the identity of `role` in `cluster`. Each service calls this when it starts, since
    /// other services would refuse a wrong certificate without a clear message.
    ///
    /// # Errors
    /// The certificate is for another role or cluster.
    pub fn require(self, role: Role, cluster: &str) -> Result<Self> {
        let found = self.peer().clone();
        if found.role == role && found.cluster == cluster {
            return Ok(self);
        }
        Err(IdentityError::WrongRole {
            path: self.key_pair.certificate().to_owned(),
            found: found.role,
            host: found.host,
            cluster: found.cluster,
            wanted: role,
            wanted_cluster: cluster.to_owned(),
        })
    }

    pub fn peer(&self) -> &Peer {
        self.key_pair.peer()
    }

    pub fn cluster(&self) -> &str {
        &self.key_pair.peer().cluster
    }

    pub fn role(&self) -> Role {
        self.key_pair.peer().role
    }

    pub fn host(&self) -> &str {
        &self.key_pair.peer().host
    }

    /// SHA-256 of the cluster's first root certificate (DER), hex. It differs for two clusters with the same name, and
    /// stays when the root is replaced.
    pub fn ca_fingerprint(&self) -> &str {
        self.trusted.first().map_or("", |root| &root.origin)
    }

    /// Whether this process accepts the certificates of one root only, which is still the one in the file `ca`.
    pub fn trusts_only(&self, ca: &std::path::Path) -> bool {
        self.trusted.len() == 1
            && files::read_text(ca).is_ok_and(|pem| Root::all(&pem) == *self.trusted)
    }

    /// The TLS configuration of a server with the protocols `alpn` (such as `b"h2"`).
    ///
    /// It does not check the client's role. Read that from the connection with [`crate::peer_of`].
    ///
    /// # Errors
    /// The root certificate is unusable.
    pub fn server_config(
        &self,
        clients: ClientCertificates,
        alpn: &[&[u8]],
    ) -> Result<Arc<ServerConfig>> {
        let verifier = WebPkiClientVerifier::builder_with_provider(
            self.roots.clone(),
            mesoform_tls::provider(),
        );
        let (verifier, versions) = match clients {
            ClientCertificates::Required => (verifier, &[&TLS13][..]),
            ClientCertificates::Optional => {
                (verifier.allow_unauthenticated(), &[&TLS13, &TLS12][..])
            }
            ClientCertificates::OptionalTls13 => (verifier.allow_unauthenticated(), &[&TLS13][..]),
        };
        let mut config = ServerConfig::builder_with_provider(mesoform_tls::provider())
            .with_protocol_versions(versions)
            .map_err(IdentityError::tls)?
            .with_client_cert_verifier(verifier.build().map_err(IdentityError::tls)?)
            .with_cert_resolver(self.key_pair.clone());
        config.alpn_protocols = tls::protocols(alpn);
        // Sessions are not resumed, since a session could outlive the client's certificate.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }

    /// The TLS configuration of a client with this identity, for any server of the cluster.
    ///
    /// # Errors
    /// The root is unusable.
    pub fn client_config(&self, alpn: &[&[u8]]) -> Result<Arc<ClientConfig>> {
        self.client_config_to(&[], alpn)
    }

    /// Like [`Self::client_config`], but only for servers with one of `roles` (empty: any role).
    ///
    /// # Errors
    /// The root certificate is unusable.
    pub fn client_config_to(&self, roles: &[Role], alpn: &[&[u8]]) -> Result<Arc<ClientConfig>> {
        let cluster = self.cluster().to_owned();
        let verifier = RoleVerifier::new(self.roots.clone(), cluster, roles)?;
        let mut config = ClientConfig::builder_with_provider(mesoform_tls::provider())
            .with_protocol_versions(&[&TLS13])
            .map_err(IdentityError::tls)?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(self.key_pair.clone());
        config.alpn_protocols = tls::protocols(alpn);
        // A resumed session would not verify the server's certificate again.
        config.resumption = Resumption::disabled();
        Ok(Arc::new(config))
    }
}
