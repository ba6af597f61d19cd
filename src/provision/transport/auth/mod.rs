//! Authentication with private keys, an agent or a password.

mod agent;
mod identities;
mod keys;
mod login;
mod passwords;
mod pem;
mod prompt;

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use crate::known_hosts::NewHostKeys;

pub(crate) use agent::forwarded_socket;
pub(crate) use keys::{Keys, key_error};
pub(crate) use login::log_in;
pub use prompt::Prompt;

/// Authentication settings that all connections share. [`crate::Target`] has the settings of single
/// hosts.
#[derive(Clone, Default)]
pub struct Auth {
    /// Socket of an ssh-agent.
    pub agent: Option<PathBuf>,
    /// Asks the operator for passphrases, passwords of jump hosts, and the second factor of a login.
    pub prompt: Option<Arc<Prompt>>,
    /// The host keys that were added to known_hosts.
    pub new_host_keys: NewHostKeys,
}

impl Auth {
    /// Uses the agent in `SSH_AUTH_SOCK`, and the prompt of [`Prompt::install`].
    pub fn from_environment() -> Self {
        let agent = std::env::var_os("SSH_AUTH_SOCK").filter(|socket| !socket.is_empty());
        Self {
            agent: agent.map(PathBuf::from),
            prompt: Prompt::installed(),
            new_host_keys: NewHostKeys::default(),
        }
    }

    /// The same settings, but the operator is not asked for passwords or passphrases.
    pub(crate) fn without_questions(&self) -> Self {
        Self { prompt: None, ..self.clone() }
    }
}

impl fmt::Debug for Auth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Auth")
            .field("agent", &self.agent)
            .field("prompt", &self.prompt.is_some())
            .finish()
    }
}
