use super::ClientError;
use super::connector::Connector;
use crate::FrameworkId;
use crate::scheduler::{Call, CallBody};
use std::sync::{Arc, OnceLock};
use url::Url;

/// Sends the calls of one subscription. The master rejects them once the subscription has ended.
/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct CallSender {
    connector: Connector,
    master: Url,
    stream_id: Option<String>,
    framework_id: Arc<OnceLock<FrameworkId>>,
}

impl CallSender {
    pub(super) fn new(connector: Connector, master: Url, stream_id: Option<String>) -> Self {
        Self { connector, master, stream_id, framework_id: Arc::new(OnceLock::new()) }
    }

    pub(super) fn set_framework_id(&self, id: &FrameworkId) {
        let _ = self.framework_id.set(id.clone());
    }

    /// The master of this subscription.
    pub fn master(&self) -> &Url {
        &self.master
    }

    /// The framework's id, known after the event SUBSCRIBED.
    pub fn framework_id(&self) -> Option<&FrameworkId> {
        self.framework_id.get()
    }

    /// Sends a call, and returns when the master has accepted it, which may be before it takes
    /// effect.
    /// # Errors
    /// The event SUBSCRIBED was not received yet, or the master cannot be reached or
    /// refuses the call (400: invalid call; 403: the subscription has ended).
    pub async fn call(&self, body: CallBody) -> Result<(), ClientError> {
        let id = self.framework_id.get().ok_or(ClientError::NotSubscribed)?;
        let call = Call::new(id.clone(), body);
        let stream_id = self.stream_id.as_deref();
        let reply = self.connector.post(&self.master, &call, stream_id).await?;
        tracing::trace!(kind = call.body.kind(), master = %reply.master, "the master has accepted a call");
        Ok(())
    }
}
