use crate::{IdentityError, Result, Role, peer_of};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::sync::Arc;

/// Accepts a server whose certificate belongs to the cluster and is valid for the server's name.
/// Unless `roles` is empty, the certificate must also have one of these roles, so that the stolen
/// key of an agent cannot be used to impersonate a master.
#[derive(Debug)]
pub(crate) struct RoleVerifier {
    inner: Arc<WebPkiServerVerifier>,
    cluster: String,
    roles: Vec<Role>,
}

impl RoleVerifier {
    pub(crate) fn new(
        roots: Arc<RootCertStore>,
        cluster: String,
        roles: &[Role],
    ) -> Result<Arc<Self>> {
        let inner = WebPkiServerVerifier::builder_with_provider(roots, mesoform_tls::provider())
            .build()
            .map_err(IdentityError::tls)?;
        Ok(Arc::new(Self { inner, cluster, roles: roles.to_vec() }))
    }

    fn is_accepted_peer(&self, cert: &CertificateDer<'_>) -> bool {
        peer_of(cert).is_ok_and(|peer| {
            peer.cluster == self.cluster
                && (self.roles.is_empty() || self.roles.contains(&peer.role))
        })
    }
}

impl ServerCertVerifier for RoleVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> std::result::Result<ServerCertVerified, Error> {
        let verified = self.inner.verify_server_cert(
            end_entity,
            intermediates,
            server_name,
            ocsp_response,
            now,
        )?;
        if !self.is_accepted_peer(end_entity) {
            return Err(Error::InvalidCertificate(
                CertificateError::ApplicationVerificationFailure,
            ));
        }
        Ok(verified)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> std::result::Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> std::result::Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }

    fn root_hint_subjects(&self) -> Option<&[DistinguishedName]> {
        self.inner.root_hint_subjects()
    }
}
