use std::fmt;
use std::sync::Arc;

/// The addresses of the masters, and how to authenticate.
#[derive(Clone, Default)]
pub struct ClientOptions {
    /// `host:port` of each master, or a whole `http://` or `https://` URL.
    pub masters: Vec<String>,
    /// For HTTPS. If set, `host:port` means HTTPS; otherwise only plain HTTP is used.
    pub tls: Option<Arc<rustls::ClientConfig>>,
}

impl fmt::Debug for ClientOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientOptions")
            .field("masters", &self.masters)
            .field("tls", &self.tls.is_some())
            .finish()
    }
}
