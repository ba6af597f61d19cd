use std::sync::Arc;
use std::time::Duration;

use russh::client::{AuthResult, Handle, Handler};
use russh::keys::agent::AgentIdentity;
use russh::keys::{HashAlg, PrivateKey, PublicKey};
use russh::{AgentAuthError, MethodKind};
use tokio::time::timeout;

use super::Auth;
use super::agent::{Agent, AgentSigner, Probe};
use super::identities::{Identity, Signer, files_without_private_key, identities_to_offer};
use super::keys::{FileSigner, KeyFile, Keys, Private, unlock};
use crate::auth_restriction::AuthRestriction;
use crate::host_messages::HostMessages;
use crate::one_line::one_line;
use crate::shell::shell_word;
use crate::target::Target;
use crate::{Result, TransportError};

/// Timeout for a response of the host, which may first query DNS or a directory service.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for a signed request. A hardware key waits until the user touches it.
const SIGN_TIMEOUT: Duration = Duration::from_secs(90);
/// The message of pam_nologin while a host boots or shuts down.
const NO_LOGIN: &str = "Unprivileged users are not permitted to log in";

/// Authenticates with keys, then with prompts and the password if `allows_password` is set.
pub(crate) async fn log_in<H: Handler>(
    handle: &mut Handle<H>,
    target: &Target,
    auth: &Auth,
    keys: &Keys,
    messages: &HostMessages,
    allows_password: bool,
) -> Result<()> {
    let agent = super::agent::connect(target, auth).await;
    let mut login = Login {
        handle,
        target,
        auth,
        agent,
        tried: Vec::new(),
        methods: None,
        needs_another_method: false,
        locked_key: None,
        allows_password,
        stop_trying: false,
        refusal: None,
    };
    match login.try_all(keys).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(login.failure(messages)),
        Err(error) => {
            login.tried.push(format!("(then: {error})"));
            Err(login.failure(messages))
        }
    }
}

/// An attempt to log in, with all methods that the host accepts.
pub(super) struct Login<'a, H: Handler> {
    pub handle: &'a mut Handle<H>,
    pub target: &'a Target,
    pub auth: &'a Auth,
    agent: Option<Agent>,
    /// The keys and methods tried so far, for the error message.
    pub tried: Vec<String>,
    /// Methods that the host accepts; `None` before its first answer.
    pub methods: Option<Vec<MethodKind>>,
    /// The host has accepted one method and wants another one as well.
    pub needs_another_method: bool,
    /// An encrypted key that the host accepts, and that could not be decrypted.
    locked_key: Option<std::path::PathBuf>,
    /// Whether passwords and the operator's answers may be sent to the host.
    allows_password: bool,
    /// The failure is final: no other password can succeed.
    pub stop_trying: bool,
    /// The host's message about why it refuses the user, if the reason is an [`AuthRestriction`].
    pub refusal: Option<String>,
}

/// Whether the login has succeeded.
pub(super) type LoginResult = Result<bool, russh::Error>;

impl<H: Handler> Login<'_, H> {
    async fn try_all(&mut self, keys: &Keys) -> LoginResult {
        let agent_keys = self.agent.as_ref().map_or(&[][..], |agent| &agent.identities[..]);
        let unusable = files_without_private_key(keys, agent_keys).into_iter().map(|file| {
            format!("key {} (its private key must be in an ssh-agent)", file.path.display())
        });
        self.tried.extend(unusable);
        if let Some(library) = &self.target.pkcs11_provider {
            let command = format!("ssh-add -s {}", shell_word(library));
            self.tried.push(format!(
                "(keys of the smart card only if an ssh-agent has them: `{command}`)"
            ));
        }
        for identity in identities_to_offer(keys, agent_keys, self.target.identities_only) {
            if !self.accepts(MethodKind::PublicKey) || self.handle.is_closed() {
                break;
            }
            if self.try_identity(identity).await? {
                return Ok(true);
            }
        }
        if self.handle.is_closed() {
            return Ok(false);
        }
        if self.methods.is_none() {
            // The method `none` returns the accepted methods, and succeeds on hosts that need no
            // authentication.
            let request = self.handle.authenticate_none(&self.target.user);
            let answer = with_timeout(RESPONSE_TIMEOUT, request).await?;
            if self.record_auth_result(answer) {
                return Ok(true);
            }
        }
        if !self.allows_password {
            self.tried
                .push("(no password, since known_hosts has another key for the host)".to_owned());
            return Ok(false);
        }
        self.try_passwords().await
    }

    /// Whether the host may accept this method. True for all methods until the host has answered.
    pub(super) fn accepts(&self, method: MethodKind) -> bool {
        self.methods.as_ref().is_none_or(|methods| methods.contains(&method))
    }

    async fn try_identity(&mut self, identity: Identity<'_>) -> LoginResult {
        let Identity { label, offer, signer } = identity;
        self.tried.push(label);
        match (signer, offer) {
            (Signer::Agent(key), Some(offer)) => self.try_agent_key(*key, offer).await,
            (Signer::File(file), offer) => {
                let Some(key) = self.open_private_key(file, offer.as_ref()).await? else {
                    return Ok(false);
                };
                self.try_key(key, offer).await
            }
            (Signer::Agent(_), None) => Ok(false),
        }
    }

    /// Tries a key of the agent. If the agent cannot sign with it (for example because a smart card
    /// was removed), other keys may still work.
    async fn try_agent_key(&mut self, key: AgentIdentity, offer: AgentIdentity) -> LoginResult {
        let Some(mut agent) = self.agent.take() else { return Ok(false) };
        let signer = AgentSigner { client: &mut agent.client, key };
        let answer = self.offer(offer, signer).await?;
        self.agent = Some(agent);
        Ok(self.record_signed_answer(answer))
    }

    async fn try_key(&mut self, key: Arc<PrivateKey>, offer: Option<AgentIdentity>) -> LoginResult {
        let offer = offer.unwrap_or_else(|| AgentIdentity::from(key.public_key().clone()));
        let answer = self.offer(offer, FileSigner(key)).await?;
        Ok(self.record_signed_answer(answer))
    }

    fn record_signed_answer(&mut self, answer: Result<AuthResult, AgentAuthError>) -> bool {
        match answer {
            Ok(answer) => self.record_auth_result(answer),
            Err(error) => {
                self.tried.push(format!("(signing with this key failed: {error})"));
                false
            }
        }
    }

    /// Offers a key or certificate to the host. The inner error comes from the signer, and does not end the login.
    async fn offer<S: russh::Signer<Error = AgentAuthError>>(
        &mut self,
        offer: AgentIdentity,
        mut signer: S,
    ) -> Result<Result<AuthResult, AgentAuthError>, russh::Error> {
        let hash = self.rsa_hash(&offer.public_key()).await?;
        let user = self.target.user.clone();
        let handle = &mut *self.handle;
        let request = async {
            match offer {
                AgentIdentity::PublicKey { key, .. } => {
                    handle.authenticate_publickey_with(user, key, hash, &mut signer).await
                }
                AgentIdentity::Certificate { certificate, .. } => {
                    handle.authenticate_certificate_with(user, certificate, hash, &mut signer).await
                }
            }
        };
        timeout(SIGN_TIMEOUT, request).await.map_err(|_| russh::Error::ConnectionTimeout)
    }

    /// Returns the private key. Asks for its passphrase only after the host has accepted the public key.
    async fn open_private_key(
        &mut self,
        file: &KeyFile,
        offer: Option<&AgentIdentity>,
    ) -> Result<Option<Arc<PrivateKey>>, russh::Error> {
        let text = match &file.private {
            Private::Unencrypted(key) => return Ok(Some(Arc::clone(key))),
            Private::External => return Ok(None),
            Private::Encrypted(text) => text,
        };
        // `Probe` never signs, so `Ok` means that the host has rejected the key.
        if let Some(offer) = offer
            && let Ok(answer) = self.offer(offer.clone(), Probe).await?
        {
            self.record_auth_result(answer);
            return Ok(None);
        }
        if self.handle.is_closed() {
            return Ok(None);
        }
        let key = match self.prompt() {
            Some(prompt) => unlock(&file.path, text, &prompt).await,
            None => None,
        };
        if key.is_none() {
            self.locked_key.get_or_insert_with(|| file.path.clone());
        }
        Ok(key)
    }

    /// The hash algorithm for an RSA signature. It is never SHA-1, even if the host does not list
    /// the algorithms that it accepts.
    async fn rsa_hash(&mut self, key: &PublicKey) -> Result<Option<HashAlg>, russh::Error> {
        if !key.algorithm().is_rsa() {
            return Ok(None);
        }
        let best = self.handle.best_supported_rsa_hash().await?;
        Ok(Some(best.flatten().unwrap_or(HashAlg::Sha512)))
    }

    /// Records which methods the host still accepts. Returns whether the login has succeeded.
    pub(super) fn record_auth_result(&mut self, answer: AuthResult) -> bool {
        match answer {
            AuthResult::Success => true,
            AuthResult::Failure { remaining_methods, partial_success } => {
                // russh returns no methods if the connection has ended.
                if !remaining_methods.is_empty() {
                    self.methods = Some(remaining_methods.to_vec());
                }
                if partial_success {
                    self.needs_another_method = true;
                    self.tried.push(
                        "(accepted, but the host requires another method as well)".to_owned(),
                    );
                }
                false
            }
        }
    }

    /// Builds the error for a failed login. If the host has accepted a key that could not be
    /// decrypted, the error reports that key, since it is the likely cause.
    fn failure(&mut self, messages: &HostMessages) -> TransportError {
        let (host, user) = (self.target.name.clone(), self.target.user.clone());
        if let Some(path) = self.locked_key.take() {
            return TransportError::KeyEncrypted { host, path };
        }
        // sshd closes the connection if it accepts the key or password, but PAM refuses the account.
        let refusal =
            self.refusal.take().or_else(|| self.handle.is_closed().then(|| messages.text()));
        let refusal = refusal.unwrap_or_default();
        if refusal.contains(NO_LOGIN) {
            let (address, cause) = (self.target.address.clone(), one_line(&refusal));
            return TransportError::Unreachable {
                host,
                address,
                cause,
                remedy: "wait until it has booted",
            };
        }
        if let Some(restriction) = AuthRestriction::find(&refusal) {
            let remedy = restriction.remedy("ssh", &user);
            return TransportError::UserRefused { host, user, message: one_line(&refusal), remedy };
        }
        let non_empty =
            |text: String, default: &str| if text.is_empty() { default.to_owned() } else { text };
        let methods = self.methods.iter().flatten().map(method_name).collect::<Vec<_>>();
        let accepted = non_empty(methods.join(", "), "unknown methods") + &messages.quoted();
        TransportError::Authentication {
            host,
            answer: format!(
                "the host accepts {accepted}; add the public key to ~{user}/.ssh/authorized_keys, {}",
                self.other_remedy()
            ),
            user,
            tried: non_empty(self.tried.join(", "), "nothing (there is no key, agent or password)"),
        }
    }

    /// A suggested fix that needs no new key on the host.
    fn other_remedy(&self) -> &'static str {
        let is_password = |method: &MethodKind| {
            matches!(method, MethodKind::Password | MethodKind::KeyboardInteractive)
        };
        let takes_passwords = self.methods.iter().flatten().any(is_password);
        match (self.target.may_ask_for_password, takes_passwords && self.target.password.is_none())
        {
            (true, true) => {
                "run the command in a terminal to type the password, or correct the settings of this host in ~/.ssh/config"
            }
            (true, false) => "or correct the settings of this host in ~/.ssh/config",
            (false, true) => {
                "use -k to type a password, or set ansible_user and ansible_ssh_private_key_file"
            }
            (false, false) => "or set ansible_user and ansible_ssh_private_key_file",
        }
    }
}

fn method_name(method: &MethodKind) -> &'static str {
    match method {
        MethodKind::GssapiWithMic => "gssapi-with-mic (Kerberos, which mesoform does not support)",
        other => other.into(),
    }
}

pub(super) async fn with_timeout<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, russh::Error>>,
) -> Result<T, russh::Error> {
    timeout(limit, request).await.unwrap_or(Err(russh::Error::ConnectionTimeout))
}
