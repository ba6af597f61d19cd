use crate::agent_protocol::QuorumId;
use std::fmt;
use std::sync::Arc;

/// The addresses of the masters, and how to authenticate.
#[derive(Clone, Default)]
pub struct ClientOptions {
    /// `host:port` of each master, or a whole `http://` or `https://` URL.
    pub masters: Vec<String>,
    /// For HTTPS. If set, `host:port` means HTTPS; otherwise only plain HTTP is used.
    pub tls: Option<Arc<rustls::ClientConfig>>,
    /// The quorum (the key-value store) that has the framework's records, if it is the one of the
    /// masters. Masters that lead with another quorum refuse the calls.
    pub quorum: Option<QuorumId>,
}

impl fmt::Debug for ClientOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientOptions")
            .field("masters", &self.masters)
            .field("tls", &self.tls.is_some())
            .field("quorum", &self.quorum)
            .finish()
    }
}
