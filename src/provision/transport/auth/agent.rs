use std::path::PathBuf;
use std::time::Duration;

use russh::AgentAuthError;
use russh::keys::HashAlg;
use russh::keys::agent::AgentIdentity;
use russh::keys::agent::client::{AgentClient, AgentStream};

use super::Auth;
use crate::target::Target;

/// An unresponsive ssh-agent must not block the connection for longer than this.
const AGENT_TIMEOUT: Duration = Duration::from_secs(5);

type Client = AgentClient<Box<dyn AgentStream + Send + Unpin + 'static>>;

/// A connection to an ssh-agent, and the keys in it.
pub(super) struct Agent {
    pub client: Client,
    pub identities: Vec<AgentIdentity>,
}

/// Connects to the agent. Errors are only logged, as in OpenSSH.
pub(super) async fn connect(target: &Target, auth: &Auth) -> Option<Agent> {
    let socket = socket(target, auth)?;
    let connect_and_list = async {
        let mut client = AgentClient::connect_uds(&socket).await?.dynamic();
        let identities = client.request_identities().await?;
        Ok::<_, russh::keys::Error>(Agent { client, identities })
    };
    match tokio::time::timeout(AGENT_TIMEOUT, connect_and_list).await {
        Ok(Ok(agent)) => Some(agent),
        Ok(Err(error)) => {
            tracing::warn!(socket = %socket.display(), %error, "the ssh-agent cannot be used");
            None
        }
        Err(_) => {
            tracing::warn!(socket = %socket.display(), "the ssh-agent does not answer");
            None
        }
    }
}

/// Signs with a specific key of the agent. This also works for a certificate of that key that was
/// read from a file and is unknown to the agent.
pub(super) struct AgentSigner<'a> {
    pub client: &'a mut Client,
    pub key: AgentIdentity,
}

impl russh::Signer for AgentSigner<'_> {
    type Error = AgentAuthError;

    async fn auth_sign(
        &mut self,
        _: &AgentIdentity,
        hash: Option<HashAlg>,
        data: Vec<u8>,
    ) -> Result<Vec<u8>, AgentAuthError> {
        Ok(self.client.sign_request(&self.key, hash, data).await?)
    }
}

/// A signer that never signs, to find out whether the host accepts a public key: the host asks for a signature only
/// for an accepted key.
pub(super) struct Probe;

impl russh::Signer for Probe {
    type Error = AgentAuthError;

    async fn auth_sign(
        &mut self,
        _: &AgentIdentity,
        _: Option<HashAlg>,
        _: Vec<u8>,
    ) -> Result<Vec<u8>, AgentAuthError> {
        // Any error ends the request.
        Err(russh::keys::Error::KeyIsEncrypted.into())
    }
}

/// The agent that commands on the host may use (`ForwardAgent`).
pub(crate) fn forwarded_socket(target: &Target, auth: &Auth) -> Option<PathBuf> {
    match target.session.forward_agent.as_deref()? {
        "yes" => socket(target, auth),
        agent => named_socket(Some(agent), auth),
    }
}

fn socket(target: &Target, auth: &Auth) -> Option<PathBuf> {
    named_socket(target.identity_agent.as_deref(), auth)
}

fn named_socket(agent: Option<&str>, auth: &Auth) -> Option<PathBuf> {
    match agent {
        None | Some("SSH_AUTH_SOCK") => auth.agent.clone(),
        Some("none") => None,
        Some(variable) if variable.starts_with('$') => {
            std::env::var_os(variable.trim_start_matches('$')).map(PathBuf::from)
        }
        Some(path) => Some(PathBuf::from(path)),
    }
}
