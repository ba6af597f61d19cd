use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use russh::client::{ChannelOpenHandle, DisconnectReason, Msg};
use russh::keys::ssh_key::certificate::CertType;
use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Certificate, HashAlg, PublicKey, PublicKeyOrCertificate};

use crate::error::{PresentedKey, RecordedKey, TransportError};
use crate::host_messages::HostMessages;
use crate::known_hosts::{
    self, KeyStatus, KnownHost, KnownHosts, NewHostKey, NewHostKeys, fingerprint, matches_wildcards,
};
use crate::shell::shell_word;
use crate::target::{HostKeyChecking, Target};

/// The callbacks of russh: verifies the host key during the key exchange, and collects messages of the host.
pub(crate) struct Client {
    pub target: Arc<Target>,
    /// The lines of known_hosts for the host.
    pub known: Arc<KnownHosts>,
    /// The lines of known_hosts for the address without its port. If there is no key for the
    /// address with the port, a matching key in these lines is accepted. A different key does not
    /// count as changed (OpenSSH's "checking without port identifier").
    pub portless: Arc<KnownHosts>,
    pub messages: HostMessages,
    pub new_host_keys: NewHostKeys,
    /// Set if host key checking is off and known_hosts has another key.
    pub key_differs: Arc<AtomicBool>,
    /// The socket of the agent that the host may use.
    pub forwarded_agent: Option<PathBuf>,
}

/// A protocol error, or a refused host key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ClientError {
    #[error(transparent)]
    Ssh(#[from] russh::Error),
    #[error(transparent)]
    Host(Box<TransportError>),
}

impl russh::client::Handler for Client {
    type Error = ClientError;

    async fn auth_banner(
        &mut self,
        banner: &str,
        _: &mut russh::client::Session,
    ) -> Result<(), ClientError> {
        self.messages.add(banner);
        Ok(())
    }

    /// Dropping `reply` refuses the channel. As in OpenSSH, a host whose key has changed gets no agent.
    async fn server_channel_open_agent_forward(
        &mut self,
        channel: russh::Channel<Msg>,
        reply: ChannelOpenHandle,
        _: &mut russh::client::Session,
    ) -> Result<(), ClientError> {
        if let Some(socket) = &self.forwarded_agent
            && !self.key_differs.load(Ordering::Relaxed)
            && let Ok(mut agent) = tokio::net::UnixStream::connect(socket).await
        {
            reply.accept().await;
            let mut stream = channel.into_stream();
            tokio::spawn(
                async move { tokio::io::copy_bidirectional(&mut stream, &mut agent).await },
            );
        }
        Ok(())
    }

    async fn disconnected(
        &mut self,
        reason: DisconnectReason<ClientError>,
    ) -> Result<(), ClientError> {
        match reason {
            DisconnectReason::ReceivedDisconnect(info) => {
                self.messages.add(&info.message);
                Ok(())
            }
            DisconnectReason::Error(error) => Err(error),
        }
    }

    async fn check_server_key(
        &mut self,
        presented: &PublicKeyOrCertificate,
    ) -> Result<bool, ClientError> {
        self.apply_host_key_settings(presented)
            .await
            .map_err(Box::new)
            .map_err(ClientError::Host)?;
        let result = match presented {
            PublicKeyOrCertificate::PublicKey { key, .. } => self.check_key(key),
            PublicKeyOrCertificate::Certificate(certificate) => self.check_certificate(certificate),
        };
        if self.target.host_key_checking == HostKeyChecking::Off {
            use TransportError::{
                HostCertificateRevoked, HostKeyChanged, HostKeyDiffersAtProvider, HostKeyRevoked,
            };
            let differs = matches!(
                result,
                Err(HostKeyChanged { .. }
                    | HostKeyDiffersAtProvider { .. }
                    | HostKeyRevoked { .. }
                    | HostCertificateRevoked { .. })
            );
            self.key_differs.store(differs, Ordering::Relaxed);
            return Ok(true);
        }
        result.map(|()| true).map_err(|error| ClientError::Host(Box::new(error)))
    }
}

impl Client {
    /// Checks `RevokedHostKeys`, and runs `KnownHostsCommand`. OpenSSH does so even if host key checking is off.
    async fn apply_host_key_settings(
        &mut self,
        presented: &PublicKeyOrCertificate,
    ) -> Result<(), TransportError> {
        let target = Arc::clone(&self.target);
        if let Some(file) = &target.revoked_host_keys {
            known_hosts::check_revoked(file, &target.name, presented).await?;
        }
        let known = Arc::make_mut(&mut self.known);
        add_lines_of_command(known, &target, Some(&presented.public_key())).await
    }

    fn check_key(&self, key: &PublicKey) -> Result<(), TransportError> {
        match self.known.check(key.key_data()) {
            KeyStatus::Known => Ok(()),
            KeyStatus::Unknown if self.is_known_without_port(key.key_data()) => Ok(()),
            KeyStatus::Unknown if self.target.host_key_checking == HostKeyChecking::AcceptNew => {
                self.record_new_key(key)
            }
            KeyStatus::Unknown => Err(self.unknown_key_error(key)),
            KeyStatus::Changed(entry) => Err(self.changed_key_error(*entry, key)),
            KeyStatus::Revoked(at) => {
                Err(known_hosts::revoked_key(&self.target.name, at.to_string(), key.key_data()))
            }
        }
    }

    /// Checks a host certificate of a CA that known_hosts trusts for this name. For any other CA,
    /// checks the key in the certificate like a plain host key.
    fn check_certificate(&self, certificate: &Certificate) -> Result<(), TransportError> {
        let (host, key) = (&self.target.name, certificate.public_key());
        if let Some(at) = self.known.revoked(key) {
            return Err(known_hosts::revoked_key(host, at.to_string(), key));
        }
        if let Some(at) = self.known.revoked(certificate.signature_key()) {
            return Err(known_hosts::revoked_certificate(host, at.to_string(), certificate));
        }
        let authorities = self.known.authorities().chain(self.portless.authorities());
        let trusted: Vec<_> = authorities.map(|key| key.fingerprint(HashAlg::Sha256)).collect();
        if !trusted.contains(&certificate.signature_key().fingerprint(HashAlg::Sha256)) {
            return self.check_key(&PublicKey::new(certificate.public_key().clone(), ""));
        }
        let result = self.check_contents(certificate).and_then(|()| {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
            certificate
                .validate_at(now, &trusted)
                .map_err(|_| "its signature or its validity period is wrong".to_owned())
        });
        match result {
            // Like OpenSSH, ignore an invalid certificate if known_hosts has the key itself.
            Err(cause) if !self.is_known(key) => {
                let (host, lookup) = (host.clone(), self.principal());
                Err(TransportError::HostCertificate { host, lookup, cause })
            }
            _ => Ok(()),
        }
    }

    fn is_known(&self, key: &KeyData) -> bool {
        match self.known.check(key) {
            KeyStatus::Known => true,
            KeyStatus::Unknown => self.is_known_without_port(key),
            KeyStatus::Changed(_) | KeyStatus::Revoked(_) => false,
        }
    }

    fn is_known_without_port(&self, key: &KeyData) -> bool {
        matches!(self.portless.check(key), KeyStatus::Known)
    }

    fn check_contents(&self, certificate: &Certificate) -> Result<(), String> {
        if certificate.cert_type() != CertType::Host {
            return Err("it is a user certificate".to_owned());
        }
        if certificate.critical_options().iter().next().is_some() {
            return Err("it has unknown critical options".to_owned());
        }
        let name = self.principal();
        let principals = certificate.valid_principals();
        // As in OpenSSH 10.3. Otherwise such a certificate would be valid for all hosts of its CA.
        if principals.is_empty() {
            return Err("it has no principals".to_owned());
        }
        let is_match = |pattern: &String| matches_wildcards(pattern.as_bytes(), name.as_bytes());
        if !principals.iter().any(is_match) {
            return Err(format!("it was issued for {}, not for {name}", principals.join(", ")));
        }
        Ok(())
    }

    /// The name that a host certificate must be issued for. Certificates contain host names without
    /// ports.
    fn principal(&self) -> String {
        let alias = self.target.host_key_alias.as_ref();
        alias.unwrap_or(&self.target.address).to_lowercase()
    }

    /// Adds an unknown host key to known_hosts.
    fn record_new_key(&self, key: &PublicKey) -> Result<(), TransportError> {
        // Without a file for new keys (`UserKnownHostsFile none`), OpenSSH refuses them.
        let Some(file) = self.target.known_hosts.first() else {
            return Err(self.unknown_key_error(key));
        };
        if self.target.skip_recording_host_keys {
            return Ok(());
        }
        let name = self.target.lookup_name();
        let hash = self.target.hash_known_hosts;
        // Like OpenSSH, continue if the file cannot be written.
        let failure = match known_hosts::append(file, &name, key, hash) {
            Ok(false) => return Ok(()),
            Ok(true) => None,
            Err(error) => Some((file.clone(), error.to_string())),
        };
        self.new_host_keys.add(NewHostKey::new(name, key, failure));
        Ok(())
    }

    fn unknown_key_error(&self, key: &PublicKey) -> TransportError {
        let Target { name, address, port, .. } = &*self.target;
        let files = self.target.known_hosts_files();
        let first = files.first().map(|file| shell_word(file.display()));
        let first = first.unwrap_or_else(|| "~/.ssh/known_hosts".to_owned());
        let port = if *port == 22 { String::new() } else { format!("-p {port} ") };
        TransportError::HostKeyUnknown {
            host: name.clone(),
            shown: Box::new(self.presented_key(key)),
            files: known_hosts::file_names(&files),
            scan: format!("ssh-keyscan {port}{address} >> {first}"),
            alternative: match self.target.host_key_checking {
                HostKeyChecking::AcceptNew => "set UserKnownHostsFile, since new keys need a file",
                _ => "record new keys automatically with mesoform_host_key_checking=accept-new",
            },
        }
    }

    fn changed_key_error(&self, entry: KnownHost, key: &PublicKey) -> TransportError {
        if !self.target.host_keys.is_empty() {
            let (host, shown) = (self.target.name.clone(), Box::new(self.presented_key(key)));
            return TransportError::HostKeyDiffersAtProvider { host, shown };
        }
        let old = RecordedKey {
            kind: entry.key.algorithm().to_string(),
            fingerprint: fingerprint(entry.key.key_data()),
            at: entry.at,
        };
        let (host, shown) = (self.target.name.clone(), Box::new(self.presented_key(key)));
        TransportError::HostKeyChanged { host, shown, old: Box::new(old) }
    }

    fn presented_key(&self, key: &PublicKey) -> PresentedKey {
        PresentedKey {
            lookup: self.target.lookup_name(),
            kind: key.algorithm().to_string(),
            fingerprint: fingerprint(key.key_data()),
        }
    }
}

/// Adds the lines that `KnownHostsCommand` prints. `key` is `None` before the host has presented its key.
pub(super) async fn add_lines_of_command(
    known: &mut KnownHosts,
    target: &Target,
    key: Option<&PublicKey>,
) -> Result<(), TransportError> {
    let (command, name) = (&target.known_hosts_command, target.lookup_name());
    if command.is_empty() || !target.host_keys.is_empty() {
        return Ok(());
    }
    let lines = known_hosts::known_hosts_of_command(command, &name, key).await;
    let failed = |cause| TransportError::SshConfig {
        host: target.name.clone(),
        context: format!("KnownHostsCommand {}", command.join(" ")),
        cause,
    };
    known.add(&lines.map_err(failed)?, Path::new("KnownHostsCommand"), &name);
    Ok(())
}
