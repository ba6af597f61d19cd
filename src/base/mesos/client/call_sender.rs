use super::connector::{Connector, encode};
use super::{ClientError, MAX_LISTED_CALLS};
use crate::FrameworkId;
use crate::scheduler::{Call, CallBody};
use std::sync::{Arc, OnceLock};
use url::Url;

/// A list of this many bytes gets no further call.
const FULL_LIST_BYTES: usize = 512 << 10;

/// Sends the calls of one subscription. The master rejects them once the subscription has ended.
/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct CallSender {
    connector: Connector,
    master: Url,
    stream_id: Option<String>,
    /// See [`super::CALL_LISTS`].
    takes_lists: bool,
    framework_id: Arc<OnceLock<FrameworkId>>,
}

impl CallSender {
    pub(super) fn new(
        connector: Connector,
        master: Url,
        stream_id: Option<String>,
        takes_lists: bool,
    ) -> Self {
        Self { connector, master, stream_id, takes_lists, framework_id: Arc::new(OnceLock::new()) }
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
        self.post(self.encode(body)?).await
    }

    /// Sends calls in order, in as few requests as the master allows.
    /// # Errors
    /// As [`Self::call`]. The calls before the failed one may have taken effect.
    pub async fn call_all(
        &self,
        bodies: &mut (dyn Iterator<Item = CallBody> + Send),
    ) -> Result<(), ClientError> {
        while let Some(first) = bodies.next() {
            let mut json = self.encode(first)?;
            if self.takes_lists {
                json.insert(0, b'[');
                let mut further = (&mut *bodies).take(MAX_LISTED_CALLS - 1);
                while json.len() < FULL_LIST_BYTES
                    && let Some(body) = further.next()
                {
                    json.push(b',');
                    json.extend(self.encode(body)?);
                }
                json.push(b']');
            }
            self.post(json).await?;
        }
        Ok(())
    }

    fn encode(&self, body: CallBody) -> Result<Vec<u8>, ClientError> {
        let id = self.framework_id.get().ok_or(ClientError::NotSubscribed)?;
        tracing::trace!(kind = body.kind(), master = %self.master, "sending a call");
        encode(&Call::new(id.clone(), body))
    }

    async fn post(&self, json: Vec<u8>) -> Result<(), ClientError> {
        self.connector.post(&self.master, json.into(), self.stream_id.as_deref()).await.map(drop)
    }
}
