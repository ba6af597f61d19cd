use super::connector::{Connector, Reply};
use super::{CALL_LISTS, CallSender, ClientError, STREAM_ID};
use crate::recordio::Decoder;
use crate::scheduler::Event;
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use mesoform_errors::cause;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use url::Url;

/// The master counts as unreachable after this many missed heartbeats.
const MAX_MISSED_HEARTBEATS: u32 = 5;
/// Used until the master reports its own interval in the event SUBSCRIBED.
const DEFAULT_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);

/// An item of the event stream.
#[derive(Debug)]
pub enum ClientEvent {
    Event(Event),
    /// The subscription has ended. No further events follow.
    Disconnected(ClientError),
}

/// The event stream of a framework.
pub struct Subscription {
    caller: CallSender,
    master: Url,
    body: BoxStream<'static, reqwest::Result<Bytes>>,
    decoder: Decoder,
    heartbeat_interval: Duration,
    last_received: Instant,
    ended: bool,
}

impl Subscription {
    pub(super) fn new(connector: Connector, reply: Reply) -> Result<Self, ClientError> {
        let Reply { master, response } = reply;
        let status = response.status().as_u16();
        if status != 200 {
            let body = "expected status 200 for a subscription".to_owned();
            return Err(ClientError::Refused { master: master.to_string(), status, body });
        }
        let stream_id = response.headers().get(STREAM_ID).and_then(|v| v.to_str().ok());
        let takes_lists = response.headers().contains_key(CALL_LISTS);
        let caller =
            CallSender::new(connector, master.clone(), stream_id.map(str::to_owned), takes_lists);
        Ok(Self {
            caller,
            master,
            body: response.bytes_stream().boxed(),
            decoder: Decoder::new(),
            heartbeat_interval: DEFAULT_HEARTBEAT_INTERVAL,
            last_received: Instant::now(),
            ended: false,
        })
    }

    /// The sender for the calls of this subscription.
    pub fn caller(&self) -> &CallSender {
        &self.caller
    }

    /// The next event, including heartbeats; `None` after [`ClientEvent::Disconnected`]. Safe to
    /// cancel, for example in `select!`.
    pub async fn next(&mut self) -> Option<ClientEvent> {
        if self.ended {
            return None;
        }
        match self.read().await {
            Ok(event) => {
                self.store_subscribed(&event);
                Some(ClientEvent::Event(event))
            }
            Err(error) => {
                self.ended = true;
                // Closes the connection.
                self.body = futures::stream::empty().boxed();
                Some(ClientEvent::Disconnected(error))
            }
        }
    }

    async fn read(&mut self) -> Result<Event, ClientError> {
        loop {
            let record = self.decoder.next_record();
            let master = || self.master.to_string();
            match record.map_err(|source| ClientError::RecordIo { master: master(), source })? {
                Some(record) => return self.parse(&record),
                None => self.receive().await?,
            }
        }
    }

    async fn receive(&mut self) -> Result<(), ClientError> {
        let master = || self.master.to_string();
        let after = self.heartbeat_interval * MAX_MISSED_HEARTBEATS;
        match timeout_at(self.last_received + after, self.body.next()).await {
            Ok(Some(Ok(bytes))) => {
                self.last_received = Instant::now();
                self.decoder.push(&bytes);
                Ok(())
            }
            Ok(Some(Err(e))) => {
                Err(ClientError::Ended { master: master(), cause: Some(cause(&e)) })
            }
            Ok(None) => Err(ClientError::Ended { master: master(), cause: None }),
            Err(_) => Err(ClientError::Heartbeats { master: master(), after }),
        }
    }

    fn parse(&self, record: &[u8]) -> Result<Event, ClientError> {
        serde_json::from_slice(record).map_err(|e| ClientError::Stream {
            master: self.master.to_string(),
            cause: e.to_string(),
        })
    }

    /// Stores the framework's id and the heartbeat interval from SUBSCRIBED.
    fn store_subscribed(&mut self, event: &Event) {
        let Event::Subscribed(subscribed) = event else { return };
        self.caller.set_framework_id(&subscribed.framework_id);
        let seconds = subscribed.heartbeat_interval_seconds.unwrap_or(0.0);
        if let Ok(interval) = Duration::try_from_secs_f64(seconds)
            && !interval.is_zero()
            && interval < Duration::from_secs(3600)
        {
            self.heartbeat_interval = interval;
        }
    }
}
