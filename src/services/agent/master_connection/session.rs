use super::{ConnectionError, ConnectionState, Outgoing, post};
use crate::event::Event;
use futures::{Stream, StreamExt as _};
use mesoform_errors::cause;
use mesoform_mesos::agent_protocol::{MasterMessage, MasterMessageKind};
use mesoform_mesos::recordio::Decoder;
use reqwest::{Client, Response, Url};
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// Idle timeout of the master's stream. It is longer than any ping interval that operators can set. The
/// keep-alive probes detect a failed master much sooner.
const PING_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// How long the stream is still read after the master has refused a report.
const LAST_MESSAGES_TIMEOUT: Duration = Duration::from_secs(1);

/// A registration, from the first message to the end of the stream.
pub struct Session<'a> {
    client: &'a Client,
    url: &'a Url,
    events: &'a mpsc::Sender<Event>,
    state: &'a watch::Sender<ConnectionState>,
    registered: bool,
    /// The number of failed attempts to register before this session.
    failures: u32,
}

impl<'a> Session<'a> {
    pub fn new(
        client: &'a Client,
        url: &'a Url,
        events: &'a mpsc::Sender<Event>,
        state: &'a watch::Sender<ConnectionState>,
        failures: u32,
    ) -> Self {
        Self { client, url, events, state, registered: false, failures }
    }

    pub fn is_registered(&self) -> bool {
        self.registered
    }

    /// Receives messages and sends reports. Returns the reason why the connection has ended.
    pub async fn run(
        &mut self,
        response: Response,
        outgoing: &mut mpsc::Receiver<Outgoing>,
    ) -> ConnectionError {
        let sending = post::send_messages(self.client, self.url, outgoing);
        receive_while_sending(self.receive(response.bytes_stream()), sending).await
    }

    async fn receive<S, B>(&mut self, stream: S) -> ConnectionError
    where
        S: Stream<Item = Result<B, reqwest::Error>>,
        B: AsRef<[u8]>,
    {
        let mut stream = std::pin::pin!(stream);
        let mut decoder = Decoder::new();
        loop {
            let bytes = match tokio::time::timeout(PING_TIMEOUT, stream.next()).await {
                Err(_) => return ConnectionError::NoPing(PING_TIMEOUT),
                Ok(None) => return ConnectionError::StreamEnded,
                Ok(Some(Err(e))) => return ConnectionError::StreamBroke { cause: cause(&e) },
                Ok(Some(Ok(bytes))) => bytes,
            };
            decoder.push(bytes.as_ref());
            if let Err(error) = self.handle_messages(&mut decoder).await {
                return error;
            }
        }
    }

    async fn handle_messages(&mut self, decoder: &mut Decoder) -> Result<(), ConnectionError> {
        let invalid = |cause: String| ConnectionError::InvalidMessage { cause };
        while let Some(record) = decoder.next_record().map_err(|e| invalid(e.to_string()))? {
            let message: MasterMessage =
                serde_json::from_slice(&record).map_err(|e| invalid(e.to_string()))?;
            self.handle_message(message).await?;
        }
        Ok(())
    }

    async fn handle_message(&mut self, message: MasterMessage) -> Result<(), ConnectionError> {
        if let MasterMessageKind::Registered { agent_id } = &message.kind {
            self.registered = true;
            let master = self.url.authority().to_owned();
            let (revision, failures) = (message.revision, self.failures);
            tracing::info!(%agent_id, master, revision, failures, "registered");
            self.state.send_replace(ConnectionState::Registered { master });
        } else if !self.registered {
            return Err(ConnectionError::NotRegistered);
        }
        self.events.send(Event::Message(message)).await.map_err(|_| ConnectionError::AgentStopping)
    }
}

/// A master that removes an agent refuses its reports at once. Its order to shut down may still be on the stream.
async fn receive_while_sending(
    receiving: impl Future<Output = ConnectionError>,
    sending: impl Future<Output = ConnectionError>,
) -> ConnectionError {
    let mut receiving = std::pin::pin!(receiving);
    let ended = tokio::select! {
        ended = &mut receiving => return ended,
        ended = sending => ended,
    };
    if matches!(ended, ConnectionError::RegisterAgain) {
        let _ = tokio::time::timeout(LAST_MESSAGES_TIMEOUT, receiving).await;
    }
    ended
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::master_connection::tests::unused_tls;
    use mesoform_mesos::agent_protocol::{FencingToken, QuorumId};
    use mesoform_mesos::recordio;

    /// The highest value of `mesoform_agent_ping_ms`.
    const LONGEST_PING_INTERVAL: Duration = Duration::from_secs(600);

    #[tokio::test(start_paused = true)]
    async fn a_master_with_the_longest_ping_interval_stays_connected() {
        let client = Client::builder().tls_backend_preconfigured(unused_tls()).build().unwrap();
        let url: Url = "https://m1:5055".parse().unwrap();
        let (events, _received) = mpsc::channel(8);
        let state = watch::Sender::new(ConnectionState::Searching { last_error: None });
        let mut session = Session::new(&client, &url, &events, &state, 0);
        let messages =
            [MasterMessageKind::Registered { agent_id: "a".into() }, MasterMessageKind::Ping];
        let messages = futures::stream::iter(messages).then(|kind| async {
            tokio::time::sleep(LONGEST_PING_INTERVAL).await;
            let message = MasterMessage::new(FencingToken::new(QuorumId(7), 5), kind);
            Ok::<_, reqwest::Error>(recordio::encode(&serde_json::to_vec(&message).unwrap()))
        });
        let ended = session.receive(messages).await;
        assert!(matches!(ended, ConnectionError::StreamEnded), "{ended}");
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_message_arrives_although_a_report_was_refused_before() {
        let (messages, mut received) = mpsc::channel(1);
        let receiving = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            messages.send("shutdown").await.unwrap();
            // A master that has crashed does not close the stream.
            std::future::pending().await
        };
        let sending = async { ConnectionError::RegisterAgain };
        let ended = receive_while_sending(receiving, sending).await;
        assert!(matches!(ended, ConnectionError::RegisterAgain), "{ended}");
        assert_eq!(received.try_recv(), Ok("shutdown"));
    }
}
